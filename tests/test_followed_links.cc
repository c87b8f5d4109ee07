// A link that was deleted or changed leads no client to its old target, though clients keep locations.
#include <gtest/gtest.h>

#include "common/wire/trees.pb.h"
#include "nm/core/followed_links.h"
#include "tests/sim/cluster.h"

namespace understudy::sim {
namespace {

using namespace std::chrono_literals;

TEST(FollowedLinksTest, EachIsInUseByItsLastFollowing) {
  const Instant began{1h};
  constexpr Duration kLife = FollowedLinks::kInUseFor;
  FollowedLinks links(began);
  EXPECT_EQ(links.in_use_until(FileId{1}), began + kLife);
  for (uint64_t n = 1; n < 50; ++n) {
    const Instant now = began + n * 300ms;
    links.followed(FileId{n}, now);
    links.followed(FileId{100}, now);
    EXPECT_EQ(links.in_use_until(FileId{100}), now + kLife);
    if (n > 3) EXPECT_EQ(links.in_use_until(FileId{n - 3}), now - 900ms + kLife);
  }
  EXPECT_EQ(links.in_use_until(FileId{1}), began + kLife) << "it is forgotten";
}

class ChangedLinks : public testing::Test {
 protected:
  void SetUp() override {
    nm_ = &cluster_.start("nm");
    cluster_.start("ss1");
    cluster_.start("ss1_backup");
    world_.run_for(5s);
    for (const std::string folder : {"/old", "/new"}) {
      wire::CreateFolderRequest request;
      request.set_path(folder);
      ASSERT_TRUE(done(session().change(wire::CREATE_FOLDER, request)));
      for (const std::string name : {"/a", "/b"}) ASSERT_TRUE(done(session().put(folder + name, folder, {})));
    }
    ASSERT_TRUE(done(session().change(wire::CREATE_LINK, link("/file", "old/a"))));
    ASSERT_TRUE(done(session().change(wire::CREATE_LINK, link("/folder", "old"))));
    ASSERT_EQ(read("/new/a"), "/new");
    world_.run_for(2s);
  }

  client::Session& session() { return cluster_.client("alice").session(); }
  template <class T>
  T done(Task<T> task) {
    return cluster_.client("alice").await(std::move(task), 60s).value();
  }
  static wire::CreateLinkRequest link(const std::string& path, const std::string& target) {
    wire::CreateLinkRequest request;
    request.set_path(path);
    request.set_target(target);
    request.set_replace(true);
    return request;
  }
  static wire::RemoveRequest removal(const std::string& path) {
    wire::RemoveRequest request;
    request.set_path(path);
    return request;
  }
  void remove(const std::string& path) { ASSERT_TRUE(done(session().change(wire::REMOVE, removal(path)))); }
  // By another client.
  Bytes read(const std::string& path) {
    SimClient& bob = cluster_.client("bob");
    auto answer = bob.await(bob.session().read(path, {.length = 100}), 60s).value();
    return answer ? answer->bytes : Bytes(code_name(answer.error().code));
  }

  SimWorld world_{1};
  Cluster cluster_{world_};
  SimProcess* nm_ = nullptr;
};

TEST_F(ChangedLinks, ADeletedOneLeadsNowhere) {
  ASSERT_EQ(read("/file"), "/old");
  remove("/file");
  EXPECT_EQ(read("/file"), "NOT_FOUND");
  ASSERT_EQ(read("/folder/a"), "/old");
  remove("/folder");
  EXPECT_EQ(read("/folder/b"), "NOT_FOUND") << "by its name in a folder that is known";
  EXPECT_EQ(read("/folder/a"), "NOT_FOUND");
}

TEST_F(ChangedLinks, AChangedOneLeadsToItsNewTarget) {
  ASSERT_EQ(read("/folder/a"), "/old");
  ASSERT_TRUE(done(session().change(wire::CREATE_LINK, link("/folder", "new"))));
  EXPECT_EQ(read("/folder/a"), "/new");
}

TEST_F(ChangedLinks, ManyAtOnceWaitTogether) {
  ASSERT_EQ(read("/file"), "/old");
  ASSERT_EQ(read("/folder/a"), "/old");
  wire::ChangeNamesRequest request;
  *request.add_changes()->mutable_remove() = removal("/file");
  *request.add_changes()->mutable_create_link() = link("/folder", "new");
  const Instant began = world_.now();
  for (const auto& outcome : done(session().change_names(request))) EXPECT_TRUE(outcome);
  EXPECT_LT(world_.now() - began, 1200ms);
  EXPECT_EQ(read("/file"), "NOT_FOUND");
  EXPECT_EQ(read("/folder/a"), "/new");
}

TEST_F(ChangedLinks, OneThatNobodyFollowedGoesAtOnce) {
  ASSERT_EQ(read("/folder/a"), "/old");
  const Instant began = world_.now();
  remove("/file");
  EXPECT_LT(world_.now() - began, 100ms);
}

TEST_F(ChangedLinks, AnAnswerThatWasLongOnItsWayCountsNoLonger) {
  world_.net().set_link("bob", "nm", {.latency_min = 200ms, .latency_max = 200ms});
  ASSERT_EQ(read("/file"), "/old");
  world_.net().clear_link("bob", "nm");
  remove("/file");
  EXPECT_EQ(read("/file"), "NOT_FOUND");
}

TEST_F(ChangedLinks, NorDoesOneThatConfirmsAKnownLocation) {
  ASSERT_EQ(read("/folder/a"), "/old");
  world_.run_for(1100ms);
  world_.net().set_link("bob", "nm", {.latency_min = 200ms, .latency_max = 200ms});
  ASSERT_EQ(read("/folder/a"), "/old");
  world_.net().clear_link("bob", "nm");
  remove("/folder");
  EXPECT_EQ(read("/folder/b"), "NOT_FOUND");
  EXPECT_EQ(read("/folder/a"), "NOT_FOUND");
}

TEST_F(ChangedLinks, ANameNodeAllowsForWhatWasSaidBeforeItsStart) {
  ASSERT_EQ(read("/file"), "/old");
  world_.kill(*nm_);
  cluster_.start("nm");
  remove("/file");
  EXPECT_EQ(read("/file"), "NOT_FOUND");
}

TEST_F(ChangedLinks, ARepeatWaitsAsTheFirstRequestDid) {
  wire::ChangeNamesRequest many;
  *many.add_changes()->mutable_remove() = removal("/folder");
  auto cut_soon = [&] {
    world_.events().add(world_.now() + 100ms, EventKind::kTimer, 0,
                        [this] { world_.net().cut("alice", "nm"); });
  };
  ASSERT_EQ(read("/file"), "/old");
  cut_soon();
  remove("/file");
  EXPECT_EQ(read("/file"), "NOT_FOUND");
  ASSERT_EQ(read("/folder/a"), "/old");
  cut_soon();
  EXPECT_TRUE(done(session().change_names(many)).at(0));
  EXPECT_EQ(read("/folder/a"), "NOT_FOUND");
}

}  // namespace
}  // namespace understudy::sim
