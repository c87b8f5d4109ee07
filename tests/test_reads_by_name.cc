// READ and STAT of a file by its name in a folder, at a storage server in the simulator, with a name node
// that does as the test says.
#include "common/base/coding.h"
#include "common/base/path.h"
#include "common/wire/read_files.h"
#include "ss/core/name_horizon.h"
#include "ss/index/index_db.h"
#include "tests/storage_server_fixture.h"

namespace understudy {
namespace {

constexpr uint64_t kFolder = 1;  // Where the fixture's files are: f5 is file 5.
constexpr uint64_t kFile = 5;

TEST(NameHorizonTest, AnswersAddUpWithinAnEpoch) {
  NameHorizon horizon;
  const Instant now{1h};
  EXPECT_FALSE(horizon.reaches(kNoEpoch, 0));
  horizon.learn(Epoch{7}, 100, now);
  EXPECT_TRUE(horizon.reaches(Epoch{7}, 100));
  EXPECT_FALSE(horizon.reaches(Epoch{7}, 101));
  EXPECT_FALSE(horizon.reaches(Epoch{8}, 100));
  EXPECT_TRUE(horizon.is_recent(now + 999ms));
  EXPECT_FALSE(horizon.is_recent(now + 1s));
  // One that was overtaken.
  horizon.learn(Epoch{7}, 90, now - 1s);
  EXPECT_TRUE(horizon.reaches(Epoch{7}, 100));
  EXPECT_TRUE(horizon.is_recent(now + 999ms));
  horizon.learn(Epoch{8}, 90, now);
  EXPECT_FALSE(horizon.reaches(Epoch{7}, 90));
  EXPECT_FALSE(horizon.reaches(Epoch{8}, 100)) << "of another epoch nothing is taken over";
}

// What comes with a move of its partition is the other pair's until the switch: nobody finds it here before.
TEST(NamesInIndexTest, AFileThatIsOnlyComingIsNotFound) {
  SimWorld world(3);
  auto opened = IndexDb::open(world.start(world.host("ss1"), "ss1").env(), "/index.db", StoreId(32, 'a'));
  ASSERT_TRUE(opened) << opened.error().to_string();
  IndexDb& index = **opened;
  VersionRow row;
  row.lsn = Lsn{100};
  row.end = Lsn{200};
  row.file = FileId{kFile};
  row.version = {Epoch{7}, 1};
  row.kind = wire::CHANGE_CREATE;
  row.meta_version = 3;
  row.place = {FileId{kFolder}, "f5"};
  row.arriving = 9;
  ASSERT_TRUE(index.apply({row.end, row}));
  auto found = index.file_named(FileId{kFolder}, "f5");
  ASSERT_TRUE(found);
  EXPECT_FALSE(found->has_value());
  Bytes none_as_of;
  put_fixed<uint64_t>(none_as_of, 10);
  ASSERT_TRUE(index.apply({Lsn{300}, StateRow{std::string(IndexDb::kArriving), none_as_of}}));
  found = index.file_named(FileId{kFolder}, "f5");
  ASSERT_TRUE(found && *found);
  EXPECT_EQ((*found)->id, FileId{kFile});
}

// An earlier program's index has no names of folders; the scrubber reads them in the log.
TEST(NamesInIndexTest, AFolderOfBeforeIsLearnt) {
  SimWorld world(3);
  auto opened = IndexDb::open(world.start(world.host("ss1"), "ss1").env(), "/index.db", StoreId(32, 'a'));
  ASSERT_TRUE(opened) << opened.error().to_string();
  IndexDb& index = **opened;
  const FileId top{kFolder};
  const FileId folder{20};
  ASSERT_TRUE(index.apply({Lsn{200}, NameRow{Lsn{100}, folder, wire::KIND_FOLDER, 7, {}}}));
  EXPECT_FALSE(index.folder_below(top, "a").value());
  EXPECT_FALSE(index.learn_name(folder, 6, {top, "earlier"}).value());
  EXPECT_TRUE(index.learn_name(folder, 7, {top, "a"}).value());
  EXPECT_FALSE(index.folder_below(top, "earlier").value());
  EXPECT_EQ(index.folder_below(top, "a").value().value_or(PlacedFolder{}).id, folder);
}

class ReadsByNameTest : public StorageServerTest {
 protected:
  void SetUp() override {
    StorageServerTest::SetUp();
    nm_.names_settled = 100;
    serve(7);
    ASSERT_EQ(put(kFile, 7, 1, "one"), "7.1@7");
    ASSERT_EQ(put(6, 7, 2, "another"), "7.1@7");
  }

