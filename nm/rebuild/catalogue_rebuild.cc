#include "nm/rebuild/catalogue_rebuild.h"

#include <fmt/format.h>

#include <algorithm>
#include <set>
#include <tuple>
#include <unordered_map>
#include <utility>

#include "common/base/path.h"
#include "common/env/env_util.h"
#include "nm/catalogue/catalogue.h"
#include "nm/catalogue/recovered_name.h"
#include "nm/catalogue/tree_lists.h"
#include "nm/rebuild/seen_object.h"
#include "nm/servers/server_calls.h"

namespace understudy {
namespace {

constexpr std::string_view kBackupEnding = "_backup";
constexpr int kInTransaction = 10'000;
constexpr uint32_t kScratchCacheKib = 64 << 10;  // Some 200,000 files; more go to the disk,
constexpr uint64_t kRoomToSpill = 1 << 30;       // if so much is free there,
constexpr uint64_t kCataloguesToSpill = 4;       // and so many times the catalogue.

constexpr const char* kScratchSchema = R"sql(
CREATE TABLE seen(id INTEGER, server TEXT, content BLOB, PRIMARY KEY(id, server)) WITHOUT ROWID;
CREATE TABLE placed(id INTEGER PRIMARY KEY, meta_version INTEGER, folder INTEGER, name TEXT);
CREATE TABLE renamed_deleted(id INTEGER PRIMARY KEY, meta_version INTEGER, name BLOB);
CREATE TABLE came(id INTEGER PRIMARY KEY, folder INTEGER, removed_at INTEGER);
CREATE TABLE in_tree(id INTEGER PRIMARY KEY);
CREATE TABLE old_copies(id INTEGER, server TEXT, epoch INTEGER, counter INTEGER, PRIMARY KEY(id, server)) WITHOUT ROWID;
)sql";

std::string home_of(const wire::RegisterRequest& request) {
  if (!request.backup_of().empty()) return request.backup_of();
  std::string_view name = request.server();
  return std::string(name.ends_with(kBackupEnding) ? name.substr(0, name.size() - kBackupEnding.size()) : name);
}

// No server knows how much is in a removed folder.
Status measure_removed(CatalogueStore& store) {
  auto rows = store.db().statement(
      "WITH RECURSIVE below(top, id, kind, size) AS (SELECT id, id, kind, 0 FROM nodes WHERE parent = ?1 AND kind = 2 UNION ALL "
      "SELECT b.top, n.id, n.kind, n.size_bytes FROM below b CROSS JOIN nodes n ON n.parent = b.id WHERE b.kind = 2 AND n.state != 3) "
      "SELECT top, sum(kind = 1), sum(kind = 2), sum(size) FROM below GROUP BY top ORDER BY top");
  rows.bind(number(kTrashFolder));
  while (true) {
    ASSIGN_OR_RETURN(bool found, rows.step());
    if (!found) return {};
    auto removed = store.removed_folder(FileId{rows.column_uint64(0)});
    if (!removed) continue;
    removed->size = {.files = rows.column_uint64(1), .folders = rows.column_uint64(2), .bytes = rows.column_uint64(3)};
    store.put_removed(*removed);
  }
}

}  // namespace

std::string RebuildSummary::to_string() const {
  if (onto) return words_of_copy();
  std::string text = fmt::format("{} files, {} folders; {} deleted files stay deleted", files, folders, deleted);
  if (found > 0) text += fmt::format("; under /lost+found, whose folder or name nobody knew: {}", found);
  text += words_of_users();
  if (renamed > 0) text += fmt::format("; renamed, because two had one name: {}", renamed);
  return text;
}

std::string RebuildSummary::words_of_users() const {
  const std::string text = taken == 0 ? "" : fmt::format("; names taken from removed users (what they owned belongs to admin): {}", taken);
  return users == 0 ? text : text + fmt::format("; users whose passwords are to be set (PASSWD): {} ({}{})", users, user_names, users > 10 ? ", ..." : "");
}

