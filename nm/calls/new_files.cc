#include "nm/calls/new_files.h"

#include <algorithm>
#include <map>

#include "nm/catalogue/catalogue.h"
#include "nm/core/command_level.h"
#include "nm/failover/failover_driver.h"

namespace understudy {
namespace {

constexpr auto kPairsKnownFor = std::chrono::seconds(1);
constexpr size_t kFoldersMax = 50'000;
constexpr uint64_t kLookAgainBehind = 16;

}  // namespace

std::vector<PairRoom> rooms_of_pairs(const Catalogue& catalogue, ServerLinks* links,
                                     const FailoverDriver& failover) {
  std::vector<PairRoom> rooms;
  for (const auto& [id, pair] : catalogue.pairs()) {
    PairRoom room{
        .pair = number(id), .serving = failover.monitor().serving(pair.name), .retiring = pair.retiring};
    for (ServerId half : {pair.home, pair.backup}) {
      const Server* server = catalogue.server(half);
      room.half_away = room.half_away || server == nullptr || server->failed;
      const ServerLink* link = server == nullptr ? nullptr : links->find(server->name);
      if (link == nullptr || link->last_heartbeat.server().empty()) continue;
      if (half == pair.acting && link->last_heartbeat.disk_waits()) room.serving = false;
      const uint64_t free_bytes = link->last_heartbeat.disk_free_bytes();
      if (room.size_bytes != 0 && free_bytes >= room.free_bytes) continue;
      const auto& beat = link->last_heartbeat;
      room.free_bytes = free_bytes;
      room.size_bytes = free_bytes + (beat.space().stored() != 0 ? beat.space().stored() : beat.bytes());
    }
    rooms.push_back(room);
  }
  return rooms;
}

NewFiles::NewFiles(Env& env, Catalogue* catalogue, const Proposer* proposer, ServerLinks* links,
                   const FailoverDriver* failover)
    : env_(env),
      catalogue_(catalogue),
      proposer_(proposer),
      links_(links),
      failover_(failover),
      turn_(catalogue->applied_index()) {}

std::string NewFiles::pair_for(std::string_view path) {
  return catalogue_->pairs().size() > 1 ? pair_for(catalogue_->folder_for(path)) : pair_for(kNoFile);
}

std::string NewFiles::pair_for(FileId folder) {
  const auto& pairs = catalogue_->pairs();
  if (pairs.empty() || !proposer_->all_know(kLevelOfMoves)) return {};
  if (pairs.size() == 1) return pairs.begin()->second.name;
  if (catalogue_->wanted_place(folder) != kNoPair) return {};
  if (env_.clock.now() >= known_at_ + kPairsKnownFor || pairs_known_ != pairs.size()) {
    placement_.know(rooms_of_pairs(*catalogue_, links_, *failover_));
    known_at_ = env_.clock.now();
    pairs_known_ = pairs.size();
  }
  Known& known = look_into(folder);
  FolderContent& content = known.content;
  const Pair* pair = catalogue_->pair(PairId{placement_.choose(content, ++turn_)});
  if (pair == nullptr) return {};
  if (!placement_.is_huge(content)) content.pair = number(pair->id);
  ++content.files;
  ++known.made;
  return pair->name;
}

bool NewFiles::many_go_in_runs() const {
  return catalogue_->files() >= kFilesBeforeRuns && proposer_->all_know(kLevelOfRuns);
}

bool NewFiles::one_goes_in_run() {
  return rush_.made(env_.clock.now()) && catalogue_->files() >= kFilesBeforeRuns &&
         proposer_->all_know(kLevelOfSingleRuns);
}

// Each time that its files, or those made here, have doubled; at the least for every thousand. So a file
// costs a few rows, whatever else is in the folder.
NewFiles::Known& NewFiles::look_into(FileId folder) {
  if (folders_.size() >= kFoldersMax && !folders_.contains(folder)) folders_.clear();
  auto [at, fresh] = folders_.try_emplace(folder);
  Known& known = at->second;
  if (!fresh && known.made < known.look_at) return known;
  FolderContent found{.pair = known.content.pair};
  std::map<uint64_t, uint64_t> by_pair;
  const std::vector<Node> children = catalogue_->children(folder, "", Placement::kFilesTogether);
  for (const Node& node : children) {
    if (node.kind != NodeKind::kFile) continue;
    ++found.files;
    found.bytes += node.size_bytes;
    ++by_pair[number(node.pair)];
  }
  auto most = std::ranges::max_element(by_pair, {}, [](const auto& one) { return one.second; });
  if (found.pair == 0 && most != by_pair.end()) found.pair = most->first;
  if (children.size() == Placement::kFilesTogether) found.files = std::max(found.files, known.content.files);
  known.content = found;
  known.look_at =
      known.made + kLookAgainBehind + std::max(found.files, std::min<uint64_t>(known.made, children.size()));
  return known;
}

}  // namespace understudy
