// Who may do what, as the catalogue decides it; access lists, requests, users, keys.
#include <fmt/format.h>
#include <gtest/gtest.h>

#include <map>
#include <random>
#include <set>

#include "common/wire/commands.pb.h"
#include "nm/catalogue/catalogue.h"
#include "nm/servers/server_calls.h"
#include "tests/sim/sim_world.h"
#include "tests/sim/statement_count.h"

namespace understudy {
namespace {

using wire::Command;
using wire::CommandOutcome;

class CataloguePeopleTest : public testing::Test {
 protected:
  void SetUp() override {
    sim::instructions_run();  // Before the database is opened.
    host_.disk.put("/nm/here", "");
    open();
    Command follow;
    follow.mutable_follow_tree();
    do_as("", follow);
    for (const char* name : {"admin", "ann", "ben", "carl"}) do_as("", add_user(name));
    Command server;
    auto* registering = server.mutable_register_server()->mutable_request();
    registering->set_server("ss1");
    registering->set_store_id(std::string(32, 'a'));
    registering->set_empty(true);
    do_as("", server);
    do_as("ann", folder("/ann"));
    do_as("ann", file("/ann/f"));
  }
  void TearDown() override { catalogue_.reset(); }
  void open() {
    catalogue_.reset();
    auto opened = Catalogue::open(process_->env(), "/nm/catalogue.db", [](Error) { FAIL(); });
    ASSERT_TRUE(opened) << opened.error().to_string();
    catalogue_ = *std::move(opened);
  }

  CommandOutcome apply(const std::string& user, Command command) {
    command.set_user(user);
    command.set_time_us(1'000'000 + static_cast<int64_t>(index_));
    CommandOutcome outcome;
    EXPECT_TRUE(outcome.ParseFromString(catalogue_->apply(++index_, command.SerializeAsString())));
    return outcome;
  }
  CommandOutcome do_as(const std::string& user, const Command& command) {
    auto outcome = apply(user, command);
    EXPECT_EQ(outcome.code(), 0u) << user << ": " << outcome.message();
    return outcome;
  }
  // The code of the refusal, or "done".
  std::string as(const std::string& user, const Command& command) {
    auto outcome = apply(user, command);
    return outcome.code() == 0 ? "done" : std::string(code_name(code_from_number(outcome.code())));
  }

  static Command add_user(const std::string& name, bool administrator = false) {
    Command c;
    c.mutable_add_user()->set_name(name);
    c.mutable_add_user()->set_administrator(administrator);
    c.mutable_add_user()->mutable_password()->set_hash("as if by scrypt");
    return c;
  }
  static Command file(const std::string& path) {
    Command c;
    c.mutable_create_file()->set_path(path);
    c.mutable_create_file()->set_exclusive(true);
    return c;
  }
  static Command folder(const std::string& path) {
    Command c;
    c.mutable_create_folder()->set_path(path);
    return c;
  }
  static Command move(const std::string& from, const std::string& to) {
    Command c;
    c.mutable_move()->set_from(from);
    c.mutable_move()->set_to(to);
    return c;
  }
  static Command remove(const std::string& path) {
    Command c;
    c.mutable_remove_intent()->set_path(path);
    return c;
  }
  static Command remove_folder(const std::string& path) {
    Command c;
    c.mutable_remove_folder()->set_path(path);
    c.mutable_remove_folder()->set_recursive(true);
    return c;
  }
  static Command mode(const std::string& path) {
    Command c;
    c.mutable_set_attributes()->set_path(path);
    c.mutable_set_attributes()->set_mode(0600);
    return c;
  }
  static Command access(const std::string& path, const std::string& user, wire::Right right) {
    Command c;
    c.mutable_set_access()->set_path(path);
    c.mutable_set_access()->set_user(user);
    c.mutable_set_access()->set_right(right);
    return c;
  }
  static Command give(const std::string& path, const std::string& user) {
    Command c;
    c.mutable_set_owner()->set_path(path);
    c.mutable_set_owner()->set_owner(user);
    return c;
  }
  static Command group(const std::string& name, const std::vector<std::string>& add, const std::vector<std::string>& remove = {}, bool drop = false) {
    Command c;
    c.mutable_set_group()->set_group(name);
    for (const auto& user : add) c.mutable_set_group()->add_add(user);
    for (const auto& user : remove) c.mutable_set_group()->add_remove(user);
    c.mutable_set_group()->set_drop(drop);
    return c;
  }
  static std::vector<std::string> taken_from(const CommandOutcome& outcome) { return {outcome.taken_from().begin(), outcome.taken_from().end()}; }
  static Command ask(const std::string& path, wire::Right right) {
    Command c;
    c.mutable_ask_access()->set_path(path);
    c.mutable_ask_access()->set_right(right);
    return c;
  }
  static Command answer(uint64_t id, bool approve) {
    Command c;
    c.mutable_answer_access()->set_id(id);
    c.mutable_answer_access()->set_approve(approve);
    return c;
  }
  static Command keys(const std::string& pair, const std::string& secret) {
    Command c;
    auto* key = c.mutable_add_keys()->add_keys();
    key->set_pair(pair);
    key->set_secret(secret);
    return c;
  }

