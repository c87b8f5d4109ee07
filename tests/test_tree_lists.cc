// Access lists of an earlier program, taken over: everybody may do just what they might, and what a folder
// takes back ends for all that is in it.
#include <gtest/gtest.h>

#include <map>
#include <random>

#include "common/sqlite/sqlite_db.h"
#include "common/wire/commands.pb.h"
#include "nm/catalogue/catalogue.h"
#include "nm/servers/server_calls.h"
#include "tests/sim/sim_world.h"

namespace understudy {
namespace {

using wire::Command;

const std::vector<std::string> kUsers = {"ann", "ben", "carl", "dora", "boss", "admin"};

class TreeListsTest : public testing::Test {
 protected:
  void SetUp() override {
    host_.disk.put("/nm/here", "");
    open();
    for (const std::string& name : kUsers) {
      Command c;
      c.mutable_add_user()->set_name(name);
      c.mutable_add_user()->set_administrator(name == "boss");
      c.mutable_add_user()->mutable_password()->set_hash("as if by scrypt");
      apply(c);
    }
    Command server;
    auto* registering = server.mutable_register_server()->mutable_request();
    registering->set_server("ss1");
    registering->set_store_id(std::string(32, 'a'));
    registering->set_empty(true);
    apply(server);
  }
  void TearDown() override { catalogue_.reset(); }
  void open() {
    catalogue_.reset();
    auto opened = Catalogue::open(process_->env(), "/nm/catalogue.db", [](Error) { FAIL(); });
    ASSERT_TRUE(opened) << opened.error().to_string();
    catalogue_ = *std::move(opened);
  }
  wire::CommandOutcome apply(Command command, const std::string& user = "") {
    command.set_user(user);
    command.set_time_us(1'000'000 + static_cast<int64_t>(index_));
    wire::CommandOutcome outcome;
    EXPECT_TRUE(outcome.ParseFromString(catalogue_->apply(++index_, command.SerializeAsString())));
    return outcome;
  }
  void make(const std::string& path, NodeKind kind, const std::string& owner) {
    Command c;
    if (kind == NodeKind::kFolder) {
      c.mutable_create_folder()->set_path(path);
      c.mutable_create_folder()->set_owner(owner);
    } else if (kind == NodeKind::kFile) {
      c.mutable_create_file()->set_path(path);
      c.mutable_create_file()->set_owner(owner);
    } else {
      c.mutable_create_link()->set_path(path);
      c.mutable_create_link()->set_target("/anywhere");
      c.mutable_create_link()->set_owner(owner);
    }
    apply(c);
  }
  wire::CommandOutcome let(const std::string& path, const std::string& user, wire::Right right) {
    Command c;
    c.mutable_set_access()->set_path(path);
    c.mutable_set_access()->set_user(user);
    c.mutable_set_access()->set_right(right);
    return apply(c);
  }
  void move(const std::string& from, const std::string& to) {
    Command c;
    c.mutable_move()->set_from(from);
    c.mutable_move()->set_to(to);
    apply(c);
  }
  void follow() {
    Command c;
    c.mutable_follow_tree()->set_with_deleted(true);
    EXPECT_EQ(apply(c).code(), 0u);
  }
  Right right(const std::string& path, const std::string& user) {
    return catalogue_->right_of(*catalogue_->find(path), user);
  }

  using Rights = std::map<std::string, Right>;  // "user path"
  Rights rights() {
    Rights all;
    auto page = catalogue_->search("", "", UINT32_MAX);
    EXPECT_FALSE(page.more);
    for (const std::string& user : kUsers) {
      all[user + " /"] = right("/", user);
      for (const auto& found : page.found)
        all[user + " " + found.path] = catalogue_->right_of(found.node, user);
    }
    return all;
  }

