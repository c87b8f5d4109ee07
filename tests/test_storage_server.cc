// A storage server in the simulator, with a name node that does as the test says.
#include "ss/links/half_chunks.h"
#include "tests/storage_server_fixture.h"

namespace understudy {
namespace {

constexpr uint64_t kFile = 5;

TEST_F(StorageServerTest, RegistersServesPutsAndReads) {
  ASSERT_EQ(nm_.registrations.size(), 1u);
  const auto& registration = nm_.registrations[0];
  EXPECT_TRUE(registration.empty());
  EXPECT_EQ(registration.epoch(), 0u);
  EXPECT_EQ(registration.address(), "ss1:7000");
  EXPECT_NE(registration.pid(), 0u);
  EXPECT_EQ(put(kFile, 7, 1, "too early"), "MOVED");

  serve(7);
  EXPECT_EQ(put(kFile, 7, 1, "one"), "7.1@7");
  EXPECT_EQ(put(kFile, 7, 2, "two"), "7.2@7");
  EXPECT_EQ(put(kFile, 7, 1, "one"), "7.1@7") << "a repeat gets the first answer";
  EXPECT_EQ(read(kFile, 7), "two");
  EXPECT_EQ(read(kFile, 0), "two");
  EXPECT_EQ(read(kFile, 7, {Epoch{7}, 1}), "one");
  EXPECT_EQ(read(6, 7), "NOT_FOUND");
  world_.run_for(100ms);
  ASSERT_EQ(nm_.announced.size(), 2u);
  EXPECT_EQ(nm_.announced[1].version().counter(), 2u);
}

TEST_F(StorageServerTest, AnotherEpochChangesNothing) {
  serve(7);
  EXPECT_EQ(put(kFile, 6, 1, "old"), "STALE_EPOCH");
  EXPECT_EQ(put(kFile, 8, 1, "new"), "STALE_EPOCH");
  EXPECT_EQ(put(kFile, 0, 1, "none"), "STALE_EPOCH");
  EXPECT_EQ(read(kFile, 7), "NOT_FOUND");
  EXPECT_EQ(read(kFile, 6), "STALE_EPOCH");
}

TEST_F(StorageServerTest, WithoutHeartbeatAnswersItRefusesWhenTheLeaseIsOver) {
  serve(7);
  EXPECT_EQ(put(kFile, 7, 1, "one"), "7.1@7");
  nm_.granting = false;
  world_.run_for(700ms);
  EXPECT_EQ(put(kFile, 7, 2, "two"), "7.2@7");
  world_.run_for(200ms);
  EXPECT_EQ(put(kFile, 7, 3, "three"), "MOVED");
  EXPECT_EQ(read(kFile, 7), "MOVED");
  EXPECT_EQ(read(kFile, 0), "two");
  nm_.granting = true;
  world_.run_for(300ms);
  EXPECT_EQ(put(kFile, 7, 3, "three"), "7.3@7");
}

TEST_F(StorageServerTest, ALeaseThatRunsOutDuringASlowSyncIsNotAcknowledgedUnder) {
  serve(7);
  ASSERT_EQ(put(kFile, 7, 1, "one"), "7.1@7");
  nm_.granting = false;
  auto& disk = world_.host("ss1").disk;
  disk.set_latency({1ms, 1ms}, {2s, 2s}, {1ms, 1ms});
  EXPECT_EQ(put(kFile, 7, 2, "two"), "UNAVAILABLE");
  disk.set_latency({1ms, 1ms}, {1ms, 1ms}, {1ms, 1ms});
  nm_.granting = true;
  world_.run_for(1s);
  EXPECT_EQ(read(kFile, 7), "two") << "it was appended, and nobody else has taken over";
  EXPECT_EQ(put(kFile, 7, 2, "two"), "7.2@7") << "the repeat learns that it happened";
}

TEST_F(StorageServerTest, ARepeatInFlightWaitsForTheFirstAnswer) {
  serve(7);
  world_.host("ss1").disk.set_latency({1ms, 1ms}, {300ms, 300ms}, {1ms, 1ms});
  auto bytes = permitted(put_request(kFile, 7, 1)).SerializeAsString();
  auto first = client().peer->call(wire::PUT, bytes, "one", 10s);
  auto repeat = client().peer->call(wire::PUT, bytes, "one", 10s);
  world_.run_for(2s);
  ASSERT_TRUE(first.ready());
  ASSERT_TRUE(repeat.ready());
  EXPECT_EQ(word(world_.await(*client().process, parse_reply<wire::VersionReply>(first))), "7.1@7");
  EXPECT_EQ(word(world_.await(*client().process, parse_reply<wire::VersionReply>(repeat))), "7.1@7");
  EXPECT_EQ(put(kFile, 7, 2, "two"), "7.2@7");
}

// Found with real processes: the name node was just bringing back a write, as what one machine has, whose client asked for two.
TEST_F(StorageServerTest, ARepeatThatWantsTwoMachinesIsNotAnsweredForOne) {
  serve(7);
  world_.host("ss1").disk.set_latency({1ms, 1ms}, {300ms, 300ms}, {1ms, 1ms});
  auto request = permitted(put_request(kFile, 7, 1));
  auto first = client().peer->call(wire::PUT, request.SerializeAsString(), "one", 10s);
  request.set_durability(wire::DURABILITY_SYNC);
  auto repeat = client().peer->call(wire::PUT, request.SerializeAsString(), "one", 10s);
  world_.run_for(5s);
  EXPECT_EQ(word(world_.await(*client().process, parse_reply<wire::VersionReply>(first))), "7.1@7");
  EXPECT_EQ(word(world_.await(*client().process, parse_reply<wire::VersionReply>(repeat))), "UNAVAILABLE");
}

TEST_F(StorageServerTest, ADrainedServerHasAnnouncedAllAndServesOnlyANewEpoch) {
  serve(7);
  for (uint64_t i = 1; i <= 20; ++i) ASSERT_EQ(put(i, 7, i, "x"), "7.1@7");
  wire::DrainRequest request;
  request.set_epoch(7);
  auto drained = order<wire::DrainReply>(wire::DRAIN, request);
  ASSERT_TRUE(drained) << drained.error().to_string();
  EXPECT_EQ(nm_.announced.size(), 20u);
  EXPECT_EQ(drained->drained_lsn(), nm_.announced_lsn);
  EXPECT_EQ(put(kFile, 7, 99, "late"), "MOVED");
  world_.run_for(500ms);
  EXPECT_EQ(put(kFile, 7, 99, "late"), "MOVED") << "heartbeats bring no lease back";
  EXPECT_TRUE(order<wire::DrainReply>(wire::DRAIN, request)) << "asked again";
  wire::ServeRequest old;
  old.set_epoch(7);
  auto served = order<wire::ServeReply>(wire::SERVE, old);
  ASSERT_FALSE(served);
  EXPECT_EQ(served.error().code, Code::kStaleEpoch);
  serve(9);
  EXPECT_EQ(put(kFile, 9, 99, "now"), "9.1@9");
}

TEST_F(StorageServerTest, AnotherStartHasNotDrainedWhatAnEarlierOneServed) {
  serve(7);
  ASSERT_EQ(put(kFile, 7, 1, "x"), "7.1@7");
  kill_server();
  start_server();
  wire::DrainRequest request;
  request.set_epoch(7);
  auto drained = order<wire::DrainReply>(wire::DRAIN, request);
  ASSERT_FALSE(drained) << "what was not announced before it was killed is not announced now";
  EXPECT_EQ(drained.error().code, Code::kMoved);
}

TEST_F(StorageServerTest, AnnouncesGoOnBehindWhatWasConfirmed) {
  serve(7);
  nm_.lose_announce_answers = 1;
  for (uint64_t i = 1; i <= 5; ++i) ASSERT_EQ(put(i, 7, i, "x"), "7.1@7");
  world_.run_for(2s);
  EXPECT_GE(nm_.registrations.size(), 2u);
  EXPECT_TRUE(nm_.registrations.back().serving());
  EXPECT_EQ(nm_.registrations.back().epoch(), 7u);
  EXPECT_EQ(nm_.announced.size(), 5u) << "none twice, none left out";
  EXPECT_EQ(put(6, 7, 6, "x"), "7.1@7") << "still the same epoch";

  // The process dies with something unannounced; the next one announces it under the next epoch.
  world_.net().partition("ss1", "nm");
  ASSERT_EQ(put(7, 7, 7, "x"), "7.1@7");
  kill_server();
  world_.net().heal_all();
  start_server();
  EXPECT_FALSE(nm_.registrations.back().serving());
  EXPECT_EQ(nm_.registrations.back().epoch(), 7u);
  serve(8);
  world_.run_for(200ms);
  ASSERT_EQ(nm_.announced.size(), 7u);
  EXPECT_EQ(nm_.announced.back().file_id(), 7u);
  EXPECT_EQ(read(7, 8), "x");
  EXPECT_EQ(put(7, 8, 7, "x"), "7.1@8") << "a repeat across the restart";
}

TEST_F(StorageServerTest, ABackupAppliesAndANewerEpochEndsAnOlderOne) {
  auto applied = apply(4, record(kFile, {Epoch{4}, 1}, {}, "theirs"));
  ASSERT_TRUE(applied) << applied.error().to_string();
  EXPECT_EQ(applied->outcomes(0).outcome(), wire::ApplyOutcome::APPLIED);
  EXPECT_EQ(read(kFile, 0), "theirs");
  auto older = apply(3, record(kFile, {Epoch{3}, 9}, {Epoch{4}, 1}, "older"));
  ASSERT_FALSE(older);
  EXPECT_EQ(older.error().code, Code::kStaleEpoch);

  serve(7);
  EXPECT_EQ(put(kFile, 7, 1, "ours"), "7.1@7");
  auto same = apply(7, record(kFile, {Epoch{7}, 2}, {Epoch{7}, 1}, "not theirs"));
  ASSERT_FALSE(same) << "the acting primary takes no versions";
  auto newer = apply(9, record(6, {Epoch{9}, 1}, {}, "new primary"));
  ASSERT_TRUE(newer) << newer.error().to_string();
  EXPECT_EQ(put(kFile, 7, 2, "again"), "MOVED");
  EXPECT_EQ(read(6, 0), "new primary");
}

// The first waits while its chunk is hashed.
TEST_F(StorageServerTest, AnApplyInOrderDoesNotOvertakeTheOneBefore) {
  const Bytes content(200'000, 'a');
  wire::ApplyRequest first, second;
  wire::VersionRecord* big = first.add_items()->mutable_version();
  *big = record(kFile, {Epoch{4}, 1}, {}, "");
  big->set_size_bytes(content.size());
  big->add_chunks()->set_hash(Bytes(chunk_hash(content).view()));
  big->mutable_chunks(0)->set_size(content.size());
  wire::EnclosedChunk* chunk = first.mutable_enclosed()->add_chunks();
  chunk->set_file_id(kFile);
  chunk->set_hash(big->chunks(0).hash());
  chunk->set_content(content);
  *second.add_items()->mutable_version() = record(kFile, {Epoch{4}, 2}, {Epoch{4}, 1}, "second");
  for (wire::ApplyRequest* request : {&first, &second}) {
    request->set_epoch(4);
    request->set_in_order(true);
  }
  const auto unanswered = nm_.server->call(wire::APPLY, first.SerializeAsString(), {}, 10s);
  EXPECT_TRUE(order<wire::ApplyReply>(wire::APPLY, second).value().keeps_order());
  EXPECT_EQ(read(kFile, 0), "second");
}

TEST_F(StorageServerTest, WhatIsSetAsideStaysReadableByVersion) {
  serve(7);
  ASSERT_EQ(put(kFile, 7, 1, "base"), "7.1@7");
  ASSERT_EQ(put(kFile, 7, 2, "only here"), "7.2@7");
  ASSERT_EQ(set_aside(9, kFile, {Epoch{7}, 1}), "ok");
  ASSERT_TRUE(apply(9, record(kFile, {Epoch{9}, 1}, {Epoch{7}, 1}, "theirs")));
  EXPECT_EQ(read(kFile, 0), "theirs");
  EXPECT_EQ(read(kFile, 0, {Epoch{7}, 2}), "only here");
  wire::MemberStatRequest request;
  request.set_file_id(kFile);
  auto stat = order<wire::MemberStatReply>(wire::MEMBER_STAT, request);
  ASSERT_TRUE(stat);
  ASSERT_EQ(stat->divergent_size(), 1);
  EXPECT_EQ(from_wire(stat->divergent(0)).to_string(), "7.2");
}

TEST_F(StorageServerTest, GarbageAndStrangersDoNotHurt) {
  serve(7);
  auto& stranger = world_.start(world_.host("stranger"), "stranger");
  auto connection = world_.await(stranger, [](Env* env) -> Task<Result<std::unique_ptr<Connection>>> {
    co_return co_await env->net.connect("ss1:7000", 1s);
  }(&stranger.env()));
  ASSERT_TRUE(connection);
  auto sent = (*connection)->write({Bytes(100'000, '\x7f')});
  world_.run_for(100ms);
  wire::ServeRequest usurper;
  usurper.set_epoch(99);
  auto served = ask<wire::ServeReply>(client(), wire::SERVE, usurper);
  ASSERT_FALSE(served) << "only the name node says who serves";
  auto damaged = world_.await(*client().process, parse_reply<wire::VersionReply>(
                                                     client().peer->call(wire::PUT, "\xff\xff\xff", "x", 1s)));
  EXPECT_EQ(word(damaged), "INVALID");
  EXPECT_EQ(put(0, 7, 1, "no file"), "INVALID");
  EXPECT_EQ(put(kFile, 7, 1, "fine"), "7.1@7");
  connection->reset();
}

TEST_F(StorageServerTest, AnUploadOutlivesItsConnectionAndIsOneVersion) {
  serve(7);
  auto stage = [&](Client& from, uint64_t index, Bytes body) {
    wire::StageRequest request;
    request.set_file_id(kFile);
    request.set_epoch(7);
    request.set_upload_id(3);
    request.set_index(index);
    return ask<wire::StageReply>(from, wire::STAGE, request, std::move(body));
  };
  wire::CommitRequest commit;
  commit.set_file_id(kFile);
  commit.set_epoch(7);
  commit.set_upload_id(3);
  commit.mutable_request()->set_client(9);
  commit.mutable_request()->set_sequence(1);
  commit.set_chunk_count(3);
  commit.set_size_bytes(2 * kChunkSizeMax + 3);

  Client vanishing = connect();
  ASSERT_TRUE(stage(vanishing, 2, "end"));
  ASSERT_TRUE(stage(vanishing, 0, Bytes(kChunkSizeMax, 'a')));
  world_.kill(*vanishing.process);
  world_.run_for(100ms);
  EXPECT_EQ(read(kFile, 7), "NOT_FOUND") << "nothing of it shows";
  auto early = ask<wire::VersionReply>(client(), wire::COMMIT, commit);
  ASSERT_FALSE(early);
  EXPECT_NE(early.error().message.find("chunk 1"), std::string::npos) << early.error().message;
  ASSERT_TRUE(stage(client(), 1, Bytes(kChunkSizeMax, 'b')));
  EXPECT_EQ(word(ask<wire::VersionReply>(client(), wire::COMMIT, commit)), "7.1@7");
  EXPECT_EQ(word(ask<wire::VersionReply>(client(), wire::COMMIT, commit)), "7.1@7") << "a repeat";
  EXPECT_EQ(read(kFile, 7), Bytes(kChunkSizeMax, 'a'));
  EXPECT_EQ(server_->state()->uploads.size(), 0u);
}

TEST_F(StorageServerTest, WritersOfSentencesMergeAndHoldOthersOff) {
  serve(7);
  ASSERT_EQ(put(kFile, 7, 1, "One here. Two here."), "7.1@7");
  auto open = [&](Client& from, uint64_t sentence) {
    wire::EditOpenRequest request;
    request.set_file_id(kFile);
    request.set_epoch(7);
    request.set_sentence(sentence);
    request.set_user("admin");
    return ask<wire::EditOpenReply>(from, wire::EDIT_OPEN, request);
  };
  auto insert = [&](Client& from, uint64_t session, uint64_t word, Bytes content) {
    wire::EditInsertRequest request;
    request.set_session(session);
    request.set_word(word);
    request.set_content(std::move(content));
    return ask<wire::EditInsertReply>(from, wire::EDIT_INSERT, request);
  };
  auto commit = [&](Client& from, uint64_t session, uint64_t sequence) {
    wire::EditCommitRequest request;
    request.set_session(session);
    request.set_epoch(7);
    request.set_file_id(kFile);
    request.mutable_request()->set_client(9);
    request.mutable_request()->set_sequence(sequence);
    return word(ask<wire::VersionReply>(from, wire::EDIT_COMMIT, request));
  };
  Client other = connect();
  auto first = open(client(), 0);
  auto second = open(other, 1);
  ASSERT_TRUE(first) << first.error().to_string();
  ASSERT_TRUE(second) << second.error().to_string();
  EXPECT_EQ(second->text(), "Two here.");
  EXPECT_EQ(open(other, 0).error().code, Code::kLocked);
  EXPECT_EQ(put(kFile, 7, 2, "all new"), "LOCKED");
  EXPECT_EQ(put(kFile, 7, 1, "One here. Two here."), "7.1@7") << "a repeat is no change";
  ASSERT_TRUE(insert(client(), first->session(), 1, "more. And"));
  ASSERT_TRUE(insert(other, second->session(), 0, "Now"));
  EXPECT_EQ(insert(other, first->session(), 0, "x").error().code, Code::kConflict) << "another's session";
  EXPECT_EQ(commit(client(), first->session(), 3), "7.2@7");
  EXPECT_EQ(commit(other, second->session(), 4), "7.3@7");
  EXPECT_EQ(commit(other, second->session(), 4), "7.3@7") << "a repeat";
  EXPECT_EQ(read(kFile, 7), "One more. And here. Now Two here.");

  ASSERT_TRUE(open(other, 0));
  EXPECT_EQ(put(kFile, 7, 5, "all new"), "LOCKED");
  other.peer->close();
  world_.run_for(50ms);
  EXPECT_EQ(put(kFile, 7, 5, "all new"), "7.4@7") << "a lost connection frees the sentence";
}

TEST_F(StorageServerTest, ASmallEditOfABigFileCostsAboutAChunk) {
  serve(7);
  auto stage = [&](uint64_t index, Bytes body) {
    wire::StageRequest request;
    request.set_file_id(kFile);
    request.set_epoch(7);
    request.set_upload_id(1);
    request.set_index(index);
    return ask<wire::StageReply>(client(), wire::STAGE, request, std::move(body)).has_value();
  };
  Bytes text = "First. ";
  while (text.size() < kChunkSizeMax) text += "word ";
  text.resize(kChunkSizeMax);
  ASSERT_TRUE(stage(0, text));
  ASSERT_TRUE(stage(1, Bytes(kChunkSizeMax, 'z')));
  ASSERT_TRUE(stage(2, ". Last"));
  wire::CommitRequest commit;
  commit.set_file_id(kFile);
  commit.set_epoch(7);
  commit.set_upload_id(1);
  commit.mutable_request()->set_client(9);
  commit.mutable_request()->set_sequence(1);
  commit.set_chunk_count(3);
  commit.set_size_bytes(2 * kChunkSizeMax + 6);
  ASSERT_EQ(word(ask<wire::VersionReply>(client(), wire::COMMIT, commit)), "7.1@7");
  auto before = server_->state()->store->durable_lsn();

  wire::EditOpenRequest open;
  open.set_file_id(kFile);
  open.set_epoch(7);
  open.set_sentence(2);
  auto opened = ask<wire::EditOpenReply>(client(), wire::EDIT_OPEN, open);
  ASSERT_TRUE(opened) << opened.error().to_string();
  EXPECT_EQ(opened->text(), "Last");
  wire::EditInsertRequest insert;
  insert.set_session(opened->session());
  insert.set_word(1);
  insert.set_content("words.");
  ASSERT_TRUE(ask<wire::EditInsertReply>(client(), wire::EDIT_INSERT, insert));
  wire::EditCommitRequest done;
  done.set_session(opened->session());
  done.set_file_id(kFile);
  done.set_epoch(7);
  done.mutable_request()->set_client(9);
  done.mutable_request()->set_sequence(2);
  ASSERT_EQ(word(ask<wire::VersionReply>(client(), wire::EDIT_COMMIT, done)), "7.2@7");
  EXPECT_LT(number(server_->state()->store->durable_lsn()) - number(before), uint64_t{kChunkSizeMax});

  wire::ReadRequest tail;
  tail.set_file_id(kFile);
  tail.set_epoch(7);
  tail.set_offset(2 * kChunkSizeMax - 1);
  tail.set_length(100);
  auto reply = world_.await(*client().process,
                            receive(client().peer->call(wire::READ, permitted(tail).SerializeAsString(), {}, 10s)));
  ASSERT_TRUE(reply);
  EXPECT_EQ(reply->body, "z. Last words.");
}

TEST_F(StorageServerTest, DeletedIsDeleted) {
  serve(7);
  ASSERT_EQ(put(kFile, 7, 1, "one"), "7.1@7");
  wire::DeleteFileRequest request;
  request.set_file_id(kFile);
  request.set_epoch(7);
  request.mutable_request()->set_client(1);
  request.mutable_request()->set_sequence(1);
  EXPECT_EQ(word(order<wire::VersionReply>(wire::DELETE_FILE, request)), "7.2@7");
  EXPECT_EQ(word(order<wire::VersionReply>(wire::DELETE_FILE, request)), "7.2@7");
  EXPECT_EQ(put(kFile, 7, 2, "two"), "NOT_FOUND");
  EXPECT_EQ(read(kFile, 7), "NOT_FOUND");
}

TEST_F(StorageServerTest, AStopDrainsAnnouncesAndSaysGoodbye) {
  serve(7);
  for (uint64_t i = 1; i <= 10; ++i) ASSERT_EQ(put(i, 7, i, "x"), "7.1@7");
  server_->stop();
  ASSERT_TRUE(world_.run_until([&] { return ended_.has_value(); }, 5s));
  EXPECT_TRUE(*ended_) << ended_->error().to_string();
  EXPECT_EQ(nm_.announced.size(), 10u);
  EXPECT_EQ(nm_.leaves, 1);
  start_server();
  EXPECT_EQ(read(3, 0), "x");
}

TEST_F(StorageServerTest, ARefusedRegistrationOrAForeignFolderEndsIt) {
  kill_server();
  start_server("ss2");
  ASSERT_TRUE(ended_.has_value());
  ASSERT_FALSE(*ended_);
  EXPECT_NE(ended_->error().message.find("belongs to ss1"), std::string::npos) << ended_->error().message;
  nm_.refusal = Error{Code::kConflict, "ss1 has another store"};
  start_server();
  ASSERT_TRUE(world_.run_until([&] { return ended_.has_value(); }, 5s));
  ASSERT_FALSE(*ended_);
  EXPECT_EQ(ended_->error().message, "ss1 has another store");
}

TEST_F(StorageServerTest, AFullDiskRefusesChangesAndServesOn) {
  serve(7);
  ASSERT_EQ(put(kFile, 7, 1, "one"), "7.1@7");
  auto& disk = world_.host("ss1").disk;
  disk.set_quota(0);
  EXPECT_EQ(put(kFile, 7, 2, Bytes(300'000, 'x')), "NO_SPACE");
  EXPECT_EQ(put(6, 7, 3, "two"), "NO_SPACE");
  EXPECT_EQ(read(kFile, 7), "one");
  disk.set_quota(std::nullopt);
  EXPECT_EQ(put(kFile, 7, 2, Bytes(300'000, 'x')), "7.2@7") << "the repeat of what was refused";
  EXPECT_FALSE(ended_.has_value());
}

TEST_F(StorageServerTest, WhatIsLeftOfAFullDiskIsForDeletions) {
  serve(7);
  ASSERT_EQ(put(kFile, 7, 1, "one"), "7.1@7");
  auto& disk = world_.host("ss1").disk;
  disk.set_quota(1 << 30);
  disk.set_quota((1 << 30) - disk.space().free_bytes + (12 << 20));
  world_.run_for(1s);
  EXPECT_EQ(put(6, 7, 2, "two"), "NO_SPACE");
  wire::DeleteFileRequest request;
  request.set_file_id(kFile);
  request.set_epoch(7);
  EXPECT_EQ(word(order<wire::VersionReply>(wire::DELETE_FILE, request)), "7.2@7");
}

TEST_F(StorageServerTest, ANameNodeWithAFullDiskEndsNoServer) {
  serve(7);
  nm_.full = true;
  ASSERT_EQ(put(kFile, 7, 1, "one"), "7.1@7");
  world_.run_for(3s);
  EXPECT_FALSE(ended_.has_value());
  EXPECT_EQ(put(kFile, 7, 2, "two"), "7.2@7") << "its lease goes on";
  nm_.full = false;
  world_.run_for(1s);
  EXPECT_EQ(nm_.announced.size(), 2u);
  EXPECT_EQ(nm_.registrations.size(), 1u);
  kill_server();
  nm_.full = true;
  start_server();
  world_.run_for(3s);
  EXPECT_FALSE(ended_.has_value());
}

class ChunksOverPeer final : public RemoteChunks {
 public:
  ChunksOverPeer(Peer* peer, const wire::VersionRecord& version) : RemoteChunks(version), peer_(peer) {}

 private:
  Task<Result<Reply>> ask(wire::MessageType type, Bytes message, Bytes body) override {
    auto calling = peer_->call(type, message, std::move(body), 10s);
    co_return co_await calling;
  }
  Peer* peer_;
};

TEST_F(StorageServerTest, AListIsTakenOnlyBehindWhatItNames) {
  const Bytes leaf = "leaf";
  const ChunkRefInfo ref{chunk_hash(leaf), 4};
  const ListChunk list = build_list({{}}, ChunkRefs(kTopListMax + 1, ref)).lists.at(0);
  auto expect_order = [&](SimProcess* process, ChunkTarget* target) {
    const Status early = world_.await(*process, target->store(list.ref, 1, list.bytes));
    ASSERT_FALSE(early);
    EXPECT_EQ(early.error().code, Code::kUnavailable);
    EXPECT_TRUE(world_.await(*process, target->store(ref, 0, leaf)));
    EXPECT_TRUE(world_.await(*process, target->store(list.ref, 1, list.bytes)));
  };
  ChunksOverPeer sent(nm_.server, record(kFile, {}, {}, ""));
  expect_order(world_.find_process("nm"), &sent);
  OwnChunks pulled(const_cast<ServerState*>(server_->state()), record(kFile + 1, {}, {}, ""));
  expect_order(process_, &pulled);
}

TEST_F(StorageServerTest, AFailedSyncEndsIt) {
  serve(7);
  ASSERT_EQ(put(kFile, 7, 1, "one"), "7.1@7");
  world_.host("ss1").disk.fail_call(sim::DiskCall::kSync, 1);
  EXPECT_EQ(put(kFile, 7, 2, "two"), "UNAVAILABLE");
  ASSERT_TRUE(world_.run_until([&] { return ended_.has_value(); }, 5s));
  EXPECT_FALSE(*ended_);
}

}  // namespace
}  // namespace understudy
