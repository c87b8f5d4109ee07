// Uploads and downloads that take long or pause, while their file is moved, replaced or deleted.
#include <list>

#include "common/wire/trees.pb.h"
#include "tests/one_pair_fixture.h"
#include "tests/sim/some_bytes.h"

namespace understudy::sim {
namespace {

// As a pipe whose reader pauses behind the first piece.
class SlowSink final : public client::Sink {
 public:
  SlowSink(Env& env, Duration pause) : env_(env), pause_(pause) {}
  Task<Status> write(Bytes piece) override {
    if (bytes.empty()) co_await sleep_for(env_, pause_);
    bytes += piece;
    co_return Status{};
  }
  Status restart() override { return fail(Code::kUnavailable, "no way back"); }

  Bytes bytes;

 private:
  Env& env_;
  Duration pause_;
};

class LongTransfers : public OnePair {
 protected:
  void store(const std::string& path) {
    CommandRun& run = cluster_.client("alice").begin("PUT - " + path);
    run.type(content_);
    EXPECT_TRUE(finish(run).starts_with("put ")) << run.output();
  }
  CommandRun& begin_upload(const std::string& path) {
    CommandRun& run = cluster_.client("sync-bob").begin("PUT - " + path);
    run.type(content_);
    world_.run_for(2s);
    return run;
  }
  std::string finish(CommandRun& run) {
    run.end_input();
    world_.run_until([&] { return run.ended(); }, 2min);
    return run.output();
  }
  std::string output_of(const std::string& line) { return finish(cluster_.client("alice").begin(line)); }
  void let_name_node_hang(Duration time) {
    world_.pause(*world_.find_process("nm"));
    world_.run_for(time);
    world_.resume(*world_.find_process("nm"));
  }
  // The content, or else the error.
  Bytes download(const std::string& path, Duration pause, const std::function<void()>& meanwhile) {
    SimClient& bob = cluster_.client("bob");
    SlowSink sink(bob.env(), pause);
    std::optional<Result<client::ReadAnswer>> done;
    bob.spawn(fill(bob.session().download(path, {}, &sink), &done));
    world_.run_for(1s);
    meanwhile();
    EXPECT_TRUE(world_.run_until([&] { return done.has_value(); }, pause + 2min));
    return *done ? sink.bytes : done->error().to_string();
  }
  template <class T>
  static Task<void> fill(Task<T> task, std::optional<T>* into) {
    into->emplace(co_await task);
  }