  sim::SimWorld world_{1};
  sim::SimHost& host_ = world_.host("nm");
  sim::SimProcess* process_ = &world_.start(host_, "nm");
  std::unique_ptr<Catalogue> catalogue_;
  uint64_t index_ = 1;
};

TEST_F(TreeListsTest, WhatAFolderTakesBackEndsForAllThatWasCopied) {
  make("/many", NodeKind::kFolder, "ann");
  make("/many/before", NodeKind::kFile, "ann");
  let("/many", "ben", wire::RIGHT_READ);
  make("/many/a", NodeKind::kFile, "ann");
  make("/many/b", NodeKind::kFile, "ann");
  let("/many/b", "ben", wire::RIGHT_WRITE);
  follow();
  EXPECT_EQ(right("/many/a", "ben"), Right::kRead);
  EXPECT_EQ(right("/many/b", "ben"), Right::kWrite);
  EXPECT_EQ(right("/many/before", "ben"), Right::kNone) << "it was not shared";
  // Servers are told of the list that is shorter now.
  EXPECT_EQ(name_record(*catalogue_, *catalogue_->find("/many/a")).readers_size(), 0);
  EXPECT_EQ(catalogue_->find("/many/a")->meta_version, index_);
  // Given anew it counts for all.
  EXPECT_EQ(let("/many", "ben", wire::RIGHT_READ).code(), 0u);
  EXPECT_EQ(right("/many/before", "ben"), Right::kRead);
  EXPECT_EQ(let("/many", "ben", wire::RIGHT_NONE).taken_from_size(), 1);
  EXPECT_EQ(right("/many/a", "ben"), Right::kNone);
  EXPECT_EQ(right("/many/before", "ben"), Right::kNone);
  EXPECT_EQ(right("/many/b", "ben"), Right::kWrite) << "by its own list";
}

// One that has just opened its catalogue knows of no limit, and does nothing.
TEST_F(TreeListsTest, AMemberThatHasSeenTheLastLimitGoAppliesAsTheOthers) {
  make("/many", NodeKind::kFolder, "ann");
  make("/many/before", NodeKind::kFile, "ann");
  let("/many", "ben", wire::RIGHT_READ);
  follow();
  move("/many/before", "/before");
  const uint64_t before = catalogue_->find("/many")->meta_version;
  let("/many", "ben", wire::RIGHT_READ);
  EXPECT_EQ(catalogue_->find("/many")->meta_version, before);
}

TEST_F(TreeListsTest, AnothersFileInAFolderIsItsOwnersOnceItIsMoved) {
  make("/ann", NodeKind::kFolder, "ann");
  make("/f", NodeKind::kFile, "ben");
  move("/f", "/ann/f");
  follow();
  EXPECT_EQ(right("/ann/f", "ann"), Right::kNone);
  move("/ann/f", "/f");
  move("/f", "/ann/f");
  EXPECT_EQ(right("/ann/f", "ann"), Right::kOwn);
}

// The formats that were on disks before: a catalogue of theirs is this one without what came since.
TEST_F(TreeListsTest, EarlierCataloguesOpenWhole) {
  const std::string before_22 =
      "DROP INDEX hints_promised; CREATE INDEX hints_by_age ON hints(target, created_us);"
      "DROP INDEX hints_by_place; CREATE INDEX hints_by_place ON hints(name_node, sync, first_lsn);"
      "PRAGMA user_version=21;";
  const std::string before_21 =
      before_22 + "ALTER TABLE servers DROP COLUMN missed_leap_us; PRAGMA user_version=20;";
  const std::string before_20 =
      before_21 +
      "ALTER TABLE deleted DROP COLUMN missed_epoch; ALTER TABLE deleted DROP COLUMN missed_counter;"
      "ALTER TABLE deleted DROP COLUMN apart_epoch; ALTER TABLE deleted DROP COLUMN apart_counter; ALTER "
      "TABLE deleted DROP COLUMN apart;"
      "PRAGMA user_version=19;";
  const std::string before_19 =
      before_20 +
      "DROP TABLE owed_names; DROP INDEX hints_that_expire; DROP INDEX hints_by_keeper; PRAGMA "
      "user_version=18;";
  const std::string before_18 =
      before_19 + "DROP INDEX deleted_by_owner; DROP INDEX trashed_by_owner; PRAGMA user_version=17;";
  const std::string before_16 =
      before_18 +
      "DROP TABLE folder_places; DROP TABLE retired_pairs; ALTER TABLE pairs DROP COLUMN retiring;"
      "ALTER TABLE cluster DROP COLUMN balancing; DROP TABLE places; DROP TABLE moves;"
      "ALTER TABLE cluster DROP COLUMN map_version; ALTER TABLE cluster DROP COLUMN moves_paused;"
      "PRAGMA user_version=15;";
  const std::string before_14 =
      "DROP TABLE authority; ALTER TABLE access DROP COLUMN since_us; DROP TABLE access_limits; ALTER TABLE "
      "cluster DROP COLUMN "
      "lists_in_tree;"
      "ALTER TABLE nodes DROP COLUMN placed_us; ALTER TABLE users DROP COLUMN taken_index; DROP INDEX "
      "groups_by_member;"
      "DROP TABLE user_groups; DROP TABLE group_members; DROP TABLE reads; PRAGMA user_version=13;";
  const std::string before_12 =
      "DROP TABLE starts; DROP TABLE listed; DROP TABLE copied; DROP INDEX trashed_by_path; DROP INDEX "
      "trashed_by_time;"
      "DROP INDEX trashed_to_empty; ALTER TABLE trashed DROP COLUMN fate; ALTER TABLE trashed DROP COLUMN "
      "removed_us;"
      "ALTER TABLE trashed DROP COLUMN removed_by; ALTER TABLE trashed DROP COLUMN owner; ALTER TABLE "
      "trashed DROP COLUMN files;"
      "ALTER TABLE trashed DROP COLUMN folders; ALTER TABLE trashed DROP COLUMN bytes; ALTER TABLE cluster "
      "DROP COLUMN path_size_max;"
      "PRAGMA user_version=11;";
  make("/many", NodeKind::kFolder, "ann");
  make("/many/before", NodeKind::kFile, "ann");
  let("/many", "ben", wire::RIGHT_READ);
  make("/many/a", NodeKind::kFile, "ann");
  make("/many/carls", NodeKind::kFile, "carl");
  let("/many/carls", "dora", wire::RIGHT_WRITE);
  make("/f", NodeKind::kFile, "ben");
  move("/f", "/many/f");
  make("/deleted", NodeKind::kFile, "ben");
  Command removal;
  wire::RemovedFile* removed = removal.mutable_remove_done()->add_files();
  removed->set_object_id(number(catalogue_->find("/deleted")->id));
  removed->mutable_version()->set_epoch(1);
  removed->mutable_version()->set_counter(2);
  apply(removal);
  const Rights before = rights();
  for (const std::string& back : {before_22, before_21, before_20, before_19, before_18, before_16,
                                  before_16 + before_14, before_16 + before_14 + before_12}) {
    ASSERT_TRUE(catalogue_->commit());
    catalogue_.reset();
    {
      auto db = SqliteDb::open("/nm/catalogue.db", {.vfs = process_->env().disk.sqlite_vfs()});
      ASSERT_TRUE(db);
      const Status made = (*db)->execute(back.c_str());
      ASSERT_TRUE(made) << made.error().to_string();
    }
    if (back.contains(before_14)) {
      sim::SimDisk& disk = process_->host().disk;
      disk.leave_free(1000);
      const auto refused = Catalogue::open(process_->env(), "/nm/catalogue.db", {});
      ASSERT_FALSE(refused);
      EXPECT_TRUE(refused.error().message.contains("upgrading its access lists takes"))
          << refused.error().message;
      disk.set_quota({});
    }
    open();
    EXPECT_EQ(rights(), before);
    const auto deleted = catalogue_->deleted_at("/deleted");
    ASSERT_TRUE(deleted);
    EXPECT_EQ(deleted->owner, "ben");
    EXPECT_FALSE(deleted->missed || deleted->apart_since);
  }
  follow();
  EXPECT_EQ(rights(), before);
  let("/many", "ben", wire::RIGHT_NONE);
  EXPECT_EQ(right("/many/a", "ben"), Right::kNone);
  EXPECT_EQ(right("/many/f", "ben"), Right::kOwn);
  EXPECT_EQ(right("/many/carls", "dora"), Right::kWrite);
}

TEST_F(TreeListsTest, WhatWasDeletedComesBackAsClosedAsItWas) {
  make("/many", NodeKind::kFolder, "ann");
  make("/many/below", NodeKind::kFolder, "ann");
  make("/many/before", NodeKind::kFile, "ann");
  for (const char* folder : {"/many", "/many/below"}) let(folder, "ben", wire::RIGHT_WRITE);
  for (const char* file : {"/many/shared", "/many/below/closed"}) make(file, NodeKind::kFile, "ann");
  let("/many/below/closed", "ben", wire::RIGHT_NONE);
  const std::map<std::string, Right> bens = {
      {"/many/before", Right::kNone}, {"/many/shared", Right::kWrite}, {"/many/below/closed", Right::kNone}};
  for (const auto& [path, before] : bens) {
    ASSERT_EQ(right(path, "ben"), before);
    Command removal;
    wire::RemovedFile* removed = removal.mutable_remove_done()->add_files();
    removed->set_object_id(number(catalogue_->find(path)->id));
    removed->mutable_version()->set_epoch(1);
    removed->mutable_version()->set_counter(2);
    apply(removal);
  }
  follow();
  for (const auto& [path, before] : bens) {
    Command intent, end;
    intent.mutable_undelete_intent()->set_path(path);
    end.mutable_undelete_end()->set_object_id(apply(intent).object_id());
    apply(end);
    EXPECT_EQ(right(path, "ben"), before) << path;
  }
}

// Any store that an earlier program can have left: nobody gets more, and nobody less.
TEST_F(TreeListsTest, EverybodyMayWhatTheyMight) {
  for (uint32_t seed = 1; seed <= 20; ++seed) {
    std::mt19937 random(seed);
    auto pick = [&random](size_t count) { return random() % count; };
    const std::string top = "/" + std::to_string(seed);
    std::vector<std::string> folders = {""}, all;
    make(top, NodeKind::kFolder, kUsers[pick(4)]);
    folders.push_back(top);
    all.push_back(top);
    for (int step = 0; step < 120; ++step) {
      const std::string name = std::to_string(step);
      switch (pick(6)) {
        case 0:
          folders.push_back(folders[pick(folders.size())] + "/" + name + "d" + std::to_string(seed));
          make(folders.back(), NodeKind::kFolder, kUsers[pick(kUsers.size())]);
          all.push_back(folders.back());
          break;
        case 1:
        case 2:
          all.push_back(folders[pick(folders.size())] + "/" + name + "f" + std::to_string(seed));
          make(all.back(), pick(8) == 0 ? NodeKind::kLink : NodeKind::kFile, kUsers[pick(kUsers.size())]);
          break;
        case 3:
          move(all[pick(all.size())], folders[1 + pick(folders.size() - 1)]);
          break;  // Later names may be gone: refused.
        default: let(all[pick(all.size())], kUsers[pick(kUsers.size())], static_cast<wire::Right>(pick(3)));
      }
    }
  }
  const Rights before = rights();
  follow();
  EXPECT_EQ(rights(), before);
  EXPECT_TRUE(catalogue_->commit());
  open();
  EXPECT_EQ(rights(), before);
  // What INFO says of it is the same.
  for (const auto& found : catalogue_->search("", "", UINT32_MAX).found) {
    std::map<std::string, Right> told;
    for (const auto& grant : catalogue_->who_may(found.node)) told[grant.user] = grant.right;
    for (const std::string& user : kUsers) {
      if (!catalogue_->is_administrator(user))
        EXPECT_EQ(told[user], before.at(user + " " + found.path)) << user << " " << found.path;
    }
  }
}

}  // namespace
}  // namespace understudy