Result<std::unique_ptr<CatalogueRebuild>> CatalogueRebuild::begin(Env& env, std::string path, std::string scratch) {
  std::unique_ptr<CatalogueRebuild> rebuild(new CatalogueRebuild());
  auto id = fmt::format("{:016x}{:016x}", env.random.next(), env.random.next());
  ASSIGN_OR_RETURN(rebuild->store_, CatalogueStore::open(std::move(path), env.disk.sqlite_vfs(), id));
  // The last transaction has a job for each folder and server.
  RETURN_IF_ERROR(rebuild->store_->db().execute("PRAGMA cache_spill=ON"));
  rebuild->summary_.database_id = rebuild->store_->database_id();
  RETURN_IF_ERROR(rebuild->open_scratch(env, std::move(scratch)));
  return rebuild;
}

Status CatalogueRebuild::open_scratch(Env& env, std::string path) {
  ASSIGN_OR_RETURN(scratch_, SqliteDb::open(std::move(path), {.vfs = env.disk.sqlite_vfs(), .cache_kib_max = kScratchCacheKib}));
  RETURN_IF_ERROR(scratch_->execute(kScratchSchema));
  // On a disk that is short it all stays in memory: a server that comes late must not end a name node that runs.
  const auto space = env.disk.space(folder_of(store_->db().path()));
  const auto catalogue = env.disk.info(store_->db().path());
  if (space && catalogue && space->free_bytes >= std::max(kRoomToSpill, kCataloguesToSpill * catalogue->size_bytes))
    RETURN_IF_ERROR(scratch_->execute("PRAGMA cache_spill=ON"));
  return scratch_->begin();
}

CatalogueRebuild::~CatalogueRebuild() = default;

Status CatalogueRebuild::add_server(const wire::RegisterRequest& request, Bytes key) {
  const std::string name = printable(request.server());
  RETURN_IF_ERROR(check_name(request.server()));
  // One that has no version yet may have names, and a mark. It is never the one that acts.
  if (request.cluster_id().empty()) {
    return fail(Code::kInvalid, name + ": its data folder is empty: nothing can be rebuilt from it; start it when the "
                                       "catalogue is there again");
  }
  if (!cluster_id_.empty() && request.cluster_id() != cluster_id_) {
    return fail(Code::kConflict, fmt::format("{}: is of cluster {}, the others are of {}", name,
                                             printable(request.cluster_id()), cluster_id_));
  }
  const std::string home = home_of(request);
  for (const auto& [other, member] : members_) {
    if (other == request.server() || home_of(member.request) != home) continue;
    if ((home == other) == (home == request.server())) {
      return fail(Code::kConflict, fmt::format("{} and {} are both a backup of {}", name, other, home));
    }
  }
  cluster_id_ = request.cluster_id();
  greatest_ = std::max({greatest_, request.epoch(), request.epoch_seen()});
  Member& member = members_[request.server()];
  member.request = request;
  member.key = std::move(key);
  member.absent = false;
  return {};
}

Result<bool> CatalogueRebuild::forget_if_changed(const wire::RegisterRequest& request) {
  const wire::RegisterRequest& before = members_.at(request.server()).request;
  if (before.store_id() == request.store_id() && before.log_end_lsn() == request.log_end_lsn()) return false;
  RETURN_IF_ERROR(scratch_->statement("DELETE FROM seen WHERE server = ?1").bind_text(request.server()).run());
  return true;
}

Status CatalogueRebuild::add_absent(const std::string& name) {
  RETURN_IF_ERROR(check_name(name));
  Member& member = members_[name];
  member.absent = true;
  member.request.set_server(name);
  return {};
}

