// PUT -r and SYNC: a local tree into the store. What the store has already, by size, time and mode, is not
// written again.
//
// Folders are taken in portions, the outer ones first: while one portion is compared and carried, the store
// is asked for the next, or its missing folders are made.
#include <deque>
#include <functional>
#include <span>

#include "client/commands/last_copies.h"
#include "client/commands/listing.h"
#include "client/commands/name_changes.h"
#include "client/commands/renames.h"
#include "client/commands/small_files.h"
#include "client/commands/tree.h"
#include "client/files/data_folder.h"
#include "client/files/local_io.h"
#include "client/files/namesakes.h"
#include "client/files/quick_check.h"

namespace understudy::client {
namespace {

constexpr size_t kNamesBehindALook = 1024;
constexpr size_t kFewNames = 256;  // To ask for so many costs little, whatever the store has.
// Of the request that makes the new folders of a portion, about: for each beside its path, and in all.
constexpr size_t kMadeFolderBytes = 100, kMadeBytesMax = 64 << 10;
// A file that has grown keeps all chunks but its last; a smaller one has hardly any others.
constexpr uint64_t kSharesChunksFrom = 512 << 10;

// Of a file that would travel whole: it may only have been touched, or have grown at its end. If that is
// wrong, the rest goes twice.
uint32_t likely_kept(uint64_t stored_bytes, uint64_t size_bytes) {
  const bool goes_whole =
      size_bytes <= SmallFiles::kSizeMax || (stored_bytes < kSharesChunksFrom && stored_bytes != size_bytes);
  const bool is_most = stored_bytes <= size_bytes && size_bytes - stored_bytes <= size_bytes / 4;
  return goes_whole && is_most ? static_cast<uint32_t>(stored_bytes) : 0;
}

// A folder that is in both trees, or will be.
struct PutFolder {
  std::string local;
  std::string remote;
  Attributes attributes;
  uint64_t id = 0;                              // In the store; 0: it is yet to be made there.
  wire::NodeKind in_the_way = wire::KIND_NONE;  // What has its name there.
  Attributes there;                             // In the store, of the topmost.
  bool top = false;
  DiskTraits traits{};  // Of one that the store has.
  uint64_t device = 0;  // Until it is listed, that of the folder above.
  // Of the local one, if they were read early. The store may have been asked for these alone.
  std::optional<std::vector<std::string>> names{};
};

// A file or a link that is to be written.
struct PutEntry {
  std::string local;
  std::string remote;
  FileInfo info;
  bool sized_alike = false;
  wire::NodeKind there = wire::KIND_NONE;
  std::optional<uint32_t> mode;                              // In place of the local one.
  std::optional<std::pair<FileId, Version>> only_mode_of{};  // Of that version nothing else differs.
  bool shares_much = false;                                  // Perhaps, with what the store has.
  uint32_t kept_bytes = 0;                                   // As in SmallFile.
};

// What the store had in a folder, and the local one had not.
struct Extras {
  PutFolder folder;
  std::vector<std::string> names;  // Sorted.
  std::vector<uint64_t> ids;       // Of each.
};

// How many from the first on. Few deletions stand between the look at a folder and its own.
size_t looked_at_together(std::span<const Extras> all) {
  size_t count = 0;
  for (size_t names = 0; count < std::min(all.size(), kFoldersListedAtOnce) && names < kNamesBehindALook;
       ++count)
    names += all[count].names.size();
  return count;
}

struct Portion {
  explicit Portion(Executor& executor) : preparing(executor) {}
  std::vector<PutFolder> folders;
  std::vector<StoredFolder> there;  // What is in each of them in the store.
  TaskGroup preparing;              // Last: its tasks use the rest.
};

// Asks until the answer is `enough`, or the timeout has passed.
Task<Result<Settled>> settle_until(Shell* shell, std::function<bool(const Settled&)> enough) {
  for (const Instant until = shell->env.clock.now() + shell->session.options().timeout;;) {
    CO_ASSIGN_OR_RETURN(Settled settled, co_await settle(&shell->session));
    if (enough(settled) || shell->env.clock.now() >= until) co_return settled;
    co_await sleep_for(shell->env, std::chrono::milliseconds(100));
  }
}

class PutTree {
 public:
  PutTree(Shell* shell, const std::string& path, SyncOptions options, Settled settled)
      : options_(options),
        unsettled_(std::move(settled.but)),
        in_tree_(&shell->session, path),
        shell_(shell),
        disk_(shell->env.disk),
        small_(shell, &tree_),
        names_(shell, &tree_),
        tree_(shell, (options.replace ? "SYNC " : "PUT -r ") + printable(path)) {
    tree_.doubts = std::move(settled.doubts);
    tree_.dry_run = options.dry_run;
    tree_.goes_on_when_full = options.remove;
  }

  Task<Status> run(PutFolder top);

