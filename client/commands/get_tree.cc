// GET -r: a tree of the store onto the local disk.
//
// Others may write to the folder that it goes to, and may have prepared it. So every step starts from an open
// folder, takes a single name and follows no link: what stands in the way is replaced, at every level.
#include "client/commands/folders_ahead.h"
#include "client/commands/last_copies.h"
#include "client/commands/local_tree.h"
#include "client/files/file_sink.h"
#include "client/files/namesakes.h"
#include "client/files/quick_check.h"

namespace understudy::client {
namespace {

bool is_here(Folder& folder, const std::string& name, const TreeEntry& wanted) {
  const auto here = folder.info(name);
  return here && difference(wanted, entry_of(*here)) == Difference::kNone;
}

struct OpenPlaces {
  size_t count = 0;
  Notifier closed;
};

// A local folder that is being filled. Whatever works in it holds it, its subfolders too; when all have let
// go it gets its mode and time, which making something in it would touch, or be forbidden by.
struct Place {
  Place(Tree* tree, std::shared_ptr<Place> above, std::shared_ptr<Folder> opened, std::string local,
        std::string remote, Attributes wanted)
      : tree(tree),
        depth(above ? above->depth + 1 : 0),
        open(above ? above->open : std::make_shared<OpenPlaces>(0, Notifier(tree->shell->env.executor))),
        above(std::move(above)),
        folder(std::move(opened)),
        local(std::move(local)),
        remote(std::move(remote)),
        attributes(std::move(wanted)),
        traits(tree->disks.traits_of(*folder, /*to_fill=*/true)) {
    ++open->count;
    if (!traits.modes) {
      attributes.mode.reset();
      return;
    }
    if (attributes.mode) *attributes.mode &= kFolderModeTaken;
    auto before = folder->info(".");
    if (!before) return;
    // Its owner may fill it, whatever its mode says. Who will be kept out is kept out before anything is in
    // it.
    const uint32_t closed = 0077 & ~attributes.mode.value_or(0077);
    const uint32_t meanwhile = (before->mode | 0700) & ~closed;
    if (meanwhile == before->mode) return;
    if (folder->set_attributes({meanwhile, {}}) && !attributes.mode) attributes.mode = before->mode;
  }
  Place(const Place&) = delete;
  ~Place() {
    --open->count;
    open->closed.notify_all();
    // A mirror that is up to date is not written to.
    const auto now = folder->info(".");
    auto set = now && now->attributes() == attributes ? Status() : folder->set_attributes(attributes);
    if (!set && is_here(*folder, ".", {.kind = FileInfo::Kind::kFolder, .attributes = attributes})) set = {};
    // Of a folder that was there for all, a disk's own say, the time is not the user's to set.
    if (depth > 0 || set || set.error().code != Code::kDenied) tree->check_harmless(local, set);
    // One by one: a tree may be deeper than destructors can call each other.
    for (auto next = std::move(above); next && next.use_count() == 1;) next = std::move(next->above);
  }

  Tree* tree;
  const size_t depth;
  std::shared_ptr<OpenPlaces> open;
  std::shared_ptr<Place> above;
  std::shared_ptr<Folder> folder;
  std::string local;
  std::string remote;
  Attributes attributes;
  const DiskTraits traits;
};

// A folder that is yet to be entered.
struct Deeper {
  std::shared_ptr<Place> above;
  std::string name;
  Attributes attributes;
};

// Whatever the file has at the moment, also while somebody writes it.
class OpenSource : public Source {
 public:
  explicit OpenSource(std::unique_ptr<File> file) : file_(std::move(file)) {}
  Task<Result<Bytes>> read(uint64_t offset, uint32_t size) override {
    co_return co_await file_->read(offset, size);
  }
  uint64_t hole_at(uint64_t offset) const override {
    const auto* local = dynamic_cast<const LocalFile*>(file_.get());
    return local == nullptr ? 0 : local->hole_at(offset);
  }

