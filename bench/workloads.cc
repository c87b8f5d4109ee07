#include "bench/workloads.h"

#include <fmt/format.h>

#include <algorithm>
#include <cstdlib>
#include <random>
#include <utility>

#include "bench/kernel_counts.h"
#include "client/session/sentence_edit.h"
#include "common/base/chunk_cutter.h"

namespace understudy::bench {

namespace {

constexpr uint64_t kNoCount = UINT64_MAX;
constexpr uint32_t kFilesInFolder = 100;  // Of those that are taken once.
constexpr uint32_t kWritersAtOnce = 32;
constexpr std::string_view kLetters = "eeeetta ";  // Compressed, a quarter to a third is left, as of source code.

class CountingSink final : public client::Sink {
 public:
  Task<Status> write(Bytes bytes) override {
    size_bytes_ += bytes.size();
    co_return Status{};
  }
  Status restart() override {
    size_bytes_ = 0;
    return {};
  }
  uint64_t size_bytes() const { return size_bytes_; }

 private:
  uint64_t size_bytes_ = 0;
};

class TextSource final : public client::Source {
 public:
  explicit TextSource(uint32_t sentences) {
    constexpr uint32_t kLettersInSentence = 98;  // With its full stop and a blank, 100 bytes.
    constexpr std::string_view kProse = "eeeettaaooiinnsshrdlcumwfgyp    ";
    std::minstd_rand random(sentences);
    for (uint32_t i = 0; i < sentences; ++i) {
      for (uint32_t letter = 0; letter < kLettersInSentence; ++letter) text_ += kProse[random() % kProse.size()];
      text_ += ". ";
    }
  }
  Task<Result<Bytes>> read(uint64_t offset, uint32_t size) override { co_return text_.substr(std::min<uint64_t>(offset, text_.size()), size); }

