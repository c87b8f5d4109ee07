#include "client/files/quick_check.h"

namespace understudy::client {
namespace {

constexpr int64_t kSecond = 1'000'000;

bool is_rounded_from(const FileTime& rounded, const FileTime& exact) {
  if (rounded.us == exact.us && rounded.ns == exact.ns / 100 * 100) return true;
  const auto down_to = [&](int64_t unit) { return exact.us - (exact.us % unit + unit) % unit; };
  return rounded.ns == 0 &&
         (rounded.us == exact.us || rounded.us == down_to(kSecond / 100) || rounded.us == down_to(kSecond));
}

bool known_same(const std::optional<FileTime>& one, const std::optional<FileTime>& other) {
  return !one || !other || same_time(*one, *other);
}

}  // namespace

int64_t second_of(const FileTime& time) { return time.us / kSecond - (time.us % kSecond < 0 ? 1 : 0); }

bool same_time(const FileTime& one, const FileTime& other) {
  return one == other || is_rounded_from(one, other) || is_rounded_from(other, one);
}

bool same_mode(const Attributes& one, const Attributes& other, uint32_t bits) {
  return !one.mode || !other.mode || ((*one.mode ^ *other.mode) & bits) == 0;
}

TreeEntry entry_of(const FileInfo& info) {
  return {info.kind, info.size_bytes, info.attributes(), info.link_target};
}

Difference difference(const TreeEntry& wanted, const TreeEntry& there) {
  if (wanted.kind != there.kind) return Difference::kKind;
  const bool timely = known_same(wanted.attributes.modified, there.attributes.modified);
  switch (wanted.kind) {
    case FileInfo::Kind::kLink:
      if (wanted.link_target != there.link_target) return Difference::kContent;
      return timely ? Difference::kNone : Difference::kAttributes;
    case FileInfo::Kind::kFile:
      if (wanted.size_bytes != there.size_bytes || !timely) return Difference::kContent;
      break;
    default:
      if (!timely) return Difference::kAttributes;
  }
  return same_mode(wanted.attributes, there.attributes) ? Difference::kNone : Difference::kAttributes;
}

}  // namespace understudy::client
