// A simulated pair, and a user with a small local tree in /in: for tests of PUT -r, GET -r and SYNC.
#pragma once

#include <gtest/gtest.h>

#include "tests/sim/cluster.h"

namespace understudy::sim {

using namespace std::chrono_literals;

class SyncTest : public ::testing::Test {
 protected:
  void SetUp() override {
    cluster_.watch_answers([this](const std::string&, uint16_t type, const Reply&) {
      staged_ += (type == wire::STAGE || type == wire::STAGE_PATCH) ? 1 : 0;
      put_alone_ += type == wire::PUT ? 1 : 0;
    });
    for (const char* name : {"nm", "ss1", "ss1_backup"}) cluster_.start(name);
    auto serves = [&] {
      auto status = cluster_.status();
      return status && status->pairs_size() == 1 && status->pairs(0).serving();
    };
    for (int i = 0; i < 100 && !serves(); ++i) world_.run_for(100ms);
    ASSERT_TRUE(serves());
    for (const char* path : {"/in/a", "/in/b", "/in/sub/c", "/in/sub/deep/d"}) file(path, path);
    ASSERT_TRUE(disk().make_link("a", "/in/link"));
    world_.run_for(1s);
  }
  CommandRun& run(const std::string& line, const std::string& user = "alice") {
    auto& command = cluster_.client(user).begin(line);
    EXPECT_TRUE(world_.run_until([&] { return command.ended(); }, 120s)) << line;
    return command;
  }
  std::string does(const std::string& line) {
    auto& command = run(line);
    EXPECT_EQ(command.status(), 0) << line << ": " << command.output();
    return command.output();
  }
  std::string fails(const std::string& line) {
    auto& command = run(line);
    EXPECT_EQ(command.status(), 1) << line << ": " << command.output();
    return command.output();
  }
  Disk& disk() { return cluster_.client("alice").env().disk; }
  void file(const std::string& path, Bytes content) {
    cluster_.client("alice");
    world_.host("alice").disk.put(path, std::move(content));
    EXPECT_TRUE(disk().set_attributes(path, 0, cluster_.client("alice").env().clock.wall()));
  }
  // How many versions the file has.
  long versions(const std::string& path) { return std::ranges::count(does("HISTORY " + path), '\n'); }

  uint64_t staged_ = 0;     // Chunks that travelled to a storage server.
  uint64_t put_alone_ = 0;  // Small files that had a request of their own.
  SimWorld world_{5};
  Cluster cluster_{world_};
};

}  // namespace understudy::sim