 private:
  Bytes text_;
};

double seconds_since(SteadyTime began) { return std::chrono::duration<double>(SteadyClock::now() - began).count(); }

}  // namespace

Workloads::Workloads(Env& env, Options options) : env_(env), options_(std::move(options)) {
  folder_ = fmt::format("/bench-{:016x}", env_.random.next());
  content_.resize(options_.size_bytes);
  std::mt19937 random(1);  // A later run compares what this one has written.
  for (auto& byte : content_) byte = options_.text ? kLetters[random() % kLetters.size()] : static_cast<char>(random());
  sessions_ = new_sessions();
}

Workloads::Sessions Workloads::new_sessions() {
  Sessions sessions{new_session()};
  while (sessions.size() < options_.clients) sessions.push_back(options_.one_session ? sessions[0] : new_session());
  return sessions;
}

std::unique_ptr<client::Session> Workloads::new_session() {
  client::SessionOptions session;
  session.name_nodes = options_.name_nodes;
  session.sync = options_.sync;
  session.user = options_.login.user;
  session.token = options_.login.token;
  session.password = options_.login.password;
  return std::make_unique<client::Session>(env_, std::move(session));
}

std::string Workloads::path(Kind kind, uint32_t client, uint64_t n) const {
  if (kind == Kind::kAppend) return fmt::format("{}/log{}.{}", folder_, round_, client % options_.logs);
  if (kind == Kind::kEdit) return fmt::format("{}/document{}.{}", folder_, round_, client % options_.documents);
  if (kind == Kind::kPut || kind == Kind::kDelete) return fmt::format("{}/c{}/r{}.{}", folder_, client, round_, n);
  return fmt::format("{}/c{}/f{}", folder_, client, n % options_.files);
}

// Pieces that were all alike would be stored once.
Bytes Workloads::fresh_content() {
  Bytes content = content_;
  const std::string mark = fmt::format("{:016x}", env_.random.next());
  return content.replace(0, mark.size(), mark, 0, content.size());
}

// A word goes into a sentence anywhere in the document, of those that no other client takes.
Task<Status> Workloads::edit_once(uint32_t client, std::string document) {
  const uint64_t sentence = env_.random.next() % (options_.sentences / options_.clients) * options_.clients + client;
  client::SentenceEdit edit(sessions_[client].get(), std::move(document), sentence, [](const std::string&) {});
  CO_RETURN_IF_ERROR(co_await edit.open());
  CO_RETURN_IF_ERROR(co_await edit.insert({.word = 1, .content = "word"}));
  CO_RETURN_IF_ERROR(co_await edit.commit());
  co_return Status{};
}

Task<Status> Workloads::once(Kind kind, uint32_t client, uint64_t n) {
  client::Session* session = sessions_[client].get();
  std::string where = path(kind, client, n);
  switch (kind) {
    case Kind::kPut:
    case Kind::kOverwrite: {
      auto reply = co_await session->put(std::move(where), content_, {});
      if (!reply) co_return std::unexpected(std::move(reply).error());
      break;
    }
    case Kind::kAppend: {
      auto reply = co_await session->append(std::move(where), fresh_content());
      if (!reply) co_return std::unexpected(std::move(reply).error());
      break;
    }
    case Kind::kEdit:
      co_return co_await edit_once(client, std::move(where));
    case Kind::kGet: {
      auto answer = co_await session->read(std::move(where), {.length = options_.size_bytes});
      if (!answer) co_return std::unexpected(std::move(answer).error());
      if (answer->bytes != content_) co_return fail(Code::kCorrupt, "a get did not give the bytes that were put");
      break;
    }
    case Kind::kStat: {
      auto reply = co_await session->stat(std::move(where), false);
      if (!reply) co_return std::unexpected(std::move(reply).error());
      break;
    }
    case Kind::kDelete: {
      wire::RemoveRequest request;
      request.set_path(where);
      auto reply = co_await session->change(wire::REMOVE, std::move(request));
      if (!reply) co_return std::unexpected(std::move(reply).error());
      break;
    }
  }
  co_return Status{};
}

Task<void> Workloads::client_loop(Kind kind, uint32_t client, uint64_t count, uint32_t rate, Recorder* recorder) {
  SteadyTime next = SteadyClock::now();
  for (uint64_t n = 0; n < count && SteadyClock::now() < until_; ++n) {
    SteadyTime began = SteadyClock::now();
    auto status = co_await once(kind, client, n);
    if (status) {
      recorder->done(began);
    } else {
      recorder->failed();
      if (first_error_.empty()) first_error_ = status.error().to_string();
    }
    if (rate == 0) continue;
    // What an outage held up is not made up for afterwards: the load is steady, not a flood.
    next = std::max(next + std::chrono::microseconds(1'000'000 / rate), SteadyClock::now());
    co_await sleep_for(env_, next - SteadyClock::now());
  }
}

// Each client's folder and files.
Task<Status> Workloads::prepare() {
  if (prepared_) co_return Status{};
  prepared_ = true;
  for (uint32_t i = 0; i < options_.clients; ++i) {
    wire::CreateFolderRequest request;
    request.set_path(fmt::format("{}/c{}", folder_, i));
    request.set_parents(true);
    auto reply = co_await sessions_[i]->change(wire::CREATE_FOLDER, std::move(request));
    if (!reply) co_return std::unexpected(std::move(reply).error());
  }
  Recorder unmeasured;
  until_ = SteadyTime::max();
  TaskGroup group(env_.executor);
  for (uint32_t i = 0; i < options_.clients; ++i) group.spawn(client_loop(Kind::kOverwrite, i, options_.files, 0, &unmeasured));
  co_await group.join();
  if (unmeasured.errors() > 0) co_return fail(Code::kUnavailable, first_error_);
  co_return co_await wait_for_both();
}

Task<Status> Workloads::make_logs() {
  for (uint32_t log = 0; log < std::min(options_.logs, options_.clients); ++log) {
    const std::string where = path(Kind::kAppend, log, 0);
    CO_RETURN_IF_ERROR(co_await sessions_[0]->put(where, {}, {}));
    for (uint32_t mib = 0; mib < options_.log_mib; ++mib) {
      Bytes piece(1 << 20, '\0');
      std::ranges::generate(piece, std::minstd_rand(mib + 1));
      CO_RETURN_IF_ERROR(co_await sessions_[0]->append(where, std::move(piece)));
    }
  }
  co_return co_await wait_for_both();
}

Task<Status> Workloads::make_documents() {
  if (options_.sentences < options_.clients) co_return fail(Code::kInvalid, "each client needs a sentence; raise --sentences");
  TextSource text(options_.sentences);
  for (uint32_t document = 0; document < std::min(options_.documents, options_.clients); ++document) {
    CO_RETURN_IF_ERROR(co_await sessions_[0]->upload(path(Kind::kEdit, document, 0), &text, {}));
    // Its server has counted its sentences.
    CO_RETURN_IF_ERROR(co_await edit_once(0, path(Kind::kEdit, document, 0)));
  }
  co_return co_await wait_for_both();
}

Task<Status> Workloads::wait_for_both() {
  wire::WaitRequest request;
  request.set_wait_ms(10'000);
  for (int i = 0; i < 60; ++i) {
    auto reply = co_await sessions_[0]->ask<wire::WaitReply>(wire::WAIT, request.SerializeAsString(), std::chrono::seconds(20));
    if (!reply) co_return std::unexpected(std::move(reply).error());
    if (reply->done()) co_return Status{};
    request.set_token(reply->token());
  }
  co_return fail(Code::kUnavailable, "not all is on both halves after ten minutes");
}

Task<Status> Workloads::small(std::string operation) {
  const std::map<std::string, Kind> kinds = {
      {"put", Kind::kPut}, {"overwrite", Kind::kOverwrite}, {"get", Kind::kGet}, {"stat", Kind::kStat}, {"delete", Kind::kDelete},
      {"append", Kind::kAppend}, {"edit", Kind::kEdit}};
  const Kind kind = kinds.at(operation);
  auto prepared = co_await prepare();
  if (!prepared) co_return prepared;
  ++round_;
  uint64_t count = kNoCount;
  if (kind == Kind::kAppend) CO_RETURN_IF_ERROR(co_await make_logs());
  if (kind == Kind::kEdit) CO_RETURN_IF_ERROR(co_await make_documents());
  if (kind == Kind::kDelete) {
    // As many files as can be deleted in the time, about; the measurement ends when they are gone.
    count = static_cast<uint64_t>(options_.time.count());
    Recorder unmeasured;
    until_ = SteadyTime::max();
    TaskGroup group(env_.executor);
    for (uint32_t i = 0; i < options_.clients; ++i) group.spawn(client_loop(Kind::kPut, i, count, 0, &unmeasured));
    co_await group.join();
    auto both = co_await wait_for_both();
    if (!both) co_return both;
  }

  first_error_.clear();
  ProcessorTime processor(options_.cluster);
  const KernelCounts turns = KernelCounts::now(options_.cluster);
  Recorder recorder;
  recorder.start();
  until_ = SteadyClock::now() + options_.time;
  TaskGroup group(env_.executor);
  for (uint32_t i = 0; i < options_.clients; ++i) group.spawn(client_loop(kind, i, count, 0, &recorder));
  co_await group.join();
  recorder.stop();
  SteadyTime acknowledged = SteadyClock::now();
  auto both = co_await wait_for_both();
  if (!both) co_return both;
  double on_both_after_ms = seconds_since(acknowledged) * 1000;
  processor.look();
  operations_per_s_ = recorder.operations_per_s();

  JsonLine line;
  line.text("op", operation).number("clients", options_.clients).number("size", options_.size_bytes).recorder(recorder);
  line.processor(processor, recorder.operations());
  KernelCounts::now(options_.cluster).tell(turns, recorder.operations(), line);
  if (kind == Kind::kPut || kind == Kind::kDelete || kind == Kind::kAppend || kind == Kind::kEdit) line.number("on_both_after_ms", on_both_after_ms, 1);
  // Each async put is a job, and the last has ended by then.
  const double until_on_both_s = recorder.seconds() + on_both_after_ms / 1000;
  if (kind == Kind::kPut && !options_.sync) line.number("jobs_per_s", static_cast<double>(recorder.operations()) / until_on_both_s);
  line.print();
  if (recorder.errors() > 0) fmt::print(stderr, "{}: first of {} errors: {}\n", operation, recorder.errors(), first_error_);
  co_return Status{};
}

std::string Workloads::Heap::path(uint32_t file) const {
  return fmt::format("{}/d{}/f{}", folder, file / kFilesInFolder, file);
}

Task<void> Workloads::take_each(Taking taking, client::Session* session, Heap* heap, Recorder* recorder) {
  while (heap->next < heap->order.size()) {
    const std::string where = heap->path(heap->order[heap->next++]);
    const SteadyTime began = SteadyClock::now();
    Status status;
    if (taking == Taking::kPut) {
      auto reply = co_await session->put(where, content_, {});
      if (!reply) status = std::unexpected(reply.error());
    } else if (taking == Taking::kRead) {
      auto answer = co_await session->read(where, {.length = options_.size_bytes});
      if (!answer) status = std::unexpected(answer.error());
      if (answer && answer->bytes != content_) status = fail(Code::kCorrupt, "a read did not give the bytes that were put");
    } else {
      auto reply = co_await session->stat(where, false);
      if (!reply) status = std::unexpected(reply.error());
    }
    if (status) {
      recorder->done(began);
    } else {
      recorder->failed();
      if (first_error_.empty()) first_error_ = status.error().to_string();
    }
  }
}

Task<void> Workloads::fill_some(Heap* heap) {
  const size_t together = kChunkSizeMax / std::max<size_t>(content_.size(), 1);
  const uint32_t all = options_.filled + options_.files_once;
  while (heap->next < all && first_error_.empty()) {
    auto file = static_cast<uint32_t>(heap->next);
    const uint32_t end = std::min((file / kFilesInFolder + 1) * kFilesInFolder, all);
    heap->next = end;
    wire::CreateFolderRequest request;
    request.set_path(fmt::format("{}/d{}", heap->folder, file / kFilesInFolder));
    request.set_parents(true);
    auto made = co_await sessions_[0]->change(wire::CREATE_FOLDER, std::move(request));
    if (!made) first_error_ = made.error().to_string();
    while (made && file < end) {
      std::vector<client::SmallFile> files;
      while (file < end && files.size() < together) files.push_back({heap->path(file++), content_, {}});
      const auto outcomes = co_await sessions_[0]->put_files(std::move(files));
      for (const auto& put : outcomes) {
        if (!put) first_error_ = put.error().to_string();
      }
    }
  }
}

Task<Status> Workloads::fill() {
  if (options_.heap.empty()) co_return fail(Code::kInvalid, "name a folder with --heap");
  Heap heap{.folder = options_.heap, .next = options_.filled};
  first_error_.clear();
  const SteadyTime began = SteadyClock::now();
  TaskGroup group(env_.executor);
  for (uint32_t i = 0; i < options_.clients; ++i) group.spawn(fill_some(&heap));
  co_await group.join();
  if (!first_error_.empty()) co_return fail(Code::kUnavailable, first_error_);
  CO_RETURN_IF_ERROR(co_await wait_for_both());
  JsonLine().text("op", "fill").number("clients", options_.clients).number("ops_per_s", options_.files_once / seconds_since(began)).print();
  co_return Status{};
}

Task<Status> Workloads::each_once(std::string operation) {
  Heap heap{.folder = options_.heap.empty() ? folder_ + "/once" : options_.heap};
  const uint32_t all = options_.heap.empty() ? options_.files_once : std::max(options_.filled, options_.files_once);
  // One out of each equal share of them.
  const uint32_t share = all / options_.files_once;
  for (uint32_t i = 0; i < options_.files_once; ++i) heap.order.push_back(i * share + static_cast<uint32_t>(env_.random.next() % share));
  if (once_folder_.empty() && options_.heap.empty()) {
    once_folder_ = heap.folder;
    for (uint32_t file = 0; file < options_.files_once; file += kFilesInFolder) {
      wire::CreateFolderRequest request;
      request.set_path(fmt::format("{}/d{}", heap.folder, file / kFilesInFolder));
      request.set_parents(true);
      auto reply = co_await sessions_[0]->change(wire::CREATE_FOLDER, std::move(request));
      if (!reply) co_return std::unexpected(std::move(reply).error());
    }
    std::vector<std::unique_ptr<client::Session>> writers;
    Recorder unmeasured;
    TaskGroup group(env_.executor);
    for (uint32_t i = 0; i < kWritersAtOnce; ++i) {
      writers.push_back(new_session());
      group.spawn(take_each(Taking::kPut, writers.back().get(), &heap, &unmeasured));
    }
    co_await group.join();
    if (unmeasured.errors() > 0) co_return fail(Code::kUnavailable, first_error_);
    auto both = co_await wait_for_both();
    if (!both) co_return both;
    heap.next = 0;
  }
  for (size_t i = heap.order.size(); !options_.in_order && i > 1; --i) {
    std::swap(heap.order[i - 1], heap.order[env_.random.next() % i]);
  }
  const Sessions readers = new_sessions();
  for (const auto& reader : readers) {
    // Connected, as a program that runs for a while.
    auto greeted = co_await reader->read(heap.path(heap.order[0]), {});
    if (!greeted) co_return std::unexpected(std::move(greeted).error());
  }
  co_await sleep_for(env_, std::chrono::seconds(1));  // What they learnt by that is forgotten.
  first_error_.clear();
  ProcessorTime processor(options_.cluster);
  const KernelCounts turns = KernelCounts::now(options_.cluster);
  Recorder recorder;
  recorder.start();
  TaskGroup group(env_.executor);
  const Taking taking = operation == "read-once" ? Taking::kRead : operation == "stat-once" ? Taking::kStat : Taking::kPut;
  for (auto& reader : readers) group.spawn(take_each(taking, reader.get(), &heap, &recorder));
  co_await group.join();
  recorder.stop();
  if (taking == Taking::kPut) CO_RETURN_IF_ERROR(co_await wait_for_both());
  processor.look();
  operations_per_s_ = recorder.operations_per_s();
  JsonLine line;
  line.text("op", operation).number("clients", options_.clients).number("size", options_.size_bytes).number("files", options_.files_once);
  line.text("order", options_.in_order ? "as made" : "random").recorder(recorder).processor(processor, recorder.operations());
  KernelCounts::now(options_.cluster).tell(turns, recorder.operations(), line);
  line.print();
  if (recorder.errors() > 0) fmt::print(stderr, "{}: first of {} errors: {}\n", operation, recorder.errors(), first_error_);
  co_return Status{};
}

Task<Status> Workloads::open_sentences(uint32_t count) {
  std::string text;
  for (uint32_t i = 0; i < count; ++i) text += "One more sentence. ";
  auto put = co_await sessions_[0]->put(folder_ + "/document", text.substr(0, 1 << 20), {});
  if (!put) co_return std::unexpected(std::move(put).error());
  for (uint32_t i = 0; i < count; ++i) {
    writers_.push_back(new_session());
    auto opened = co_await writers_.back()->edit_open(folder_ + "/document", i, std::nullopt);
    if (!opened) co_return std::unexpected(std::move(opened).error());
  }
  co_return Status{};
}

Task<Status> Workloads::failover() {
  auto prepared = co_await prepare();
  if (!prepared) co_return prepared;
  first_error_.clear();
  ProcessorTime processor(options_.cluster);
  Recorder writes;
  Recorder reads;
  writes.start();
  reads.start();
  SteadyTime began = SteadyClock::now();
  until_ = began + options_.time;
  TaskGroup group(env_.executor);
  for (uint32_t i = 0; i < options_.clients; ++i) {
    bool writer = i % 2 == 0;
    group.spawn(client_loop(writer ? Kind::kOverwrite : Kind::kGet, i, kNoCount, options_.rate, writer ? &writes : &reads));
  }
  co_await sleep_for(env_, options_.time / 3);
  processor.look();  // What a server spent before it dies counts.
  auto event_status = std::make_shared<int>(0);
  if (!options_.event.empty()) {
    auto event = env_.workers.run([command = options_.event, event_status] { *event_status = std::system(command.c_str()); });
    co_await event;
  }
  co_await group.join();
  writes.stop();
  reads.stop();
  processor.look();
  auto line = [&](const char* name, uint32_t clients, const Recorder& recorder) {
    JsonLine().text("op", name).number("clients", clients).number("size", options_.size_bytes).recorder(recorder).processor(processor, writes.operations() + reads.operations()).print();
  };
  line("failover-write", (options_.clients + 1) / 2, writes);
  line("failover-read", options_.clients / 2, reads);
  if (writes.errors() + reads.errors() > 0) fmt::print(stderr, "failover: first error: {}\n", first_error_);
  if (*event_status != 0) co_return fail(Code::kInvalid, "the event's command failed");
  co_return Status{};
}

Task<Status> Workloads::big(std::string source) {
  auto prepared = co_await prepare();
  if (!prepared) co_return prepared;
  auto opened = env_.disk.open(source, OpenMode::kRead);
  if (!opened) co_return std::unexpected(std::move(opened).error());
  FileSource from(std::move(*opened));
  std::string where = fmt::format("{}/big.{}", folder_, ++round_);
  ProcessorTime processor_in(options_.cluster);
  SteadyTime began = SteadyClock::now();
  auto put = co_await sessions_[0]->upload(where, &from, {});
  if (!put) co_return std::unexpected(std::move(put).error());
  big_seconds_.acknowledged = seconds_since(began);
  auto both = co_await wait_for_both();
  if (!both) co_return both;
  big_seconds_.on_both = seconds_since(began);
  processor_in.look();

  CountingSink to;
  ProcessorTime processor_out(options_.cluster);
  began = SteadyClock::now();
  auto got = co_await sessions_[0]->download(where, {}, &to);
  if (!got) co_return std::unexpected(std::move(got).error());
  big_seconds_.out = seconds_since(began);
  processor_out.look();
  if (to.size_bytes() != put->size_bytes()) co_return fail(Code::kCorrupt, "a big get is shorter than what was put");

  double mib = static_cast<double>(to.size_bytes()) / (1 << 20);
  JsonLine().text("op", "big-put").number("bytes", static_cast<double>(to.size_bytes())).number("seconds", big_seconds_.acknowledged, 3).number("mib_per_s", mib / big_seconds_.acknowledged).print();
  JsonLine on_both;
  on_both.text("op", "big-put-on-both").number("bytes", static_cast<double>(to.size_bytes())).number("seconds", big_seconds_.on_both, 3).number("mib_per_s", mib / big_seconds_.on_both).number("cpu_us_per_mib", processor_in.total_us() / mib);
  for (const auto& [server, us] : processor_in.by_server_us()) on_both.number("cpu_us_per_mib_" + server, us / mib);
  on_both.print();
  JsonLine().text("op", "big-get").number("bytes", static_cast<double>(to.size_bytes())).number("seconds", big_seconds_.out, 3).number("mib_per_s", mib / big_seconds_.out).number("cpu_us_per_mib", processor_out.total_us() / mib).print();
  co_return Status{};
}

}  // namespace understudy::bench
