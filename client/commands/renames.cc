#include "client/commands/renames.h"

#include "client/commands/local_tree.h"
#include "client/commands/lone_files.h"
#include "client/commands/name_changes.h"
#include "client/files/quick_check.h"

namespace understudy::client {
namespace {

// So many are compared, then renamed: after a change of a name, files are not read by their names for a
// while.
constexpr size_t kComparedInARow = 65536;

bool is_as_listed(const FileInfo& now, const LoneFile& file) {
  return now.kind == FileInfo::Kind::kFile && now.size_bytes == file.size_bytes &&
         now.attributes().modified == file.modified;
}

class Renamer {
 public:
  Renamer(Tree* sync, FolderPair top, std::shared_ptr<Folder> target, LoneFiles lone)
      : sync_(sync),
        top_(std::move(top)),
        target_(std::move(target)),
        lone_(std::move(lone)),
        moves_(sync->shell, &own_),
        own_(sync->shell, "comparing renamed files") {}
  Task<Status> run(std::set<std::string> unsettled);

 private:
  const std::vector<LoneFile>& of_target() const { return target_ ? lone_.here : lone_.stored; }
  const std::vector<LoneFile>& of_source() const { return target_ ? lone_.stored : lone_.here; }
  size_t stored_of(RenameGuess guess) const { return target_ ? guess.to : guess.from; }
  std::string in_target(const LoneFile& file) const {
    return target_ ? join_local(top_.local, file.path) : join_remote(top_.remote, file.path);
  }
  bool is_taken_here(RenameGuess guess) const;
  void keep_saved(std::span<const RenameGuess> compared, std::vector<RenameGuess>* right);
  Task<Status> make_stored_folders();
  Task<std::vector<RenameGuess>> right_ones(std::span<const RenameGuess> guesses);
  Task<Status> compare(RenameGuess guess, std::vector<RenameGuess>* right);
  Task<void> rename(RenameGuess guess);