Status CatalogueRebuild::add_objects(const std::string& server, const wire::ListObjectsReply& page) {
  for (const auto& object : page.objects()) {
    greatest_ = std::max({greatest_, object.name().meta_version(), object.head().epoch()});
    saw_arriving_ = saw_arriving_ || object.arriving() != 0;
    greatest_object_ = std::max(greatest_object_, object.name().object_id() & kObjectCountMask);
    RETURN_IF_ERROR(scratch_->statement("INSERT OR REPLACE INTO seen VALUES(?1, ?2, ?3)")
                        .bind(object.name().object_id())
                        .bind_text(server)
                        .bind_blob(object.SerializeAsString())
                        .run());
  }
  return {};
}

Task<Result<RebuildSummary>> CatalogueRebuild::finish(int64_t now_us) {
  now_us_ = now_us;
  summary_.cluster_id = cluster_id_;
  auto& cluster = store_->cluster;
  cluster.path_size_max = kPathSizeMax;  // Nobody has measured them.
  CO_RETURN_IF_ERROR(store_->db().begin());
  if (summary_.onto) {
    store_->settle_places();
    merge_members();
  } else {
    cluster.cluster_id = cluster_id_;
    cluster.next_object = greatest_object_ + kRebuildMargin;
    choose_witness();
    make_members();
  }
  summary_.index = cluster.applied_index = first_index_after(greatest_, now_us);
  take_people();
  cluster.time_us = std::max(cluster.time_us, now_us);
  CO_RETURN_IF_ERROR(summary_.onto ? merge_objects() : for_each_object(true, [this](const auto& all) { insert_object(all); }));
  keep_arrivals();
  settle_folders();
  CO_RETURN_IF_ERROR(keep_unseen_from_trash());
  retell_names();
  CO_RETURN_IF_ERROR(rename_deleted());
  take_deleted_from_removed();
  CO_RETURN_IF_ERROR(measure_removed(*store_));
  stamp_absent();
  settle_lists();
  people_are_known_from_now();
  take_keys();
  settle_losses();
  if (summary_.onto) end_copy();
  tell_all_names();
  summary_.files = cluster.files;
  summary_.folders = cluster.folders;
  if (!summary_.onto) tell_event("rebuilt", "the catalogue was rebuilt from what storage servers keep of names: " + summary_.to_string());
  if (summary_.onto) tell_event("restored", summary_.to_string());
  store_->write_back();
  if (store_->error()) co_return std::unexpected(*store_->error());
  // A disk that was full or failed has taken the scratch's transaction along, and every statement since says so.
  CO_RETURN_IF_ERROR(scratch_->execute("SELECT 1"));
  CO_RETURN_IF_ERROR(store_->commit());
  CO_RETURN_IF_ERROR(store_->db().checkpoint_here());
  co_return summary_;
}

// The clock may be behind that of the log that was lost.
void CatalogueRebuild::stamp_absent() {
  int64_t latest_us = store_->cluster.time_us;
  for (const DeletedFile& newest : store_->deleted(0, kNoFile, "", 1)) latest_us = std::max(latest_us, newest.deleted_us);
  for (const auto& [id, row] : std::map(store_->listed)) {
    if (row.absent) store_->put_listed(id, {.absent = true, .start = static_cast<uint64_t>(latest_us)});
  }
}

void CatalogueRebuild::tell_event(std::string kind, std::string text) {
  wire::Event event;
  event.set_kind(std::move(kind));
  event.set_text(std::move(text));
  tell_event(std::move(event));
}

void CatalogueRebuild::tell_event(wire::Event event) {
  event.set_id(store_->cluster.next_event++);
  event.set_time_us(now_us_);
  store_->put_event(event.id(), event.SerializeAsString());
}

