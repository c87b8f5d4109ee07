// A simulated cluster whose lines can be made narrow or long, and trees to carry over them.
#pragma once

#include <fmt/format.h>
#include <gtest/gtest.h>

#include "common/wire/trees.pb.h"
#include "tests/sim/cluster.h"
#include "tests/sim/some_bytes.h"

namespace understudy::sim {

using namespace std::chrono_literals;

class SlowLines : public testing::Test {
 protected:
  explicit SlowLines(const std::string& path = "relay") {
    cluster_.watch_answers([this](const std::string&, uint16_t type, const Reply& reply) {
      ++answers_[type];
      if (type == wire::READ || type == wire::READ_FILES) read_bytes_ += reply.body.size();
      if (wire::ReadFilesReply reads; type == wire::READ_FILES && reads.ParseFromString(reply.message))
        reads_ += static_cast<uint64_t>(reads.files_size());
      reads_ += type == wire::READ;
      if (type == wire::FETCH_CHUNK) fetched_bytes_ += reply.body.size();
    });
    cluster_.start("nm", {"--replication-path", path});
    for (const char* server : {"ss1", "ss1_backup"}) cluster_.start(server);
    world_.run_for(5s);
  }
  void set_lines_of(const std::string& host, LinkOptions line) {
    for (const char* server : {"ss1", "ss1_backup"}) world_.net().set_link(host, server, line);
  }
  void make_tree(int files, size_t size, int folders = 0) {
    for (int n = 0; n < files; ++n) {
      const std::string name = folders == 0 ? fmt::format("/f{}", n)
                                            : fmt::format("/d{}/e{}/f{}", n % folders / 10, n % folders, n);
      world_.host("alice").disk.put("/tree" + name, tree_[name] = some_bytes(n, size));
    }
    world_.run_for(5s);  // What was written a moment ago goes file by file.
  }
  CommandRun& begin(const std::string& line) { return cluster_.client("alice").begin(line); }
  Duration end(const CommandRun& run) {
    const Instant began = world_.now();
    EXPECT_TRUE(world_.run_until([&] { return run.ended(); }, 10min)) << run.line();
    EXPECT_EQ(run.status(), 0) << run.output();
    return world_.now() - began;
  }
  Duration put_tree() {
    const Duration putting = end(begin("PUT -r /tree /t"));
    return putting + end(begin("WAIT"));
  }
  Duration get_tree() {
    const Duration took = end(begin("GET -r /t /back"));
    for (const auto& [name, content] : tree_)
      EXPECT_TRUE(world_.host("alice").disk.peek("/back" + name) == content) << name;
    return took;
  }
  // It takes each of the name node's lines a second.
  void make_relayed_tree() {
    make_tree(1000, 10'000);
    set_lines_of("nm", {.bytes_per_second = 10'000'000});
  }
  const CommandRun& amid_relayed_tree() {
    make_relayed_tree();
    const CommandRun& put = begin("PUT -r /tree /t");
    EXPECT_TRUE(world_.run_until([&] { return answers_[wire::APPLY] >= 10; }, 10s));
    EXPECT_LT(cluster_.digest("ss1_backup")->files(), 900u);
    return put;
  }
  void expect_whole_on_backup() {
    world_.kill(*world_.find_process("ss1"));
    world_.run_for(10s);
    get_tree();
  }

  std::map<std::string, Bytes> tree_;
  std::map<uint16_t, uint64_t> answers_;  // Of storage servers.
  uint64_t reads_ = 0;                    // Alone, or many at once.
  uint64_t read_bytes_ = 0;
  uint64_t fetched_bytes_ = 0;  // Of chunks, for the other half.
  SimWorld world_{1};
  Cluster cluster_{world_};
};

}  // namespace understudy::sim
