// The same work as understudy-bench's small operations, done to a Redis, a Ceph pool or the bare store:
// bench/peers.sh compiles and calls it.
//
//   load redis PORT | load bare PORT | load rados CONF POOL, then CLIENTS SECONDS SIZE PIDS, then operations:
//   - put: a new key or object each time, acknowledged by the first server (RADOS: always by both)
//   - put-sync: the same, acknowledged when both copies are durable
//   - read-once, stat-once, delete: of what put made, each once, in random order
//
// Each client is a thread with one request under way. One JSON line each; cpu_us_per_op counts this process
// and PIDS.
#include <hiredis/hiredis.h>
#include <rados/librados.h>
#include <sys/resource.h>
#include <unistd.h>

#include <algorithm>
#include <atomic>
#include <chrono>
#include <cstdio>
#include <cstdlib>
#include <cstring>
#include <fstream>
#include <functional>
#include <memory>
#include <mutex>
#include <random>
#include <sstream>
#include <string>
#include <thread>
#include <vector>

#include "bare.h"

namespace {

using Clock = std::chrono::steady_clock;

// One client's connection. Each call ends when the server has answered.
class Store {
 public:
  virtual ~Store() = default;
  virtual void put(const std::string& name, const std::string& content, bool sync) = 0;
  virtual void read(const std::string& name, size_t size) = 0;
  virtual void stat(const std::string& name, size_t size) = 0;
  virtual void remove(const std::string& name) = 0;
};

class Redis final : public Store {
 public:
  explicit Redis(int port) : connection_(redisConnect("127.0.0.1", port)) {
    if (connection_ == nullptr || connection_->err != 0) give_up("no Redis answers");
  }
  ~Redis() override { redisFree(connection_); }
  void put(const std::string& name, const std::string& content, bool sync) override {
    redisAppendCommand(connection_, "SET %b %b", name.data(), name.size(), content.data(), content.size());
    if (sync) redisAppendCommand(connection_, "WAIT 1 0");
    expect(REDIS_REPLY_STATUS, 0);
    if (sync) expect(REDIS_REPLY_INTEGER, 1);
  }
  void read(const std::string& name, size_t size) override {
    redisAppendCommand(connection_, "GET %b", name.data(), name.size());
    expect(REDIS_REPLY_STRING, size);
  }
  void stat(const std::string& name, size_t size) override {
    redisAppendCommand(connection_, "STRLEN %b", name.data(), name.size());
    expect(REDIS_REPLY_INTEGER, size);
  }
  void remove(const std::string& name) override {
    redisAppendCommand(connection_, "DEL %b", name.data(), name.size());
    expect(REDIS_REPLY_INTEGER, 1);
  }

 private:
  // number: an integer's value, or a string's length.
  void expect(int type, size_t number) {
    void* answer = nullptr;
    if (redisGetReply(connection_, &answer) != REDIS_OK)
      give_up(std::string("Redis: ") + connection_->errstr);
    auto* reply = static_cast<redisReply*>(answer);
    const bool right = reply->type == type &&
                       (type != REDIS_REPLY_INTEGER || reply->integer == static_cast<long long>(number)) &&
                       (type != REDIS_REPLY_STRING || reply->len == number);
    if (!right) give_up("Redis gave another answer than expected");
    freeReplyObject(reply);
  }
  redisContext* connection_;
};

// All clients share one handle, as an application would.
class Rados final : public Store {
 public:
  Rados(const char* configuration, const char* pool) {
    static rados_t cluster = connected(configuration);
    check(rados_ioctx_create(cluster, pool, &pool_), "pool");
  }
  ~Rados() override { rados_ioctx_destroy(pool_); }
  void put(const std::string& name, const std::string& content, bool) override {
    check(rados_write_full(pool_, name.c_str(), content.data(), content.size()), "write");
  }
  void read(const std::string& name, size_t size) override {
    std::vector<char> buffer(size);
    if (check(rados_read(pool_, name.c_str(), buffer.data(), size, 0), "read") != static_cast<int>(size))
      give_up("a short read");
  }
  void stat(const std::string& name, size_t size) override {
    uint64_t found = 0;
    time_t time = 0;
    check(rados_stat(pool_, name.c_str(), &found, &time), "stat");
    if (found != size) give_up("another size");
  }
  void remove(const std::string& name) override { check(rados_remove(pool_, name.c_str()), "remove"); }

 private:
  static rados_t connected(const char* configuration) {
    rados_t cluster = nullptr;
    check(rados_create(&cluster, "admin"), "create");
    check(rados_conf_read_file(cluster, configuration), "configuration");
    check(rados_connect(cluster), "connect");
    return cluster;
  }
  static int check(int result, const char* what) {
    if (result < 0) give_up(std::string("RADOS: ") + what + ": " + std::strerror(-result));
    return result;
  }
  rados_ioctx_t pool_ = nullptr;
};

// A deletion is on both copies when it is answered, as ours and that of RADOS are.
class Bare final : public Store {
 public:
  explicit Bare(int port) : connection_(port) {}
  void put(const std::string&, const std::string& content, bool sync) override { append(content, sync); }
  void read(const std::string&, size_t) override { give_up("the bare store cannot be read"); }
  void stat(const std::string&, size_t) override { give_up("the bare store cannot be read"); }
  void remove(const std::string& name) override { append(name, true); }

