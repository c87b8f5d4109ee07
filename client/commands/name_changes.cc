#include "client/commands/name_changes.h"

namespace understudy::client {
namespace {

constexpr uint64_t kNamesWeight = Tree::kRoom / 8;

}  // namespace

Task<void> NameChanges::add(std::string path, Change change, uint64_t* done) {
  gathered_.paths.push_back(std::move(path));
  gathered_.done.push_back(done);
  *gathered_.request.add_changes() = std::move(change);
  if (gathered_.request.changes_size() < kAtOnce) co_return;
  auto flushing = flush();
  co_await flushing;
}

Task<void> NameChanges::flush() {
  Gathered changes = std::exchange(gathered_, {});
  if (changes.paths.empty() || tree_->stopped) co_return;
  auto spawning = tree_->spawn("", make(std::move(changes)), kNamesWeight);
  co_await spawning;
}

// Each tells of itself what went wrong.
Task<Status> NameChanges::make(Gathered changes) {
  std::vector<bool> removals;
  for (const Change& change : changes.request.changes()) removals.push_back(change.has_remove());
  auto making = shell_->session.change_names(std::move(changes.request));
  const auto outcomes = co_await making;
  for (size_t i = 0; i < outcomes.size(); ++i) {
    // Somebody else was faster.
    const bool gone = removals[i] && !outcomes[i] && outcomes[i].error().code == Code::kNotFound;
    if (!outcomes[i] && !gone) {
      tree_->check(changes.paths[i], std::unexpected(outcomes[i].error()));
    } else if (changes.done[i] != nullptr) {
      ++*changes.done[i];
    }
    if (outcomes[i] && !outcomes[i]->text().empty() && noted_.insert(outcomes[i]->text()).second)
      shell_->out.note("note: " + outcomes[i]->text());
  }
  co_return Status{};
}

}  // namespace understudy::client
