// The catalogue's rows between two commits: what stands in memory only is seen as if it were written.
#include <gtest/gtest.h>

#include <filesystem>
#include <random>

#include "nm/catalogue/store.h"

namespace understudy {
namespace {

// Two stores get the same changes. One writes each at once, the other as late as it can.
class CatalogueStoreTest : public testing::Test {
 protected:
  CatalogueStoreTest() {
    CHECK(mkdtemp(folder_.data()) != nullptr);
    for (const char* name : {"eager", "lazy"}) {
      auto store = CatalogueStore::open(folder_ + "/" + name, "", "id");
      CHECK(store);
      stores_.push_back(*std::move(store));
      CHECK(stores_.back()->begin());
    }
  }

  ~CatalogueStoreTest() override {
    stores_.clear();
    std::filesystem::remove_all(folder_);
  }

  template <class Change>
  void both(Change change) {
    change(*stores_[0]);
    stores_[0]->settle();
    change(*stores_[1]);
  }
  template <class Look>
  void same(Look look) {
    EXPECT_EQ(look(*stores_[0]), look(*stores_[1]));
  }
  void commit() {
    for (auto& store : stores_) {
      store->write_back();
      ASSERT_FALSE(store->error());
      ASSERT_TRUE(store->db().commit());
      ASSERT_TRUE(store->begin());
    }
  }
  std::string text(const std::optional<Node>& node) {
    if (!node) return "-";
    return std::to_string(number(node->id)) + " " + std::to_string(number(node->parent)) + "/" + node->name +
           " " + std::to_string(static_cast<int>(node->state)) + " " + node->announced.to_string();
  }
  std::string text(const std::optional<Job>& job) {
    return job ? std::to_string(number(job->object)) + " " + std::to_string(job->sequence) + " " +
                     job->to.to_string()
               : "-";
  }
  // Every row of a table, as the database has it.
  std::string table(CatalogueStore& store, const std::string& name) {
    std::string all;
    auto rows = store.db().statement("SELECT * FROM " + name + " ORDER BY 1, 2");
    while (*rows.step()) {
      for (int i = 0; i < rows.columns(); ++i) all += std::string(rows.column_bytes(i)) + "|";
      all += "\n";
    }
    return all;
  }
  uint64_t pick(uint64_t below) { return random_() % below; }