 private:
  std::unique_ptr<Portion> begin_next(size_t folders_max);
  Task<void> list(Portion* portion);
  const std::vector<std::string>* names_to_ask_for(PutFolder* folder, size_t listed);
  Task<Status> list_settled(std::vector<ListedFolder> folders);
  Task<void> make_folders(Portion* portion);
  Task<void> make_way(std::string* local, std::string remote, wire::NodeKind there);
  Task<void> put_entries(PutFolder folder, StoredFolder there);
  Task<void> put_entry(const PutFolder* folder, std::string name, FileInfo info, const StoredEntry* there);
  Task<void> put(PutEntry entry);
  Task<Status> put_large(PutEntry entry);
  Task<void> replace_other_kinds();
  Task<void> replace_folders();
  void check_disks(const std::string& top);
  void would_put(const std::string& local, const std::string& remote);
  Task<Status> put_if_other(PutEntry entry, DiskTraits traits, ListedFile listed);
  Task<Status> put_unless_left(PutEntry entry, FileOnBothSides file);
  Task<Status> put_compared(PutEntry entry);
  Task<void> put_differing();
  Task<void> put_link(std::string local, FileInfo info, std::string remote);
  Task<void> set_attributes(std::string local, std::string remote, Attributes attributes, Attributes there);
  Task<Status> remove(std::string remote, wire::NodeKind kind);
  Task<Status> remove_extra_folder(std::string remote);
  bool is_still_there(const PutFolder& folder, Result<wire::Location> now);
  Task<void> remove_extra(std::string remote, wire::NodeKind kind);
  void spare_what_cannot_be_here(const PutFolder& folder, const StoredFolder& there,
                                 std::vector<const StoredEntry*>* extra);
  Task<void> remove_extras(std::span<const Extras> some);
  Task<void> finish_all();
  // A name in the store that is of another kind here: whether it makes way.
  Status may_replace(wire::NodeKind there, std::string_view here) const;