  Tree* sync_;
  const FolderPair top_;
  const std::shared_ptr<Folder> target_;
  const LoneFiles lone_;
  NameChanges moves_;
  Tree own_;  // Of its failures only one that ends all counts. Last: its tasks use the rest.
};

// By another local file: on a disk that ignores letter case the new path may lead to the file itself.
bool Renamer::is_taken_here(RenameGuess guess) const {
  if (!target_) return false;
  const auto now = sync_->shell->env.disk.info(in_target(of_source()[guess.to]));
  return now && now->kind == FileInfo::Kind::kFile && !is_as_listed(*now, of_target()[guess.from]);
}

// What was saved at either local path since the listing stays, and as a failure it holds the deletions back.
void Renamer::keep_saved(std::span<const RenameGuess> compared, std::vector<RenameGuess>* right) {
  std::set<size_t> kept;
  for (const RenameGuess guess : compared) {
    if (is_taken_here(guess)) {
      kept.insert(guess.from);
      sync_->saved_meanwhile.insert(in_target(of_source()[guess.to]));
    }
    const LoneFile& file = of_target()[guess.from];
    const auto now = sync_->shell->env.disk.info(in_target(file));
    if (!now || is_as_listed(*now, file)) continue;
    kept.insert(guess.from);
    sync_->check(
        in_target(file),
        fail(Code::kConflict, "was changed here while it was compared, and is kept; another run deletes it"));
  }
  std::erase_if(*right, [&](RenameGuess guess) { return kept.contains(guess.from); });
}

// One request after the other, so that each folder finds the one above it.
Task<Status> Renamer::make_stored_folders() {
  for (auto next = lone_.new_folders.begin(); next != lone_.new_folders.end();) {
    wire::ChangeNamesRequest request;
    for (; next != lone_.new_folders.end() && request.changes_size() < NameChanges::kAtOnce; ++next) {
      auto* making = request.add_changes()->mutable_create_folder();
      making->set_path(join_remote(top_.remote, next->first));
      making->set_exist_ok(true);
      put_attributes(*making, next->second);
    }
    const auto outcomes = co_await own_.shell->session.change_names(std::move(request));
    for (const auto& outcome : outcomes) {
      if (!outcome && Tree::ends_all(outcome.error())) co_return std::unexpected(outcome.error());
    }
  }
  co_return Status{};
}

Task<Status> Renamer::compare(RenameGuess guess, std::vector<RenameGuess>* right) {
  const size_t stored = stored_of(guess);
  const LoneFile& here = lone_.here[target_ ? guess.from : guess.to];
  auto comparing = same_content(&own_, join_local(top_.local, here.path),
                                join_remote(top_.remote, lone_.stored[stored].path), lone_.listed[stored],
                                /*mode_bits=*/0);
  CO_ASSIGN_OR_RETURN(const bool same, co_await comparing);
  if (same) right->push_back(guess);
  own_.moved(here.size_bytes);
  co_return Status{};
}

Task<std::vector<RenameGuess>> Renamer::right_ones(std::span<const RenameGuess> guesses) {
  std::vector<RenameGuess> right;
  for (const RenameGuess guess : guesses) {
    if (own_.stopped) break;
    const LoneFile& file = of_target()[guess.from];
    co_await own_.spawn_read(in_target(file), compare(guess, &right), file.size_bytes);
  }
  co_await own_.finish();
  std::ranges::sort(right, {}, &RenameGuess::to);
  co_return right;
}

Task<void> Renamer::rename(RenameGuess guess) {
  const LoneFile &from = of_target()[guess.from], &to = of_source()[guess.to];
  if (sync_->dry_run) {
    const std::string here = join_local(top_.local, (target_ ? from : to).path);
    const uint32_t bits = sync_->disks.traits_of(folder_of(here)).mode_bits(target_ ? kModeTaken : kModeBits);
    sync_->would_rename(in_target(from), in_target(to), same_mode({from.mode, {}}, {to.mode, {}}, bits));
  } else if (is_taken_here(guess)) {
    sync_->saved_meanwhile.insert(in_target(to));
  } else if (target_) {
    if (rename_local(target_, from.path, to.path, lone_.new_folders)) ++sync_->renamed;
  } else {
    NameChanges::Change change;
    change.mutable_move()->set_from(in_target(from));
    change.mutable_move()->set_to(in_target(to));
    change.mutable_move()->set_expected_id(number(lone_.listed[stored_of(guess)].file));
    co_await moves_.add(in_target(from), std::move(change), &sync_->renamed);
  }
}

Task<Status> Renamer::run(std::set<std::string> unsettled) {
  std::vector<RenameGuess> guesses = guess_renames(of_target(), of_source());
  // A path that is taken already is left to the SYNC: its folder may be here in another spelling.
  std::erase_if(guesses, [&](RenameGuess guess) {
    return unsettled.contains(lone_.listed[stored_of(guess)].pair) || is_taken_here(guess);
  });
  for (size_t at = 0; at < guesses.size() && !own_.stopped; at += kComparedInARow) {
    const auto some = std::span(guesses).subspan(at, std::min(kComparedInARow, guesses.size() - at));
    std::vector<RenameGuess> right = co_await right_ones(some);
    if (target_ && !sync_->dry_run) keep_saved(some, &right);
    if (at == 0 && !target_ && !sync_->dry_run && !own_.stopped)
      CO_RETURN_IF_ERROR(co_await make_stored_folders());
    for (const RenameGuess guess : right) {
      if (!own_.stopped) co_await rename(guess);
    }
    co_await moves_.flush();
    co_await own_.finish();
  }
  if (own_.stopped) co_return std::unexpected(*own_.stopped);
  co_return Status{};
}

}  // namespace

Task<void> follow_renames(Tree* tree, FolderPair top, std::shared_ptr<Folder> target,
                          std::set<std::string> unsettled) {
  auto lone = co_await find_lone_files(tree->shell, top, /*back=*/target != nullptr);
  if (!lone) {
    tree->stopped = std::move(lone).error();
    co_return;
  }
  Renamer renamer(tree, std::move(top), std::move(target), *std::move(lone));
  if (Status done = co_await renamer.run(std::move(unsettled)); !done)
    tree->stopped = std::move(done).error();
}

}  // namespace understudy::client
