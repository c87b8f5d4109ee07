// GET -r: a tree of the store onto the local disk.
//
// Others may write to the folder that it goes to, and may have prepared it. So every step starts from an open
// folder, takes a single name and follows no link: what stands in the way is replaced, at every level.
#include "client/commands/listing.h"
#include "client/commands/local_tree.h"
#include "client/files/quick_check.h"

namespace understudy::client {
namespace {

constexpr uint32_t kPage = 1000;

// Each holds a file open, and its first MiB is asked for at once.
uint64_t weight_of_download(uint64_t size_bytes) {
  return std::clamp<uint64_t>(size_bytes >> 16, 4, Tree::kLarge);
}

// A local folder that is being filled. Whatever works in it holds it, its subfolders too; when all have let
// go it gets its mode and time, which making something in it would touch, or be forbidden by.
struct Place {
  Place(Tree* tree, std::shared_ptr<Place> above, std::shared_ptr<Folder> opened, std::string local,
        std::string remote, Attributes wanted)
      : tree(tree),
        is_top(!above),
        above(std::move(above)),
        folder(std::move(opened)),
        local(std::move(local)),
        remote(std::move(remote)),
        attributes(std::move(wanted)) {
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
    auto set = folder->set_attributes(attributes);
    // Of a folder that was there for all, a disk's own say, the time is not the user's to set.
    if (!is_top || set || set.error().code != Code::kDenied) tree->check(local, set);
    // One by one: a tree may be deeper than destructors can call each other.
    for (auto next = std::move(above); next && next.use_count() == 1;) next = std::move(next->above);
  }

