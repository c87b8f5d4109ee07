#include "nm/disk_news.h"

#include "common/base/log.h"
#include "common/wire/commands.pb.h"
#include "nm/catalogue/proposer.h"

namespace understudy {

void DiskNews::heard(const std::string& name_node, bool has_others, const wire::DiskNewsRequest& news) {
  const std::string whose = has_others ? name_node + ": " : "";
  for (const auto& finding : news.findings())
    telling_.spawn(tell(finding.repaired() ? "repaired" : "damaged", whose + finding.text()));
  damaged_at_.erase(name_node);
  if (news.catalogue_damage().empty()) return;
  damaged_at_[name_node] = env_.clock.now();
  const char* then = has_others ? "; it asks the other name nodes for a whole one. If that lasts, see"
                                : "; keep the name node running if you can, and see";
  telling_.spawn(tell("damaged", whose + news.catalogue_damage() + then +
                                     " \"The name node's disk is damaged\" in docs/operations.md"));
}

void DiskNews::has_no_room_for_copy(const std::string& leader, const std::string& follower) {
  telling_.spawn(tell("refused", leader + " has no room for the copy of the catalogue that " + follower +
                                     " needs; make room there, or let one with room lead"));
}

void DiskNews::describe(wire::StatusReply* status) const {
  for (auto& node : *status->mutable_name_nodes()) {
    const auto told = damaged_at_.find(node.name());
    if (told != damaged_at_.end() && env_.clock.now() < told->second + 5 * kToldEvery)
      node.set_catalogue_damaged(true);
  }
}

Task<void> DiskNews::tell(std::string kind, std::string text) {
  if (!told_.insert(text).second) co_return;
  wire::Command command;
  auto* event = command.add_events();
  event->set_kind(std::move(kind));
  event->set_text(std::move(text));
  command.mutable_add_events();
  auto added = co_await proposer_->propose(std::move(command));
  if (!added) log_warning("an event is not noted: " + added.error().to_string());
}

}  // namespace understudy
