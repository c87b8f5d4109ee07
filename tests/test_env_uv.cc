// libuv's Env under the conformance suite, and what only a real machine has: processes, signals.
#include <arpa/inet.h>
#include <fcntl.h>
#include <netinet/tcp.h>
#include <signal.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <sys/uio.h>
#include <sys/wait.h>
#include <unistd.h>

#include <atomic>
#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <semaphore>

#include "common/uv/pool_queue.h"
#include "common/uv/uv_runtime.h"
#include "tests/env_conformance.h"

namespace understudy {
namespace {

using namespace std::chrono_literals;

bool no_room_to_sync = false;
bool says_nothing_is_there = false;  // To whoever does not want to wait for the disk.
int looks_in_vain = 0;               // So many of those come before the disk has answered.
std::vector<std::pair<off_t, off_t>> asked_ahead;  // Places and sizes, in KiB.
// What a file system makes of a write with O_DIRECT.
enum class Direct : uint8_t { kTakes, kTakesInPart, kRefuses };
Direct direct = Direct::kTakes;
std::atomic<int> direct_writes = 0;
std::atomic<int> reads = 0;
// While this is set, each read waits for a permit; a sync notes how many have ended, and lets all go.
std::counting_semaphore<>* read_permits = nullptr;
std::atomic<int> reads_before_sync = 0;
constexpr int kHeldReads = 40;  // More than there are threads.
off_t bad_byte = -1;  // No read gets past it.

class UvWorld : public EnvWorld {
 public:
  UvWorld() {
    const char* base = getenv("TMPDIR");
    std::string name = std::string(base ? base : "/tmp") + "/understudy-env-XXXXXX";
    CHECK(mkdtemp(name.data()) != nullptr);
    folder_ = name;
  }
  ~UvWorld() override {
    std::filesystem::remove_all(folder_);
    for (int socket : sockets_) close(socket);
  }
  Env& env(int) override { return runtime_.env(); }
  void run(Task<void> task) override { runtime_.run(std::move(task)); }
  std::string folder() override { return folder_; }
  Address listen_address(int) override { return "127.0.0.1:0"; }

