// SYNC --back: a tree of the store onto the local disk. GET -r brings what differs; what is done here is to
// say what that would be (--dry-run), and to delete what the store does not have (--delete).
//
// An extra may be the earlier name of something in the store. So extras are looked for before the fetch, and
// deleted behind it, if it has brought everything.
//
// As in GET -r every step starts from an open folder and follows no link: others may write there too.
#include "client/commands/folders_ahead.h"
#include "client/commands/last_copies.h"
#include "client/commands/local_tree.h"
#include "client/commands/renames.h"
#include "client/files/data_folder.h"
#include "client/files/namesakes.h"
#include "client/files/quick_check.h"
#include "common/base/letters.h"

namespace understudy::client {
namespace {

constexpr char kHeldBack[] = "--delete was held back, because ";

class SyncBack {
 public:
  SyncBack(Shell* shell, SyncOptions options, Tree* tree, std::set<std::string> unsettled)
      : options_(options), shell_(shell), tree_(tree), unsettled_(std::move(unsettled)) {}
  // `target`: none if it is yet to be made.
  Task<void> run(std::string path, uint64_t id, std::string local, std::shared_ptr<Folder> target);
  // Behind run(): fetches, and then deletes what that has found.
  Task<void> fetch_and_delete(FolderPair top, std::shared_ptr<Folder> target);
  // Behind a dry run(): whether a real one would leave something out.
  bool would_miss_some() const { return misses_some_; }

 private:
  // A folder that both have, or that is yet to be made here: then `above` is not set.
  struct Deeper {
    std::shared_ptr<Folder> above;
    std::string name;
    std::string local;
    std::string remote;
    uint64_t id = 0;
    bool spared = false;  // Nothing in it is deleted.
    std::string way{};    // From the top: names, each with a slash.
    bool gone = false;    // In the store, while it was listed.
  };
  Task<void> compare(std::shared_ptr<Folder> folder, Deeper at, StoredFolder there);
  void take_spellings(Folder& folder, const StoredFolder& there,
                      const std::map<std::string, std::string>& without_place,
                      std::vector<std::string>* names);
  Task<bool> differs(const StoredEntry* stored, FileInfo here, DiskTraits traits, std::string local,
                     std::string remote);
  Task<bool> stays(const StoredEntry* stored, FileInfo here, std::string local, std::string remote);
  Task<Status> tell_if_outdated(StoredEntry stored, std::string local, std::string remote);
  Task<void> ask_for_missing_versions();
  Task<bool> would_bring(const StoredEntry* stored, FileInfo here, DiskTraits traits, std::string local,
                         std::string remote);
  Task<Status> foresee(StoredEntry stored, FileInfo here, DiskTraits traits, Foreseen::Line* line,
                       std::string remote, Status writable);
  void met(const StoredEntry& stored, const Error& error) {
    if (nobody_answered(error) && unsettled_.contains(stored.pair)) tree_->away.give_up(stored.pair);
  }
  Task<void> try_pair(StoredEntry stored, std::string remote);
  Task<void> foresee_entry(Folder* folder, DiskTraits traits, const StoredEntry* stored,
                           std::optional<FileInfo> info, std::string local, std::string remote);
  Status foresee_way(Folder* folder, const StoredEntry& stored, const std::optional<FileInfo>& info,
                     const std::string& local);
  void cannot_fetch(const std::string& local, const Status& why) {
    misses_some_ |= !why;
    tree_->check(local, why);
  }
  void cannot_read(const Deeper& at, Error error);
  void hold_back_for(size_t failed);
  bool folders_can_make_way(const FolderPair& top, const std::shared_ptr<Folder>& target);
  Task<bool> fetch(FolderPair top, std::shared_ptr<Folder> target, SyncOptions options);
  Task<void> remove_extras(std::shared_ptr<Folder> target);
  Task<Status> remove_extra(std::shared_ptr<Folder> folder, Deeper at, std::vector<std::string> names);