  const SyncOptions options_;
  std::set<std::string> unsettled_;  // Pairs that may have newer versions than a listing says.
  // They go last: what is yet to be written may be their new names. A dry run tells of them at once, if it
  // can.
  const bool deletes_last_ = !options_.dry_run || !unsettled_.empty();
  std::vector<Extras> extras_;
  std::map<std::string, uint64_t>
      mounted_;  // Folders that are disks of their own, with the device above each.
  Session::InTree in_tree_;
  Shell* shell_;
  Disk& disk_;
  std::deque<PutFolder> waiting_;
  std::vector<PutEntry> of_other_kind_;  // What has their names is yet to go.
  std::vector<PutEntry> over_folders_;  // The same, when all else is there: the folder may have been renamed.
  // Small files that were compared. The walk sends them: a task of the tree must not wait for room in it.
  std::vector<PutEntry> differing_;
  SmallFiles small_;
  NameChanges names_;
  Tree tree_;  // Last: its tasks use the rest.
};

std::unique_ptr<Portion> PutTree::begin_next(size_t folders_max) {
  if (waiting_.empty()) return nullptr;
  auto portion = std::make_unique<Portion>(shell_->env.executor);
  for (size_t made_bytes = 0; !waiting_.empty() && portion->folders.size() < folders_max;) {
    if (waiting_.front().id == 0) made_bytes += waiting_.front().remote.size() + kMadeFolderBytes;
    if (made_bytes > kMadeBytesMax) folders_max = kFoldersListedAtOnce;
    portion->folders.push_back(std::move(waiting_.front()));
    waiting_.pop_front();
  }
  portion->there.resize(portion->folders.size());
  portion->preparing.spawn(list(portion.get()));
  if (!options_.dry_run) portion->preparing.spawn(make_folders(portion.get()));
  return portion;
}

// A pair that could not be asked is waited for when the first of its files is met, and only then.
Task<Status> PutTree::list_settled(std::vector<ListedFolder> folders) {
  while (true) {
    const std::set<std::string> unsettled = unsettled_;
    CO_RETURN_IF_ERROR(co_await list_folders(&shell_->session, folders));
    std::set<std::string> met;
    for (const ListedFolder& folder : folders) {
      for (const StoredEntry& entry : *folder.into) {
        if (unsettled.contains(entry.pair) && !tree_.away.is_given_up(entry.pair)) met.insert(entry.pair);
      }
    }
    if (met.empty()) co_return Status{};
    auto covers_met = [met](const Settled& settled) {
      return std::ranges::all_of(met, [&](const std::string& pair) { return settled.covers(pair); });
    };
    CO_ASSIGN_OR_RETURN(const Settled settled, co_await settle_until(shell_, covers_met));
    for (const std::string& pair : met) {
      if (settled.covers(pair)) {
        unsettled_.erase(pair);
      } else {
        tree_.away.give_up(pair);
      }
    }
    for (const ListedFolder& folder : folders) folder.into->clear();
  }
}

// A few files may go into a folder of very many. `listed`: so many has the store's folder shown so far.
const std::vector<std::string>* PutTree::names_to_ask_for(PutFolder* folder, size_t listed) {
  if (options_.remove || (!folder->top && listed == 0)) return nullptr;
  if (!folder->names) {
    const auto open = tree_.source->open_folder(folder->local);
    auto names = open ? (*open)->list() : std::unexpected(open.error());
    if (!names) return nullptr;
    folder->names = *std::move(names);
  }
  return folder->names->size() <= std::max(kFewNames, listed / 2) ? &*folder->names : nullptr;
}

Task<void> PutTree::list(Portion* portion) {
  std::vector<ListedFolder> wanted;
  for (size_t i = 0; i < portion->folders.size(); ++i) {
    PutFolder* folder = &portion->folders[i];
    StoredFolder* there = &portion->there[i];
    auto only = [this, folder, there] { return names_to_ask_for(folder, there->size()); };
    if (folder->id != 0) wanted.push_back({folder->id, folder->remote, there, only});
  }
  if (wanted.empty()) co_return;
  auto listing = list_settled(std::move(wanted));
  Status listed = co_await listing;
  // Without it everything would be written again.
  if (!listed && !tree_.stopped) tree_.stopped = std::move(listed).error();
}

// `local` is cleared if that fails: it is left out then, with all below it.
Task<void> PutTree::make_way(std::string* local, std::string remote, wire::NodeKind there) {
  auto removing = remove(std::move(remote), there);
  const Status removed = co_await removing;
  if (!removed) tree_.check(std::exchange(*local, {}), removed);
  if (removed) ++tree_.removed;
}

// Those that are not there yet. What they are in was made with an earlier portion.
Task<void> PutTree::make_folders(Portion* portion) {
  {
    TaskGroup ways(shell_->env.executor);
    for (PutFolder& folder : portion->folders) {
      if (folder.in_the_way != wire::KIND_NONE)
        ways.spawn(make_way(&folder.local, folder.remote, folder.in_the_way));
    }
    auto ended = ways.join();
    co_await ended;
  }
  wire::ChangeNamesRequest request;
  std::vector<size_t> made;
  for (size_t i = 0; i < portion->folders.size(); ++i) {
    const PutFolder& folder = portion->folders[i];
    if (folder.id != 0 || folder.local.empty() || folder.remote == "/") continue;
    auto* making = request.add_changes()->mutable_create_folder();
    making->set_path(folder.remote);
    making->set_parents(folder.top);
    making->set_exist_ok(true);
    put_attributes(*making, folder.attributes);
    made.push_back(i);
  }
  if (made.empty()) co_return;
  auto making = shell_->session.change_names(std::move(request));
  const auto outcomes = co_await making;
  for (size_t i = 0; i < outcomes.size(); ++i) {
    if (outcomes[i] && portion->folders[made[i]].top) in_tree_.set_id(outcomes[i]->object_id());
    if (outcomes[i]) continue;
    tree_.check(portion->folders[made[i]].local, std::unexpected(outcomes[i].error()));
    portion->folders[made[i]].local.clear();
  }
}

Status PutTree::may_replace(wire::NodeKind there, std::string_view here) const {
  const std::string both = fmt::format("is a {} in the store and a {} here", kind_name(there), here);
  if (!options_.replace) return fail(Code::kExists, both + "; SYNC replaces it");
  if (there == wire::KIND_FOLDER && !options_.remove)
    return fail(Code::kExists, both + "; SYNC --delete replaces it");
  return {};
}

Task<Status> PutTree::remove(std::string remote, wire::NodeKind kind) {
  wire::RemoveRequest request;
  request.set_path(remote);
  *request.mutable_tree() = in_tree_.tree();
  request.set_folder(kind == wire::KIND_FOLDER);
  request.set_recursive(kind == wire::KIND_FOLDER);
  auto removing = shell_->session.change(wire::REMOVE, request);
  auto removed = co_await removing;
  if (!removed && removed.error().code != Code::kNotFound)
    co_return std::unexpected(std::move(removed).error());
  co_return Status{};
}

Task<Status> PutTree::remove_extra_folder(std::string remote) {
  auto removing = remove(remote, wire::KIND_FOLDER);
  CO_RETURN_IF_ERROR(co_await removing);
  ++tree_.removed;
  co_return Status{};
}

// A disk that goes away takes all that is on it along, and leaves an empty folder at the most.
void PutTree::check_disks(const std::string& top) {
  if (tree_.gone == 0) return;
  const size_t before = tree_.failures.size();
  for (const auto& [local, above] : mounted_) {
    if (auto now = tree_.source->open_folder(local); !now || (*now)->device() == above)
      tree_.check(local, fail(Code::kNotFound, "its disk went away while it was read"));
  }
  if (auto names = disk_.list(top); !names || names->empty())
    tree_.check(top, fail(Code::kNotFound, "all that was in it vanished while it was read"));
  if (tree_.failures.size() == before) return;
  extras_.clear();
  over_folders_.clear();
}

void PutTree::would_put(const std::string& local, const std::string& remote) {
  auto file = disk_.open(local, OpenMode::kRead);
  if (file) return tree_.would("put", remote);
  tree_.check(local, tree_.unless_vanished_here(local, std::unexpected(std::move(file).error())));
}

// The name node does not know enough of it: its server does, or the content has to be compared.
Task<Status> PutTree::put_if_other(PutEntry entry, DiskTraits traits, ListedFile listed) {
  auto& [local, remote, info, sized_alike, there, mode, only_mode_of, shares_much, kept_bytes] = entry;
  auto comparing = options_.checksum
                       ? same_content(&tree_, local, remote, listed, traits.mode_bits(kModeBits))
                       : same_on_server(shell_, info, traits, remote, kModeBits);
  auto same = co_await comparing;
  if (!same && same.error().code == Code::kCorrupt) {
    shell_->out.note("note: " + printable_whole(remote) +
                     " is damaged in the store, so it counts as changed");
    same = false;
  }
  if (!same) co_return tree_.unless_vanished_here(local, std::unexpected(std::move(same).error()));
  if (*same) {
    tree_.unchanged_file(info.size_bytes);
    co_return Status{};
  }
  co_return co_await put_compared(std::move(entry));
}

Task<Status> PutTree::put_unless_left(PutEntry entry, FileOnBothSides file) {
  bool is_left = co_await is_what_is_left(&tree_, file);
  if (is_left && options_.checksum) {
    auto comparing = same_content(&tree_, entry.local, entry.remote, {{}, file.pair}, 0);
    is_left = (co_await comparing).value_or(false);
  }
  if (!is_left) co_return co_await put_compared(std::move(entry));
  shell_->out.urgent_note(
      "note: " + printable_whole(entry.remote) + ": its newest version is " + (file.lost ? "lost" : "away") +
      ", and the local file is the older one that is left; only PUT makes that the newest");
  ++tree_.spared;
  tree_.unchanged_file(entry.info.size_bytes);
  co_return Status{};
}

Task<Status> PutTree::put_compared(PutEntry entry) {
  if (options_.dry_run) {
    would_put(entry.local, entry.remote);
    co_return Status{};
  }
  if (entry.info.size_bytes <= SmallFiles::kSizeMax) {
    differing_.push_back(std::move(entry));
    co_return Status{};
  }
  auto putting = put_whole_file(shell_, &tree_, std::move(entry.local), std::move(entry.remote),
                                {.attributes = {entry.mode, {}}, .likely_same = true});
  co_return co_await putting;
}

Task<void> PutTree::put_differing() {
  std::vector<PutEntry> entries = std::exchange(differing_, {});
  if (tree_.full) tree_.without_room += entries.size();
  if (tree_.full || tree_.stopped) co_return;
  for (PutEntry& entry : entries) co_await put(std::move(entry));
}

Task<void> PutTree::put_link(std::string local, FileInfo info, std::string remote) {
  NameChanges::Change change;
  auto* link = change.mutable_create_link();
  link->set_path(std::move(remote));
  link->set_target(info.link_target);
  put_attributes(*link, info.attributes());
  link->set_replace(true);
  return names_.add(std::move(local), std::move(change), &tree_.links);
}

// Of a folder. A dry run does not tell of its time, which changes with every name in it.
Task<void> PutTree::set_attributes(std::string local, std::string remote, Attributes attributes,
                                   Attributes there) {
  if (options_.dry_run && !same_mode(attributes, there)) tree_.would("put", remote);
  if (options_.dry_run) co_return;
  NameChanges::Change change;
  change.mutable_set_attributes()->set_path(std::move(remote));
  put_attributes(*change.mutable_set_attributes(), attributes);
  co_await names_.add(std::move(local), std::move(change), nullptr);
}

// `there`: what the store has under that name, if anything.
Task<void> PutTree::put_entry(const PutFolder* folder, std::string name, FileInfo info,
                              const StoredEntry* there) {
  if (there && tree_.away.leaves_out(there->pair)) co_return;
  // A name without a content makes way at the name node, unless somebody is writing it. SYNC replaces any.
  if (there && there->pending && info.kind != FileInfo::Kind::kFile && !options_.replace) there = nullptr;
  std::string local = join_local(folder->local, name);
  if (info.kind == FileInfo::Kind::kFile && is_temporary_name(name)) {
    shell_->out.note("note: " + printable_whole(local) + " is an unfinished download; left out");
    co_return;
  }
  std::string remote = join_remote(folder->remote, name);
  std::optional<uint32_t> mode;
  if (there && there->info.kind == info.kind) {
    info = folder->traits.completed(std::move(info), there->info.attributes);
    if (!folder->traits.modes) mode = there->info.attributes.mode;
  }
  Difference differs = there ? difference(entry_of(info), there->info) : Difference::kContent;
  // It may be about to go, or the half that has it may never return.
  const bool absent = there && there->absent && differs != Difference::kKind;
  if (absent) differs = Difference::kContent;
  const auto kind_there = there ? there->kind : wire::KIND_NONE;
  std::string_view kind_here = "file";
  if (info.kind == FileInfo::Kind::kFolder) kind_here = "folder";
  if (info.kind == FileInfo::Kind::kLink) kind_here = "link";
  if (differs == Difference::kKind) {
    if (auto may = may_replace(kind_there, kind_here); !may) {
      tree_.check(local, may);
      co_return;
    }
  }
  if (info.kind == FileInfo::Kind::kFolder) {
    if (is_data_folder(disk_, local)) {
      shell_->out.note("note: " + printable_whole(local) +
                       " is the data folder of a server or cluster; left out");
      co_return;
    }
    if (is_disks_own(shell_->env, local)) {
      shell_->out.note("note: " + printable_whole(local) +
                       " is the file system's own, and cannot be read; left out");
      co_return;
    }
    PutFolder deeper{
        .local = local, .remote = remote, .attributes = info.attributes(), .device = folder->device};
    if (differs == Difference::kKind) deeper.in_the_way = kind_there;
    if (there && differs != Difference::kKind) deeper.id = there->id;
    if (options_.dry_run && differs == Difference::kKind) tree_.would("delete", remote);
    if (options_.dry_run && deeper.id == 0) tree_.would("make", remote);
    waiting_.push_back(std::move(deeper));
    if (differs == Difference::kAttributes) {
      auto setting = set_attributes(local, remote, info.attributes(), there->info.attributes);
      co_await setting;
    }
    co_return;
  }
  const bool is_file = info.kind == FileInfo::Kind::kFile;
  const bool sized_alike = there && there->info.size_bytes == info.size_bytes;
  const bool look = is_file && differs != Difference::kKind && there && !there->pending && sized_alike &&
                    !absent && (there->unsure || options_.checksum);
  if (differs == Difference::kNone && !look && !there->pending) {
    if (is_file) tree_.unchanged_file(info.size_bytes);
    if (!is_file) ++tree_.links;
    co_return;
  }
  if (options_.replace && is_file && differs != Difference::kKind && there && (absent || there->lost_bytes)) {
    // A copy of the missing version is sent without a question.
    FileOnBothSides file = both_sides(*there, info, local, remote);
    if (file.lost || difference(file.newest, entry_of(info)) == Difference::kContent) {
      auto putting = put_unless_left({local, remote, info, sized_alike, kind_there, mode}, std::move(file));
      co_return co_await tree_.spawn_read(local, std::move(putting), info.size_bytes);
    }
  }
  if (look) {
    auto spawning =
        tree_.spawn_read(local,
                         put_if_other({local, remote, info, sized_alike, kind_there, mode}, folder->traits,
                                      {there->version, there->pair, kNoFile, there->info.size_bytes}),
                         info.size_bytes);
    co_await spawning;
    co_return;
  }
  if (options_.dry_run) {
    if (differs == Difference::kKind) tree_.would("delete", remote);
    is_file ? would_put(local, remote) : tree_.would("link", remote);
    co_return;
  }
  if (tree_.full && kind_there != wire::KIND_FOLDER) {
    ++tree_.without_room;
    co_return;
  }
  PutEntry entry{std::move(local), std::move(remote), std::move(info), sized_alike, kind_there, mode};
  if (differs == Difference::kAttributes && !there->pending)
    entry.only_mode_of = {FileId{there->id}, there->version};
  if (is_file && kind_there == wire::KIND_FILE && !there->pending && !absent)
    entry.kept_bytes = likely_kept(there->info.size_bytes, entry.info.size_bytes);
  const uint64_t shorter = there ? std::min(there->info.size_bytes, entry.info.size_bytes) : 0;
  entry.shares_much =
      shorter >= kSharesChunksFrom || (shorter > kUnchunkedMax && !sized_alike && entry.kept_bytes == 0 &&
                                       shell_->session.tries_to_patch_small());
  if (differs != Difference::kKind) co_return co_await put(std::move(entry));
  (kind_there == wire::KIND_FOLDER ? over_folders_ : of_other_kind_).push_back(std::move(entry));
  if (of_other_kind_.size() >= NameChanges::kAtOnce) co_await replace_other_kinds();
}

Task<void> PutTree::put(PutEntry entry) {
  auto& [local, remote, info, sized_alike, there, mode, only_mode_of, shares_much, kept_bytes] = entry;
  if (info.kind != FileInfo::Kind::kFile) {
    auto linking = put_link(std::move(local), std::move(info), std::move(remote));
    co_await linking;
  } else if (info.size_bytes <= SmallFiles::kSizeMax || kept_bytes > 0) {
    auto adding = small_.add(std::move(local), std::move(remote), info.size_bytes, mode, kept_bytes);
    co_await adding;
  } else {
    const uint64_t weight = there == wire::KIND_FILE ? Tree::weight(only_mode_of ? 0 : info.size_bytes)
                                                     : Tree::weight_of_new(info.size_bytes);
    auto spawning = tree_.spawn(local, put_large(entry), weight);
    co_await spawning;
  }
}

Task<Status> PutTree::put_large(PutEntry entry) {
  // One that cannot be read is listed, as by a dry run.
  if (entry.only_mode_of && !tree_.stopped && disk_.open(entry.local, OpenMode::kRead)) {
    const auto [file, version] = *entry.only_mode_of;
    auto setting = shell_->session.set_mode(entry.remote, *entry.info.attributes().mode, file, version);
    const auto set = co_await setting;
    if (set) tree_.moved(entry.info.size_bytes);
    if (set) co_return Status{};
    if (Tree::ends_all(set.error())) co_return std::unexpected(set.error());
    // Else the server is an older one, or the file is damaged or not as it was listed.
  }
  const UploadOptions options{.attributes = {entry.mode, {}},
                              .likely_same = entry.sized_alike || entry.shares_much};
  co_return co_await put_whole_file(shell_, &tree_, entry.local, entry.remote, options);
}

Task<void> PutTree::replace_other_kinds() {
  std::vector<PutEntry> entries = std::exchange(of_other_kind_, {});
  if (tree_.full) tree_.without_room += entries.size();
  if (tree_.full || tree_.stopped) co_return;
  TaskGroup ways(shell_->env.executor);
  for (PutEntry& entry : entries) ways.spawn(make_way(&entry.local, entry.remote, entry.there));
  auto ended = ways.join();
  co_await ended;
  for (PutEntry& entry : entries) {
    if (!entry.local.empty()) co_await put(std::move(entry));
  }
}

Task<void> PutTree::replace_folders() {
  for (PutEntry& entry : over_folders_) {
    if (tree_.stopped) break;
    const auto now = disk_.info(entry.local);
    if (!now || now->kind != entry.info.kind) continue;  // The listing may be hours old.
    if (tree_.full) {
      // It goes as an extra does, to make room.
      ++tree_.without_room;
      co_await remove_extra(std::move(entry.remote), wire::KIND_FOLDER);
      continue;
    }
    of_other_kind_.push_back(std::move(entry));
    if (of_other_kind_.size() >= NameChanges::kAtOnce) co_await replace_other_kinds();
  }
  co_await finish_all();
}

Task<void> PutTree::put_entries(PutFolder folder, StoredFolder there) {
  const auto open = tree_.source->open_folder(folder.local);
  Result<std::vector<std::string>> names = !open          ? std::unexpected(open.error())
                                           : folder.names ? *std::exchange(folder.names, {})
                                                          : (*open)->list();
  if (!names) {
    // Nothing in it can be compared, so nothing of it is removed.
    Status listed = std::unexpected(std::move(names).error());
    tree_.check(folder.local, folder.top ? listed : tree_.unless_vanished_here(folder.local, listed));
    co_return;
  }
  if (folder.top && options_.remove && is_nobodys_data(**open, *names) &&
      !std::ranges::includes(*names, names_in(there), std::less<>())) {
    tree_.stopped = {Code::kNotEmpty,
                     printable_whole(folder.local) + " is empty, and " + printable_whole(folder.remote) +
                         " is not: a disk that is not mounted looks like that; nothing was deleted"};
    co_return;
  }
  tree_.folders += !options_.dry_run || folder.id != 0;
  const uint64_t above = std::exchange(folder.device, (*open)->device());
  if (!folder.top && folder.device != above) mounted_[folder.local] = above;
  if (!there.empty()) folder.traits = tree_.disks.traits_of(**open);
  auto next = there.begin();
  std::vector<const StoredEntry*> extra;
  for (const std::string& name : *names) {
    if (tree_.stopped) co_return;
    while (next != there.end() && next->name < name) extra.push_back(&*next++);
    const StoredEntry* stored = next != there.end() && next->name == name ? &*next++ : nullptr;
    const std::string local = join_local(folder.local, name);
    if (auto valid = check_name(name); !valid) {
      // Which says the name, and not where it is.
      const std::string& why = valid.error().message;
      tree_.check(local, fail(Code::kInvalid, why.substr(std::min(why.size(), why.find(": ") + 2))));
      continue;
    }
    auto info = (*open)->info(name);
    if (!info) {
      tree_.check(local, tree_.unless_vanished_here(local, std::unexpected(std::move(info).error())));
    } else if (info->kind == FileInfo::Kind::kOther) {
      shell_->out.note("note: " + printable_whole(local) + " is neither file, folder nor link; left out");
    } else {
      auto putting = put_entry(&folder, name, *std::move(info), stored);
      co_await putting;
    }
    if (!differing_.empty()) co_await put_differing();
  }
  while (next != there.end()) extra.push_back(&*next++);
  if (!options_.remove) co_return;
  if (!extra.empty()) spare_what_cannot_be_here(folder, there, &extra);
  Extras later{folder, {}, {}};
  for (const StoredEntry* entry : extra) {
    if (tree_.stopped) co_return;
    std::string remote = join_remote(folder.remote, entry->name);
    if (entry->pending && tree_.doubts.has(entry->pair))
      shell_->out.urgent_note("note: " + printable_whole(remote) +
                              " stays: it is being written, or only a half that failed has its content");
    if (entry->pending) continue;
    if (tree_.away.leaves_out(entry->pair)) continue;
    if (deletes_last_) {
      later.names.push_back(entry->name);
      later.ids.push_back(entry->id);
    } else {
      co_await remove_extra(std::move(remote), entry->kind);
    }
  }
  if (!later.names.empty()) extras_.push_back(std::move(later));
}

// That this disk does not have it says nothing.
void PutTree::spare_what_cannot_be_here(const PutFolder& folder, const StoredFolder& there,
                                        std::vector<const StoredEntry*>* extra) {
  std::map<std::string, std::string> namesakes;
  if (const auto here = folders_of(shell_->env).open_folder(join_local(folder.local, ".")))
    namesakes =
        Namesakes(shell_->env, here->get(), folder.traits, /*may_try=*/false).without_place(names_in(there));
  // If neither is here any more, nobody knows which one was.
  for (const auto& [name, other] : std::map(namesakes)) namesakes.emplace(other, name);
  std::erase_if(*extra, [&](const StoredEntry* entry) {
    Status fits = entry->kind == wire::KIND_LINK && !folder.traits.links ? no_links() : Status();
    if (const auto other = namesakes.find(entry->name); other != namesakes.end())
      fits = taken_for(other->second);
    if (!fits)
      shell_->out.note("note: " + printable_whole(join_remote(folder.remote, entry->name)) +
                       " stays: " + fits.error().message);
    return !fits;
  });
}

// The listings may be hours old: a name stays that is here by now, or is another entry's in the store.
Task<void> PutTree::remove_extras(std::span<const Extras> some) {
  std::vector<StoredFolder> there(some.size());
  std::vector<ListedFolder> wanted;
  std::vector<std::string> paths;
  for (size_t i = 0; i < some.size(); ++i) {
    wanted.push_back(
        {some[i].folder.id, some[i].folder.remote, &there[i], [names = &some[i].names] { return names; }});
    paths.push_back(some[i].folder.remote);
  }
  if (Status listed = co_await list_folders(&shell_->session, std::move(wanted)); !listed) {
    tree_.stopped = std::move(listed).error();
    co_return;
  }
  auto places =
      co_await look_up_all(&shell_->session, &shell_->env.executor, std::move(paths), /*follow_link=*/true);
  for (size_t i = 0; i < some.size() && !tree_.stopped; ++i) {
    const std::string& local = some[i].folder.local;
    const auto here = disk_.list(local);
    if (!here) tree_.check(local, tree_.unless_vanished_here(local, std::unexpected(here.error())));
    if (!here || !is_still_there(some[i].folder, std::move(places[i]))) continue;
    for (size_t n = 0; n < some[i].names.size() && !tree_.stopped; ++n) {
      const std::string& name = some[i].names[n];
      const auto now = std::ranges::lower_bound(there[i], name, {}, &StoredEntry::name);
      if (now == there[i].end() || now->name != name || now->id != some[i].ids[n] ||
          std::ranges::binary_search(*here, name))
        continue;
      co_await remove_extra(join_remote(some[i].folder.remote, name), now->kind);
    }
  }
}

// It was listed by its id, and names go by their paths.
bool PutTree::is_still_there(const PutFolder& folder, Result<wire::Location> now) {
  if (now && now->file_id() == folder.id) return true;
  if (now) now = fail(Code::kConflict, "was replaced in the store meanwhile; nothing in it was deleted");
  if (now.error().code != Code::kNotFound)
    tree_.check(folder.remote, std::unexpected(std::move(now).error()));
  return false;
}

Task<void> PutTree::remove_extra(std::string remote, wire::NodeKind kind) {
  if (options_.dry_run) {
    tree_.would("delete", remote);
  } else if (kind == wire::KIND_FOLDER) {
    co_await tree_.spawn(remote, remove_extra_folder(remote), Tree::kSmall);
  } else {
    NameChanges::Change removal;
    removal.mutable_remove()->set_path(remote);
    co_await names_.add(std::move(remote), std::move(removal), &tree_.removed);
  }
}

Task<void> PutTree::finish_all() {
  co_await replace_other_kinds();
  do {
    co_await put_differing();
    co_await small_.flush();
    co_await names_.flush();
    co_await tree_.finish();
  } while (!differing_.empty());
}

// What is skipped is not written, so nobody has asked for its second copy.
Task<void> note_if_on_one_half(Shell* shell, std::string path) {
  constexpr std::chrono::milliseconds kWithin{1000};
  wire::WaitRequest request;
  request.set_path(std::move(path));
  request.set_wait_ms(kWithin.count());
  request.set_only_for_whole_pairs(true);
  auto asking = shell->session.ask<wire::WaitReply>(wire::WAIT, request.SerializeAsString(), kWithin);
  if (const auto reply = co_await asking; !reply || !reply->done())
    shell->out.urgent_note(
        "note: unchanged files were not written again, and may be on one machine only; see WAIT");
}

Task<Status> PutTree::run(PutFolder top) {
  const std::string path = top.remote, local = top.local;
  in_tree_.set_id(top.id);
  tree_.source.emplace(shell_->env, local);
  if (options_.renames && top.id != 0 && !tree_.source->looks_empty()) {
    const FolderPair both{.local = local, .remote = path, .id = top.id};
    co_await follow_renames(&tree_, both, nullptr, unsettled_);
  }
  if (options_.dry_run && top.id == 0) tree_.would("make", path);
  const TreeEntry here{.kind = FileInfo::Kind::kFolder, .attributes = top.attributes};
  const TreeEntry there{.kind = FileInfo::Kind::kFolder, .attributes = top.there};
  if (top.id != 0 && difference(here, there) != Difference::kNone) {
    auto setting = set_attributes(top.local, path, top.attributes, top.there);
    co_await setting;
  }
  waiting_.push_back(std::move(top));
  std::unique_ptr<Portion> next;
  while (!tree_.stopped) {
    std::unique_ptr<Portion> portion = next ? std::move(next) : begin_next(kFoldersListedAtOnce);
    if (!portion) break;
    auto prepared = portion->preparing.join();
    co_await prepared;
    next = begin_next(folders_listed_next(portion->there));
    for (size_t i = 0; i < portion->folders.size() && !tree_.stopped; ++i) {
      if (portion->folders[i].local.empty()) continue;
      // What is asked for meanwhile leaves, and what has come is taken.
      co_await yield_now(shell_->env);
      auto putting = put_entries(std::move(portion->folders[i]), std::move(portion->there[i]));
      co_await putting;
    }
  }
  next.reset();
  co_await finish_all();
  check_disks(local);
  tree_.stop_for_away_pairs();
  co_await replace_folders();
  for (std::span<const Extras> left = extras_; !left.empty() && !tree_.stopped;) {
    const auto some = left.first(looked_at_together(left));
    left = left.subspan(some.size());
    co_await remove_extras(some);
  }
  co_await finish_all();
  tree_.stop_if_full();
  if (shell_->session.options().sync && tree_.unchanged > 0 && !tree_.stopped && !options_.dry_run)
    co_await note_if_on_one_half(shell_, path);
  co_return tree_.report(options_.replace ? "synced" : "put", path);
}

}  // namespace

Task<Status> put_tree(Shell* shell, std::string local, std::string path, SyncOptions options) {
  if (local.empty()) co_return fail(Code::kInvalid, "a local folder's name cannot be empty");
  // Behind links; what stands in front of "/." can only be a folder.
  auto looked = shell->env.disk.info(join_local(local, "."));
  if (!looked && looked.error().code == Code::kNotFound)
    co_return fail(Code::kNotFound, printable(local) + ": no such local folder");
  if (!looked && looked.error().code == Code::kNotFolder) {
    co_return fail(Code::kNotFolder, printable(local) + " is no folder here; use PUT without -r");
  }
  CO_ASSIGN_OR_RETURN(FileInfo info, std::move(looked));
  PutFolder top{.local = local, .remote = path, .attributes = info.attributes(), .top = true};
  auto looking = shell->session.look_up(path, true, /*behind_own=*/true);
  auto location = co_await looking;
  if (!location && location.error().code != Code::kNotFound)
    co_return std::unexpected(std::move(location).error());
  if (!location && options.dry_run && co_await shell->session.look_up(path, false))
    co_return fail(Code::kExists, printable(path) + " is a link that leads nowhere, not a folder");
  // A name without a content makes way when the folder is made, unless somebody is writing it.
  if (location && location->pending()) location = fail(Code::kNotFound, "");
  if (location && location->kind() != wire::KIND_FOLDER) {
    co_return fail(Code::kNotFolder, printable(path) + " is a " + std::string(kind_name(location->kind())) +
                                         " in the store, not a folder");
  }
  // What was written by now counts as there.
  Settled settled;
  if (location) {
    auto is_any = [](const Settled& now) { return now.of != Settled::kNoneNow; };
    CO_ASSIGN_OR_RETURN(settled, co_await settle_until(shell, is_any));
    if (!is_any(settled))
      co_return fail(
          Code::kUnavailable,
          "no server takes writes now, or can tell of its last ones; nothing was changed, see STATUS");
  }
  if (location) top.id = location->file_id();
  if (location && path != "/") {
    top.there = attributes_of(location->name());
    top.attributes = LocalDisks(shell->env).traits_of(local).completed(info, top.there).attributes();
  }
  PutTree putting(shell, path, options, std::move(settled));
  auto running = putting.run(std::move(top));
  co_return co_await running;
}

}  // namespace understudy::client