  std::string folder_ = (std::filesystem::temp_directory_path() / "catalogue-store-XXXXXX").string();
  std::vector<std::unique_ptr<CatalogueStore>> stores_;
  std::mt19937_64 random_{7};
};

TEST_F(CatalogueStoreTest, NamesAndDeletionsThatWaitAreSeen) {
  const std::vector<std::string> names = {"a", "b", "c", "d"};
  const std::vector<FileId> folders = {kRootFolder, FileId{100}, FileId{101}};
  uint64_t next = 1000;
  auto path = [](const Node& node) { return std::to_string(number(node.parent)) + "/" + node.name; };
  for (int step = 0; step < 4000; ++step) {
    const FileId folder = folders[pick(folders.size())];
    const std::string& name = names[pick(names.size())];
    const auto there = stores_[0]->child(folder, name);
    const FileId to_folder = folders[pick(folders.size())];
    const std::string& to_name = names[pick(names.size())];
    if (!there) {
      Node node{
          .id = FileId{next++}, .parent = folder, .name = name, .state = NodeState::kPending, .owner = "ann"};
      both([&](CatalogueStore& store) { store.insert_node(node); });
    } else if (const uint64_t what = pick(5); what == 0) {
      both([&](CatalogueStore& store) { store.erase_node(*there); });
    } else if (what == 1 && !stores_[0]->child(to_folder, to_name)) {
      Node moved = *there;
      moved.parent = to_folder;
      moved.name = to_name;
      both([&](CatalogueStore& store) { store.update_node(*there, moved); });
    } else if (what == 2) {
      both([&](CatalogueStore& store) {
        store.note_deleter(there->id, "bob");
        EXPECT_EQ(store.deleter(there->id), "bob");
        store.bury_node(
            *there,
            {.id = there->id, .path = path(*there), .deleted_us = step, .deleted_by = "bob", .owner = "ann"});
      });
    } else {
      Node changed = *there;
      changed.state = what == 3 ? NodeState::kDeleting : NodeState::kLive;
      ++changed.announced.counter;
      both([&](CatalogueStore& store) {
        store.update_node(*there, changed);
        store.note_deleter(there->id, what == 3 ? "cy" : "");
      });
    }
    if (pick(10) == 0) stores_[1]->write_finished();
    // One that was deleted comes back, where its name is free.
    if (auto deleted = stores_[0]->deleted_at(path({.parent = folder, .name = name}));
        deleted && pick(3) == 0 && !stores_[0]->child(folder, name)) {
      both([&](CatalogueStore& store) {
        auto old = store.dig_up_node(deleted->id);
        ASSERT_TRUE(old);
        Node back = *old;
        back.parent = folder;
        back.name = name;
        back.state = NodeState::kUndeleting;
        store.update_node(*old, back);
        if (step % 2 == 0) return store.hide_node(back);
        Node live = back;
        live.state = NodeState::kLive;
        store.update_node(back, live);
      });
    }
    // Or it is purged.
    if (auto deleted = stores_[0]->deleted_at(path({.parent = to_folder, .name = to_name}));
        deleted && pick(4) == 0) {
      both([&](CatalogueStore& store) {
        EXPECT_TRUE(store.erase_deleted(deleted->id));
        EXPECT_FALSE(store.deleted_node(deleted->id) || store.deletion(deleted->id));
        const auto earlier = store.deleted_at(deleted->path);
        EXPECT_TRUE(!earlier || earlier->deleted_us < deleted->deleted_us);
      });
    }
    same([&](CatalogueStore& store) {
      return text(store.child(folder, name)) + text(store.child(to_folder, to_name));
    });
    same([&](CatalogueStore& store) { return text(store.node(FileId{1000 + pick(1)})); });
    const FileId some{1000 + pick(next - 1000)};
    same([&](CatalogueStore& store) {
      return text(store.node(some)) + text(store.deleted_node(some)) + store.deleted_path(some) +
             store.deleter(some);
    });
    same([&](CatalogueStore& store) {
      auto deleted = store.deleted_at(path({.parent = folder, .name = name}));
      return deleted ? number(deleted->id) : 0;
    });
    if (const uint64_t look = pick(20); look < 3) {
      const FileId listed = folders[pick(folders.size())];
      same([&](CatalogueStore& store) {
        std::string all;
        if (look == 0) return std::to_string(store.has_children(listed));
        if (look == 1) {
          for (const auto& one : store.names_in(listed, "", 10)) all += one.name + "\n";
          return all;
        }
        for (const Node& node : store.children(listed, "", 10)) all += text(node) + "\n";
        return all;
      });
    }
    if (pick(100) == 0) commit();
  }
  for (const char* name : {"nodes", "deleted"})
    same([&](CatalogueStore& store) { return table(store, name); });
  same([](CatalogueStore& store) { return store.cluster.files; });
}

// Walks of trees list folders between their changes.
TEST_F(CatalogueStoreTest, AListingWritesOnlyWhatItHasTo) {
  CatalogueStore& store = *stores_[0];
  SqliteDb& db = store.db();
  const auto rows = [&](const std::string& name) {
    auto count = db.statement("SELECT count(*) FROM " + name);
    return count.step().value() ? count.column_uint64(0) : 0;
  };
  const uint64_t nodes = rows("nodes");
  store.insert_node({.id = FileId{1000}, .parent = FileId{100}, .name = "a", .state = NodeState::kPending});
  store.put_job(std::nullopt, {.target = ServerId{1}, .object = FileId{1000}, .sequence = 1});
  EXPECT_TRUE(store.children(FileId{101}, "", 10).empty());
  EXPECT_EQ(rows("nodes"), nodes);
  store.write_finished();
  EXPECT_EQ(store.children(FileId{100}, "", 10).size(), 1u);
  EXPECT_EQ(rows("jobs"), 0u);
  store.write_back();
  EXPECT_EQ(rows("jobs"), 1u);
}

TEST_F(CatalogueStoreTest, AQueueThatKeepsItsLengthIsWrittenOnlyAtACommit) {
  constexpr uint64_t kFew = 40, kLength = 30, kAll = 20 * kFew;
  JobTable jobs(&stores_[0]->db(), [](const Error& error) { ADD_FAILURE() << error.message; }, kFew);
  jobs.load(0);
  const auto job = [](uint64_t n) { return Job{.target = ServerId{1}, .object = FileId{n}, .sequence = n}; };
  for (uint64_t n = 1; n <= kLength; ++n) jobs.put(job(n), /*is_new=*/true);
  jobs.write_back(kLength);
  const std::string committed = table(*stores_[0], "jobs");
  for (uint64_t n = kLength + 1; n <= kAll; ++n) {
    jobs.put(job(n), /*is_new=*/true);
    jobs.erase(job(n - kLength));
  }
  EXPECT_EQ(table(*stores_[0], "jobs"), committed);
  jobs.write_back(kLength);
  jobs.load(kLength);
  const std::vector<Job> left = jobs.page(ServerId{1}, 0, kAll, /*names=*/false);
  ASSERT_EQ(left.size(), kLength);
  EXPECT_EQ(left.front().sequence, kAll - kLength + 1);
}

TEST_F(CatalogueStoreTest, AnswersThatWaitAreFound) {
  for (uint64_t index = 1; index < 3000; ++index) {
    const RequestId request{1 + pick(5), 1 + pick(1000)};
    same([&](CatalogueStore& store) { return store.answer(request).value_or("-"); });
    if (!stores_[0]->answer(request)) {
      both([&](CatalogueStore& store) {
        store.put_answer(index, request, static_cast<int64_t>(index), std::to_string(index));
      });
    }
    if (index % 200 == 0)
      both([&](CatalogueStore& store) { store.prune_answers(static_cast<int64_t>(index) - 500, 100); });
    if (pick(100) == 0) commit();
  }
  same([&](CatalogueStore& store) { return table(store, "requests"); });
}

// Few jobs are all in memory, of many only those that changed.
TEST_F(CatalogueStoreTest, JobsAreTheSameHoweverManyThereAre) {
  std::vector<std::unique_ptr<JobTable>> tables;
  std::map<std::pair<ServerId, FileId>, Job> jobs;
  auto none = [](const Error& error) { ADD_FAILURE() << error.message; };
  for (size_t i = 0; i < 2; ++i) {
    tables.push_back(std::make_unique<JobTable>(&stores_[i]->db(), none, i == 0 ? 0 : 40));
    tables[i]->load(0);
  }
  uint64_t sequence = 0;
  for (int step = 0; step < 6000; ++step) {
    const ServerId target{1 + pick(2)};
    // Now few, now many.
    const FileId object{1 + pick(step / 1000 % 2 == 0 ? 10 : 200)};
    auto known = jobs.find({target, object});
    for (auto& table : tables)
      EXPECT_EQ(text(table->find(target, object)),
                known == jobs.end() ? "-" : text(std::optional(known->second)));
    if (known == jobs.end() || pick(2) == 0) {
      Job job{.target = target,
              .object = object,
              .sequence = ++sequence,
              .to = {Epoch{1}, sequence},
              .meta_version = pick(3)};
      for (auto& table : tables) table->put(job, known == jobs.end());
      jobs[{target, object}] = job;
    } else {
      for (auto& table : tables) table->erase(known->second);
      jobs.erase(known);
    }
    const uint64_t after = pick(sequence);
    for (bool names : {false, true}) {
      std::string page[2];
      for (size_t i = 0; i < 2; ++i) {
        for (const Job& job : tables[i]->page(target, after, 5, names))
          page[i] += text(std::optional(job)) + "\n";
      }
      EXPECT_EQ(page[0], page[1]);
    }
    EXPECT_EQ(tables[0]->oldest_meta_version(), tables[1]->oldest_meta_version());
    if (pick(20) == 0) tables[1]->write_back(jobs.size());
  }
  for (auto& table : tables) table->write();
  same([&](CatalogueStore& store) { return table(store, "jobs"); });
}

}  // namespace
}  // namespace understudy