  // A listening socket with a full backlog: the kernel answers no further caller.
  Address silent_address() override {
    int listening = open_socket();
    sockaddr_in name{};
    name.sin_family = AF_INET;
    name.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    CHECK(bind(listening, reinterpret_cast<sockaddr*>(&name), sizeof name) == 0);
    CHECK(listen(listening, 0) == 0);
    socklen_t size = sizeof name;
    CHECK(getsockname(listening, reinterpret_cast<sockaddr*>(&name), &size) == 0);
    for (int i = 0; i < 4; ++i) (void)connect(open_socket(), reinterpret_cast<sockaddr*>(&name), sizeof name);
    usleep(10'000);
    return "127.0.0.1:" + std::to_string(ntohs(name.sin_port));
  }

 private:
  int open_socket() {
    sockets_.push_back(socket(AF_INET, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0));
    return sockets_.back();
  }

  UvRuntime runtime_;
  std::string folder_;
  std::vector<int> sockets_;
};

std::unique_ptr<EnvWorld> make_uv_world() { return std::make_unique<UvWorld>(); }

INSTANTIATE_TEST_SUITE_P(Uv, EnvConformance, testing::Values(&make_uv_world));

pid_t start_child() {
  pid_t child = fork();
  if (child == 0) {
    pause();
    _exit(0);
  }
  return child;
}

uint64_t child_start_time(pid_t child) {
  std::ifstream stat("/proc/" + std::to_string(child) + "/task/" + std::to_string(child) + "/stat");
  std::string word;
  for (int i = 0; i < 22; ++i) stat >> word;
  return std::stoull(word);
}

Task<void> note_death(Env& env, ProcessIdentity process, std::string* story) {
  auto status = co_await env.processes.died(process);
  *story = status ? "dead" : std::string(code_name(status.error().code));
}

Task<void> child_dies(Env& env, pid_t child) {
  ProcessIdentity process = env.processes.self();
  EXPECT_FALSE(process.machine.empty());
  EXPECT_EQ(static_cast<uint64_t>(getpid()), process.pid);
  process.pid = static_cast<uint64_t>(child);
  process.start_time = child_start_time(child);
  std::string death = "waits";
  std::string other_start;
  std::string elsewhere;
  TaskGroup group(env.executor);
  group.spawn(note_death(env, process, &death));
  ++process.start_time;
  group.spawn(note_death(env, process, &other_start));
  --process.start_time;
  process.machine += "x";
  group.spawn(note_death(env, process, &elsewhere));
  co_await sleep_for(env, 20ms);
  EXPECT_EQ("waits", death);
  EXPECT_EQ("dead", other_start);  // The pid belongs to another process by now.
  EXPECT_EQ("UNAVAILABLE", elsewhere);
  kill(child, SIGKILL);  // Not reaped: a zombie is dead all the same.
  co_await group.join();
  EXPECT_EQ("dead", death);
  waitpid(child, nullptr, 0);
  process.machine = env.processes.self().machine;
  death = "waits";
  co_await note_death(env, process, &death);
  EXPECT_EQ("dead", death);
}

TEST(UvRuntimeTest, ProvesADeathAndNothingElse) {
  pid_t child = start_child();
  ASSERT_GT(child, 0);
  UvRuntime runtime;
  runtime.run(child_dies(runtime.env(), child));
}

bool is_emulated = false;

TEST(UvRuntimeTest, UnderAnEmulatorItTellsTheStartTimeThatOthersSee) {
  is_emulated = true;
  UvRuntime runtime;
  is_emulated = false;
  EXPECT_EQ(runtime.env().processes.self().start_time, child_start_time(getpid()));
}

Task<void> catch_signal(UvRuntime* runtime) {
  auto waiting = runtime->signal({SIGTERM, SIGUSR1});
  kill(getpid(), SIGUSR1);
  EXPECT_EQ(SIGUSR1, co_await waiting);
}

TEST(UvRuntimeTest, AwaitsSignals) {
  UvRuntime runtime;
  runtime.run(catch_signal(&runtime));
}

Task<void> stop_soon(UvRuntime* runtime) {
  co_await sleep_for(runtime->env(), 5ms);
  runtime->stop();
  co_await sleep_for(runtime->env(), 1h);
  ADD_FAILURE();
}

TEST(UvRuntimeTest, StopEndsRun) {
  UvRuntime runtime;
  runtime.run(stop_soon(&runtime));
}

Task<void> resolve(Env& env) {
  auto listener = env.net.listen("localhost:0");
  CO_ASSERT_OK(listener);
  std::string port = (*listener)->local().substr((*listener)->local().rfind(':'));
  auto connection = co_await env.net.connect("localhost" + port, 5s);
  CO_ASSERT_OK(connection);
}

TEST(UvRuntimeTest, ResolvesNames) {
  if (access("/etc/hosts", R_OK) != 0) GTEST_SKIP() << "a bare machine: not even localhost has a name";
  UvRuntime runtime;
  runtime.run(resolve(runtime.env()));
}

// The libuv timer is set for one that is cancelled, and due before the loop polls again: what comes
// behind it must be armed then, or nothing but input would ever wake the loop.
Task<void> sleep_behind_a_cancelled_timer(Env& env) {
  TimerId early = env.clock.schedule(env.clock.now() + 20ms, [] {});
  auto poll_once = env.workers.run([] {});
  co_await poll_once;
  env.clock.cancel(early);
  usleep(30'000);
  co_await sleep_for(env, 20ms);
}

TEST(UvRuntimeTest, ATimerBehindACancelledOneFires) {
  UvRuntime runtime;
  runtime.run(sleep_behind_a_cancelled_timer(runtime.env()));
}

// Destroyed with everything under way: the runtime waits for it and leaks nothing (asan).
Task<void> write_and_sync(Env& env, std::string path, Status* written) {
  auto file = env.disk.open(path, OpenMode::kCreate);
  auto write = (*file)->write(0, {"bytes"}, Sync::kYes);
  *written = co_await write;
}

// The bytes may be lost then, whatever the reason was: nobody may take it for a refusal.
TEST(UvRuntimeTest, ASyncThatFindsNoRoomIsNoFullDisk) {
  UvWorld world;
  Status written;
  no_room_to_sync = true;
  world.run(write_and_sync(world.env(0), world.folder() + "/file", &written));
  no_room_to_sync = false;
  ASSERT_FALSE(written);
  EXPECT_EQ(written.error().code, Code::kInternal) << written.error().to_string();
}

// Whatever a file system makes of O_DIRECT, the bytes get there.
TEST(UvRuntimeTest, WritesPastThePageCacheWhereItMay) {
  for (auto [how, writes] : {std::pair(Direct::kTakes, 4), std::pair(Direct::kTakesInPart, 4), std::pair(Direct::kRefuses, 1)}) {
    UvWorld world;
    direct = how;
    direct_writes = 0;
    world.run(env_conformance::file_past_cache(&world));
    direct = Direct::kTakes;
    // Where this file system cannot, none.
    if (direct_writes > 0) EXPECT_GE(direct_writes, writes);
    if (how == Direct::kRefuses) EXPECT_LE(direct_writes, 2);
  }
}

// Reads that begin in one turn. Of each: "right", or what is wrong.
using Ranges = std::vector<std::pair<uint64_t, uint32_t>>;
constexpr uint64_t kReadFileSize = 5'000'001;
Task<void> read_all_direct(Env& env, std::string path, Ranges ranges, std::string* said) {
  auto file = env.disk.open(path, OpenMode::kCreate);
  const Bytes content = env_conformance::pattern(0, kReadFileSize);
  auto write = (*file)->write(0, {content}, Sync::kYes);
  EXPECT_TRUE(co_await write);
  reads = 0;
  std::vector<std::optional<Bytes>> seen(ranges.size());
  std::vector<Future<Status>> reading;
  for (size_t i = 0; i < ranges.size(); ++i) {
    auto look = [to = &seen[i]](BytesView bytes) { *to = bytes; };
    reading.push_back(dynamic_cast<DirectIo&>(**file).read_direct(ranges[i].first, ranges[i].second, ReadFor::kUser, look));
  }
  file->reset();  // What is under way keeps it open.
  for (size_t i = 0; i < ranges.size(); ++i) {
    const Status read = co_await reading[i];
    const bool right = seen[i] == content.substr(std::min(ranges[i].first, kReadFileSize), ranges[i].second);
    *said += read ? (right ? "right " : "wrong ") : std::string(code_name(read.error().code)) + (seen[i] ? ", but seen " : " ");
  }
}

std::string read_direct(Ranges ranges) {
  UvWorld world;
  std::string said;
  world.run(read_all_direct(world.env(0), world.folder() + "/file", std::move(ranges), &said));
  return said;
}

TEST(UvRuntimeTest, DirectReadsThatFollowEachOtherAreOne) {
  EXPECT_EQ(read_direct({{7, 300'000}, {299'900, 200'000}, {500'000, 1}, {500'001, 900'000}}), "right right right right ");
  EXPECT_EQ(reads, 1);
  // Far behind, before, within, and too much together.
  EXPECT_EQ(read_direct({{100'000, 10}, {200'000, 10}, {5, 100}, {6, 10}, {16, 1'500'000}, {1'500'016, 1'500'000}}),
            "right right right right right right ");
  EXPECT_EQ(reads, 5);
}

TEST(UvRuntimeTest, DirectReadsOfAnySizeEndWithTheFile) {
  EXPECT_EQ(read_direct({{4095, (2 << 20) - 8192}, {1, 0}, {3, 4'500'000}, {1'000'000, 9'000'000}}), "right right right right ");
  EXPECT_EQ(read_direct({{4'999'000, 2000}, {5'001'000, 10'000}, {6'000'000, 5}}), "right right right ");
}

TEST(UvRuntimeTest, ABadBlockFailsOnlyTheDirectReadThatItIsIn) {
  bad_byte = 150'000;
  EXPECT_EQ(read_direct({{0, 100'000}, {100'000, 100'000}, {200'000, 100'000}}), "right CORRUPT right ");
  bad_byte = -1;
}

// Of each TCP socket that this process has open.
Task<void> list_tcp_option(Env& env, int option, std::vector<std::string>* names) {
  auto listener = env.net.listen("127.0.0.1:0");
  auto accepting = (*listener)->accept();
  auto connecting = env.net.connect((*listener)->local(), 10s);
  const auto dialled = co_await connecting;
  const auto accepted = co_await accepting;
  for (const auto& entry : std::filesystem::directory_iterator("/proc/self/fd")) {
    const int number = std::stoi(entry.path().filename());
    char name[17] = "";
    socklen_t size = sizeof name - 1;
    if (number > 2 && getsockopt(number, IPPROTO_TCP, option, name, &size) == 0) names->push_back(name);
  }
}

TEST(UvRuntimeTest, NothingIsPacedWithinTheMachine) {
  UvWorld world;
  std::vector<std::string> names;
  world.run(list_tcp_option(world.env(0), TCP_CONGESTION, &names));
  EXPECT_GE(std::ranges::count(names, "reno"), 3) << "the listener, and both ends";
}

TEST(UvRuntimeTest, SmallMessagesAreResentAtAnEvenPace) {
  UvWorld world;
  std::vector<std::string> values;
  world.run(list_tcp_option(world.env(0), TCP_THIN_LINEAR_TIMEOUTS, &values));
  EXPECT_GE(std::ranges::count(values, "\1"), 2) << "both ends";
}

// Nobody reads until the sender has ended.
Task<void> end_with_unsent(Env& env, bool drops, size_t* arrived) {
  auto listener = env.net.listen("127.0.0.1:0");
  auto accepting = (*listener)->accept();
  auto connecting = env.net.connect((*listener)->local(), 10s);
  const auto dialled = co_await connecting;
  const auto accepted = co_await accepting;
  if (drops) (*dialled)->drop_unsent_at_end();
  auto writing = (*dialled)->write({Bytes(64 << 20, 'x')});
  (*dialled)->close();
  for (auto piece = co_await (*accepted)->read(); piece && !piece->empty(); piece = co_await (*accepted)->read())
    *arrived += piece->size();
}

TEST(UvRuntimeTest, WhatIsUnsentCanEndWithItsConnection) {
  UvWorld world;
  size_t kept = 0, dropped = 0;
  world.run(end_with_unsent(world.env(0), false, &kept));
  world.run(end_with_unsent(world.env(0), true, &dropped));
  EXPECT_LT(dropped + (64 << 10), kept);
}

Task<void> read_it_back(Env& env, std::string path, Bytes* back) {
  auto file = env.disk.open(path, OpenMode::kCreate);
  auto write = (*file)->write(0, {"bytes"}, Sync::kNo);
  EXPECT_TRUE(co_await write);
  auto read = (*file)->read(1, 100);
  *back = (co_await read).value_or("");
}

// As Linux 5.9 and 5.10 do of what is not in the page cache.
TEST(UvRuntimeTest, AnEmptyAnswerInTheMiddleOfAFileIsNoEnd) {
  UvWorld world;
  Bytes back;
  says_nothing_is_there = true;
  world.run(read_it_back(world.env(0), world.folder() + "/file", &back));
  says_nothing_is_there = false;
  EXPECT_EQ(back, "ytes");
}

// What the disk brings within a turn is read on the loop.
TEST(UvRuntimeTest, OnlyAReadThatOutlastsItsTurnTakesAThread) {
  for (const int in_vain : {0, 1, 2}) {
    UvWorld world;
    Bytes back;
    looks_in_vain = in_vain;
    reads = 0;
    world.run(read_it_back(world.env(0), world.folder() + "/file", &back));
    if (in_vain == 0 && reads > 0) GTEST_SKIP() << "this file system cannot read without waiting";
    EXPECT_EQ(back, "ytes");
    EXPECT_EQ(reads > 0, in_vain == 2) << in_vain;
  }
}

Task<void> miss_at(Env& env, std::string path, std::vector<uint64_t> kibs) {
  auto file = env.disk.open(path, OpenMode::kCreate);
  EXPECT_TRUE((*file)->truncate(256 << 20));
  for (const uint64_t kib : kibs) {
    looks_in_vain = 2;
    auto reading = (*file)->read(kib << 10, 100);
    EXPECT_TRUE(co_await reading);
  }
}

TEST(UvRuntimeTest, NeighboursThatMissTheCacheAreReadTogetherAndScatteredOnesAlone) {
  UvWorld world;
  asked_ahead.clear();
  std::vector<uint64_t> scattered;
  for (uint64_t n = 0; n < 1000; ++n) scattered.push_back(n % 200 << 10);
  world.run(miss_at(world.env(0), world.folder() + "/a", scattered));
  EXPECT_TRUE(asked_ahead.empty());
  world.run(miss_at(world.env(0), world.folder() + "/b", {900, 0, 600, 4096, 700, 800}));
  const std::vector<std::pair<off_t, off_t>> whole_and_pieces = {{512, 512}, {640, 128}, {768, 128}, {896, 128}};
  EXPECT_EQ(asked_ahead, whole_and_pieces);
}

Task<void> write_behind_reads(Env& env, std::string path) {
  auto file = env.disk.open(path, OpenMode::kCreate);
  auto filling = (*file)->write(0, {"bytes"}, Sync::kNo);
  EXPECT_TRUE(co_await filling);
  reads = 0;
  std::vector<Future<Result<Bytes>>> reading;
  for (int i = 0; i < kHeldReads; ++i) reading.push_back((*file)->read(0, 5));
  co_await sleep_for(env, 1ms);  // They go to the threads when the turn ends.
  auto writing = (*file)->write(5, {"more"}, Sync::kYes);
  read_permits->release();
  EXPECT_TRUE(co_await writing);
  for (auto& read : reading) EXPECT_EQ((co_await read).value_or(""), "bytes");
}

TEST(UvRuntimeTest, AWriteGoesAheadOfReadsThatWaitForTheDisk) {
  UvWorld world;
  std::counting_semaphore<> permits(0);
  read_permits = &permits;
  says_nothing_is_there = true;
  world.run(write_behind_reads(world.env(0), world.folder() + "/file"));
  says_nothing_is_there = false;
  read_permits = nullptr;
  EXPECT_LE(reads_before_sync, 1);
}

// Whatever else the machine does, one of many ends in time.
Task<void> sleep_briefly(Env& env, Duration* shortest) {
  for (int i = 0; i < 5000 && *shortest >= 900us; ++i) {
    const Instant began = env.clock.now();
    co_await sleep_for(env, 200us);
    *shortest = std::min(*shortest, env.clock.now() - began);
  }
}

TEST(UvRuntimeTest, TimersAreNotRoundedToMilliseconds) {
  UvWorld world;
  Duration shortest = 1h;
  world.run(sleep_briefly(world.env(0), &shortest));
  EXPECT_GE(shortest, 200us);
  EXPECT_LT(shortest, 900us);
}

struct NamedItem final : PoolItem {
  explicit NamedItem(char its_name) : name(its_name) {}
  void work() override {}
  void done() override {}
  std::optional<ReadFor> read_for() const override {
    if (name == 'w') return std::nullopt;
    return name == 'c' ? ReadFor::kCopy : ReadFor::kUser;
  }
  char name;
};

TEST(PoolQueue, ReadsForUsersAndForCopiesTakeTurnsBehindWrites) {
  const auto order_of = [](std::string names) {
    PoolQueue queue;
    for (const char name : names) queue.add(std::make_unique<NamedItem>(name));
    for (char& name : names) name = dynamic_cast<NamedItem&>(*queue.take()).name;
    return names;
  };
  EXPECT_EQ(order_of("uuuuccw"), "wcucuuu");
  EXPECT_EQ(order_of("ccccuuww"), "wwcucucc");
}

Task<void> leave_all_open(Env& env, Address silent, std::string folder) {
  TaskGroup group(env.executor);
  group.spawn(env_conformance::wait_for(env.net.connect(silent, 1h)));
  group.spawn(env_conformance::wait_for(env.net.connect("localhost:1", 1h)));
  group.spawn(env_conformance::wait_for(env.workers.run([] { usleep(20'000); })));
  group.spawn(env_conformance::wait_for(env.processes.died(env.processes.self())));
  co_await sleep_for(env, 1ms);
}

TEST(UvRuntimeTest, EndsCleanlyInTheMiddle) {
  UvWorld world;
  world.run(leave_all_open(world.env(0), world.silent_address(), world.folder()));
}

}  // namespace
}  // namespace understudy

// In the place of the C library's.
extern "C" FILE* fopen(const char* path, const char* mode) {
  static char made_up[] = "1 (test) 0 0 0 0 0 0 0 0 0 0 0 0 0 0 0 0 0 0 0 7 0";
  const std::string name = path;
  if (understudy::is_emulated && (name == "/proc/self/stat" || name == "/proc/" + std::to_string(getpid()) + "/stat"))
    return fmemopen(made_up, sizeof made_up, "r");
  return fopen64(path, mode);
}

extern "C" int fdatasync(int file) {
  if (understudy::read_permits != nullptr) {
    understudy::reads_before_sync = understudy::reads.load();
    understudy::read_permits->release(understudy::kHeldReads);
  }
  if (!understudy::no_room_to_sync) return static_cast<int>(syscall(SYS_fdatasync, file));
  errno = ENOSPC;
  return -1;
}

extern "C" ssize_t preadv2(int file, const iovec* pieces, int count, off_t offset, int flags) {
  if (understudy::says_nothing_is_there && (flags & RWF_NOWAIT) != 0) return 0;
  if (understudy::looks_in_vain > 0) {
    --understudy::looks_in_vain;
    errno = EAGAIN;
    return -1;
  }
  return static_cast<ssize_t>(syscall(SYS_preadv2, file, pieces, count, offset, 0, flags));
}

extern "C" int posix_fadvise(int, off_t offset, off_t size, int advice) noexcept {
  if (advice == POSIX_FADV_WILLNEED) understudy::asked_ahead.emplace_back(offset >> 10, size >> 10);
  return 0;
}

extern "C" ssize_t pread(int file, void* bytes, size_t size, off_t offset) {
  if (understudy::read_permits != nullptr) (void)understudy::read_permits->try_acquire_for(std::chrono::seconds(5));
  if (understudy::bad_byte >= offset && understudy::bad_byte < offset + static_cast<off_t>(size)) {
    errno = EIO;
    return -1;
  }
  const auto count = static_cast<ssize_t>(syscall(SYS_pread64, file, bytes, size, offset));
  understudy::reads += count >= 0;
  return count;
}

extern "C" ssize_t pwrite(int file, const void* bytes, size_t size, off_t offset) {
  using understudy::Direct;
  if (fcntl(file, F_GETFL) & O_DIRECT) {
    ++understudy::direct_writes;
    if (understudy::direct == Direct::kRefuses) {
      errno = EINVAL;
      return -1;
    }
    if (understudy::direct == Direct::kTakesInPart) size = size > 8192 ? 8192 : 512;
  }
  return static_cast<ssize_t>(syscall(SYS_pwrite64, file, bytes, size, offset));
}
