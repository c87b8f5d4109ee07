// Pairs that may lack versions which a failed half acknowledged and never announced. Nobody can list those.
#pragma once

#include <map>
#include <string>

#include "client/files/local_io.h"
#include "client/session/session.h"
#include "common/wire/trees.pb.h"

namespace understudy::client {

class Doubts {
 public:
  using Doubt = wire::ListFoldersReply::Doubt;

  void add(const Doubt& doubt) { by_pair_[doubt.pair()] = doubt; }
  bool has(const std::string& pair) const { return by_pair_.contains(pair); }
  // A half that may have files which no listing shows; or nothing.
  std::string who_knows_more_names() const {
    for (const auto& [pair, doubt] : by_pair_) {
      if (!doubt.knows_more_names().empty()) return doubt.knows_more_names();
    }
    return "";
  }
  // Whether the local file may be such a version: it is later than the stored one, and unchanged since the
  // failure.
  bool may_be_one(const std::string& pair, Env& env, const std::string& local, const FileInfo& here,
                  const ReadAnswer& stored) const {
    const auto doubt = by_pair_.find(pair);
    const auto time = here.attributes().modified;
    if (doubt == by_pair_.end() || here.kind != FileInfo::Kind::kFile || !time) return false;
    if (number(stored.version.epoch) >= doubt->second.before_epoch() || time <= stored.attributes.modified)
      return false;
    const auto file = FileSource::open(env, local);
    const FileTime changed = file ? (*file)->changed_at().value_or(*time) : *time;
    return changed.us - kClocksDifferUs <= doubt->second.until_us();
  }

 private:
  static constexpr int64_t kClocksDifferUs = 60'000'000;

  std::map<std::string, Doubt> by_pair_;
};

}  // namespace understudy::client