// Of a server that was away at a rebuild only the name was known, and its pair was guessed from that.
void CatalogueRebuild::drop_guessed_pair(const std::string& name, const Member& member) {
  const Server* known = store_->server_named(name);
  if (known == nullptr || !known->store_id.empty() || known->replaced || member.absent) return;
  const Pair& guessed = store_->pairs[known->pair];
  const std::string home = home_of(member.request);
  if (guessed.name == home || guessed.other_half(known->id) != kNoServer) return;
  const Pair* real = store_->pair_named(home);
  if (real != nullptr && (home == name ? real->home : real->backup) != kNoServer) return;
  // SETPLACE may have named it since.
  auto used = store_->db().statement("SELECT 1 FROM nodes WHERE pair = ?1 LIMIT 1");
  const auto is_there = [&](const auto& place) { return place.second == guessed.id; };
  if (used.bind(number(guessed.id)).step().value_or(true) || std::ranges::any_of(store_->folder_places, is_there)) return;
  store_->erase_pair(guessed.id);
}

// Its rows, and those of its pair.
CatalogueRebuild::Member& CatalogueRebuild::place_member(const std::string& name, Member& member) {
  auto& cluster = store_->cluster;
  drop_guessed_pair(name, member);
  const Server* known = store_->server_named(name);
  if (known != nullptr) {
    member.id = known->id;
    member.pair = known->pair;
    return member;
  }
  const std::string home = home_of(member.request);
  Pair* pair = store_->pair_named(home);
  if (!pair) {
    PairId id{cluster.next_member++};
    pair = &store_->pairs[id];
    pair->id = id;
    pair->name = home;
  }
  member.id = ServerId{cluster.next_member++};
  member.pair = pair->id;
  Server& server = store_->servers[member.id];
  server.id = member.id;
  server.name = name;
  server.pair = pair->id;
  server.is_backup = home != name;
  (server.is_backup ? pair->backup : pair->home) = member.id;
  server.failed = true;  // Until it registers.
  return member;
}

void CatalogueRebuild::take_registration(Server& server, const Member& member) {
  const auto& request = member.request;
  server.store_id = request.store_id();
  server.incarnation = request.incarnation();
  server.address = request.address();
  server.machine = request.machine();
  server.pid = request.pid();
  server.pid_start_time = request.pid_start_time();
  // What it has is listed, whoever was told of it before.
  server.announced_lsn = server.confirmed_lsn = Lsn{request.log_end_lsn()};
  server.failed = false;
  store_->put_listed(server.id, {false, member.mark.start(), member.mark.index()});
}

void CatalogueRebuild::make_members() {
  for (auto& [name, member] : members_) {
    Server& server = store_->servers[place_member(name, member).id];
    Pair& pair = store_->pairs[member.pair];
    if (member.absent) {
      store_->put_listed(server.id, {.absent = true});
      server.may_have_unannounced = true;
      continue;
    }
    take_registration(server, member);
    if (member.request.empty()) continue;
    // Who served last has what was acknowledged last; of two that never did, the home primary.
    const Epoch served{member.request.epoch()};
    const bool first = pair.acting == kNoServer;
    if (first || served > pair.epoch || (served == pair.epoch && !server.is_backup)) {
      if (!first) store_->servers[pair.acting].in_sync = false;
      pair.acting = member.id;
      pair.epoch = served;
      server.in_sync = true;
    }
  }
  // What the others have confirmed, nobody knows.
  for (const auto& [id, server] : store_->servers) store_->set_unfilled(id, !server.in_sync);
}

// In steps: each durable part of the catalogue is committed by itself, which keeps little in memory.
Status CatalogueRebuild::for_each_object(bool in_steps, const EachObject& each) {
  auto rows = scratch_->statement("SELECT id, server, content FROM seen ORDER BY id, server");
  std::vector<Seen> all;
  uint64_t id = 0;
  int done = 0;
  while (true) {
    ASSIGN_OR_RETURN(bool found, rows.step());
    if (!all.empty() && (!found || rows.column_uint64(0) != id)) {
      each(all);
      all.clear();
      if (in_steps && ++done % kInTransaction == 0) {
        RETURN_IF_ERROR(store_->commit());
        // Else the write-ahead log would grow to many times the catalogue.
        RETURN_IF_ERROR(store_->db().checkpoint_here());
        RETURN_IF_ERROR(store_->db().begin());
      }
    }
    if (!found) return store_->error() ? std::unexpected(*store_->error()) : Status();
    id = rows.column_uint64(0);
    Seen seen{std::string(rows.column_bytes(1)), {}};
    BytesView content = rows.column_bytes(2);
    if (!seen.object.ParseFromArray(content.data(), static_cast<int>(content.size()))) {
      return fail(Code::kCorrupt, "the scratch database of the rebuilding cannot be read");
    }
    if (!unswitched_.contains(seen.object.arriving())) all.push_back(std::move(seen));
  }
}

