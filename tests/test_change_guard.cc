// Every kind of change at an acting primary: what its answer is, and that a server whose lease ran out while
// it worked on the change says nothing of the file, not even that there is none.
#include "common/wire/trees.pb.h"
#include "tests/storage_server_fixture.h"

namespace understudy {
namespace {

constexpr uint64_t kFile = 5;

class ChangeGuardTest : public StorageServerTest {
 protected:
  void SetUp() override {
    StorageServerTest::SetUp();
    serve(7);
    ASSERT_EQ(put(kFile, 7, 1, "One. Two."), "7.1@7");
  }

  // Each under a request number of its own.
  template <class Request>
  Request change(uint64_t file = kFile) {
    Request request;
    request.set_file_id(file);
    request.set_epoch(7);
    request.mutable_request()->set_client(9);
    request.mutable_request()->set_sequence(++sequence_);
    return request;
  }
  template <class Request>
  static std::function<Future<Result<Reply>>(ChangeGuardTest*)> by_client(uint16_t type, Request request,
                                                                          Bytes body = {}) {
    return [=](ChangeGuardTest* test) {
      return test->client().peer->call(type, permitted(request).SerializeAsString(), body, 30s);
    };
  }
  template <class Request>
  static std::function<Future<Result<Reply>>(ChangeGuardTest*)> by_name_node(uint16_t type, Request request) {
    return [=](ChangeGuardTest* test) {
      return test->nm_.server->call(type, request.SerializeAsString(), {}, 30s);
    };
  }
  // In a batch: its own outcome counts.
  static std::function<Future<Result<Reply>>(ChangeGuardTest*)> in_batch(wire::PutRequest request,
                                                                         Bytes body) {
    return [=](ChangeGuardTest* test) {
      wire::PutFilesRequest batch;
      *batch.add_files()->mutable_put() = permitted(request);
      batch.mutable_files(0)->set_size(static_cast<uint32_t>(body.size()));
      auto& process = *test->client().process;
      Promise<Result<Reply>> own(process.env().executor);
      process.spawn(
          taken_out(test->client().peer->call(wire::PUT_FILES, batch.SerializeAsString(), body, 30s), own));
      return own.future();
    };
  }
  static Task<void> taken_out(Future<Result<Reply>> asked, Promise<Result<Reply>> own) {
    auto all = co_await parse_reply<wire::PutFilesReply>(asked);
    if (!all) {
      own.set(std::unexpected(all.error()));
    } else if (const auto& file = all->files(0); file.code() != 0) {
      own.set(fail(code_from_number(file.code()), file.text()));
    } else {
      own.set(make_reply(file.version()));
    }
  }
  std::string outcome(Future<Result<Reply>> asked) {
    world_.run_until([&] { return asked.ready(); }, 60s);
    auto reply = world_.await(*client().process, parse_reply<wire::Done>(asked));
    return reply ? "done" : std::string(code_name(reply.error().code));
  }

  // Keeps every change of the file waiting, as one that is under way does.
  static Task<void> hold(ServerState* state, FileId file, Promise<Unit> end) {
    auto held = co_await state->gates.alone(file);
    co_await end.future();
  }
  std::string outcome_without_lease(const std::function<Future<Result<Reply>>(ChangeGuardTest*)>& ask,
                                    uint64_t file) {
    Promise<Unit> end(process_->env().executor);
    process_->spawn(hold(const_cast<ServerState*>(server_->state()), FileId{file}, end));
    auto asked = ask(this);
    world_.run_for(50ms);
    EXPECT_FALSE(asked.ready());
    nm_.granting = false;
    world_.run_for(2s);
    process_->spawn(ended(end));
    std::string told = outcome(asked);
    nm_.granting = true;
    world_.run_for(300ms);
    return told;
  }
  static Task<void> ended(Promise<Unit> end) {
    end.try_set(Unit{});
    co_return;
  }

