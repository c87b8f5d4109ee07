#include "client/commands/small_files.h"

#include <algorithm>

#include "common/base/chunk_hash.h"

namespace understudy::client {
namespace {

constexpr size_t kTogetherMax = 256;
// Of the tree's room: some are read and sent while others are made durable.
constexpr uint64_t kTogetherWeight = Tree::kRoom / 6;

}  // namespace

Task<Status> put_whole_file(Shell* shell, Tree* tree, std::string local, std::string remote,
                            UploadOptions options) {
  co_await tree->open_files.acquire(1);
  const SemaphoreTurn turn(&tree->open_files);
  if (tree->stopped) co_return Status{};
  bool changed = false;
  auto putting =
      put_local_file(shell, local, std::move(remote), std::move(options), &*tree->source, &changed);
  auto reply = co_await putting;
  if (!reply) co_return tree->unless_vanished_here(local, std::unexpected(std::move(reply).error()));
  tree->moved(reply->size_bytes());
  co_return changed ? changed_meanwhile(local) : Status{};
}

Task<void> SmallFiles::add(std::string local, std::string remote, uint64_t size_bytes,
                           std::optional<uint32_t> mode, uint32_t kept_bytes) {
  if (gathered_.size() == kTogetherMax || bytes_ + size_bytes > kChunkSizeMax) {
    auto flushing = flush();
    co_await flushing;
  }
  bytes_ += size_bytes;
  gathered_.push_back({.local = std::move(local),
                       .remote = std::move(remote),
                       .attributes = {mode, {}},
                       .size_max = static_cast<uint32_t>(std::max(size_bytes, kSizeMax)),
                       .kept_bytes = kept_bytes});
}

Task<void> SmallFiles::flush() {
  bytes_ = 0;
  auto files = std::exchange(gathered_, {});
  if (files.empty() || tree_->stopped) co_return;
  // Little of these travels, but each may take round trips of its own.
  const bool may_be_patched =
      std::ranges::all_of(files, [](const Gathered& file) { return file.kept_bytes > kSizeMax; }) &&
      shell_->session.uses_patches();
  auto spawning = tree_->spawn("", put(std::move(files)), may_be_patched ? Tree::kLarge : kTogetherWeight);
  co_await spawning;
}

Task<void> SmallFiles::read(Gathered* file) {
  co_await tree_->open_files.acquire(1);
  const SemaphoreTurn turn(&tree_->open_files);
  auto source = co_await tree_->source->open_next_file(file->local, &tree_->local_calls);
  if (!source) {
    file->read = std::unexpected(std::move(source).error());
    co_return;
  }
  // What grew since, or is being written, is put with more care.
  file->alone = (*source)->info().size_bytes > file->size_max || is_young(shell_->env, (*source)->info());
  if (file->alone) co_return;
  const Attributes own = (*source)->info().attributes();
  file->attributes.modified = own.modified;
  auto reading = FileSource::read_once(*source, file->size_max + 1, &tree_->local_calls);
  auto content = co_await reading;
  if (content) {
    file->alone = content->size() > file->size_max;
    file->content = *std::move(content);
    if (!file->alone && !file->attributes.mode) file->attributes.mode = own.mode;
  } else if ((*source)->changed()) {
    file->alone = true;
  } else {
    file->read = std::unexpected(std::move(content).error());
  }
}

Task<void> SmallFiles::put_alone(Gathered file) {
  auto putting =
      put_whole_file(shell_, tree_, file.local, std::move(file.remote), {.attributes = file.attributes});
  tree_->check(file.local, co_await putting);
}

// Each tells of itself what went wrong.
Task<Status> SmallFiles::put(std::vector<Gathered> files) {
  if (tree_->stopped) co_return Status{};  // While they waited for their turn.
  {
    TaskGroup reading(shell_->env.executor);
    for (Gathered& file : files) reading.spawn(read(&file));
    auto ended = reading.join();
    co_await ended;
  }
  TaskGroup alone(shell_->env.executor);
  std::vector<SmallFile> together;
  std::vector<std::string> names;
  uint64_t bytes = 0;
  for (Gathered& file : files) {
    const bool fits = bytes + file.content.size() <= kChunkSizeMax;
    if (!file.read) {
      tree_->check(file.local, tree_->unless_vanished_here(file.local, file.read));
    } else if (file.alone || !fits) {
      alone.spawn(put_alone(std::move(file)));
    } else {
      bytes += file.content.size();
      names.push_back(std::move(file.local));
      together.push_back({std::move(file.remote), std::move(file.content), file.attributes, file.kept_bytes});
    }
  }
  auto putting = shell_->session.put_files(std::move(together));
  auto outcomes = co_await putting;
  for (size_t i = 0; i < outcomes.size(); ++i) {
    if (outcomes[i]) {
      tree_->moved(outcomes[i]->size_bytes());
    } else {
      tree_->check(names[i], std::unexpected(std::move(outcomes[i]).error()));
    }
  }
  auto ended = alone.join();
  co_await ended;
  co_return Status{};
}

}  // namespace understudy::client