// What the servers say of one object, decided.
CatalogueRebuild::Choice CatalogueRebuild::choose(const std::vector<Seen>& all) {
  Choice choice;
  // Two pairs may have it, because it was just moving: where it is newer, or else has been for longer, or has its newest name, or is on
  // more machines.
  auto rank = [&](const Seen& seen) {
    const PairId pair = members_[seen.server].pair;
    const auto copies = std::ranges::count_if(all, [&](const Seen& other) {
      return members_[other.server].pair == pair && from_wire(other.object.head()) == from_wire(seen.object.head());
    });
    return std::tuple(from_wire(seen.object.head()), seen.object.arriving() == 0, seen.object.name().meta_version(), copies);
  };
  bool held_by_acting = false;
  for (const Seen& seen : all) {
    const Member& member = members_[seen.server];
    if (!choice.named || seen.object.name().meta_version() > choice.named->object.name().meta_version() ||
        (seen.object.name().meta_version() == choice.named->object.name().meta_version() && choice.named->object.name().name().empty())) {
      choice.named = &seen;
    }
    if (!from_wire(seen.object.head())) continue;
    const bool acts = store_->pairs[member.pair].acting == member.id;
    const bool better = choice.held == nullptr || rank(seen) > rank(*choice.held);
    if (acts == held_by_acting ? better : acts) choice.held = &seen;
    held_by_acting = held_by_acting || acts;
    if (seen.object.created_us() != 0 && (choice.created_us == 0 || seen.object.created_us() < choice.created_us)) {
      choice.created_us = seen.object.created_us();
    }
  }
  // The newest version that anybody has says whether it is deleted: one that was undeleted goes onto its tombstone.
  choice.newest = &*std::ranges::max_element(all, {}, [](const Seen& seen) { return from_wire(seen.object.head()); });
  // Or it has moved on to a pair whose acting primary is an older copy.
  const bool moved_on = choice.held && members_[choice.held->server].pair != members_[choice.newest->server].pair &&
                        from_wire(choice.newest->object.head()) > from_wire(choice.held->object.head());
  if (choice.held && (choice.held->object.deleted() || moved_on)) choice.held = choice.newest;
  return choice;
}

// None: a name that is gone, or a file that never got a version.
std::optional<Node> CatalogueRebuild::chosen_node(const Choice& choice) {
  const auto& name = choice.named->object.name();
  Node node = node_of(name);
  if (choice.held) {
    const auto& object = choice.held->object;
    const Member& member = members_[choice.held->server];
    node.kind = NodeKind::kFile;
    node.pair = member.pair;
    if (object.arriving() != 0) arrived_[object.arriving()] = {member.pair, partition_of(node.id)};
    node.created_us = choice.created_us;
    set_attributes_of_row(node, attributes_of(object));
    node.announced = from_wire(object.head());
    node.size_bytes = object.size_bytes();
    node.announced_by = member.id;
    node.announced_lsn = store_->servers[member.id].announced_lsn;
    return node;
  }
  if (name.kind() != wire::KIND_FOLDER && name.kind() != wire::KIND_LINK) return std::nullopt;
  node.created_us = choice.created_us ? choice.created_us : node.modified_us;
  return node;
}

