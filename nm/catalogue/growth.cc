// Commands by which a cluster grows and shrinks: where new files go, whether partitions are to move, which
// pairs retire.
#include <fmt/format.h>

#include <algorithm>

#include "common/wire/balance.pb.h"
#include "nm/catalogue/change.h"
#include "nm/core/balance.h"

namespace understudy {
namespace {

Error no_such_pair(std::string_view name) {
  return {Code::kNotFound, printable(name) + ": no such pair; STATUS names them"};
}

}  // namespace

Error has_retired(std::string_view server) {
  return {
      Code::kConflict,
      std::string(server) +
          " has retired with its pair, and is no part of the cluster; it may be switched off, or join anew "
          "with an empty folder and --join-token"};
}

// ---- Where new files go -----------------------------------------------------------------

FileId Catalogue::folder_for(std::string_view path) {
  // Most paths have no link, and then nobody needs to look for the last name.
  if (const auto names = split_path(path); names && !names->empty()) {
    if (const Walk walk = answered(walk_folders(*names)); walk.names + 1 == names->size()) return walk.folder;
  }
  const auto found = answered(place(path, /*follow_link=*/false));
  return found ? found->folder : kNoFile;
}

PairId Catalogue::wanted_place(FileId folder) {
  if (store_->folder_places.empty()) return kNoPair;
  for (FileId at = folder; at != kNoFile; at = folder_above(at)) {
    auto set = store_->folder_places.find(at);
    if (set != store_->folder_places.end())
      return store_->pairs.contains(set->second) ? set->second : kNoPair;
  }
  return kNoPair;
}

bool Catalogue::is_wanted_place(PairId pair) {
  return std::ranges::any_of(store_->folder_places,
                             [&](const auto& one) { return one.second == pair && path_of(one.first); });
}

void Catalogue::set_place(const wire::SetPlace& command, Change& change) {
  auto node = find(command.path(), /*follow_link=*/true);
  if (!node) return change.refuse(node.error());
  if (node->kind != NodeKind::kFolder) {
    return change.refuse(Code::kNotFolder,
                         printable(command.path()) + ": is no folder; a place is set for folders");
  }
  if (auto may = check_right(*node, command.path(), change.user, Right::kOwn); !may)
    return change.refuse(may.error());
  const Pair* pair = command.pair().empty() ? nullptr : store_->pair_named(command.pair());
  if (pair == nullptr && !command.pair().empty()) return change.refuse(no_such_pair(command.pair()));
  if (pair != nullptr && pair->retiring)
    return change.refuse(Code::kConflict, pair->name + " retires; name another pair");
  store_->set_folder_place(node->id, pair == nullptr ? kNoPair : pair->id);
  change.outcome.set_object_id(number(node->id));
  change.outcome.set_path(command.path());
}

// By turn, when nobody chose.
PairId Catalogue::next_in_turn() const {
  std::vector<PairId> takers;
  for (const auto& [id, pair] : store_->pairs) {
    if (!pair.retiring) takers.push_back(id);
  }
  if (takers.empty()) return store_->pairs.begin()->first;
  return takers[(store_->cluster.next_object + 1) % takers.size()];
}

// ---- Pairs that come and go -------------------------------------------------------------

void Catalogue::set_balance(const wire::SetBalance& command) { store_->cluster.balancing = command.wanted(); }

void Catalogue::set_retiring(const wire::SetRetiring& command, Change& change) {
  Pair* pair = store_->pair_named(command.pair());
  if (pair == nullptr) return change.refuse(no_such_pair(command.pair()));
  if (command.retiring()) {
    const bool others = std::ranges::any_of(
        store_->pairs, [&](const auto& one) { return one.first != pair->id && !one.second.retiring; });
    if (!others)
      return change.refuse(Code::kConflict,
                           pair->name + ": no other pair is there for its files; add one first");
    for (const auto& [folder, place] : store_->folder_places) {
      if (place != pair->id) continue;
      const auto path = path_of(folder);
      if (!path) continue;
      return change.refuse(
          Code::kConflict,
          fmt::format("{0}: its new files are to go to {1}; say SETPLACE {0} any, or name another pair",
                      printable(*path), pair->name));
    }
  }
  pair->retiring = command.retiring();
  change.outcome.set_pair(pair->name);
}

void Catalogue::drop_pair(const wire::DropPair& command, Change& change) {
  const Pair* pair = store_->pair_named(command.pair());
  if (pair == nullptr) return change.refuse(no_such_pair(command.pair()));
  const bool moves = std::ranges::any_of(store_->moves(), [&](const auto& one) {
    return one.second.from == pair->id || one.second.to == pair->id;
  });
  if (!pair->retiring || moves || places().count_at(pair->id) > 0) {
    return change.refuse(Code::kConflict, pair->name + ": is not empty yet, or is to stay");
  }
  RetiredPairRow row{.name = pair->name, .time_us = change.now_us};
  for (ServerId half : {pair->home, pair->backup}) {
    auto server = store_->servers.find(half);
    if (server == store_->servers.end()) continue;
    row.servers += (row.servers.empty() ? "" : ",") + server->second.name;
    if (!server->second.store_id.empty())
      store_->retired_stores[server->second.store_id] = server->second.name;
    forget_server_key(server->second.name);
  }
  store_->erase_pair(pair->id);
  ++people_changes_;
  store_->put_retired_pair(row);
}

}  // namespace understudy