 private:
  std::unique_ptr<File> file_;
};

// Makes its file when the first bytes are here: far more are asked for than may be open.
class LateSink : public Sink {
 public:
  LateSink(Place* place, std::string name, const Result<FileInfo>& before)
      : place_(place),
        name_(std::move(name)),
        replaced_size_(before && before->kind == FileInfo::Kind::kFile ? before->size_bytes : 0) {}
  Task<Result<FileSink*>> file() {
    if (file_) co_return file_.get();
    turn_.reset();
    co_await place_->tree->open_files.acquire(1);
    turn_.emplace(&place_->tree->open_files);
    auto making =
        FileSink::create(place_->tree->shell->env, &place_->tree->local_calls, place_->folder, name_);
    CO_ASSIGN_OR_RETURN(file_, co_await making);
    co_return file_.get();
  }
  Task<Status> write(Bytes bytes) override {
    CO_ASSIGN_OR_RETURN(auto* to, co_await file());
    co_return co_await to->write(std::move(bytes));
  }
  Task<Status> write_zeros(uint64_t size) override {
    CO_ASSIGN_OR_RETURN(auto* to, co_await file());
    co_return co_await to->write_zeros(size);
  }
  Status restart() override { return file_ ? file_->restart() : Status{}; }
  std::optional<HashKey> hash_key() const override { return place_->tree->hash_key(); }
  uint64_t replaced_size() override { return replaced_size_; }
  Task<Source*> replaced() override {
    if (replaced_ || !co_await file()) co_return replaced_.get();
    if (auto opened = place_->folder->open_file(name_))
      replaced_ = std::make_unique<OpenSource>(*std::move(opened));
    co_return replaced_.get();
  }

