// What lets a client read files by their names in a folder, without asking for each: see InFolder in
// common/wire/understudy.proto.
#include "nm/access/capabilities.h"
#include "nm/calls/namespace_calls.h"
#include "nm/catalogue/catalogue.h"
#include "nm/failover/failover_driver.h"

namespace understudy {

void NamespaceCalls::tell_of_folder(const wire::LocateRequest& request, const Node& file,
                                    const std::string& user, wire::LocateReply* reply) {
  const std::string& path = request.path();
  const auto [pair, acting, other] = catalogue_->halves(file.pair);
  if (file.kind != NodeKind::kFile || acting == nullptr || !failover_->monitor().serving(pair->name)) return;
  const ServerLink* link = links_->find(acting->name);
  if (link == nullptr || !link->reads_by_name) return;
  // Where a link led to the file, what else stands beside that link is elsewhere.
  const size_t slash = path.rfind('/');
  if (slash == std::string::npos || path.substr(slash + 1) != file.name) return;
  auto folder = catalogue_->find(slash == 0 ? "/" : path.substr(0, slash), /*follow_link=*/true);
  if (!folder || folder->id != file.parent) return;
  wire::Location location;
  location.set_capability(capabilities_->issue_in_folder(*folder, *pair, user));
  if (location.capability().empty()) return;
  location.set_file_id(number(folder->id));
  location.set_kind(wire::KIND_FOLDER);
  location.set_pair(pair->name);
  location.set_epoch(number(pair->epoch));
  *location.mutable_primary() = catalogue_->endpoint(*acting);
  *reply->mutable_folder() = std::move(location);
  // Where there are several pairs, most of a tree is at other ones.
  if (request.with_tree() && (request.knows_pairs() || catalogue_->pairs().size() == 1))
    tell_of_tree(path, *pair, user, reply);
  const bool in_tree = reply->has_tree() && reply->tree().name().size() < slash;
  if (!request.with_neighbours() || slash == 0 || in_tree) return;
  // The same of a link that led to the folder.
  auto named = catalogue_->find(path.substr(0, slash), /*follow_link=*/false);
  if (named && named->id == folder->id) tell_of_neighbours(*folder, *pair, user, reply);
}

void NamespaceCalls::tell_of_tree(std::string_view path, const Pair& pair, const std::string& user,
                                  wire::LocateReply* reply) {
  const auto tree = catalogue_->readable_tree(path, user);
  const auto top = tree ? catalogue_->node(tree->first) : std::nullopt;
  if (!top) return;
  auto* told = reply->mutable_tree();
  told->set_name(std::string(path.substr(0, tree->second)));
  told->set_folder_id(number(top->id));
  told->set_capability(capabilities_->issue_in_folder(*top, pair, user));
}

// Those behind it first: who goes through a tree comes to them next.
void NamespaceCalls::tell_of_neighbours(const Node& folder, const Pair& pair, const std::string& user,
                                        wire::LocateReply* reply) {
  constexpr uint32_t kLookedAtMax = 256;
  std::vector<Node> beside = catalogue_->children(folder.parent, folder.name, kLookedAtMax);
  for (Node& node :
       catalogue_->children(folder.parent, "", kLookedAtMax - static_cast<uint32_t>(beside.size()))) {
    if (node.name < folder.name) beside.push_back(std::move(node));
  }
  for (const Node& node : beside) {
    if (node.kind != NodeKind::kFolder) continue;
    if (catalogue_->pairs().size() > 1) {
      const std::vector<Node> first = catalogue_->children(node.id, "", 1);
      if (first.empty() || first[0].pair != pair.id) continue;
    }
    Bytes capability = capabilities_->issue_in_folder(node, pair, user);
    if (capability.empty()) continue;
    auto* neighbour = reply->add_neighbours();
    neighbour->set_name(node.name);
    neighbour->set_folder_id(number(node.id));
    neighbour->set_capability(std::move(capability));
  }
}

}  // namespace understudy