  Tree* tree;
  const bool is_top;
  std::shared_ptr<Place> above;
  std::shared_ptr<Folder> folder;
  std::string local;
  std::string remote;
  Attributes attributes;
};

// A folder that is yet to be entered.
struct Deeper {
  std::shared_ptr<Place> above;
  std::string name;
  Attributes attributes;
};

// OK if the error is that its name is gone from the store since it was listed. What was lost with a disk has
// its name still.
Task<Status> unless_vanished_there(Tree* tree, std::string remote, Status status) {
  if (status || status.error().code != Code::kNotFound) co_return status;
  auto looking = tree->shell->session.look_up(remote, false);
  auto there = co_await looking;
  if (there || there.error().code != Code::kNotFound) co_return status;
  tree->vanished(remote);
  co_return Status{};
}

// With --delete a folder makes way with all that is in it.
void remove_folder_in_the_way(Tree* tree, const Place& place, const std::string& name) {
  const auto info = place.folder->info(name);
  if (info && info->kind == FileInfo::Kind::kFolder)
    remove_local(tree, *place.folder, name, join_local(place.local, name));
}

Task<Status> get_file(Tree* tree, SyncOptions options, std::shared_ptr<Place> place, wire::Entry entry) {
  const std::string& name = entry.name();
  if (!options.remove) CO_RETURN_IF_ERROR(clear_the_way(*place->folder, name));
  CO_ASSIGN_OR_RETURN(auto sink, FileSink::create(tree->shell->env, place->folder, name));
  const std::string remote = join_remote(place->remote, name);
  auto downloading = download_listed(tree->shell, remote, from_wire(entry.announced()), sink.get());
  auto downloaded = co_await downloading;
  // As far as the name node knows it has no content yet; its server knows better.
  if (!downloaded && entry.pending() && downloaded.error().code == Code::kNotFound) co_return Status{};
  if (!downloaded) {
    auto looking = unless_vanished_there(tree, remote, std::unexpected(std::move(downloaded).error()));
    co_return co_await looking;
  }
  // The listed version may be a checkpoint, whose own time is not that of the content.
  auto& modified = downloaded->attributes.modified;
  if (downloaded->version == from_wire(entry.announced()) && entry.has_mode() && modified &&
      modified->us != entry.modified_us())
    modified = attributes_of(entry).modified;
  if (options.remove) remove_folder_in_the_way(tree, *place, name);
  CO_RETURN_IF_ERROR(sink->finish(downloaded->attributes));
  tree->moved(downloaded->size_bytes);
  co_return Status{};
}

// Whether the store's file is here already: then it does not travel again.
bool is_here(Folder& folder, const wire::Entry& entry) {
  if (entry.pending() || !entry.has_mode())
    return false;  // Without a mode its size and time may be an older version's.
  TreeEntry wanted{
      .kind = FileInfo::Kind::kFile, .size_bytes = entry.size_bytes(), .attributes = attributes_of(entry)};
  *wanted.attributes.mode &= kModeTaken;
  auto here = folder.info(entry.name());
  return here && difference(wanted, entry_of(*here)) == Difference::kNone;
}

Task<Status> get_if_other(Tree* tree, SyncOptions options, std::shared_ptr<Place> place, wire::Entry entry) {
  const std::string& name = entry.name();
  auto here = place->folder->info(name);
  if (here && here->kind == FileInfo::Kind::kFile) {
    std::string remote = join_remote(place->remote, name);
    auto comparing = options.checksum ? same_content(tree->shell, join_local(place->local, name), remote,
                                                     from_wire(entry.announced()), kModeTaken)
                                      : same_on_server(tree->shell, *here, remote, kModeTaken);
    auto same = co_await comparing;
    if (same && *same) {
      tree->unchanged_file(here->size_bytes);
      co_return Status{};
    }
  }
  auto getting = get_file(tree, options, place, entry);
  co_return co_await getting;
}

Status get_link(Tree* tree, Folder& folder, const wire::Entry& entry) {
  RETURN_IF_ERROR(clear_the_way(folder, entry.name()));
  const std::string temporary = temporary_name(tree->shell->env);
  RETURN_IF_ERROR(folder.make_link(entry.link_target(), temporary));
  Status done;
  if (auto time = attributes_of(entry).modified) done = folder.set_link_time(temporary, *time);
  if (done) done = folder.rename(temporary, entry.name());
  if (!done) {
    static_cast<void>(folder.remove(temporary));
    return done;
  }
  ++tree->links;
  return {};
}

// `settled`: what the name node says of files is of their newest versions.
Task<Status> get_entries(Tree* tree, SyncOptions options, bool settled, std::shared_ptr<Place> place,
                         std::vector<Deeper>* deeper) {
  wire::ListFolderRequest request;
  request.set_path(place->remote);
  request.set_limit(kPage);
  for (bool more = true; more && !tree->stopped;) {
    auto asking =
        tree->shell->session.ask<wire::EntriesReply>(wire::LIST_FOLDER, request.SerializeAsString());
    CO_ASSIGN_OR_RETURN(wire::EntriesReply page, co_await asking);
    if (request.after().empty()) ++tree->folders;
    for (const wire::Entry& entry : page.entries()) {
      const std::string& name = entry.name();
      const std::string local = join_local(place->local, name);
      // Nobody's name leads out of the folder, whatever the name node says.
      if (auto valid = check_name(name); !valid) {
        tree->check(join_remote(place->remote, name), valid);
      } else if (entry.kind() == wire::KIND_FOLDER) {
        deeper->push_back({place, name, attributes_of(entry)});
      } else if (entry.kind() == wire::KIND_LINK) {
        if (options.remove) remove_folder_in_the_way(tree, *place, name);
        tree->check(local, get_link(tree, *place->folder, entry));
      } else if (settled && !options.checksum && is_here(*place->folder, entry)) {
        tree->unchanged_file(entry.size_bytes());
      } else {
        // Without a mode the name node does not know the content's size and time for sure.
        const bool ask = options.checksum || !entry.has_mode();
        auto spawning = tree->spawn(
            local, ask ? get_if_other(tree, options, place, entry) : get_file(tree, options, place, entry),
            weight_of_download(entry.size_bytes()));
        co_await spawning;
      }
    }
    more = page.more();
    request.set_after(page.next_after());
  }
  co_return Status{};
}

// The folder of that name, made if it is missing; anything else there makes way.
Result<std::unique_ptr<Folder>> enter(Folder& above, const std::string& name) {
  auto open = above.open_folder(name);
  if (open || (open.error().code != Code::kNotFound && open.error().code != Code::kNotFolder)) return open;
  if (open.error().code == Code::kNotFolder) RETURN_IF_ERROR(above.remove(name));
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
    auto folder = enter(*next.above->folder, next.name);
    if (folder) {
      return std::make_shared<Place>(tree, std::move(next.above), *std::move(folder), std::move(local),
                                     std::move(remote), next.attributes);
    }
    tree->check(local, std::unexpected(std::move(folder).error()));
  }
  return nullptr;
}

Task<void> get_folders(Tree* tree, SyncOptions options, bool settled, std::shared_ptr<Place> place) {
  std::vector<Deeper> deeper;
  while (place && !tree->stopped) {
    auto getting = get_entries(tree, options, settled, place, &deeper);
    Status got = co_await getting;
    auto looking = unless_vanished_there(tree, place->remote, std::move(got));
    tree->check(place->remote, co_await looking);
    place = next_place(tree, &deeper);
  }
}

}  // namespace

Task<void> get_into(Tree* tree, SyncOptions options, FolderPair top, std::shared_ptr<Folder> target) {
  auto settling = settle(&tree->shell->session);
  auto settled = co_await settling;
  if (top.remote == "/") top.attributes = {};  // The root has none.
  auto getting = get_folders(
      tree, options, settled && *settled,
      std::make_shared<Place>(tree, nullptr, std::move(target), top.local, top.remote, top.attributes));
  co_await getting;
  auto finishing = tree->finish();
  co_await finishing;
  if (tree->gone == 0) co_return;
  auto again = tree->shell->session.look_up(top.remote, true);
  if (auto there = co_await again; !there) tree->check(top.remote, std::unexpected(std::move(there).error()));
}

Task<Status> get_tree(Shell* shell, std::string path, std::string local, SyncOptions options) {
  auto looking = shell->session.look_up(path, true);
  CO_ASSIGN_OR_RETURN(wire::Location location, co_await looking);
  if (location.kind() != wire::KIND_FOLDER) {
    co_return fail(Code::kNotFolder, printable(path) + " is no folder; use GET without -r");
  }
  CO_ASSIGN_OR_RETURN(auto target, open_target(shell->env, local, /*make=*/true));
  Tree tree(shell, "GET -r " + printable(path));
  auto getting = get_into(&tree, options, {local, path, attributes_of(location.name())}, std::move(target));
  co_await getting;
  co_return tree.report("got", path);
}

}  // namespace understudy::client