  const SyncOptions options_;
  Shell* shell_;
  Tree* tree_;
  const std::set<std::string> unsettled_;
  std::vector<Deeper> deeper_;
  std::vector<std::pair<Deeper, std::vector<std::string>>> extras_;
  bool fetched_ = false;
  bool misses_some_ = false;
  std::set<std::string> tried_;  // Of the unsettled pairs.
  std::vector<std::string>
      closed_;  // The ways to folders that could not be read, and that the fetch may open.
  std::optional<bool> versions_missing_;  // Whether some may be; asked once.
};

bool may_lack_versions(const wire::PairStatus& pair) {
  auto lacks = [](const wire::MemberStatus& half) { return half.acting_primary() && half.jobs() > 0; };
  return !pair.serving() || std::ranges::any_of(pair.members(), lacks);
}

// A mode is set in place.
Status may_replace(Folder& folder, const StoredEntry& stored, const std::optional<FileInfo>& here) {
  if (here && stored.kind == wire::KIND_FILE &&
      difference(stored.info, entry_of(*here)) <= Difference::kAttributes)
    return {};
  return folder.may_write(stored.name, /*once_opened=*/true);
}

Status went_away() {
  return fail(Code::kConflict, "its folder in the store went away meanwhile; nothing in it was deleted");
}

Task<Status> SyncBack::remove_extra(std::shared_ptr<Folder> folder, Deeper at,
                                    std::vector<std::string> names) {
  // What the store has got since it was listed is no extra.
  StoredFolder there;
  std::ranges::sort(names);
  std::vector<ListedFolder> wanted = {{at.id, at.remote, &there, [&names] { return &names; }}};
  CO_RETURN_IF_ERROR(co_await list_folders(&shell_->session, std::move(wanted)));
  std::erase_if(names, [&](const std::string& name) {
    return std::ranges::binary_search(there, name, {}, &StoredEntry::name);
  });
  // A folder that went away in the store meanwhile was listed as an empty one, or in part.
  auto looking = shell_->session.look_up(at.remote, true);
  auto now = co_await looking;
  if (!now && Tree::ends_all(now.error())) {
    tree_->check(at.remote, std::unexpected(std::move(now).error()));
  } else if (!now || now->file_id() != at.id) {
    tree_->check(at.local, went_away());
  } else {
    remove_local(tree_, *folder, at.local, names);
  }
  co_return Status{};
}

Task<bool> SyncBack::differs(const StoredEntry* stored, FileInfo here, DiskTraits traits, std::string local,
                             std::string remote) {
  TreeEntry wanted = stored->info;
  if (wanted.attributes.mode) *wanted.attributes.mode &= kModeTaken;
  const bool alike =
      difference(wanted, entry_of(traits.completed(here, wanted.attributes))) == Difference::kNone;
  const bool look = stored->kind == wire::KIND_FILE && here.kind == FileInfo::Kind::kFile &&
                    (stored->unsure || wanted.size_bytes == here.size_bytes);
  if ((!options_.checksum && !stored->unsure) || !look) co_return !alike;
  auto comparing =
      options_.checksum
          ? same_content(tree_, std::move(local), std::move(remote),
                         {stored->version, stored->pair, FileId{stored->id}, stored->info.size_bytes},
                         traits.mode_bits(kModeTaken))
          : same_on_server(shell_, here, traits, std::move(remote), kModeTaken);
  auto same = co_await comparing;
  if (!same) met(*stored, same.error());
  co_return !same || !*same;
}

Task<void> SyncBack::ask_for_missing_versions() {
  if (versions_missing_) co_return;
  auto asking = shell_->session.ask<wire::StatusReply>(wire::STATUS, {});
  const auto status = co_await asking;
  versions_missing_ = !status || std::ranges::any_of(status->pairs(), may_lack_versions);
}

// As GET -r would find it. Where all is well, no server is asked for each file.
Task<bool> SyncBack::stays(const StoredEntry* stored, FileInfo here, std::string local, std::string remote) {
  if (stored->kind != wire::KIND_FILE || tree_->away.is_given_up(stored->pair)) co_return false;
  co_await ask_for_missing_versions();
  if (versions_missing_ == false && !stored->lost_bytes && !tree_->doubts.has(stored->pair)) co_return false;
  const FileOnBothSides file = both_sides(*stored, here, std::move(local), remote);
  if (file.lost && !options_.checksum && !stored->unsure &&
      difference(file.newest, entry_of(here)) <= Difference::kAttributes) {
    (void)co_await tell_if_last_copy(tree_, file);
    co_return true;
  }
  auto reading = shell_->session.read(remote, {.length = 1});
  auto answer = co_await reading;
  if (!answer) met(*stored, answer.error());
  if (!answer) co_return false;
  co_return co_await local_file_stays(tree_, file, &*answer);
}

// Of a stored file that no local one stands against.
Task<Status> SyncBack::tell_if_outdated(StoredEntry stored, std::string local, std::string remote) {
  if (tree_->away.is_given_up(stored.pair)) co_return Status{};
  auto reading = shell_->session.read(remote, {.length = 1});
  auto answer = co_await reading;
  if (!answer) met(stored, answer.error());
  if (!answer || answer->file != FileId{stored.id}) co_return Status{};
  auto telling =
      local_file_stays(tree_, both_sides(stored, {}, std::move(local), std::move(remote)), &*answer);
  (void)co_await telling;
  co_return Status{};
}

Task<bool> SyncBack::would_bring(const StoredEntry* stored, FileInfo here, DiskTraits traits,
                                 std::string local, std::string remote) {
  bool brings = !tree_->away.is_given_up(stored->pair);
  if (brings) brings = co_await differs(stored, here, traits, local, remote);
  if (brings) brings = !co_await stays(stored, here, std::move(local), std::move(remote));
  if (tree_->away.leaves_out(stored->pair)) co_return false;
  if (!brings && stored->kind == wire::KIND_FILE) tree_->unchanged_file(here.size_bytes);
  if (!brings && stored->kind == wire::KIND_LINK) ++tree_->links;
  co_return brings;
}

// A real run asks such a pair for each of its files.
Task<void> SyncBack::try_pair(StoredEntry stored, std::string remote) {
  if (!unsettled_.contains(stored.pair) || !tried_.insert(stored.pair).second) co_return;
  auto asking = shell_->session.stat(std::move(remote), false);
  const auto answer = co_await asking;
  if (!answer) met(stored, answer.error());
}

Task<Status> SyncBack::foresee(StoredEntry stored, FileInfo here, DiskTraits traits, Foreseen::Line* line,
                               std::string remote, Status writable) {
  const bool brings = co_await would_bring(&stored, std::move(here), traits, line->path, std::move(remote));
  if (brings) cannot_fetch(line->path, writable);
  tree_->would_if(brings && writable, line);
  co_return Status{};
}

// Of all but a folder that is here too. `folder`: null if it is yet to be made. Both pointers outlive it.
Task<void> SyncBack::foresee_entry(Folder* folder, DiskTraits traits, const StoredEntry* stored,
                                   std::optional<FileInfo> info, std::string local, std::string remote) {
  if (stored->kind == wire::KIND_LINK && !traits.links) co_return tree_->check(local, no_links());
  if (stored->kind == wire::KIND_FILE) co_await try_pair(*stored, remote);
  const bool files = info && info->kind == FileInfo::Kind::kFile && stored->kind == wire::KIND_FILE;
  if (files && (options_.checksum || stored->unsure || stored->lost_bytes ||
                tree_->doubts.has(stored->pair) || versions_missing_ == true)) {
    co_await ask_for_missing_versions();
    auto asking = foresee(*stored, *info, traits, tree_->foreseen.add("get", local), remote,
                          may_replace(*folder, *stored, info));
    co_return co_await tree_->spawn_read(local, std::move(asking), options_.checksum ? info->size_bytes : 0);
  }
  if (!info && tree_->away.leaves_out(stored->pair)) co_return;
  if (info && !co_await would_bring(stored, *info, traits, local, remote)) co_return;
  const bool is_folder = stored->kind == wire::KIND_FOLDER;
  const Status clear = foresee_way(folder, *stored, info, local);
  if (clear) tree_->would(is_folder ? "make" : "get", local);
  if (!clear && is_folder) deeper_.pop_back();
  cannot_fetch(local, clear);
  const bool may_be_outdated = stored->absent || stored->lost_bytes || unsettled_.contains(stored->pair);
  if (clear && !info && stored->kind == wire::KIND_FILE && may_be_outdated)
    co_await tree_->spawn_read(local, tell_if_outdated(*stored, local, std::move(remote)), 0);
}

// As GET -r would find it.
Status SyncBack::foresee_way(Folder* folder, const StoredEntry& stored, const std::optional<FileInfo>& info,
                             const std::string& local) {
  if (folder == nullptr) return {};
  RETURN_IF_ERROR(may_replace(*folder, stored, info));
  if (!info || info->kind == stored.info.kind) return {};
  if (info->kind == FileInfo::Kind::kFolder && options_.remove) {
    tree_->would_delete = true;
    RETURN_IF_ERROR(can_make_way(tree_, *folder, stored.name, local));
  } else {
    RETURN_IF_ERROR(clear_the_way(*folder, stored.name, /*dry_run=*/true));
  }
  tree_->would("delete", local);
  return {};
}

// An old spelling that stayed here would replace the new one in the store, on the way back.
void SyncBack::take_spellings(Folder& folder, const StoredFolder& there,
                              const std::map<std::string, std::string>& without_place,
                              std::vector<std::string>* names) {
  std::map<std::u32string, std::string*> only_here;
  for (std::string& name : *names) {
    if (!std::ranges::binary_search(there, name, {}, &StoredEntry::name))
      only_here[folded_letters(name)] = &name;
  }
  if (only_here.empty()) return;
  std::vector<std::pair<std::string*, std::string>> changes;
  for (const StoredEntry& stored : there) {
    const auto here = only_here.find(folded_letters(stored.name));
    if (here == only_here.end() || without_place.contains(stored.name) || !check_name(stored.name)) continue;
    if (std::ranges::binary_search(*names, stored.name) || !folder.info(stored.name)) continue;
    if (respell(shell_->env, folder, *here->second, stored.name))
      changes.emplace_back(here->second, stored.name);
  }
  for (auto& [name, spelling] : changes) *name = std::move(spelling);
  std::ranges::sort(*names);
}

Task<void> SyncBack::compare(std::shared_ptr<Folder> folder, Deeper at, StoredFolder there) {
  std::vector<std::string> names;
  if (folder) {
    auto listed = folder->list();
    if (!listed) {
      cannot_read(at, std::move(listed).error());
      co_return;
    }
    names = *std::move(listed);
  }
  tree_->folders += folder && options_.dry_run;
  const DiskTraits traits = folder && options_.dry_run ? tree_->disks.traits_of(*folder) : DiskTraits();
  std::map<std::string, std::string> without_place;
  if (folder)
    without_place =
        Namesakes(shell_->env, folder.get(), traits, /*may_try=*/false).without_place(names_in(there));
  if (folder && options_.remove && !options_.dry_run && !at.spared)
    take_spellings(*folder, there, without_place, &names);
  std::vector<std::string> extra;
  // A disk that ignores letter case, as most sticks do, finds a name that it lists in another spelling.
  std::vector<FileInfo> spelled_otherwise;
  auto here = names.begin();
  for (const StoredEntry& stored : there) {
    while (here != names.end() && *here < stored.name) extra.push_back(*here++);
    const bool listed = here != names.end() && *here == stored.name;
    if (listed) ++here;
    const bool is_folder = stored.kind == wire::KIND_FOLDER;
    // The fetch looks at the others.
    if (!check_name(stored.name) || (listed && !is_folder && !options_.dry_run)) continue;
    std::string local = join_local(at.local, stored.name), remote = join_remote(at.remote, stored.name);
    if (const auto why = without_place.find(stored.name); why != without_place.end()) {
      if (options_.dry_run) cannot_fetch(local, taken_for(why->second));
      continue;
    }
    std::optional<FileInfo> info;
    if (folder) {
      if (auto found = folder->info(stored.name)) info = *std::move(found);
    }
    if (info && !listed) spelled_otherwise.push_back(*info);
    const bool both = is_folder && info && info->kind == FileInfo::Kind::kFolder;
    if (is_folder)
      deeper_.push_back({both ? folder : nullptr, stored.name, local, remote, stored.id, at.spared,
                         at.way + stored.name + "/"});
    if (both && options_.dry_run &&
        !same_mode(info->attributes(), stored.info.attributes, traits.mode_bits(kFolderModeTaken)))
      tree_->would("get", local);
    if (!options_.dry_run || both || stored.pending) continue;
    co_await foresee_entry(folder.get(), traits, &stored, std::move(info), std::move(local),
                           std::move(remote));
  }
  if (!options_.remove || at.spared) co_return;
  extra.insert(extra.end(), here, names.end());
  std::erase_if(extra, [&](const std::string& name) {
    const auto info = folder->info(name);
    return info && std::ranges::any_of(spelled_otherwise, [&](const FileInfo& other) {
             return other.modified == info->modified &&
                    difference(entry_of(other), entry_of(*info)) == Difference::kNone;
           });
  });
  if (extra.empty()) co_return;
  at.above.reset();
  if (!options_.dry_run) {
    extras_.emplace_back(std::move(at), std::move(extra));
    co_return;
  }
  if (at.gone) co_return tree_->check(at.local, went_away());
  remove_local(tree_, *folder, at.local, extra);
}

void SyncBack::cannot_read(const Deeper& at, Error error) {
  if (options_.dry_run && error.code == Code::kDenied) {
    error.message += options_.remove
                         ? "; if the store's mode opens it, the real run deletes in it too"
                         : "; if the store's mode opens it, the real run replaces what differs in it";
  }
  if (options_.dry_run || fetched_) return tree_->check(at.local, std::unexpected(std::move(error)));
  closed_.push_back(at.way);
}

void SyncBack::hold_back_for(size_t failed) {
  tree_->deletions_wait = true;
  if (tree_->failures.empty()) return;  // It has ended the command.
  tree_->held_back = {tree_->failures.back().code, kHeldBack + counted(failed, "name") +
                                                       " could not be fetched, as listed; all else is done"};
}

// False: nothing is to be deleted.
Task<bool> SyncBack::fetch(FolderPair top, std::shared_ptr<Folder> target, SyncOptions options) {
  co_await get_into(tree_, options, std::move(top), std::move(target));
  fetched_ = true;
  if (tree_->stopped && tree_->stopped->code == Code::kNoSpace)
    tree_->stopped->message += "; --delete deletes only when all is fetched";
  if (tree_->stopped || (extras_.empty() && tree_->folders_spared.empty() && closed_.empty()))
    co_return false;
  const std::string held_back = kHeldBack;
  if (tree_->outdated > 0) {
    tree_->stopped = {Code::kUnavailable, held_back + "the newest version of " +
                                              counted(tree_->outdated, "file") +
                                              " is missing; all else is done: see STATUS, and try again"};
  } else if (const size_t failed = tree_->failures.size() - tree_->without_harm; failed > 0) {
    hold_back_for(failed);
  } else if (!tree_->doubts.who_knows_more_names().empty()) {
    shell_->out.urgent_note("note: " + held_back +
                            "that server may have files that are not listed; start it, or REPLACE it; if "
                            "it runs, see EVENTS");
  } else if (tree_->spared > 0) {
    shell_->out.urgent_note("note: " + held_back + "local files stayed in place of the stored ones");
  } else if (tree_->gone > 0) {
    shell_->out.note("note: " + held_back + "what vanished may have been moved; the next run deletes");
  } else if (tree_->rearranged) {
    shell_->out.note("note: " + held_back +
                     "what was moved may not have been fetched; a run without moves deletes");
  } else {
    co_return true;
  }
  tree_->deletions_wait = true;
  co_return false;
}

// All or none: what is in one may be the earlier name of the file for which another has to stay.
bool SyncBack::folders_can_make_way(const FolderPair& top, const std::shared_ptr<Folder>& target) {
  const size_t way_begins = join_local(top.local, "x").size() - 1;
  const size_t blocked = std::erase_if(tree_->folders_spared, [&](const std::string& local) {
    const auto above = open_above(target, local.substr(way_begins), {});
    const Status can = above ? can_make_way(tree_, **above, last_name(local), local) : Status();
    tree_->check(local, can);
    return !can;
  });
  if (blocked == 0) return true;
  hold_back_for(blocked);
  return false;
}

Task<void> SyncBack::fetch_and_delete(FolderPair top, std::shared_ptr<Folder> target) {
  SyncOptions options = options_;
  options.spare_folders = true;
  const bool fetched = co_await fetch(top, target, options);
  if (!fetched || !folders_can_make_way(top, target)) {
    for (const std::string& local : tree_->folders_spared)
      tree_->check(
          local, fail(Code::kNotEmpty, "is not fetched, because the folder of that name is not deleted yet"));
    co_return;
  }
  if (!std::exchange(tree_->folders_spared, {}).empty()) {
    // It goes through the whole tree once more, and counts it anew.
    const uint64_t unchanged = tree_->unchanged;
    tree_->files = tree_->folders = tree_->links = tree_->bytes = tree_->without_harm = tree_->lost = 0;
    tree_->failures.clear();
    options.spare_folders = false;
    options.compared = true;
    const bool whole = co_await fetch(top, target, options);
    tree_->unchanged = std::min(unchanged, tree_->files);
    if (!whole) co_return;
  }
  if (!closed_.empty()) {
    auto earlier = std::exchange(extras_, {});
    co_await run(top.remote, top.id, top.local, target);
    std::erase_if(extras_, [this](const auto& extras) {
      return std::ranges::none_of(closed_,
                                  [&](const std::string& way) { return extras.first.way.starts_with(way); });
    });
    std::ranges::move(earlier, std::back_inserter(extras_));
  }
  co_await remove_extras(std::move(target));
}

Task<void> SyncBack::remove_extras(std::shared_ptr<Folder> target) {
  std::shared_ptr<Folder> last = target;
  std::string last_way;
  for (auto& [at, names] : extras_) {
    if (tree_->stopped) break;
    auto folder = at.way.starts_with(last_way) ? open_above(last, at.way.substr(last_way.size()), {})
                                               : open_above(target, at.way, {});
    if (!folder) {
      // The fetch may have replaced it.
      const Code code = folder.error().code;
      if (code != Code::kNotFound && code != Code::kNotFolder)
        tree_->check(at.local, std::unexpected(folder.error()));
      continue;
    }
    last = *std::move(folder);
    last_way = at.way;
    co_await tree_->spawn(at.remote, remove_extra(last, at, std::move(names)),
                          Tree::kRoom / Tree::open_max(shell_->env));
  }
  co_await tree_->finish();
}

Task<void> SyncBack::run(std::string path, uint64_t id, std::string local, std::shared_ptr<Folder> target) {
  FoldersAhead ahead(&shell_->session, path, id);
  deeper_.push_back({nullptr, "", std::move(local), std::move(path), id});
  while (!deeper_.empty() && !tree_->stopped) {
    Deeper at = std::move(deeper_.back());
    deeper_.pop_back();
    std::shared_ptr<Folder> folder = std::exchange(target, nullptr);
    if (at.above) {
      auto opened = at.above->open_folder(at.name);
      if (!opened) {
        cannot_read(at, std::move(opened).error());
        continue;
      }
      folder = *std::move(opened);
    }
    if (!folder && !options_.dry_run) continue;  // Just deleted by somebody.
    if (folder && options_.remove && !at.spared && is_data_folder(shell_->env.disk, at.local)) {
      shell_->out.note("note: " + printable_whole(at.local) +
                       " is the data folder of a server or cluster; what is in it stays");
      at.spared = true;
    }
    co_await yield_now(shell_->env);
    StoredFolder there;
    for (bool more = true; more;) {
      auto page = co_await ahead.next_page(at.remote);
      if (!page) {
        tree_->stopped = std::move(page).error();
        co_return;
      }
      more = page->more();
      at.gone = page->gone();
      append_page(*std::move(page), &there);
    }
    auto comparing = compare(std::move(folder), std::move(at), std::move(there));
    co_await comparing;
  }
}

}  // namespace

Task<Status> sync_back(Shell* shell, std::string path, std::string local, SyncOptions options) {
  auto looking = shell->session.look_up(path, true);
  CO_ASSIGN_OR_RETURN(wire::Location location, co_await looking);
  if (location.kind() != wire::KIND_FOLDER)
    co_return fail(Code::kNotFolder, printable(path) + " is no folder in the store");
  auto settling = settle(&shell->session);
  CO_ASSIGN_OR_RETURN(const Settled settled, co_await settling);
  CO_ASSIGN_OR_RETURN(auto target, open_target(shell->env, local, /*make=*/!options.dry_run));
  if (!target) CO_RETURN_IF_ERROR(may_make_target(shell->env, local));
  if (options.remove && target) {
    // Somebody who deletes everything says so by another command.
    StoredFolder there;
    std::vector<ListedFolder> wanted = {{location.file_id(), path, &there}};
    auto listing = list_folders(&shell->session, std::move(wanted));
    CO_RETURN_IF_ERROR(co_await listing);
    std::erase_if(there, [](const StoredEntry& entry) { return entry.pending; });
    const auto here = target->list();
    if (is_blank(names_in(there)) &&
        (!here || !std::ranges::includes(names_in(there), *here, std::less<>()))) {
      co_return fail(Code::kNotEmpty, printable_whole(path) + " is empty in the store, and " +
                                          printable_whole(local) + (here ? " is not" : " cannot be read") +
                                          "; nothing was deleted");
    }
  }
  Tree tree(shell, "SYNC --back " + printable(path));
  tree.dry_run = options.dry_run;
  tree.doubts = settled.doubts;
  tree.has_settled = true;
  const FolderPair top = top_to_fetch(&tree, location, path, local, target.get());
  if (options.dry_run && target && path != "/") {
    const auto here = shell->env.disk.info(join_local(local, "."));
    const uint32_t bits = tree.disks.traits_of(*target).mode_bits(kFolderModeTaken);
    if (here && !same_mode(here->attributes(), top.attributes, bits)) tree.would("get", local);
  }
  if (!target) tree.would("make", local);
  if (options.renames && target) co_await follow_renames(&tree, top, target, settled.but);
  SyncBack back(shell, options, &tree, settled.but);
  if (options.dry_run || options.remove) co_await back.run(path, location.file_id(), local, target);
  if (options.dry_run) {
    co_await tree.finish();
    tree.stop_for_away_pairs();
    tree.deletions_wait = tree.would_delete && (tree.spared + tree.outdated > 0 || back.would_miss_some() ||
                                                !tree.doubts.who_knows_more_names().empty());
    if (tree.deletions_wait)
      shell->out.urgent_note("note: a real run would hold --delete back now, and say why");
  } else if (options.remove) {
    co_await back.fetch_and_delete(top, target);
  } else {
    co_await get_into(&tree, options, top, target);
  }
  co_return tree.report(options.dry_run || tree.removed + tree.renamed > 0 ? "synced" : "got", path);
}

}  // namespace understudy::client
