#include "ss/core/known_patches.h"

namespace understudy {
namespace {

constexpr size_t kBytesBesidePatch = 144;  // In the map and the queue, about.

}  // namespace

void KnownPatches::note(FileId file, const ChunkHash& hash, const wire::Patch& patch) {
  const auto [at, is_new] = patches_.try_emplace({file, hash});
  if (is_new) by_age_.push_back(at);
  bytes_ -= at->second.size();
  // Whatever else a client has put into it is not passed on.
  at->second = patch_of(runs_of(patch), parse_base(patch.base()).value_or(ChunkRefs())).SerializeAsString();
  bytes_ += at->second.size();
  while (bytes_ + patches_.size() * kBytesBesidePatch > bytes_max_) {
    bytes_ -= by_age_.front()->second.size();
    patches_.erase(by_age_.front());
    by_age_.pop_front();
  }
}

std::optional<wire::Patch> KnownPatches::find(FileId file, const ChunkHash& hash) const {
  const auto found = patches_.find({file, hash});
  wire::Patch patch;
  if (found == patches_.end() || !patch.ParseFromString(found->second)) return std::nullopt;
  return patch;
}

}  // namespace understudy