  const Bytes content_ = some_bytes(1, 6 << 20);
};

TEST_F(LongTransfers, ADownloadStaysWithItsFile) {
  start();
  perform("CREATEFOLDER /d");
  store("/d/f");
  EXPECT_TRUE(download("/d/f", 5s, [&] { perform("MOVE /d /e"); }) == content_);
  EXPECT_TRUE(download("/e/f", 90s, [&] {
                perform("MOVE /e/f /g");
                put("/e/f", "short");
              }) == content_);
  EXPECT_EQ(download("/g", 5s, [&] { perform("DELETE /g"); }),
            "UNAVAILABLE: /g: was deleted meanwhile; no way back");
}

TEST_F(LongTransfers, ADownloadEndsWhereItsUserMayNotRead) {
  start();
  ASSERT_TRUE(cluster_.add_users({"bob"}, false));
  perform("CREATEFOLDER /d");
  perform("ADDACCESS -R /d bob");
  store("/d/f");
  const Bytes got = download("/d/f", 5s, [&] { perform("MOVE /d/f /f"); });
  EXPECT_TRUE(got.starts_with("DENIED")) << got.substr(0, 80);
}

TEST_F(LongTransfers, ASlowReaderKeepsItsVersion) {
  start({}, {"--retain-versions", "1"});
  store("/f");
  EXPECT_TRUE(download("/f", 10min, [&] {
                for (const char* text : {"one", "two", "three"}) put("/f", text);
              }) == content_);
  world_.run_for(10min);
  EXPECT_TRUE(output_of("READ /f --version 65.1").starts_with("error: NOT_FOUND"));
}

TEST_F(LongTransfers, AlsoWhileTheNameNodeHangs) {
  start({}, {"--retain-versions", "1"});
  store("/f");
  EXPECT_TRUE(download("/f", 10min, [&] {
                for (const char* text : {"one", "two", "three"}) put("/f", text);
                world_.run_for(5s);
                let_name_node_hang(5min);
              }) == content_);
}

TEST_F(LongTransfers, APausedUploadKeepsItsChunksWhileTheNameNodeHangs) {
  start();
  CommandRun& run = begin_upload("/f");
  run.type(content_);
  world_.run_for(2s);
  const int64_t staged = answers_[wire::STAGE];
  let_name_node_hang(20min);
  world_.run_for(1min);
  answers_.clear();
  EXPECT_TRUE(finish(run).contains("put /f")) << run.output();
  EXPECT_LT(answers_[wire::STAGE] + answers_[wire::STAGE_KNOWN], staged);
}

TEST_F(LongTransfers, AnUploadWhoseNewNameWasDeletedInTheMiddleMakesItAnew) {
  start();
  for (const Duration pause : {8s, 70s}) {
    CommandRun& run = begin_upload("/f");
    perform("DELETE /f");
    world_.run_for(pause);
    run.type(content_);
    EXPECT_TRUE(finish(run).contains("put /f")) << run.output();
    EXPECT_TRUE(output_of("READ /f") == content_ + content_);
    perform("DELETE /f");
    world_.run_for(5s);
  }
}

TEST_F(LongTransfers, AnUploadStaysWithItsFile) {
  start();
  for (const Duration pause : {3s, 90s}) {
    perform("CREATEFOLDER /d");
    CommandRun& run = begin_upload("/d/f");
    perform("MOVE /d /e");
    if (pause == 3s) {
      perform("CREATEFOLDER /d");
      put("/d/f", "another");
    }
    world_.run_for(pause);
    run.type(content_);
    EXPECT_TRUE(finish(run).contains("note: the file that was /d/f at the start is /e/f now"))
        << run.output();
    EXPECT_EQ(run.status(), 0);
    EXPECT_TRUE(output_of("READ /e/f") == content_ + content_);
    EXPECT_EQ(read("alice", "/d/f"), pause == 3s ? "another" : "NOT_FOUND");
    perform("DELETEFOLDER -r /e");
    if (pause == 3s) perform("DELETEFOLDER -r /d");
    world_.run_for(2s);
  }
}

TEST_F(LongTransfers, AnUploadOfAMovedFileNoticesAFailover) {
  start();
  CommandRun& run = cluster_.client("bob").begin("PUT - /f");
  run.type(content_);
  world_.run_for(2s);
  perform("MOVE /f /g");
  world_.pause(*world_.find_process("ss1"));
  run.type(content_);
  run.end_input();
  ASSERT_TRUE(world_.run_until([&] { return run.ended(); }, 15s));
  EXPECT_TRUE(output_of("READ /g") == content_ + content_) << run.output();
}

TEST_F(LongTransfers, AnUploadOfWhichNothingHasArrivedGoesByItsPath) {
  start();
  put("/f", "old");
  perform("WAIT");
  for (const char* half : {"ss1_backup", "ss1"}) world_.pause(*world_.find_process(half));
  world_.run_for(10s);
  CommandRun& run = cluster_.client("alice").begin("PUT - /f");
  run.type(content_);
  world_.run_for(1s);
  perform("MOVE /f /kept");
  world_.run_for(2s);
  for (const char* half : {"ss1_backup", "ss1"}) world_.resume(*world_.find_process(half));
  EXPECT_TRUE(finish(run).starts_with("put /f")) << run.output();
  EXPECT_TRUE(read("alice", "/kept") == "old");
}

TEST_F(LongTransfers, ANameIsNotTakenBackWhileSomebodyElseWritesIt) {
  start();
  begin_upload("/f");
  CommandRun& second = cluster_.client("alice").begin("PUT - /f");
  second.type(content_);
  world_.run_for(19s);  // The first one has asked last.
  SimClient& first = cluster_.client("sync-bob");
  first.spawn(first.session().remove_unwritten_names());
  world_.run_for(500ms);
  EXPECT_TRUE(output_of("CREATEFOLDER /f").starts_with("error: EXISTS"));
}

TEST_F(LongTransfers, TheNameOfAKilledUploadMakesWay) {
  start();
  for (const char* line : {"CREATEFOLDER /d", "CREATEFOLDER -p /e/inner", "GET -r /e tree"}) perform(line);
  for (const char* path : {"/back", "/one", "/two"}) put(path, "old");
  perform("DELETE /back");
  world_.run_for(10min);
  client::SessionOptions options = cluster_.client("alice").session().options();
  const std::pair<std::string, std::string> cases[] = {
      {"/folder", "CREATEFOLDER /folder"}, {"/above", "CREATEFOLDER -p /above/a/b"},
      {"/top", "PUT -r tree /top"},        {"/d/inner", "PUT -r tree /d"},
      {"/back", "UNDELETE /back"},         {"/moved", "MOVE /one /moved"},
      {"/d/two", "MOVE /two /d"}};
  std::list<SimClient> writers;
  for (const auto& [path, command] : cases) {
    const std::string name = "writer" + std::to_string(writers.size());
    writers.emplace_back(world_, name, options).begin("PUT - " + path).type(content_);
    world_.run_for(2s);
    const char* refusal = path == "/above" ? "error: NOT_FOLDER" : "error: EXISTS";
    const std::string said = output_of(command);
    EXPECT_TRUE(said.contains(refusal)) << command << ": " << said;
    world_.kill(*world_.find_process(name));
    world_.run_for(1s);
    EXPECT_FALSE(output_of(command).contains("error: ")) << command;
  }
  for (const char* path : {"/back", "/moved", "/d/two"}) EXPECT_EQ(read("alice", path), "old");
}

TEST_F(LongTransfers, AStoppedUploadKeepsItsNameAlsoWhenTheNameNodeStartsAgain) {
  start();
  put("/other", "other");
  world_.run_for(10min);
  SimClient writer(world_, "writer", cluster_.client("alice").session().options());
  CommandRun& run = writer.begin("PUT - /f");
  run.type(content_);
  world_.run_for(2s);
  world_.pause(*world_.find_process("writer"));
  world_.run_for(90s);
  EXPECT_TRUE(output_of("MOVE /other /f").starts_with("error: EXISTS"));
  world_.kill(*world_.find_process("nm"));
  cluster_.start("nm");
  world_.run_for(90s);
  EXPECT_TRUE(output_of("MOVE /other /f").starts_with("error: EXISTS"));
  world_.resume(*world_.find_process("writer"));
  EXPECT_TRUE(finish(run).starts_with("put /f")) << run.output();
}

TEST_F(LongTransfers, SmallFilesThatAreInterruptedTakeTheirNamesBack) {
  start();
  put("/first", "text");
  SimClient& alice = cluster_.client("alice");
  SimProcess& primary = *world_.find_process("ss1");
  std::optional<std::vector<Result<wire::VersionReply>>> many;
  std::optional<Result<wire::VersionReply>> one;
  client::Session session(alice.env(), alice.session().options());
  world_.pause(primary);  // The contents do not get past it.
  TaskGroup putting(alice.env().executor);
  putting.spawn(fill(session.put_files({{.path = "/a", .content = "a"}}), &many));
  putting.spawn(fill(session.put("/b", "b", {}), &one));
  world_.run_for(500ms);
  putting.cancel();
  putting.spawn(session.remove_unwritten_names());
  world_.resume(primary);
  world_.run_for(3s);
  for (const char* path : {"/a", "/b"})
    EXPECT_TRUE(output_of(std::string("EXPLAIN ") + path).starts_with("error: NOT_FOUND")) << path;
}

TEST_F(LongTransfers, AnUploadWhoseFileWasDeletedMakesItAnew) {
  start();
  put("/f", "old");
  CommandRun& run = begin_upload("/f");
  perform("DELETE /f");
  world_.run_for(90s);
  run.type(content_);
  EXPECT_TRUE(finish(run).starts_with("put /f")) << run.output();
  EXPECT_TRUE(output_of("READ /f") == content_ + content_);
}

TEST_F(LongTransfers, ALongPipeOutlastsAFailover) {
  start();
  put("/f", "old");
  SimClient& alice = cluster_.client("alice");
  ASSERT_TRUE(alice.env().disk.make_folder("/var/tmp"));
  CommandRun& run = alice.begin("APPEND /f -");
  const Bytes first = some_bytes(2, 5'000'000) + Bytes(75 << 20, '\0') + content_;
  run.type(first);
  world_.run_for(10s);
  world_.kill(*world_.find_process("ss1"));
  run.type(content_);
  EXPECT_TRUE(finish(run).starts_with("appended to /f")) << run.output();
  EXPECT_TRUE(output_of("READ /f") == "old" + first + content_);
}

TEST_F(LongTransfers, APipeThatCannotBeReadAgainSaysWhyItHadTo) {
  start();
  put("/f", "old");
  CommandRun& run = begin_upload("/f --spool off");
  for (int n = 0; n < 13; ++n) run.type(content_);
  world_.run_for(10s);
  perform("DELETE /f");
  world_.run_for(90s);
  run.type(content_);
  EXPECT_EQ(finish(run),
            "error: UNAVAILABLE: the upload was broken off (/f: was deleted meanwhile), and standard input "
            "cannot be read again; nothing was changed, try again\n");
}

TEST_F(LongTransfers, APipeThatHasGivenLittleKeepsTheLogIn) {
  start({}, {"--session-life", "2m"});
  SimClient& alice = cluster_.client("alice");
  put("/f", "old");
  client::SessionOptions options = alice.session().options();
  options.password.clear();
  SimClient by_token(world_, "by-token", options);
  CommandRun& run = by_token.begin("APPEND /f -");
  run.type(" and new");
  world_.run_for(10min);
  EXPECT_TRUE(finish(run).starts_with("appended")) << run.output();
}

TEST_F(LongTransfers, ATreeIsFetchedButForAFileThatOnlyTheAbsentHalfMayHave) {
  start();
  perform("CREATEFOLDER -p /t/z");
  for (const char* path : {"/t/b", "/t/z/c"}) put(path, "text");
  put("/t/old", "text");
  perform("WAIT");
  perform("GET -r /t mirror");
  perform("DELETE /t/old");
  begin_upload("/t/a");
  world_.kill(*world_.find_process("sync-bob"));
  world_.kill(*world_.find_process("ss1"));
  world_.run_for(10s);
  EXPECT_EQ(
      output_of("GET -r /t here"),
      "error: UNAVAILABLE: /t/a: its versions are only on the half of ss1 that is away; they come back "
      "with it\nerror: UNAVAILABLE: 1 file left out, as listed; the other files are done: see STATUS, and "
      "try again\n");
  EXPECT_TRUE(output_of("SYNC --back --delete /t mirror").starts_with("error: UNAVAILABLE"));
  for (const char* local : {"here/b", "here/z/c", "mirror/old"})
    perform(std::string("PUT ") + local + " /seen");
  EXPECT_FALSE(output_of("VIEW -l").contains("no server acts"));
}

}  // namespace
}  // namespace understudy::sim