// A pair that has it too was about to let go of it, or to get it. What is newer there than what counts stays.
void CatalogueRebuild::note_old_copies(const std::vector<Seen>& all, const Choice& choice) {
  const Seen* kept = choice.newest->object.deleted() ? choice.newest : choice.held;
  if (kept == nullptr) return;
  const PairId pair = members_[kept->server].pair;
  Version newest;  // Its acting primary may be an older copy.
  for (const Seen& seen : all) {
    if (members_[seen.server].pair == pair) newest = std::max(newest, from_wire(seen.object.head()));
  }
  for (const Seen& seen : all) {
    const Version head = from_wire(seen.object.head());
    if (!head || head > newest || members_[seen.server].pair == pair) continue;
    auto note = scratch_->statement("INSERT OR REPLACE INTO old_copies VALUES(?1, ?2, ?3, ?4)");
    note.bind(seen.object.name().object_id()).bind_text(seen.server).bind(number(head.epoch)).bind(head.counter);
    (void)note.run();  // Damage shows when they are read.
  }
}

void CatalogueRebuild::insert_object(const std::vector<Seen>& all) {
  const Choice choice = choose(all);
  note_old_copies(all, choice);
  if (choice.newest->object.deleted()) {
    ++summary_.deleted;
    return tell_absent_of_deletion(*choice.newest);
  }
  const wire::NameRecord name = without_removed_users(*choice.named);
  const FileId id{name.object_id()};
  if (id == kTrashFolder) return;
  retell_if_changed(*choice.named, name);
  if (id == kRootFolder) return take_root(name);
  if (name.kind() == wire::KIND_FOLDER) store_->set_durability(id, static_cast<uint8_t>(name.durability()));
  auto node = chosen_node(choice);
  if (!node) return;
  node->owner = name.owner();
  put_access_list(id, name);
  note_users(name);
  note_removed(*node, name);
  insert_named(*std::move(node));
}

void CatalogueRebuild::take_root(const wire::NameRecord& name) {
  const Node old = *store_->node(kRootFolder);
  if (name.meta_version() <= old.meta_version) return;
  Node root = old;
  root.meta_version = name.meta_version();
  store_->update_node(old, root);
  store_->set_durability(kRootFolder, static_cast<uint8_t>(name.durability()));
  replace_access_list(kRootFolder, name);
  note_users(name);
}

// What came with a move that was switched, and nobody was told of that yet, is not to go.
void CatalogueRebuild::keep_arrivals() {
  for (const auto& [begun, where] : arrived_) {
    const auto& [pair, partition] = where;
    store_->put_move({.id = store_->cluster.next_member++, .partition = partition, .from = pair, .to = pair, .state = MoveState::kLettingGo, .begun = begun});
  }
}

// What is known of a folder under the trash, by which it can come back.
void CatalogueRebuild::note_removed(const Node& node, const wire::NameRecord& name) {
  if (node.kind != NodeKind::kFolder) return;
  if (node.parent != kTrashFolder) return store_->erase_removed(node.id);
  RemovedFolder removed{.id = node.id, .path = name.removed_path(), .removed_us = name.removed_us(), .removed_by = name.removed_by(), .owner = node.owner};
  if (!removed.path.empty()) removed.fate = RemovedFolder::Fate::kKept;
  store_->put_removed(removed);
}

void CatalogueRebuild::put_access_list(FileId id, const wire::NameRecord& name) {
  auto& people = store_->people();
  auto put = [&](const auto& users, const auto& since_us, Right right) {
    for (int i = 0; i < users.size(); ++i) {
      people.put_access(id, {.user = users[i], .right = right, .since_us = i < since_us.size() ? since_us[i] : 0});
    }
  };
  put(name.readers(), name.readers_since_us(), Right::kRead);
  put(name.writers(), name.writers_since_us(), Right::kWrite);
  people.erase_limits(id);
  for (const auto& limit : name.limits()) people.put_limit(id, limit.user(), static_cast<Right>(limit.right()));
  if (!name.in_tree()) return;
  auto noted = scratch_->statement("INSERT OR IGNORE INTO in_tree VALUES(?1)");
  noted.bind(number(id));
  (void)noted.run();  // Without its row the list is taken for one that says all: nobody gets more by that.
}

