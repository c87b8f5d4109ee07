// Rows of the index that stand in memory only are seen as if they were written.
#include <fmt/format.h>
#include <gtest/gtest.h>

#include <filesystem>
#include <random>

#include "common/uv/uv_runtime.h"
#include "ss/index/index_db.h"

namespace understudy {
namespace {

std::string text(const std::optional<VersionRow>& row) {
  return row ? fmt::format("{} {} {} {};", number(row->lsn), row->version.to_string(), row->aside,
                           row->place.name)
             : "-;";
}

// All that is answered without writing what waits.
std::string looks(IndexDb& index, FileId file, Version version, Lsn from) {
  const auto object = index.object(file).value();
  std::string seen =
      object ? fmt::format("{} {} {}", object->versions, object->meta_version, text(object->head)) : "-;";
  seen += text(index.version(file, version).value());
  const auto own = index.originated(from, 5).value();
  for (const VersionRow& row : own) seen += text(row);
  return seen;
}

TEST(IndexWritesTest, LateIsAsGoodAsAtOnce) {
  std::string folder = testing::TempDir() + "index_writes.XXXXXX";
  ASSERT_NE(mkdtemp(folder.data()), nullptr);
  UvRuntime runtime;
  auto eager = IndexDb::open(runtime.env(), folder + "/eager", "store").value();
  auto lazy = IndexDb::open(runtime.env(), folder + "/lazy", "store").value();
  std::mt19937 random(1);
  std::map<FileId, Version> heads;
  for (uint64_t n = 1; n <= 4000 && !HasFailure(); ++n) {
    const FileId file{1 + random() % (1 + n / 20)};
    const Version parent = std::exchange(heads[file], {Epoch{3}, n});
    VersionRow row{
        .lsn = Lsn{10 * n}, .end = Lsn{10 * n + 10}, .file = file, .version = heads[file], .parent = parent};
    row.request = {7, n};
    row.originated = random() % 2 == 0;
    row.meta_version = n;
    row.place = {FileId{9999}, fmt::format("f{}", n)};
    auto feed = [&](const IndexRecord& record) {
      EXPECT_TRUE(lazy->apply(record) && eager->apply(record));
      // Behind such a record nothing waits, and nothing is remembered.
      EXPECT_TRUE(eager->apply({record.end, EpochRow{}}) && eager->state("any"));
      const Lsn from{10 * (n - random() % std::min<uint64_t>(n, 12))};
      for (const FileId asked : {file, FileId{1 + random() % 200}})
        EXPECT_EQ(looks(*lazy, asked, parent, from), looks(*eager, asked, parent, from)) << n;
    };
    feed({row.end, row});
    switch (random() % 600) {
      case 0: EXPECT_TRUE(lazy->commit()); break;
      case 1:
        EXPECT_EQ(text(lazy->request(file, row.request).value()), text(eager->head(file).value()));
        break;
      case 2: EXPECT_TRUE(lazy->file_named(row.place.folder, row.place.name).value()); break;
      case 3:
        heads[file] = parent;
        feed({row.end, AsideRow{file, parent, {row.version}, false}});
        break;
      case 4 ... 60: {
        // Also of a folder, which has no version.
        const FileId named = random() % 2 == 0 ? file : FileId{5000 + random() % 50};
        const uint32_t kind = named == file ? wire::KIND_FILE : wire::KIND_FOLDER;
        const NameRow name{
            Lsn{10 * n + 5}, named, kind, n + random() % 2, {FileId{9999}, fmt::format("g{}", n)}};
        feed({row.end, name});
        if (random() % 8 != 0) break;
        EXPECT_EQ(lazy->file_named(name.place.folder, name.place.name).value().value().id, named);
        break;
      }
      case 61 ... 70:
        if (parent) feed({row.end, TrimRow{.file = file, .versions = {{row.version, row.lsn, false}}}});
        break;
      default: break;
    }
  }
  EXPECT_TRUE(lazy->commit());
  lazy.reset();
  EXPECT_TRUE(IndexDb::open(runtime.env(), folder + "/lazy", "store").value()->dump().value() ==
              eager->dump().value());
  eager.reset();
  std::filesystem::remove_all(folder);
}

// GIVE -r and renames bring a name for each file, and a purge asks for each file again once it is deleted.
TEST(IndexWritesTest, WhatHasJustChangedIsNotLookedUpAgain) {
  std::string folder = testing::TempDir() + "index_writes.XXXXXX";
  ASSERT_NE(mkdtemp(folder.data()), nullptr);
  UvRuntime runtime;
  auto index = IndexDb::open(runtime.env(), folder + "/index", "store").value();
  constexpr uint64_t kFiles = 500;
  const auto name = [](uint64_t n) {
    return NameRow{Lsn{10 * n}, FileId{n}, wire::KIND_FILE, n, {FileId{9999}, "f"}};
  };
  for (uint64_t n = 1; n <= kFiles; ++n) ASSERT_TRUE(index->apply({Lsn{10 * n + 10}, name(n)}));
  ASSERT_TRUE(index->commit());
  const uint64_t before = index->lookups();
  for (uint64_t n = 1; n <= kFiles; ++n) EXPECT_EQ(index->object(FileId{n}).value().value().meta_version, n);
  EXPECT_EQ(index->lookups(), before);
  ASSERT_TRUE(index->apply({Lsn{10 * kFiles + 20}, TrimRow{.names = {name(7)}}}));
  EXPECT_FALSE(index->object(FileId{7}).value());
  index.reset();
  std::filesystem::remove_all(folder);
}

// As in a replay, where the record that took it first was lost.
TEST(IndexWritesTest, AHeadThatGoesCountsNoMore) {
  std::string folder = testing::TempDir() + "index_writes.XXXXXX";
  ASSERT_NE(mkdtemp(folder.data()), nullptr);
  UvRuntime runtime;
  auto index = IndexDb::open(runtime.env(), folder + "/index", "store").value();
  VersionRow head{.lsn = Lsn{10}, .end = Lsn{20}, .file = FileId{1}, .version = {Epoch{3}, 1}};
  TrimRow trim{.file = head.file};
  trim.versions.push_back({head.version, head.lsn, true});
  const VersionRow next{.lsn = Lsn{40}, .end = Lsn{50}, .file = head.file, .version = {Epoch{3}, 2}};
  ASSERT_TRUE(index->apply({head.end, head}) && index->commit() && index->apply({Lsn{40}, trim}) &&
              index->commit() && index->apply({next.end, next}));
  EXPECT_EQ(index->totals().files, 1u);
  const VersionRow last{.lsn = Lsn{50}, .end = Lsn{60}, .file = head.file, .version = {Epoch{3}, 3}};
  trim.versions = {{last.version, last.lsn, true}};
  ASSERT_TRUE(index->apply({last.end, last}) && index->apply({Lsn{70}, trim}));
  EXPECT_EQ(index->head(head.file).value().value().version, next.version);
  index.reset();
  std::filesystem::remove_all(folder);
}

// So asks a half that begins to act, after all that it got as backup.
TEST(IndexWritesTest, OwnVersionsAreFoundWithoutALookAtTheOthers) {
  std::string folder = testing::TempDir() + "index_writes.XXXXXX";
  ASSERT_NE(mkdtemp(folder.data()), nullptr);
  UvRuntime runtime;
  auto index = IndexDb::open(runtime.env(), folder + "/index", "store").value();
  constexpr uint64_t kVersions = 20'000;
  for (uint64_t n = 1; n <= kVersions; ++n) {
    VersionRow row{.lsn = Lsn{10 * n}, .end = Lsn{10 * n + 10}, .file = FileId{n}, .version = {Epoch{3}, 1}};
    row.sync = n < kVersions;
    row.originated = n == 1 || n >= kVersions - 1;
    ASSERT_TRUE(index->apply({row.end, row}));
  }
  ASSERT_TRUE(index->commit());
  auto pages = [&] { return index->cache_counts().hits + index->cache_counts().misses; };
  const uint64_t before = pages();
  EXPECT_EQ(index->originated(Lsn{20}, 100)->size(), 2u);
  EXPECT_EQ(index->sync_versions(Lsn{20})->size(), 1u);
  EXPECT_LT(pages() - before, 40u);
  index.reset();
  std::filesystem::remove_all(folder);
}

}  // namespace
}  // namespace understudy
