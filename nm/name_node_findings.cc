// How the cluster hears of what a name node's scrubbers find on its disk.
#include "common/base/amounts.h"
#include "common/base/log.h"
#include "common/env/env_util.h"
#include "nm/catalogue/catalogue.h"
#include "nm/catalogue_scrub.h"
#include "nm/disk_news.h"
#include "nm/disk_scrub.h"
#include "nm/name_node.h"
#include "nm/raft/member_links.h"
#include "nm/raft/raft_node.h"
#include "nm/replication/hint_store.h"

namespace understudy {

Task<Result<HintStore*>> NameNode::hints_if_any() {
  auto is_listed = [this](bool sync) { return catalogue_->hints_outside(sync, me_.id, kNoLsn, kNoLsn) > 0; };
  if (!hint_store_ && !env_.disk.info(options_.folder + "/hints") && !is_listed(false) && !is_listed(true))
    co_return nullptr;
  CO_RETURN_IF_ERROR(co_await open_hints());
  co_return hint_store_.get();
}

// A log cannot tell by itself that it was longer. Its end is looked at before other hints take those
// positions; its beginning only by a leader, because a catalogue that is behind still lists what was trimmed.
void NameNode::look_for_lost_hints(LogSide side) {
  for (const bool sync : {false, true}) {
    const Lsn begin = side == LogSide::kBeginning ? hint_store_->begin(sync) : kNoLsn;
    const Lsn end = side == LogSide::kEnd ? hint_store_->end(sync) : Lsn{INT64_MAX};
    const uint64_t lost = catalogue_->hints_outside(sync, me_.id, begin, end);
    if (lost > 0) found_on_disk(false, hints_are_damaged(sync, "by the loss of " + counted(lost, "version")));
  }
}

void NameNode::found_on_disk(bool repaired, std::string text) {
  log_error((repaired ? "repaired: " : "damaged: ") + text);
  wire::DiskFinding* finding = untold_.add_findings();
  finding->set_repaired(repaired);
  finding->set_text(std::move(text));
}

// Only the one that leads can write an event, and answers STATUS.
Task<void> NameNode::tell_of_disk() {
  while (true) {
    co_await sleep_for(env_, DiskNews::kToldEvery);
    untold_.set_catalogue_damage(catalogue_scrub_->damage());
    const int count = untold_.findings_size();
    if (count == 0 && untold_.catalogue_damage().empty()) continue;
    if (leading_) {
      disk_news_->heard(me_.name(), has_others(), untold_);
    } else {
      auto telling = members_->ask(raft_->raft().leader(), wire::DISK_NEWS, untold_.SerializeAsString(),
                                   DiskNews::kToldEvery);
      const auto told = co_await telling;
      // An older program does not know the call.
      if (!told && told.error().code != Code::kInvalid) continue;
    }
    untold_.mutable_findings()->DeleteSubrange(0, count);
  }
}

}  // namespace understudy