// Servers that run on may remember that something was taken from a user since: what is given out from now on counts.
void CatalogueRebuild::people_are_known_from_now() {
  auto update = store_->db().statement("UPDATE users SET taken_index = ?1");
  update.bind(summary_.index);
  (void)update.run();  // Damage shows at the next statement.
  store_->people().load();
}

// Lists that an earlier program wrote say all there is to say of their object; the others add to those above.
void CatalogueRebuild::settle_lists() {
  const bool copy_is_in_tree = std::exchange(store_->cluster.lists_in_tree, true);
  auto is_old = [&](FileId id) {
    if (copy_is_in_tree) return false;
    auto noted = scratch_->statement("SELECT 1 FROM in_tree WHERE id = ?1");
    noted.bind(number(id));
    return !noted.step().value_or(false);
  };
  take_over_lists(*store_, /*with_deleted=*/true, is_old, [this](const Node& there) {
    Node node = there;
    node.meta_version = summary_.index;
    store_->update_node(there, node);
  });
}

void CatalogueRebuild::insert_named(Node node) {
  if (node.name.empty()) {
    node.name = fmt::format("{:016x}", number(node.id));
    node.parent = kNoFile;
  }
  // Whatever a server says it is called: what is no name would lead out of its folder wherever names are joined.
  if (!check_name(node.name)) node.name = fmt::format("{:016x}", number(node.id));
  if (auto there = store_->child(node.parent, node.name)) {
    // One of them was renamed or removed, and nobody who is here was told: the newer one keeps the name.
    Node loser = node.meta_version > there->meta_version ? *there : node;
    loser.name = recovered_name(loser);
    note_own_change(loser);
    ++summary_.renamed;
    if (loser.id != there->id) {
      store_->insert_node(loser);
      return;
    }
    store_->update_node(*there, loser);
  }
  store_->insert_node(node);
}

// It is newer than what it was made of, and no more: a server that comes later may know where the name has gone.
void CatalogueRebuild::note_own_change(Node& node) {
  node.meta_version = std::min(node.meta_version + 1, summary_.index);
  changed_here_.insert(node.id);
}

FileId CatalogueRebuild::new_id() { return make_file_id(store_->cluster.next_object++); }

FileId CatalogueRebuild::lost_and_found() {
  if (lost_and_found_ != kNoFile) return lost_and_found_;
  Node folder;
  folder.id = new_id();
  folder.parent = kRootFolder;
  folder.kind = NodeKind::kFolder;
  folder.name = "lost+found";
  for (int n = 2; store_->child(kRootFolder, folder.name); ++n) folder.name = fmt::format("lost+found-{}", n);
  folder.owner = "admin";
  folder.created_us = folder.modified_us = now_us_;
  folder.meta_version = summary_.index;
  store_->insert_node(folder);
  return lost_and_found_ = folder.id;
}

void CatalogueRebuild::bring_back(FileId id, bool for_good) {
  auto old = store_->node(id);
  if (!old) return;
  Node node = *old;
  node.parent = lost_and_found();
  note_own_change(node);
  if (for_good) node.meta_version = summary_.index;
  if (store_->child(node.parent, node.name)) node.name += fmt::format(" ({:016x})", number(id));
  store_->update_node(*old, node);
  ++summary_.found;
}