  wire::Capability of_folder(uint64_t epoch = 7) {
    wire::Capability capability = capability_for(kFolder, epoch);
    capability.set_in_folder(true);
    capability.set_right(wire::RIGHT_READ);
    capability.clear_name();
    return capability;
  }
  template <class Request>
  Request named(const std::string& name, uint64_t index, const wire::Capability& capability) {
    Request request;
    request.set_epoch(capability.epoch());
    request.mutable_in_folder()->set_folder_id(kFolder);
    request.mutable_in_folder()->set_name(name);
    request.mutable_in_folder()->set_index(index);
    request.set_capability(signed_capability(capability));
    return request;
  }
  std::string send(wire::ReadRequest request) {
    request.set_length(kChunkSizeMax);
    auto reply = world_.await(*client().process,
                              receive(client().peer->call(wire::READ, request.SerializeAsString(), {}, 10s)));
    if (!reply) return std::string(code_name(reply.error().code));
    EXPECT_TRUE(reply->message.linearizable());
    return reply->body + " of " + std::to_string(reply->message.file_id());
  }
  std::string read_named(const std::string& name, uint64_t index = 0) {
    return send(named<wire::ReadRequest>(name, index, of_folder()));
  }
  wire::ReadFilesRequest all_named(const std::vector<std::string>& names, const wire::Capability& capability,
                                   uint32_t length = 5) {
    wire::ReadFilesRequest request;
    std::string before;
    for (const std::string& name : names) {
      auto read = named<wire::ReadRequest>(name, 0, capability);
      read.set_length(length);
      add_read(&request, &before, read);
    }
    return request;
  }
  std::string send(const wire::ReadFilesRequest& request) {
    auto calling = client().peer->call(wire::READ_FILES, request.SerializeAsString(), {}, 10s);
    auto reply = world_.await(*client().process, parse_reply_with_body<wire::ReadFilesReply>(calling));
    if (!reply) return std::string(code_name(reply.error().code));
    std::string text;
    for (const auto& file : reply->message.files()) {
      text += file.code() != 0 ? std::string(code_name(code_from_number(file.code())))
                               : fmt::format("{} of {}", file.size(),
                                             parse_message<wire::ReadReply>(file.read())->file_id());
      text += ", ";
    }
    return text + reply->body;
  }
  std::string stat_named(const std::string& name, const wire::Capability& capability) {
    auto reply = ask<wire::StatReply>(client(), wire::STAT, named<wire::StatRequest>(name, 0, capability));
    if (!reply) return std::string(code_name(reply.error().code));
    return std::to_string(reply->size_bytes()) + " bytes, " + std::to_string(reply->file_id());
  }
  // As a METADATA job does.
  void tell_name(uint64_t file, const std::string& name, uint64_t meta_version, uint64_t folder = kFolder,
                 wire::NodeKind kind = wire::KIND_FILE) {
    wire::ApplyRequest request;
    auto* record = request.add_items()->mutable_name();
    record->set_object_id(file);
    record->set_kind(kind);
    record->set_folder_id(folder);
    record->set_name(name);
    record->set_meta_version(meta_version);
    ASSERT_TRUE(order<wire::ApplyReply>(wire::APPLY, request));
  }
  // File 5 is a/b/f then, in the folders 20 and 21.
  void make_way() {
    tell_name(20, "a", 40, kFolder, wire::KIND_FOLDER);
    tell_name(21, "b", 41, 20, wire::KIND_FOLDER);
    tell_name(kFile, "f", 42, 21);
  }
};

TEST_F(ReadsByNameTest, ReadAndStat) {
  EXPECT_EQ(read_named("f5"), "one of 5");
  EXPECT_EQ(read_named("f6"), "another of 6");
  EXPECT_EQ(read_named("f7"), "NOT_FOUND");
  EXPECT_EQ(stat_named("f5", of_folder()), "3 bytes, 5");
  EXPECT_EQ(nm_.names_asked, 1) << "the name node is asked once in a while, not for each";
  EXPECT_EQ(put(kFile, 7, 3, "newer"), "7.2@7");
  EXPECT_EQ(read_named("f5"), "newer of 5");
}

TEST_F(ReadsByNameTest, ANameThatWasGivenUpLeadsNowhere) {
  ASSERT_EQ(read_named("f5"), "one of 5");
  tell_name(kFile, "elsewhere", 50);
  EXPECT_EQ(read_named("f5"), "NOT_FOUND");
  EXPECT_EQ(read_named("elsewhere"), "one of 5");
  // Another file has it now, and keeps it whatever comes late.
  tell_name(6, "f5", 60);
  tell_name(kFile, "f5", 40);
  EXPECT_EQ(read_named("f5"), "another of 6");
  tell_name(6, "f5", 70, kFolder + 1);
  EXPECT_EQ(read_named("f5"), "NOT_FOUND");
}

TEST_F(ReadsByNameTest, APathLeadsDownThroughFolders) {
  make_way();
  EXPECT_EQ(read_named("a/b/f"), "one of 5");
  EXPECT_EQ(stat_named("a/b/f", of_folder()), "3 bytes, 5");
  tell_name(22, "link", 43, kFolder, wire::KIND_LINK);
  for (const char* none : {"a/f", "b/f", "a/b", "a/b/", "/a/b/f", "a//b/f", "a/./b/f", "a/../f6", "a/f6",
                           "f6/f6", "link/f6", "/f6", "/"})
    EXPECT_EQ(read_named(none), "NOT_FOUND") << none;
}

TEST_F(ReadsByNameTest, APathFollowsItsFolders) {
  make_way();
  ASSERT_EQ(read_named("a/b/f"), "one of 5");
  tell_name(21, "c", 50, 20, wire::KIND_FOLDER);
  EXPECT_EQ(read_named("a/b/f"), "NOT_FOUND");
  EXPECT_EQ(read_named("a/c/f"), "one of 5");
  tell_name(21, "b", 45, 20, wire::KIND_FOLDER);
  EXPECT_EQ(read_named("a/b/f"), "NOT_FOUND") << "that came late";
  tell_name(22, "c", 55, 20, wire::KIND_FOLDER);
  EXPECT_EQ(read_named("a/c/f"), "NOT_FOUND") << "another one has the name, so this one has left";
  tell_name(kFile, "f", 56, 22);
  EXPECT_EQ(read_named("a/c/f"), "one of 5");
  tell_name(20, "", 60, 0, wire::KIND_NONE);
  EXPECT_EQ(read_named("a/c/f"), "NOT_FOUND");
}

// File 5 may have left that folder before it came here, by a change that is still on its way.
TEST_F(ReadsByNameTest, NoFolderCountsAheadOfOlderNames) {
  make_way();
  ASSERT_EQ(read_named("a/b/f"), "one of 5");
  tell_name(20, "shared", 102, kFolder, wire::KIND_FOLDER);
  world_.run_for(50ms);
  EXPECT_EQ(read_named("shared/b/f"), "UNAVAILABLE");
  world_.run_for(50ms);
  nm_.names_settled = 102;
  EXPECT_EQ(read_named("shared/b/f"), "one of 5");
}

TEST_F(ReadsByNameTest, AFolderThatStaysInItsPlaceCountsWithoutANameNode) {
  make_way();
  ASSERT_EQ(read_named("a/b/f"), "one of 5");
  tell_name(20, "a", 102, kFolder, wire::KIND_FOLDER);  // Its time was set, say.
  tell_name(22, "new", 103, kFolder, wire::KIND_FOLDER);
  nm_.names_settled.reset();
  world_.run_for(1500ms);
  auto request = named<wire::ReadRequest>("a/b/f", 0, of_folder());
  request.set_file_id(kFile);
  EXPECT_EQ(send(request), "one of 5");
}

// Of its way out and back only the end is heard of.
TEST_F(ReadsByNameTest, AFolderThatWasAwayCountsAsNew) {
  make_way();
  ASSERT_EQ(read_named("a/b/f"), "one of 5");
  wire::ApplyRequest request;
  auto* back = request.add_items()->mutable_name();
  back->set_object_id(20);
  back->set_kind(wire::KIND_FOLDER);
  back->set_folder_id(kFolder);
  back->set_name("a");
  back->set_meta_version(102);
  back->set_placed_us(1);
  ASSERT_TRUE(order<wire::ApplyReply>(wire::APPLY, request));
  world_.run_for(50ms);
  EXPECT_EQ(read_named("a/b/f"), "UNAVAILABLE");
}

TEST_F(ReadsByNameTest, NoPathIsTakenThatTheAuditTrailWouldCut) {
  const std::string name(kNameSizeMax, 'n');
  std::string way;
  uint64_t folder = kFolder;
  for (uint64_t next = 20; way.size() < kPathByNameBytesMax; folder = next++) {
    tell_name(kFile, "f", 2 * next, folder);
    EXPECT_EQ(read_named(way + "f"), "one of 5");
    tell_name(next, name, 2 * next + 1, folder, wire::KIND_FOLDER);
    way += name + "/";
  }
  tell_name(kFile, "f", 99, folder);
  EXPECT_EQ(read_named(way + "f"), "NOT_FOUND");
}

TEST_F(ReadsByNameTest, ADeletedFileIsNotThere) {
  ASSERT_EQ(read_named("f5"), "one of 5");
  wire::DeleteFileRequest request;
  request.set_file_id(kFile);
  request.set_epoch(7);
  ASSERT_TRUE(order<wire::VersionReply>(wire::DELETE_FILE, request));
  EXPECT_EQ(read_named("f5"), "NOT_FOUND");
  EXPECT_EQ(stat_named("f5", of_folder()), "NOT_FOUND");
}

TEST_F(ReadsByNameTest, NamesSurviveARestartAndARebuiltIndex) {
  tell_name(20, "a", 40, kFolder, wire::KIND_FOLDER);
  tell_name(kFile, "moved", 50, 20);
  for (bool rebuilt : {false, true}) {
    world_.run_for(1s);
    kill_server();
    if (rebuilt) ASSERT_TRUE(world_.host("ss1").disk.remove("/data/index.db"));
    start_server();
    const uint64_t epoch = rebuilt ? 9 : 8;
    serve(epoch);
    auto read = [&](const std::string& name) {
      return send(named<wire::ReadRequest>(name, 0, of_folder(epoch)));
    };
    EXPECT_EQ(read("a/moved"), "one of 5");
    EXPECT_EQ(read("f5"), "NOT_FOUND");
    EXPECT_EQ(read("f6"), "another of 6");
  }
}

// The rule against a server that has lost the newest change of a name.
TEST_F(ReadsByNameTest, OnlyWhileItKnowsTheNames) {
  nm_.names_settled.reset();
  EXPECT_EQ(read_named("f5"), "UNAVAILABLE");
  world_.run_for(50ms);
  nm_.names_settled = 100;
  EXPECT_EQ(read_named("f5"), "one of 5");
  // Cut off, it says for a second what it knew.
  nm_.names_settled.reset();
  world_.run_for(900ms);
  EXPECT_EQ(read_named("f5"), "one of 5");
  world_.run_for(150ms);
  EXPECT_EQ(read_named("f5"), "UNAVAILABLE");
  EXPECT_EQ(read(kFile, 7), "one") << "by its id it is read under the lease";
  // What is on its way to it for long is not known.
  nm_.names_settled = 100;
  nm_.names_age_us = 900'000;
  world_.run_for(50ms);
  EXPECT_EQ(read_named("f5"), "one of 5");
  world_.run_for(100ms);
  nm_.names_age_us = 1'000'000;
  EXPECT_EQ(read_named("f5"), "UNAVAILABLE");
}

// Whoever changed names is answered by what has them.
TEST_F(ReadsByNameTest, NotBehindWhatTheAskerKnows) {
  EXPECT_EQ(read_named("f5", 100), "one of 5");
  world_.run_for(50ms);
  EXPECT_EQ(read_named("f5", 101), "UNAVAILABLE");
  world_.run_for(50ms);
  nm_.names_settled = 101;
  EXPECT_EQ(read_named("f5", 101), "one of 5") << "it asks again for that";
}

// A file that was moved away from somebody may still seem to be here: what was taken counts with the change
// of its name.
TEST_F(ReadsByNameTest, NotBehindWhatWasTakenFromTheAsker) {
  wire::Capability capability = of_folder();
  capability.set_taken_index(101);
  EXPECT_EQ(send(named<wire::ReadRequest>("f5", 0, capability)), "UNAVAILABLE");
  world_.run_for(50ms);
  nm_.names_settled = 101;
  EXPECT_EQ(send(named<wire::ReadRequest>("f5", 0, capability)), "one of 5");

  wire::RaiseAccessRequest taken;
  taken.set_user("admin");
  taken.set_taken_index(102);
  ASSERT_TRUE(order<wire::RaiseAccessReply>(wire::RAISE_ACCESS, taken));
  EXPECT_EQ(send(named<wire::ReadRequest>("f5", 0, capability)), "UNAUTHENTICATED");
}

TEST_F(ReadsByNameTest, ACapabilityOfAFolderIsForThatAlone) {
  wire::ReadRequest by_id;
  by_id.set_file_id(kFolder);
  by_id.set_epoch(7);
  by_id.set_capability(signed_capability(of_folder()));
  EXPECT_EQ(send(by_id), "DENIED");
  by_id.set_file_id(kFile);
  EXPECT_EQ(send(by_id), "DENIED");
  // One of a file lets nobody look around.
  EXPECT_EQ(send(named<wire::ReadRequest>("f5", 0, capability_for(kFolder, 7))), "DENIED");
  auto elsewhere = named<wire::ReadRequest>("f5", 0, of_folder());
  elsewhere.mutable_in_folder()->set_folder_id(2);
  EXPECT_EQ(send(elsewhere), "DENIED");
  EXPECT_EQ(send(named<wire::ReadRequest>("f5", 0, of_folder(6))), "STALE_EPOCH");
  EXPECT_EQ(send(named<wire::ReadRequest>("f5", 0, of_folder(0))), "INVALID");
}

TEST_F(ReadsByNameTest, OfManyEachIsAnsweredByItself) {
  tell_name(6, "fé", 43);
  // The first two share half a letter.
  EXPECT_EQ(send(all_named({"fè", "fé", "f5", "f"}, of_folder())),
            "NOT_FOUND, 5 of 6, 3 of 5, NOT_FOUND, anothone");
}

TEST_F(ReadsByNameTest, ManyNeedTheFoldersCapabilityToo) {
  EXPECT_EQ(send(all_named({"f5", "f6"}, capability_for(kFile, 7))), "DENIED");
  EXPECT_EQ(send(all_named({"f5", "f6"}, of_folder(6))), "STALE_EPOCH, STALE_EPOCH, ");
  auto request = all_named({"f5", "f6"}, of_folder());
  request.set_folder_id(2);
  EXPECT_EQ(send(request), "DENIED");
  request.clear_capability();
  EXPECT_EQ(send(request), "UNAUTHENTICATED");
}

TEST_F(ReadsByNameTest, ManyThatWaitForTheirReaderAreRefusedOnceItsAccessIsGone) {
  ASSERT_EQ(put(kFile, 7, 3, Bytes(kChunkSizeMax, 'x')), "7.2@7");
  EXPECT_EQ(read_named("f6"), "another of 6");
  world_.net().partition_one_way("ss1", "client");
  const Bytes request = all_named({"f5"}, of_folder(), kChunkSizeMax).SerializeAsString();
  std::vector<Future<Result<Reply>>> asked;
  for (int n = 0; n < 40; ++n) asked.push_back(client().peer->call(wire::READ_FILES, request, {}, 10s));
  world_.run_for(100ms);
  wire::RaiseAccessRequest taken;
  taken.set_user("admin");
  taken.set_taken_index(102);
  ASSERT_TRUE(order<wire::RaiseAccessReply>(wire::RAISE_ACCESS, taken));
  world_.net().heal_all();
  EXPECT_TRUE(world_.await(*client().process, parse_reply<wire::ReadFilesReply>(asked.front())));
  const auto last = world_.await(*client().process, parse_reply<wire::ReadFilesReply>(asked.back()));
  ASSERT_FALSE(last);
  EXPECT_EQ(last.error().code, Code::kUnauthenticated);
}

TEST_F(ReadsByNameTest, ManyHaveLimits) {
  EXPECT_EQ(send(all_named({}, of_folder())), "INVALID");
  EXPECT_EQ(send(all_named({"f5", "f6"}, of_folder(), kChunkSizeMax / 2)), "3 of 5, 7 of 6, oneanother");
  EXPECT_EQ(send(all_named({"f5", "f6"}, of_folder(), kChunkSizeMax / 2 + 1)), "INVALID");
  EXPECT_EQ(send(all_named(std::vector<std::string>(kFilesReadAtOnceMax + 1, "f5"), of_folder())), "INVALID");
  EXPECT_EQ(send(all_named(std::vector(40, std::string(2000, 'x')), of_folder())), "INVALID");
  auto request = all_named({"f5", "f6"}, of_folder());
  request.set_shared(1, 3);
  EXPECT_EQ(send(request), "INVALID");
  request.clear_shared();
  EXPECT_EQ(send(request), "INVALID");
}

// Who was told where a file is asks on while no name node answers, as with any location.
TEST_F(ReadsByNameTest, AFileThatIsNamedTooIsReadUnderTheLease) {
  ASSERT_EQ(read_named("f5"), "one of 5");
  nm_.names_settled.reset();
  world_.run_for(1500ms);
  auto request = named<wire::ReadRequest>("f5", 0, of_folder());
  request.set_file_id(kFile);
  EXPECT_EQ(send(request), "one of 5");
  request.set_file_id(6);
  EXPECT_EQ(send(request), "NOT_FOUND");
}

// The past is seen by what a file's own capability says.
TEST_F(ReadsByNameTest, OfThePastOnlyTheNewest) {
  ASSERT_EQ(put(kFile, 7, 3, "two"), "7.2@7");
  wire::Capability capability = of_folder();
  capability.set_past_from_us(1);
  auto request = named<wire::ReadRequest>("f5", 0, capability);
  *request.mutable_version() = to_wire(Version{Epoch{7}, 2});
  EXPECT_EQ(send(request), "two of 5");
  *request.mutable_version() = to_wire(Version{Epoch{7}, 1});
  EXPECT_EQ(send(request), "UNAVAILABLE");
  EXPECT_EQ(stat_named("f5", capability), "3 bytes, 5");
  wire::CheckpointRequest checkpoint;
  checkpoint.set_file_id(kFile);
  checkpoint.set_epoch(7);
  checkpoint.mutable_request()->set_client(9);
  checkpoint.mutable_request()->set_sequence(4);
  checkpoint.set_tag("draft");
  ASSERT_TRUE(ask<wire::VersionReply>(client(), wire::CHECKPOINT, checkpoint));
  EXPECT_EQ(stat_named("f5", capability), "UNAVAILABLE");
  EXPECT_EQ(stat_named("f5", of_folder()), "3 bytes, 5");
}

}  // namespace
}  // namespace understudy