  uint64_t sequence_ = 100;
};

TEST_F(ChangeGuardTest, WhoHasNoLeaseSaysNothingOfTheFile) {
  auto exclusive = change<wire::PutRequest>();
  exclusive.set_exclusive(true);
  auto upload = change<wire::CommitRequest>();
  upload.set_chunk_count(1);
  upload.set_size_bytes(3);
  auto checkpoint = change<wire::CheckpointRequest>();
  checkpoint.set_tag("taken");
  auto revert = change<wire::RevertRequest>();
  revert.set_tag("unknown");
  auto set_mode = change<wire::SetModeRequest>(6);
  set_mode.set_expected_file(6);
  auto edited = change<wire::EditCommitRequest>();
  edited.set_session(77);
  wire::EditOpenRequest open;
  open.set_file_id(kFile);
  open.set_epoch(7);
  open.set_sentence(9);
  auto remove = change<wire::DeleteFileRequest>();
  remove.set_only_unborn(true);
  ASSERT_EQ(outcome(by_client(wire::CHECKPOINT, checkpoint)(this)), "done");
  checkpoint.mutable_request()->set_sequence(++sequence_);

  const struct {
    const char* what;
    std::function<Future<Result<Reply>>(ChangeGuardTest*)> ask;
    const char* refusal;
    uint64_t file = kFile;
  } kinds[] = {
      {"PUT", by_client(wire::PUT, exclusive, "x"), "EXISTS"},
      {"PUT_FILES", in_batch(exclusive, "x"), "EXISTS"},
      {"APPEND", by_client(wire::APPEND, change<wire::AppendRequest>(6), "x"), "NOT_FOUND", 6},
      {"COMMIT", by_client(wire::COMMIT, upload), "NOT_FOUND"},
      {"UNDO", by_client(wire::UNDO, change<wire::UndoRequest>()), "CONFLICT"},
      {"CHECKPOINT", by_client(wire::CHECKPOINT, checkpoint), "EXISTS"},
      {"REVERT", by_client(wire::REVERT, revert), "NOT_FOUND"},
      {"SET_MODE", by_client(wire::SET_MODE, set_mode), "NOT_FOUND", 6},
      {"EDIT_OPEN", by_client(wire::EDIT_OPEN, open), "OUT_OF_RANGE"},
      {"EDIT_COMMIT", by_client(wire::EDIT_COMMIT, edited), "CONFLICT"},
      {"DELETE_FILE", by_name_node(wire::DELETE_FILE, remove), "EXISTS"},
      {"UNDELETE_FILE", by_name_node(wire::UNDELETE_FILE, change<wire::UndeleteFileRequest>(6)), "NOT_FOUND",
       6},
  };
  for (const auto& kind : kinds) {
    EXPECT_EQ(outcome(kind.ask(this)), kind.refusal) << kind.what;
    EXPECT_EQ(outcome_without_lease(kind.ask, kind.file), "MOVED") << kind.what;
    EXPECT_EQ(outcome(kind.ask(this)), kind.refusal) << kind.what << ", with a lease again";
  }
  EXPECT_EQ(read(kFile, 7), "One. Two.");
}

TEST_F(ChangeGuardTest, EveryKindOfChangeIsAcknowledgedUnderALeaseOnly) {
  auto checkpoint = change<wire::CheckpointRequest>();
  checkpoint.set_tag("draft");
  auto revert = change<wire::RevertRequest>();
  revert.set_tag("draft");
  auto set_mode = change<wire::SetModeRequest>();
  set_mode.set_expected_file(kFile);
  const struct {
    const char* what;
    std::function<Future<Result<Reply>>(ChangeGuardTest*)> ask;
  } kinds[] = {
      {"PUT", by_client(wire::PUT, change<wire::PutRequest>(), "x")},
      {"PUT_FILES", in_batch(change<wire::PutRequest>(), "x")},
      {"APPEND", by_client(wire::APPEND, change<wire::AppendRequest>(), "x")},
      {"UNDO", by_client(wire::UNDO, change<wire::UndoRequest>())},
      {"CHECKPOINT", by_client(wire::CHECKPOINT, checkpoint)},
      {"REVERT", by_client(wire::REVERT, revert)},
      {"SET_MODE", by_client(wire::SET_MODE, set_mode)},
      {"DELETE_FILE", by_name_node(wire::DELETE_FILE, change<wire::DeleteFileRequest>())},
      {"UNDELETE_FILE", by_name_node(wire::UNDELETE_FILE, change<wire::UndeleteFileRequest>())},
  };
  auto& disk = world_.host("ss1").disk;
  for (const auto& kind : kinds) {
    nm_.granting = false;
    disk.set_latency({1ms, 1ms}, {2s, 2s}, {1ms, 1ms});
    EXPECT_EQ(outcome(kind.ask(this)), "UNAVAILABLE") << kind.what;
    disk.set_latency({1ms, 1ms}, {1ms, 1ms}, {1ms, 1ms});
    nm_.granting = true;
    world_.run_for(1s);
    EXPECT_EQ(outcome(kind.ask(this)), "done") << kind.what << ", the repeat learns that it happened";
  }
}

TEST_F(ChangeGuardTest, WhatChangesNothingMakesNoVersion) {
  wire::EditOpenRequest open;
  open.set_file_id(kFile);
  open.set_epoch(7);
  open.set_sentence(1);
  auto opened = ask<wire::EditOpenReply>(client(), wire::EDIT_OPEN, open);
  ASSERT_TRUE(opened);
  auto commit = change<wire::EditCommitRequest>();
  commit.set_session(opened->session());
  EXPECT_EQ(word(ask<wire::VersionReply>(client(), wire::EDIT_COMMIT, commit)), "7.1@7");
  EXPECT_EQ(put(kFile, 7, 300, "free"), "7.2@7") << "the sentence is free again";
  EXPECT_EQ(word(ask<wire::VersionReply>(client(), wire::APPEND, change<wire::AppendRequest>())), "7.2@7");
  EXPECT_EQ(read(kFile, 7), "free");
}

}  // namespace
}  // namespace understudy