// Everything hangs under the root or the trash.
void CatalogueRebuild::settle_folders() {
  std::unordered_map<FileId, std::pair<FileId, uint64_t>> parents;  // Of folders: where they hang, meta_version.
  {
    auto rows = store_->db().statement("SELECT id, parent, meta_version FROM nodes WHERE kind = 2 ORDER BY id");
    while (rows.step().value_or(false)) {
      parents[FileId{rows.column_uint64(0)}] = {FileId{rows.column_uint64(1)}, rows.column_uint64(2)};
    }
  }
  std::vector<FileId> orphans;
  {
    auto rows = store_->db().statement(
        "SELECT n.id FROM nodes n LEFT JOIN nodes f ON f.id = n.parent AND f.kind = 2 "
        "WHERE f.id IS NULL AND n.state != 3 AND (n.id > 2 OR n.id < 0) ORDER BY n.id");
    while (rows.step().value_or(false)) orphans.push_back(FileId{rows.column_uint64(0)});
  }
  for (FileId id : orphans) {
    bring_back(id);
    if (auto folder = parents.find(id); folder != parents.end()) folder->second.first = kRootFolder;
  }
  // A circle, of moves that nobody was told of in full: its oldest one comes out of it.
  std::set<FileId> ids, settled = {kRootFolder, kTrashFolder};
  for (const auto& [id, place] : parents) ids.insert(id);
  for (FileId id : ids) {
    std::vector<FileId> way;
    FileId at = id;
    while (!settled.contains(at) && std::ranges::find(way, at) == way.end()) {
      way.push_back(at);
      at = parents[at].first;
    }
    if (!settled.contains(at)) {
      auto circle = std::ranges::find(way, at);
      auto oldest = std::ranges::min_element(circle, way.end(), {}, [&](FileId one) { return parents[one].second; });
      bring_back(*oldest);
    }
    settled.insert(way.begin(), way.end());
  }
}

// Until a server has dropped them nobody reads files there by their names (nm/failover/settled_names.h): a copy may have an old one.
void CatalogueRebuild::tell_old_copies() {
  auto rows = scratch_->statement("SELECT id, server, epoch, counter FROM old_copies ORDER BY id, server");
  while (rows.step().value_or(false)) {
    const Server* server = store_->server_named(rows.column_bytes(1));
    const FileId file{rows.column_uint64(0)};
    if (server == nullptr) continue;
    store_->put_job(store_->job(server->id, file),
                    {.target = server->id,
                     .object = file,
                     .sequence = store_->cluster.next_job++,
                     .kind = JobKind::kMetadata,
                     .from = {Epoch{rows.column_uint64(2)}, rows.column_uint64(3)},
                     .meta_version = summary_.index,
                     .created_us = now_us_});
  }
}

// Every server is told every folder and link: whoever missed the last changes has them now.
void CatalogueRebuild::tell_all_names() {
  auto tell = [this](const Server& server, FileId object, uint64_t meta_version) {
    const auto waiting = store_->job(server.id, object);
    Job job = waiting.value_or(Job{});
    job.meta_version = std::max(job.meta_version, meta_version);
    if (!waiting) {
      job.target = server.id;
      job.object = object;
      job.sequence = store_->cluster.next_job++;
      job.kind = JobKind::kMetadata;
      job.created_us = now_us_;
    }
    store_->put_job(waiting, job);
  };
  auto names = store_->names();
  if (const auto root = store_->node(kRootFolder); root && root->meta_version != 0) names.emplace_back(root->id, root->meta_version);
  tell_old_copies();
  {
    auto rows = store_->db().statement("SELECT id FROM nodes WHERE kind = 1 AND meta_version = ?1 ORDER BY id");
    rows.bind(summary_.index);
    while (rows.step().value_or(false)) changed_here_.insert(FileId{rows.column_uint64(0)});
  }
  for (const auto& [id, server] : store_->servers) {
    for (const auto& [object, meta_version] : names) tell(server, object, meta_version);
    for (const FileId object : changed_here_) {
      const auto node = store_->node(object);
      if (node && node->kind == NodeKind::kFile && node->pair == server.pair) tell(server, object, node->meta_version);
    }
  }
}

}  // namespace understudy