  Right right(const std::string& path, const std::string& user) { return catalogue_->right_of(*catalogue_->find(path), user); }
  uint64_t generation(const std::string& path) { return catalogue_->find(path)->access_generation; }

  sim::SimWorld world_{1};
  sim::SimHost& host_ = world_.host("nm");
  sim::SimProcess* process_ = &world_.start(host_, "nm");
  std::unique_ptr<Catalogue> catalogue_;
  uint64_t index_ = 1;
};

TEST_F(CataloguePeopleTest, WhatIsAnothersIsRefused) {
  EXPECT_EQ(right("/ann/f", "ann"), Right::kOwn);
  EXPECT_EQ(right("/ann/f", "ben"), Right::kNone);
  EXPECT_EQ(right("/ann/f", "admin"), Right::kOwn);
  EXPECT_EQ(as("ben", file("/ann/b")), "DENIED");
  EXPECT_EQ(as("ben", folder("/ann/b")), "DENIED");
  EXPECT_EQ(as("ben", move("/ann/f", "/f")), "DENIED");
  EXPECT_EQ(as("ben", remove("/ann/f")), "DENIED");
  EXPECT_EQ(as("ben", remove_folder("/ann")), "DENIED");
  EXPECT_EQ(as("ben", mode("/ann/f")), "DENIED");
  EXPECT_EQ(as("ben", access("/ann/f", "carl", wire::RIGHT_READ)), "DENIED");
  EXPECT_EQ(as("ben", add_user("dora")), "DENIED");
  EXPECT_EQ(as("ben", keys("", "k")), "DENIED");
  // In the root everybody begins.
  EXPECT_EQ(as("ben", file("/b")), "done");
  EXPECT_EQ(as("ben", move("/b", "/ann/b")), "DENIED");
  EXPECT_EQ(as("admin", move("/b", "/ann/b")), "done");
}

TEST_F(CataloguePeopleTest, ToWriteIsNotToOwn) {
  EXPECT_EQ(as("ann", access("/ann/f", "ben", wire::RIGHT_WRITE)), "done");
  EXPECT_EQ(right("/ann/f", "ben"), Right::kWrite);
  EXPECT_EQ(as("ben", mode("/ann/f")), "done");
  EXPECT_EQ(as("ben", remove("/ann/f")), "DENIED");
  EXPECT_EQ(as("ben", access("/ann/f", "carl", wire::RIGHT_READ)), "DENIED");
  EXPECT_EQ(as("ann", access("/ann/f", "ann", wire::RIGHT_READ)), "INVALID");
  EXPECT_EQ(as("ann", access("/ann/f", "nobody", wire::RIGHT_READ)), "NOT_FOUND");
  EXPECT_EQ(as("ann", access("/ann/f", "carl", wire::RIGHT_NONE)), "NOT_FOUND");
  EXPECT_EQ(as("ann", access("/ann/f", "carl", wire::RIGHT_OWN)), "INVALID");
}

TEST_F(CataloguePeopleTest, OnlyTakingAwayRaisesTheGeneration) {
  auto before = generation("/ann/f");
  EXPECT_EQ(do_as("ann", access("/ann/f", "ben", wire::RIGHT_READ)).count(), 0u);
  EXPECT_EQ(do_as("ann", access("/ann/f", "ben", wire::RIGHT_WRITE)).count(), 0u);
  EXPECT_EQ(generation("/ann/f"), before);
  auto less = do_as("ann", access("/ann/f", "ben", wire::RIGHT_READ));
  EXPECT_EQ(less.count(), 1u);
  EXPECT_EQ(less.access_generation(), before + 1);
  EXPECT_EQ(do_as("ann", access("/ann/f", "ben", wire::RIGHT_NONE)).access_generation(), before + 2);
}

using Strings = std::vector<std::string>;

TEST_F(CataloguePeopleTest, AFoldersListCountsForAllThatIsInIt) {
  do_as("ann", folder("/ann/sub"));
  do_as("ann", file("/ann/sub/g"));
  do_as("ann", access("/ann", "ben", wire::RIGHT_WRITE));
  do_as("ann", access("/ann", "carl", wire::RIGHT_READ));
  EXPECT_EQ(right("/ann/f", "ben"), Right::kWrite) << "made before it was shared";
  EXPECT_EQ(right("/ann/sub/g", "carl"), Right::kRead);
  // A file's own list adds to it, and takes nothing away.
  do_as("ann", access("/ann/sub/g", "carl", wire::RIGHT_WRITE));
  do_as("ann", access("/ann/f", "ben", wire::RIGHT_READ));
  EXPECT_EQ(right("/ann/sub/g", "carl"), Right::kWrite);
  EXPECT_EQ(right("/ann/f", "ben"), Right::kWrite);
  // What is made in it is its maker's, and its owner's too.
  do_as("ben", folder("/ann/bens"));
  do_as("ben", file("/ann/bens/h"));
  EXPECT_EQ(catalogue_->find("/ann/bens/h")->owner, "ben");
  EXPECT_EQ(right("/ann/bens/h", "ann"), Right::kOwn);
  EXPECT_EQ(right("/ann/bens/h", "carl"), Right::kRead);
  EXPECT_EQ(as("ann", remove("/ann/bens/h")), "done");
  // Taken back, at once and for all.
  EXPECT_EQ(taken_from(do_as("ann", access("/ann", "ben", wire::RIGHT_NONE))), Strings{"ben"});
  EXPECT_EQ(right("/ann/f", "ben"), Right::kRead) << "by its own list";
  EXPECT_EQ(right("/ann/sub/g", "ben"), Right::kNone);
  EXPECT_EQ(right("/ann/bens", "ben"), Right::kOwn);
  // Storage servers keep each list as it is.
  auto record = name_record(*catalogue_, *catalogue_->find("/ann/sub/g"));
  EXPECT_TRUE(record.in_tree());
  EXPECT_EQ(record.readers_size(), 0);
  ASSERT_EQ(record.writers_size(), 1);
  EXPECT_EQ(record.writers(0), "carl");
}

TEST_F(CataloguePeopleTest, AMoveBringsTheRightsOfItsNewPlace) {
  do_as("ben", folder("/ben"));
  do_as("ben", access("/ben", "ann", wire::RIGHT_WRITE));
  do_as("ann", access("/ann", "carl", wire::RIGHT_WRITE));
  EXPECT_EQ(right("/ann/f", "carl"), Right::kWrite);
  auto moved = do_as("ann", move("/ann/f", "/ben/f"));
  EXPECT_EQ(taken_from(moved), Strings{"carl"});
  EXPECT_EQ(right("/ben/f", "carl"), Right::kNone);
  EXPECT_EQ(right("/ben/f", "ben"), Right::kOwn) << "it came into his folder";
  EXPECT_EQ(right("/ben/f", "ann"), Right::kOwn) << "it is hers still";
  // Another name in the same folder takes nothing from anybody; a folder takes all in it along.
  EXPECT_EQ(taken_from(do_as("ann", move("/ben/f", "/ben/g"))), Strings{});
  do_as("ann", folder("/ann/d"));
  do_as("ann", file("/ann/d/x"));
  EXPECT_EQ(taken_from(do_as("ann", move("/ann/d", "/ben/d"))), Strings{"carl"});
  EXPECT_EQ(right("/ben/d/x", "carl"), Right::kNone);
  EXPECT_EQ(right("/ben/d/x", "ben"), Right::kOwn);
}

TEST_F(CataloguePeopleTest, MovesTakeFromExactlyThoseWhoMayLess) {
  std::mt19937 random(1);
  const Strings users = {"ann", "ben", "carl", "dora", "eve"}, groups = {"@g0", "@g1", "@g2"};
  const Strings folders = {"/a", "/a/x", "/a/x/y", "/b", "/b/x"};
  const auto one_of = [&](const Strings& all) { return all[random() % all.size()]; };
  for (const char* name : {"dora", "eve"}) do_as("", add_user(name));
  for (const std::string& name : groups) do_as("admin", group(name.substr(1), {one_of(users), one_of(users), one_of(users)}));
  for (const std::string& path : folders) do_as("admin", folder(path));
  Strings files;
  for (int n = 0; n < 4; ++n) do_as("admin", file(files.emplace_back("/a/f" + std::to_string(n))));
  size_t taken = 0;
  for (int round = 0; round < 500; ++round) {
    const std::string changed = one_of(random() % 4 == 0 ? files : folders);
    const auto given = std::array{wire::RIGHT_NONE, wire::RIGHT_NONE, wire::RIGHT_READ, wire::RIGHT_WRITE}[random() % 4];
    apply("admin", random() % 10 == 0 ? give(changed, random() % 2 ? "admin" : one_of(users))
                                      : access(changed, one_of(random() % 2 ? users : groups), given));
    Command together;
    std::map<std::pair<size_t, std::string>, Right> before;
    for (size_t n = 0; n < files.size(); ++n) {
      for (const std::string& user : users) before[{n, user}] = right(files[n], user);
      const std::string to = one_of(folders) + fmt::format("/f{}-{}", n, round);
      *together.mutable_together()->add_commands() = move(std::exchange(files[n], to), to);
    }
    const CommandOutcome outcome = do_as("admin", together);
    std::set<std::string> so_far;
    for (size_t n = 0; n < files.size(); ++n) {
      Strings losers;
      for (const std::string& user : users) {
        if (right(files[n], user) < before[{n, user}] && so_far.insert(user).second) losers.push_back(user);
      }
      ASSERT_EQ(taken_from(outcome.each(static_cast<int>(n))), losers) << "round " << round << ", file " << n;
    }
    taken += so_far.size();
  }
  EXPECT_GT(taken, 200u);
}

TEST_F(CataloguePeopleTest, ManyMovesLookAtAGroupsMembersOnce) {
  Strings pupils;
  for (int n = 0; n < 500; ++n) do_as("", add_user(pupils.emplace_back("pupil" + std::to_string(n))));
  for (const char* name : {"class", "school"}) do_as("admin", group(name, pupils));
  for (const char* path : {"/shared", "/wider", "/named", "/own"}) do_as("ann", folder(path));
  do_as("ann", access("/shared", "@class", wire::RIGHT_READ));
  do_as("ann", access("/wider", "@school", wire::RIGHT_READ));
  for (const std::string& pupil : pupils) do_as("ann", access("/named", pupil, wire::RIGHT_READ));
  const auto cost = [&](const std::string& to, int files) {
    Command together;
    for (int n = 0; n < files; ++n) {
      const std::string name = fmt::format("/{}-{}", files, n);
      do_as("ann", file("/shared" + name));
      *together.mutable_together()->add_commands() = move("/shared" + name, to + name);
    }
    const uint64_t before = sim::instructions_run();
    EXPECT_EQ(do_as("ann", together).each(0).taken_from_size(), to == "/own" ? 500 : 0);
    return sim::instructions_run() - before;
  };
  const uint64_t of_one = cost("/own", 1);
  for (const char* to : {"/own", "/wider", "/named"}) EXPECT_LT(cost(to, 50), 2 * of_one) << to;
}

TEST_F(CataloguePeopleTest, WhatServersRememberOfUsersFollowsEachChange) {
  for (int n = 0; n < 500; ++n) do_as("", add_user("pupil" + std::to_string(n)));
  Command removal;
  removal.mutable_remove_user()->set_name("carl");
  for (const Command& change : {group("team", {"ben", "carl"}), group("team", {}, {"ben"}), group("more", {"ann"}), removal,
                                group("more", {}, {}, true), add_user("dora")}) {
    const Bytes old = catalogue_->user_marks();
    do_as("admin", change);
    const uint64_t before = sim::instructions_run();
    const Bytes followed = catalogue_->user_marks();
    EXPECT_LT(sim::instructions_run() - before, 500u);
    EXPECT_NE(followed, old);
    ASSERT_TRUE(catalogue_->commit());
    open();
    EXPECT_TRUE(catalogue_->user_marks() == followed);
  }
}

TEST_F(CataloguePeopleTest, WhoMayAndWhy) {
  do_as("ann", folder("/ann/d"));
  do_as("ben", file("/b"));
  do_as("ann", access("/ann", "ben", wire::RIGHT_READ));
  do_as("ann", access("/ann/d", "carl", wire::RIGHT_READ));
  do_as("ann", file("/ann/d/x"));
  do_as("ann", access("/ann/d/x", "ben", wire::RIGHT_WRITE));
  std::string all;
  for (const auto& grant : catalogue_->who_may(*catalogue_->find("/ann/d/x"))) {
    all += grant.user + (grant.right == Right::kOwn ? " owns " : grant.right == Right::kWrite ? " writes " : " reads ") +
           *catalogue_->path_of(grant.from) + (grant.owner ? "; " : " by its list; ");
  }
  EXPECT_EQ(all, "ann owns /ann/d/x; ben writes /ann/d/x by its list; carl reads /ann/d by its list; ");
  auto refused = apply("ann", access("/ann/d/x", "carl", wire::RIGHT_NONE));
  EXPECT_EQ(refused.message(), "/ann/d/x: carl has access by the list of /ann/d; REMACCESS /ann/d carl takes it away for all that is in it");
}

TEST_F(CataloguePeopleTest, ARightCostsTheSameInManyGroups) {
  auto cost = [&] {
    EXPECT_EQ(right("/ann/f", "ben"), Right::kRead);
    const uint64_t before = sim::instructions_run();
    for (int n = 0; n < 100; ++n) right("/ann/f", "ben");
    return sim::instructions_run() - before;
  };
  do_as("admin", group("team", {"ben"}));
  do_as("ann", access("/ann/f", "@team", wire::RIGHT_READ));
  const uint64_t in_one = cost();
  for (int n = 0; n < 200; ++n) do_as("admin", group("g" + std::to_string(n), {"ben"}));
  EXPECT_LT(cost(), 2 * in_one);
}

TEST_F(CataloguePeopleTest, GroupsStandForTheirMembers) {
  EXPECT_EQ(as("ann", group("team", {"ben"})), "DENIED");
  do_as("admin", group("team", {"ben", "carl"}));
  EXPECT_EQ(as("ann", access("/ann", "@nobody", wire::RIGHT_READ)), "NOT_FOUND");
  do_as("ann", access("/ann", "@team", wire::RIGHT_READ));
  EXPECT_EQ(right("/ann/f", "ben"), Right::kRead);
  EXPECT_EQ(right("/ann/f", "carl"), Right::kRead);
  EXPECT_EQ(taken_from(do_as("admin", group("team", {}, {"carl"}))), Strings{"carl"});
  EXPECT_EQ(right("/ann/f", "carl"), Right::kNone);
  EXPECT_EQ(as("admin", group("team", {}, {}, true)), "CONFLICT") << "a list names it";
  EXPECT_EQ(taken_from(do_as("ann", access("/ann", "@team", wire::RIGHT_NONE))), Strings{"ben"});
  EXPECT_EQ(right("/ann/f", "ben"), Right::kNone);
  EXPECT_EQ(as("admin", group("team", {}, {}, true)), "done");
}

TEST_F(CataloguePeopleTest, WhatIsGivenAwayIsAnothers) {
  EXPECT_EQ(as("ben", give("/ann/f", "ben")), "DENIED");
  EXPECT_EQ(as("ann", give("/ann/f", "nobody")), "NOT_FOUND");
  do_as("ann", file("/x"));
  EXPECT_EQ(taken_from(do_as("ann", give("/x", "ben"))), Strings{"ann"});
  EXPECT_EQ(right("/x", "ben"), Right::kOwn);
  EXPECT_EQ(right("/x", "ann"), Right::kNone);
  do_as("ann", give("/ann/f", "ben"));
  EXPECT_EQ(right("/ann/f", "ann"), Right::kOwn) << "the folder is hers";
}

// A storage server finds files by their names for a user only once it has all names up to there (story left_before_shared).
TEST_F(CataloguePeopleTest, WhateverLetsSomebodyIntoAFolderIsTheLastGrant) {
  auto is_grant = [&](const std::string& user, const Command& command) { return do_as(user, command).raft_index() == catalogue_->last_grant(); };
  EXPECT_FALSE(is_grant("ann", folder("/ann/in")));
  EXPECT_TRUE(is_grant("ann", access("/ann", "ben", wire::RIGHT_READ)));
  EXPECT_TRUE(is_grant("admin", group("team", {"ben"})));
  Command removal = remove_folder("/ann/in");
  removal.mutable_remove_folder()->set_keep(true);
  EXPECT_FALSE(is_grant("ann", removal));
  Command back;
  back.mutable_undelete_folder()->set_path("/ann/in");
  EXPECT_TRUE(is_grant("ann", back));
  EXPECT_TRUE(is_grant("ann", move("/ann/in", "/out")));
  EXPECT_TRUE(is_grant("ann", give("/out", "carl")));
  Command leaving;
  leaving.mutable_remove_user()->set_name("carl");
  leaving.mutable_remove_user()->set_give_to("ben");
  leaving.mutable_remove_user()->add_objects(number(catalogue_->find("/out")->id));
  EXPECT_TRUE(is_grant("admin", leaving));
}

TEST_F(CataloguePeopleTest, TheReadableTreeBeginsWhereTheRightDoes) {
  for (const char* path : {"/ann/a", "/ann/a/b", "/ann/a/b/c"}) do_as("ann", folder(path));
  do_as("ann", access("/ann/a", "ben", wire::RIGHT_READ));
  Command link;
  link.mutable_create_link()->set_path("/ann/a/link");
  link.mutable_create_link()->set_target("b");
  do_as("ann", link);
  auto top = [&](const std::string& path, const std::string& user) -> std::string {
    const auto tree = catalogue_->readable_tree(path, user);
    if (!tree) return "none";
    EXPECT_EQ(catalogue_->find(path.substr(0, std::max<size_t>(tree->second, 1)))->id, tree->first);
    return path.substr(0, tree->second);
  };
  EXPECT_EQ(top("/ann/a/b/c/f", "ben"), "/ann/a");
  EXPECT_EQ(top("/ann/a/f", "ben"), "/ann/a");
  EXPECT_EQ(top("/ann/a/b/c/f", "ann"), "/ann");
  EXPECT_EQ(top("/ann/a/b/c/f", "admin"), "");
  for (const char* path : {"/ann/f", "/f", "/", "/ann/a/link/c/f", "/ann/a/missing/f", "/ann/a//b/f"}) EXPECT_EQ(top(path, "ben"), "none") << path;
}

TEST_F(CataloguePeopleTest, ReadersSeeThePastFromTheSharingOn) {
  auto from = [&](const std::string& path, const std::string& user) { return catalogue_->standing(*catalogue_->find(path), user).past_from_us; };
  do_as("ann", access("/ann", "ben", wire::RIGHT_READ));
  const int64_t shared = catalogue_->time_us();
  EXPECT_EQ(from("/ann/f", "ben"), shared);
  EXPECT_EQ(from("/ann/f", "ann"), 0);
  do_as("ann", file("/x"));
  do_as("ann", move("/x", "/ann/x"));
  EXPECT_EQ(from("/ann/x", "ben"), catalogue_->time_us()) << "it came into the folder later";
  do_as("ann", access("/ann", "ben", wire::RIGHT_WRITE));
  EXPECT_EQ(from("/ann/f", "ben"), 0) << "who may write may take back";
}

TEST_F(CataloguePeopleTest, RequestsAreTheOwnersToAnswer) {
  uint64_t bens = do_as("ben", ask("/ann/f", wire::RIGHT_READ)).count();
  EXPECT_EQ(do_as("ben", ask("/ann/f", wire::RIGHT_WRITE)).count(), bens) << "one a file and user";
  uint64_t carls = do_as("carl", ask("/ann/f", wire::RIGHT_READ)).count();
  EXPECT_EQ(as("ann", ask("/ann/f", wire::RIGHT_READ)), "EXISTS");
  EXPECT_EQ(as("carl", answer(bens, true)), "NOT_FOUND");
  EXPECT_EQ(catalogue_->access_requests("ann", 0, 10).size(), 2u);
  EXPECT_EQ(catalogue_->access_requests("carl", 0, 10).size(), 1u);
  EXPECT_EQ(as("ann", answer(bens, true)), "done");
  EXPECT_EQ(right("/ann/f", "ben"), Right::kWrite);
  EXPECT_EQ(as("ann", answer(bens, true)), "NOT_FOUND");
  EXPECT_EQ(as("ann", answer(carls, false)), "done");
  EXPECT_EQ(right("/ann/f", "carl"), Right::kNone);
  // Given without being answered: nothing waits any more.
  do_as("carl", ask("/ann/f", wire::RIGHT_READ));
  do_as("ann", access("/ann/f", "carl", wire::RIGHT_WRITE));
  EXPECT_TRUE(catalogue_->access_requests("", 0, 10).empty());
}

TEST_F(CataloguePeopleTest, WhatIsGoneTakesItsListAlong) {
  do_as("ann", access("/ann/f", "ben", wire::RIGHT_WRITE));
  do_as("carl", ask("/ann/f", wire::RIGHT_READ));
  FileId id = catalogue_->find("/ann/f")->id;
  do_as("ann", remove("/ann/f"));
  Command done;
  done.mutable_remove_done()->add_files()->set_object_id(number(id));
  do_as("ann", done);
  EXPECT_TRUE(catalogue_->access_list(id, "", 10).empty());
  EXPECT_TRUE(catalogue_->access_requests("", 0, 10).empty());
}

TEST_F(CataloguePeopleTest, AnotherUsersRequestNumberGivesNothing) {
  Command made = file("/r");
  made.mutable_request()->set_client(5);
  made.mutable_request()->set_sequence(1);
  auto first = do_as("ann", made);
  EXPECT_TRUE(do_as("ann", made).repeat());
  auto stolen = apply("ben", made);
  EXPECT_EQ(code_from_number(stolen.code()), Code::kDenied);
  EXPECT_EQ(stolen.object_id(), 0u);
}

TEST_F(CataloguePeopleTest, NamesOfUsersArePlain) {
  for (const char* bad : {"", ".x", "a b", "a/b", "-x", "\xc3\xa4", "a\nb"}) EXPECT_EQ(as("admin", add_user(bad)), "INVALID") << bad;
  EXPECT_EQ(as("admin", add_user(std::string(65, 'a'))), "INVALID");
  EXPECT_EQ(as("admin", add_user("ann")), "EXISTS");
  EXPECT_EQ(as("admin", add_user("Dora.2-x_")), "done");
}

// A name node that gets a whole catalogue has another one from then on, in which somebody may be gone. What was
// made of users before must not look as if it still held.
TEST_F(CataloguePeopleTest, OtherPeopleNeverCountAsTheSame) {
  std::map<uint64_t, int> seen;
  auto look = [&] {
    const int users = catalogue_->user("ann").has_value() + catalogue_->user("ben").has_value();
    EXPECT_EQ(seen.try_emplace(catalogue_->people_changes(), users).first->second, users);
  };
  look();
  for (const char* name : {"ann", "ben"}) {
    EXPECT_TRUE(catalogue_->commit());
    open();
    look();
    Command removal;
    removal.mutable_remove_user()->set_name(name);
    do_as("admin", removal);
    look();
  }
}

TEST_F(CataloguePeopleTest, TheNewestTwoKeysStay) {
  for (const char* secret : {"a", "b", "c"}) do_as("admin", keys("ss1", secret));
  do_as("admin", keys("", "s"));
  auto kept = catalogue_->keys("ss1");
  ASSERT_EQ(kept.size(), 2u);
  EXPECT_EQ(kept[0].secret, "c");
  EXPECT_EQ(kept[0].id, 3u);
  EXPECT_EQ(kept[1].secret, "b");
  EXPECT_EQ(catalogue_->keys("").size(), 1u);
}

TEST_F(CataloguePeopleTest, ALongListIsShortenedBesideVersionsOnly) {
  for (int i = 0; i < 100; ++i) {
    do_as("", add_user("u" + std::to_string(i)));
    do_as("ann", access("/ann/f", "u" + std::to_string(i), wire::RIGHT_READ));
  }
  Node node = *catalogue_->find("/ann/f");
  auto whole = name_record(*catalogue_, node);
  auto shorter = short_name_record(*catalogue_, node);
  EXPECT_EQ(whole.readers_size(), 100);
  EXPECT_FALSE(whole.shortened());
  EXPECT_EQ(shorter.readers_size(), static_cast<int>(kNameRecordListMax));
  EXPECT_TRUE(shorter.shortened());
  EXPECT_LT(shorter.meta_version(), whole.meta_version()) << "or the whole one would count for nothing";
}

// A look-up is one step into one table: its time is printed, for whoever wants to see that it does not grow.
TEST_F(CataloguePeopleTest, LooksUpAmongAHundredThousandEntries) {
  auto time_of = [&](const std::string& path, const std::string& user) {
    Node node = *catalogue_->find(path);
    auto begun = std::chrono::steady_clock::now();
    for (int i = 0; i < 10'000; ++i) EXPECT_EQ(catalogue_->right_of(node, user), Right::kRead);
    return std::chrono::duration<double, std::micro>(std::chrono::steady_clock::now() - begun).count() / 10'000;
  };
  do_as("ann", access("/ann/f", "ben", wire::RIGHT_READ));
  double few = time_of("/ann/f", "ben");
  for (int user = 0; user < 1000; ++user) do_as("", add_user("u" + std::to_string(user)));
  do_as("ann", folder("/ann/many"));
  for (int user = 0; user < 1000; ++user) do_as("ann", access("/ann/many", "u" + std::to_string(user), wire::RIGHT_READ));
  for (int i = 0; i < 100; ++i) do_as("ann", file("/ann/many/" + std::to_string(i)));
  double many = time_of("/ann/many/50", "u500");
  std::printf("a look-up among 1 entry: %.2f us, among 100,000: %.2f us\n", few, many);
  EXPECT_TRUE(catalogue_->commit());
  open();
  EXPECT_EQ(right("/ann/many/99", "u999"), Right::kRead);
  EXPECT_EQ(right("/ann/many/99", "ben"), Right::kNone);
}

}  // namespace
}  // namespace understudy
