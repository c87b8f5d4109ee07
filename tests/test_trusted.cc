// Whom a client believes while it runs, when what is remembered changes under it.
#include <gmock/gmock.h>

#include <cstdlib>
#include <filesystem>
#include <fstream>

#include "client/local/trusted.h"
#include "common/tls/certificates.h"
#include "tests/sim/sim_world.h"

namespace understudy::client {
namespace {

class Remembered : public testing::Test {
 protected:
  Remembered() {
    CHECK(mkdtemp(folder_.data()) != nullptr);
    setenv("XDG_CONFIG_HOME", folder_.c_str(), 1);
    unsetenv("UNDERSTUDY_CA");
    std::filesystem::create_directories(file().parent_path());
    remember({old_});
    ClientOptions options;
    options.name_nodes = {"nm:1"};
    options.trust_first = true;
    EXPECT_TRUE(net_.set(options, ""));
  }
  ~Remembered() override { std::filesystem::remove_all(folder_); }
  std::filesystem::path file() const { return folder_ + "/understudy/authorities/nm_1"; }
  void remember(const std::vector<Bytes>& fingerprints) const {
    std::ofstream out(file());
    for (const Bytes& one : fingerprints) out << fingerprint_text(one) << "\n";
  }
  bool believes(const Bytes& one) {
    return dynamic_cast<TlsNet&>(net_.env().net).credentials()->believes(one);
  }

  std::string folder_ = std::filesystem::temp_directory_path() / "understudy-trusted-XXXXXX";
  Bytes old_ = Bytes(32, 'a'), new_ = Bytes(32, 'b');
  sim::SimWorld world_{1};
  ClientNet net_{world_.start(world_.host("client"), "client").env()};
};

TEST_F(Remembered, WhatAnotherCommandHasLearntCounts) {
  EXPECT_FALSE(net_.read_again());
  remember({old_, new_});
  EXPECT_TRUE(net_.read_again());
  EXPECT_TRUE(believes(new_));
}

TEST_F(Remembered, AnAuthorityThatHasEndedDoesNotComeBack) {
  remember({old_, new_});
  net_.follow({new_});
  net_.read_again();
  EXPECT_TRUE(believes(new_));
  EXPECT_FALSE(believes(old_));
}

TEST_F(Remembered, WithoutTheFileNobodyIsBelievedAtFirstSightAgain) {
  std::filesystem::remove(file());
  EXPECT_FALSE(net_.read_again());
  EXPECT_FALSE(believes(new_));
}

}  // namespace
}  // namespace understudy::client
