// A simulated cluster of one name node and one pair, with what its storage servers answered.
#pragma once

#include <gtest/gtest.h>

#include <map>

#include "common/wire/trees.pb.h"
#include "tests/sim/cluster.h"

namespace understudy::sim {

using namespace std::chrono_literals;

class OnePair : public testing::Test {
 protected:
  void start(const std::vector<std::string>& servers = {}, const std::vector<std::string>& name_node = {}) {
    cluster_.watch_answers([this](const std::string&, uint16_t type, const Reply& reply) {
      ++answers_[type];
      wire::ReadReply read;
      if (type == wire::READ && read.ParseFromString(reply.message) && read.file_id() != 0) ++by_name_;
      if (wire::ReadFilesReply reads; type == wire::READ_FILES && reads.ParseFromString(reply.message))
        by_name_ += std::ranges::count(reads.files(), 0u, &wire::ReadFilesReply::File::code);
    });
    cluster_.start("nm", name_node);
    cluster_.start("ss1", servers);
    cluster_.start("ss1_backup", servers);
    world_.run_for(5s);
  }
  std::string perform(const std::string& line) {
    CommandRun& run = cluster_.client("alice").begin(line);
    run.end_input();
    EXPECT_TRUE(world_.run_until([&] { return run.ended(); }, 60s)) << line;
    EXPECT_EQ(run.status(), 0) << line << ": " << run.output();
    return run.output();
  }
  void put(const std::string& path, Bytes content) {
    SimClient& alice = cluster_.client("alice");
    auto done = alice.await(alice.session().put(path, std::move(content), {}), 60s);
    EXPECT_TRUE(done && *done) << path;
  }
  Bytes read(const std::string& user, const std::string& path) {
    SimClient& client = cluster_.client(user);
    auto answer = *client.await(client.session().read(path, {.length = 1 << 20}), 60s);
    return answer ? answer->bytes : Bytes(code_name(answer.error().code));
  }

  std::map<uint16_t, int64_t> answers_;  // Of storage servers.
  int by_name_ = 0;
  SimWorld world_{1};
  Cluster cluster_{world_};
};

}  // namespace understudy::sim