 private:
  Place* place_;
  std::string name_;
  uint64_t replaced_size_;
  std::optional<SemaphoreTurn> turn_;
  std::unique_ptr<FileSink> file_;
  std::unique_ptr<Source> replaced_;
};

// OK if the error is that what was `listed` is gone from the store, whether or not another has its name by
// now. What was lost with a disk has its name still.
Task<Status> unless_vanished_there(Tree* tree, std::string remote, uint64_t listed, Status status) {
  if (status || status.error().code != Code::kNotFound) co_return status;
  auto looking = tree->shell->session.look_up(remote, false);
  auto there = co_await looking;
  if (there ? there->file_id() == listed : there.error().code != Code::kNotFound) co_return status;
  tree->vanished(remote);
  co_return Status{};
}

Status replaced(const std::string& remote) {
  return fail(Code::kConflict,
              printable(remote) + ": was replaced in the store meanwhile; run the command again");
}

Status saved_here() {
  return fail(Code::kConflict,
              "was changed here while the store's file came, and is kept; another run replaces it");
}

bool is_folder(const Result<FileInfo>& here) { return here && here->kind == FileInfo::Kind::kFolder; }

// With --delete a folder makes way with all that is in it.
void remove_folder_in_the_way(Tree* tree, const Place& place, const std::string& name) {
  if (is_folder(place.folder->info(name))) remove_local(tree, *place.folder, place.local, {name});
}

ListedFile listed_file(const wire::Entry& entry) {
  return {from_wire(entry.announced()), entry.pair(), FileId{entry.object_id()}, entry.size_bytes()};
}

FileOnBothSides both_sides(const Place& place, const wire::Entry& entry, bool lost) {
  const auto here = place.folder->info(entry.name());
  return {.local = join_local(place.local, entry.name()),
          .remote = join_remote(place.remote, entry.name()),
          .pair = entry.pair(),
          .here = here ? std::optional(*here) : std::nullopt,
          .listed = from_wire(entry.announced()),
          .newest = {.size_bytes = entry.size_bytes(), .attributes = attributes_of(entry)},
          .lost = lost};
}

// Refuses a file that is neither as `before`, nor what has come, which another run may have brought too.
FileSink::MayReplace unless_saved_since(DiskTraits traits, Result<FileInfo> before, TreeEntry come) {
  return [traits, before = std::move(before), come = std::move(come)](const FileInfo& now) {
    const auto is_like = [&](const TreeEntry& other) {
      const Difference differs = difference(other, entry_of(traits.completed(now, other.attributes)));
      return differs == Difference::kNone || differs == Difference::kAttributes;
    };
    return is_like(come) || (before && is_like(entry_of(*before))) ? Status() : saved_here();
  };
}

// False: the file has to be replaced for that.
bool set_in_place(const Place& place, const std::string& name, Attributes attributes) {
  if (attributes.mode) *attributes.mode &= kModeTaken;
  // Its other names may be outside the tree.
  const auto file = place.folder->open_file(name);
  return file && !(*file)->has_other_names() && (*file)->set_attributes(attributes);
}

// `lost`: by the listing, its newest version is. `before`: the local file that it is to replace.
Task<Status> get_file(Tree* tree, SyncOptions options, std::shared_ptr<Place> place, wire::Entry entry,
                      bool lost, Result<FileInfo> before) {
  const std::string& name = entry.name();
  if (!options.remove && is_folder(before)) CO_RETURN_IF_ERROR(clear_the_way(*place->folder, name));
  LateSink sink(place.get(), name, before);
  const std::string remote = join_remote(place->remote, name);
  auto downloading = download_listed(tree->shell, remote, listed_file(entry), &sink);
  auto downloaded = co_await downloading;
  // As far as the name node knows it has no content yet; its server knows better.
  if (!downloaded && entry.pending() && downloaded.error().code == Code::kNotFound) {
    if (place->folder->info(name)) tell_if_never_announced(tree, remote, entry.pair());
    co_return Status{};
  }
  if (!downloaded) {
    auto looking = unless_vanished_there(tree, remote, entry.object_id(),
                                         std::unexpected(std::move(downloaded).error()));
    co_return co_await looking;
  }
  // Each file numbers its versions by itself.
  const bool is_another = number(downloaded->file) != entry.object_id();
  const Version listed = is_another ? Version{} : from_wire(entry.announced());
  tree->met_others |= is_another;
  if (lost || lacks_listed(*downloaded, listed) || tree->doubts.has(entry.pair())) {
    FileOnBothSides both = both_sides(*place, entry, lost);
    both.listed = listed;
    const bool stays = co_await local_file_stays(tree, both, &*downloaded);
    if (stays && both.here) {
      tree->unchanged_file(both.here->size_bytes);
      co_return Status{};
    }
  }
  // The listed version may be a checkpoint, whose own time is not that of the content.
  auto& modified = downloaded->attributes.modified;
  if (downloaded->version == listed && entry.has_mode() && modified && modified->us != entry.modified_us())
    modified = attributes_of(entry).modified;
  CO_ASSIGN_OR_RETURN(auto* file, co_await sink.file());
  auto may_replace = unless_saved_since(
      place->traits, before, {FileInfo::Kind::kFile, downloaded->size_bytes, downloaded->attributes, {}});
  // Some file systems flush whatever takes another file's place.
  if (downloaded->same_as_replaced) {
    const auto now = place->folder->info(name);
    if (now && now->kind == FileInfo::Kind::kFile) CO_RETURN_IF_ERROR(may_replace(*now));
    if (set_in_place(*place, name, downloaded->attributes)) {
      tree->moved(downloaded->size_bytes);
      co_return Status{};
    }
  }
  if (options.remove && is_folder(before)) remove_folder_in_the_way(tree, *place, name);
  auto finishing = file->finish(downloaded->attributes, std::move(may_replace));
  const Status finished = co_await finishing;
  if (!file->is_in_place()) co_return finished;
  tree->check_harmless(join_local(place->local, name), finished);
  // With --delete a folder is counted where it is removed.
  if (before && before->kind != FileInfo::Kind::kFile && !(options.remove && is_folder(before)))
    ++tree->removed;
  tree->moved(downloaded->size_bytes);
  co_return Status{};
}

// False: the store's file has to travel. Else it is here already, gets its mode if need be, and is counted.
bool keep_local(Tree* tree, const Place& place, const wire::Entry& entry, const Result<FileInfo>& here) {
  if (entry.pending() || !entry.has_mode())
    return false;  // Without a mode its size and time may be an older version's.
  TreeEntry wanted{
      .kind = FileInfo::Kind::kFile, .size_bytes = entry.size_bytes(), .attributes = attributes_of(entry)};
  *wanted.attributes.mode &= kModeTaken;
  if (!here) return false;
  const Difference differs = difference(wanted, entry_of(place.traits.completed(*here, wanted.attributes)));
  if (differs == Difference::kNone) tree->unchanged_file(entry.size_bytes());
  if (differs != Difference::kAttributes) return differs == Difference::kNone;
  if (!set_in_place(place, entry.name(), {wanted.attributes.mode, {}})) return false;
  tree->moved(entry.size_bytes());
  return true;
}

Task<Status> get_if_other(Tree* tree, SyncOptions options, std::shared_ptr<Place> place, wire::Entry entry,
                          bool lost) {
  const std::string& name = entry.name();
  auto here = place->folder->info(name);
  if (here && here->kind == FileInfo::Kind::kFile) {
    std::string remote = join_remote(place->remote, name);
    auto comparing = options.checksum ? same_content(tree, join_local(place->local, name), remote,
                                                     listed_file(entry), place->traits.mode_bits(kModeTaken))
                                      : same_on_server(tree->shell, *here, place->traits, remote, kModeTaken,
                                                       listed_file(entry).version);
    auto same = co_await comparing;
    if (!same && same.error().code == Code::kUnavailable) co_return std::unexpected(std::move(same).error());
    if (same && *same) {
      tree->unchanged_file(here->size_bytes);
      co_return Status{};
    }
  }
  auto getting = get_file(tree, options, place, entry, lost, std::move(here));
  co_return co_await getting;
}

Status get_link(Tree* tree, Folder& folder, const wire::Entry& entry) {
  if (is_here(folder, entry.name(), {FileInfo::Kind::kLink, 0, attributes_of(entry), entry.link_target()})) {
    ++tree->links;
    return {};
  }
  const auto before = folder.info(entry.name());
  RETURN_IF_ERROR(clear_the_way(folder, entry.name()));
  const std::string temporary = temporary_name(tree->shell->env);
  Status done = folder.make_link(entry.link_target(), temporary);
  if (!done) return by_final_name(std::move(done).error(), temporary, entry.name());
  if (auto time = attributes_of(entry).modified) done = folder.set_link_time(temporary, *time);
  if (done) done = folder.rename(temporary, folder, entry.name());
  if (!done) {
    static_cast<void>(folder.remove(temporary));
    return by_final_name(std::move(done).error(), temporary, entry.name());
  }
  if (before && before->kind != FileInfo::Kind::kLink) ++tree->removed;
  ++tree->links;
  return {};
}

// Its listing may be old by now, and a folder is not to make way for what is no more.
Task<Status> get_link_over_folder(Tree* tree, std::shared_ptr<Place> place, wire::Entry entry) {
  const std::string remote = join_remote(place->remote, entry.name());
  auto now = co_await tree->shell->session.look_up(remote, false);
  if (!now)
    co_return co_await unless_vanished_there(tree, remote, entry.object_id(),
                                             std::unexpected(std::move(now).error()));
  if (now->kind() != wire::KIND_LINK) co_return replaced(remote);
  remove_folder_in_the_way(tree, *place, entry.name());
  co_return get_link(tree, *place->folder, entry);
}

// Of a folder that the name node does not find.
Task<Status> why_gone(Tree* tree, std::string remote) {
  auto now = co_await tree->shell->session.look_up(remote, true);
  if (now) co_return replaced(remote);
  if (now.error().code != Code::kNotFound) co_return std::unexpected(std::move(now).error());
  tree->vanished(remote);
  co_return Status{};
}

// Of a file whose pair had no acting primary when others had. Its other half may answer all the same.
Task<Status> unless_pair_is_away(Tree* tree, std::string pair, Task<Status> getting) {
  if (tree->away.leaves_out(pair)) co_return Status{};
  Status got = co_await getting;
  if (got || !nobody_answered(got.error())) co_return got;
  tree->away.give_up(pair);
  tree->away.leaves_out(pair);
  co_return Status{};
}

Task<Status> get_entries(Tree* tree, SyncOptions options, const Settled* settled,
                         std::shared_ptr<Place> place, FoldersAhead* ahead, std::vector<Deeper>* deeper) {
  Namesakes namesakes(tree->shell->env, place->folder.get(), place->traits, /*may_try=*/true);
  for (bool more = true, first = true; more && !tree->stopped; first = false) {
    CO_ASSIGN_OR_RETURN(const FolderPage page, co_await ahead->next_page(place->remote));
    if (page.gone()) co_return co_await why_gone(tree, place->remote);
    if (first) ++tree->folders;
    std::vector<std::string_view> names;
    for (const wire::Entry& entry : page.entries()) names.emplace_back(entry.name());
    const auto without_place = namesakes.without_place(names);
    for (uint32_t at = 0; const wire::Entry& entry : page.entries()) {
      if (tree->stopped) break;
      const bool lost = std::ranges::binary_search(page.lost(), at++);
      const std::string& name = entry.name();
      const std::string local = join_local(place->local, name);
      // Nobody's name leads out of the folder, whatever the name node says.
      if (auto valid = check_name(name); !valid) {
        tree->check(join_remote(place->remote, name), valid);
      } else if (const auto why = without_place.find(name); why != without_place.end()) {
        tree->check(local, taken_for(why->second));
      } else if (tree->saved_meanwhile.contains(local)) {
        tree->check(local, saved_here());
      } else if (entry.kind() == wire::KIND_LINK && !place->traits.links) {
        tree->check_harmless(local, no_links());
      } else if (entry.kind() == wire::KIND_FOLDER) {
        deeper->push_back({place, name, attributes_of(entry)});
      } else if (const auto here = place->folder->info(name); options.spare_folders && is_folder(here)) {
        tree->folders_spared.push_back(local);
      } else if (entry.kind() == wire::KIND_LINK && options.remove && is_folder(here)) {
        co_await tree->spawn_read(local, get_link_over_folder(tree, place, entry), 0);
      } else if (entry.kind() == wire::KIND_LINK) {
        tree->check(local, get_link(tree, *place->folder, entry));
      } else if (!settled->covers(entry.pair()) || (options.checksum && !options.compared) ||
                 !keep_local(tree, *place, entry, here)) {
        // Without a mode the name node does not know the content's size and time for sure.
        const bool ask = options.checksum || !entry.has_mode();
        auto getting = ask ? get_if_other(tree, options, place, entry, lost)
                           : get_file(tree, options, place, entry, lost, here);
        if (settled->but.contains(entry.pair()))
          getting = unless_pair_is_away(tree, entry.pair(), std::move(getting));
        auto spawning = tree->spawn_read(local, std::move(getting), entry.size_bytes());
        co_await spawning;
      } else if (lost) {
        auto telling = tell_if_last_copy(tree, both_sides(*place, entry, lost));
        co_await tree->spawn_read(local, std::move(telling), 0);
      }
    }
    more = page.more();
  }
  co_return Status{};
}

// The folder of that name, made if it is missing; anything else there makes way.
Result<std::unique_ptr<Folder>> enter(Tree* tree, Folder& above, const std::string& name) {
  auto open = above.open_folder(name);
  if (open || (open.error().code != Code::kNotFound && open.error().code != Code::kNotFolder)) return open;
  if (open.error().code == Code::kNotFolder) {
    RETURN_IF_ERROR(above.remove(name));
    ++tree->removed;
  }
  if (auto made = above.make_folder(name); !made && made.error().code != Code::kExists)
    return std::unexpected(std::move(made).error());
  return above.open_folder(name);
}

// The last one first, so that beside the one at work only those above it are open.
std::shared_ptr<Place> next_place(Tree* tree, std::vector<Deeper>* deeper) {
  while (!deeper->empty()) {
    Deeper next = std::move(deeper->back());
    deeper->pop_back();
    std::string local = join_local(next.above->local, next.name);
    std::string remote = join_remote(next.above->remote, next.name);
    auto folder = enter(tree, *next.above->folder, next.name);
    if (folder) {
      return std::make_shared<Place>(tree, std::move(next.above), *std::move(folder), std::move(local),
                                     std::move(remote), next.attributes);
    }
    tree->check(local, std::unexpected(std::move(folder).error()));
  }
  return nullptr;
}

Task<void> get_folders(Tree* tree, SyncOptions options, Settled settled, std::shared_ptr<Place> place,
                       uint64_t id) {
  FoldersAhead ahead(&tree->shell->session, place->remote, id);
  std::vector<Deeper> deeper;
  // So many may be open beside those above the one at work.
  const size_t places_max = Tree::open_max(tree->shell->env) * 5 / 2;
  while (place && !tree->stopped) {
    tree->check(place->remote, co_await get_entries(tree, options, &settled, place, &ahead, &deeper));
    // What is asked for meanwhile leaves, and what has come is taken.
    co_await yield_now(tree->shell->env);
    while (place->open->count > place->depth + places_max) co_await place->open->closed.wait();
    place = next_place(tree, &deeper);
  }
}

}  // namespace

Task<void> get_into(Tree* tree, SyncOptions options, FolderPair top, std::shared_ptr<Folder> target) {
  auto settling = settle(&tree->shell->session, /*waits=*/!tree->has_settled);
  auto settled = co_await settling;
  if (settled) tree->doubts = settled->doubts;
  if (const std::string half = tree->doubts.who_knows_more_names(); !half.empty())
    tree->shell->out.urgent_note("note: files may be missing or older: " + printable(half) +
                                 " has not come since the name node was restored or rebuilt");
  if (top.remote == "/") top.attributes = {};  // The root has none.
  auto getting = get_folders(
      tree, options, settled.value_or(Settled()),
      std::make_shared<Place>(tree, nullptr, std::move(target), top.local, top.remote, top.attributes),
      top.id);
  co_await getting;
  auto finishing = tree->finish();
  co_await finishing;
  tree->stop_for_away_pairs();
  Result<bool> moved = false;
  if (!tree->stopped)
    moved = co_await was_moved_in(&tree->shell->session, top.id, settled.value_or(Settled()));
  tree->rearranged = moved.value_or(true);
  if (tree->rearranged)
    tree->shell->out.urgent_note("note: something in " + printable_whole(top.remote) +
                                 " may have been moved meanwhile, and be missing here; run this again");
  const bool missed_some = tree->gone > 0 || tree->met_others;
  if (!missed_some && !moved.value_or(false)) co_return;
  auto again = tree->shell->session.look_up(top.remote, true);
  auto there = co_await again;
  if (!there && missed_some)
    tree->check(top.remote, std::unexpected(std::move(there).error()));
  else if (there && there->file_id() != top.id)
    tree->check(top.remote, replaced(top.remote));
}

Task<Status> get_tree(Shell* shell, std::string path, std::string local, SyncOptions options) {
  auto looking = shell->session.look_up(path, true);
  CO_ASSIGN_OR_RETURN(wire::Location location, co_await looking);
  if (location.kind() != wire::KIND_FOLDER) {
    co_return fail(Code::kNotFolder, printable(path) + " is no folder; use GET without -r");
  }
  CO_ASSIGN_OR_RETURN(auto target, open_target(shell->env, local, /*make=*/true));
  Tree tree(shell, "GET -r " + printable(path));
  FolderPair top = top_to_fetch(&tree, location, path, local, target.get());
  auto getting = get_into(&tree, options, std::move(top), std::move(target));
  co_await getting;
  co_return tree.report("got", path);
}

}  // namespace understudy::client
