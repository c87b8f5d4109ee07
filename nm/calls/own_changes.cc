#include "nm/calls/own_changes.h"

namespace understudy {
namespace {

constexpr Duration kToldFor = std::chrono::seconds(20);  // What is waited for may hang.

// What lies below begins with the same.
std::string key_of_change(const std::string& user, const std::string& path) {
  constexpr size_t kCompared = 4096;  // The path is not checked yet. Longer ones may wait needlessly.
  const std::string key = user + '\n' + path.substr(0, kCompared);
  return key.ends_with('/') ? key : key + '/';
}

}  // namespace

OwnChanges::Change::Change(OwnChanges* all, const std::string& user, const std::string& path)
    : all_(all), at_(all->under_way_.emplace(key_of_change(user, path), all->next_++)) {}

OwnChanges::Change::~Change() {
  all_->under_way_.erase(at_);
  all_->ended_.notify_all();
}

bool OwnChanges::has_at_or_above(const std::string& user, const std::string& path) const {
  return !under_way_.empty() && has_around(key_of_change(user, path), next_);
}

bool OwnChanges::has(const std::string& user, const std::string& path) const {
  return !under_way_.empty() && has_any(key_of_change(user, path), next_);
}

Task<void> OwnChanges::ended(const std::string& user, const std::string& path, Progress progress) {
  return until_none(key_of_change(user, path), next_, std::move(progress));
}

bool OwnChanges::has_any(std::string_view key, uint64_t before) const {
  for (auto at = under_way_.lower_bound(key); at != under_way_.end() && at->first.starts_with(key); ++at) {
    if (at->second < before) return true;
  }
  return has_around(key, before);
}

bool OwnChanges::has_around(std::string_view key, uint64_t before) const {
  for (size_t slash = key.find('/'); slash != key.npos; slash = key.find('/', slash + 1)) {
    const std::string_view above = key.substr(0, slash + 1);
    const auto oldest = under_way_.lower_bound(above);
    if (oldest == under_way_.end() || !oldest->first.starts_with(above)) break;
    if (oldest->first.size() == above.size() && oldest->second < before) return true;
  }
  return false;
}

Task<void> OwnChanges::until_none(std::string key, uint64_t before, Progress progress) {
  if (!has_any(key, before)) co_return;
  TaskGroup telling(env_.executor);
  telling.spawn(Progress::for_at_most(env_, std::move(progress), kToldFor));
  while (has_any(key, before)) {
    auto ended = ended_.wait();
    co_await ended;
  }
}

}  // namespace understudy