 private:
  void append(const std::string& bytes, bool on_both) {
    const bare::Head head{.size = static_cast<uint32_t>(bytes.size()), .on_both = on_both ? 1U : 0U};
    frame_.assign(reinterpret_cast<const char*>(&head), sizeof head).append(bytes);
    char answer = 0;
    if (!connection_.send(frame_.data(), frame_.size()) || !connection_.receive(&answer, 1))
      give_up("the bare store is gone");
  }
  bare::Connection connection_;
  std::string frame_;
};

double processor_us(const std::vector<std::string>& pids) {
  rusage own{};
  getrusage(RUSAGE_SELF, &own);
  double us = static_cast<double>(own.ru_utime.tv_sec + own.ru_stime.tv_sec) * 1e6 +
              static_cast<double>(own.ru_utime.tv_usec + own.ru_stime.tv_usec);
  for (const auto& pid : pids) {
    std::ifstream file("/proc/" + pid + "/stat");
    std::string text((std::istreambuf_iterator<char>(file)), {});
    std::istringstream fields(text.substr(std::min(text.size(), text.rfind(')') + 2)));
    std::string word;
    for (int field = 3; field <= 15 && fields >> word; ++field) {
      if (field >= 14)
        us += std::strtod(word.c_str(), nullptr) * 1e6 / static_cast<double>(sysconf(_SC_CLK_TCK));
    }
  }
  return us;
}

struct Load {
  std::string peer;
  std::function<std::unique_ptr<Store>()> connect;
  size_t clients = 1;
  std::chrono::seconds time{5};
  std::string content;
  std::vector<std::string> pids;
  std::vector<std::string> names;  // Put and not deleted.
  uint64_t round = 0;
};

void measure(Load* load, const std::string& operation) {
  const bool puts = operation == "put" || operation == "put-sync";
  const size_t size = load->content.size();
  ++load->round;
  if (!puts) {
    std::mt19937_64 random(load->round);
    std::ranges::shuffle(load->names, random);
  }
  std::vector<std::unique_ptr<Store>> stores;
  for (size_t i = 0; i < load->clients; ++i) stores.push_back(load->connect());
  std::atomic<size_t> next = 0, done = 0;
  std::mutex mutex;
  std::vector<uint32_t> latencies;
  const double processor = processor_us(load->pids);
  const auto began = Clock::now(), end = began + load->time;
  std::vector<std::thread> threads;
  for (size_t client = 0; client < load->clients; ++client) {
    threads.emplace_back([&, client] {
      Store& store = *stores[client];
      std::vector<std::string> made;
      std::vector<uint32_t> own;
      while (Clock::now() < end) {
        const size_t n = next++;
        if (!puts && n >= load->names.size()) break;
        const std::string name =
            puts ? "r" + std::to_string(load->round) + "." + std::to_string(n) : load->names[n];
        const auto from = Clock::now();
        if (puts) {
          store.put(name, load->content, operation == "put-sync");
          made.push_back(name);
        } else if (operation == "read-once") {
          store.read(name, size);
        } else if (operation == "stat-once") {
          store.stat(name, size);
        } else if (operation == "delete") {
          store.remove(name);
        } else {
          give_up(operation + ": no such operation");
        }
        own.push_back(static_cast<uint32_t>(
            std::chrono::duration_cast<std::chrono::microseconds>(Clock::now() - from).count()));
      }
      done += own.size();
      const std::lock_guard lock(mutex);
      latencies.insert(latencies.end(), own.begin(), own.end());
      load->names.insert(load->names.end(), made.begin(), made.end());
    });
  }
  for (auto& thread : threads) thread.join();
  const double seconds = std::chrono::duration<double>(Clock::now() - began).count();
  const double cpu = processor_us(load->pids) - processor;
  if (operation == "delete")
    load->names.erase(load->names.begin(), load->names.begin() + static_cast<std::ptrdiff_t>(std::min(
                                                                     next.load(), load->names.size())));
  if (done == 0) give_up(operation + ": nothing was done; put first");
  std::ranges::sort(latencies);
  std::printf(
      "{\"store\":\"%s\",\"op\":\"%s\",\"clients\":%zu,\"size\":%zu,\"ops_per_s\":%.0f,\"p50_us\":%u,\"p99_"
      "us\":%u,\"cpu_us_per_op\":%.0f}\n",
      load->peer.c_str(), operation.c_str(), load->clients, size, static_cast<double>(done) / seconds,
      latencies[latencies.size() / 2], latencies[latencies.size() * 99 / 100],
      cpu / static_cast<double>(done));
  std::fflush(stdout);
}

}  // namespace

int main(int argc, char** argv) {
  std::vector<std::string> words(argv + 1, argv + argc);
  size_t at = 0;
  auto word = [&]() -> std::string { return at < words.size() ? words[at++] : ""; };
  Load load;
  load.peer = word();
  if (load.peer == "redis") {
    const int port = std::atoi(word().c_str());
    load.connect = [port] { return std::make_unique<Redis>(port); };
  } else if (load.peer == "bare") {
    const int port = std::atoi(word().c_str());
    load.connect = [port] { return std::make_unique<Bare>(port); };
  } else if (load.peer == "rados") {
    const std::string configuration = word(), pool = word();
    load.connect = [=] { return std::make_unique<Rados>(configuration.c_str(), pool.c_str()); };
  } else {
    give_up("redis, rados or bare; see the head of bench/peers/load.cc");
  }
  load.clients = std::max<size_t>(1, std::strtoull(word().c_str(), nullptr, 10));
  load.time = std::chrono::seconds(std::max(1, std::atoi(word().c_str())));
  std::mt19937_64 random(1);
  load.content.resize(std::strtoull(word().c_str(), nullptr, 10));
  for (char& byte : load.content) byte = static_cast<char>(random());
  std::istringstream pids(word());
  for (std::string pid; std::getline(pids, pid, ',');) load.pids.push_back(pid);
  for (; at < words.size(); ++at) measure(&load, words[at]);
}
