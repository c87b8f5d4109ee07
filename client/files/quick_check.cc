#include "client/files/quick_check.h"

namespace understudy::client {
namespace {

constexpr int64_t kSecond = 1'000'000;

bool whole_second(const FileTime& time) { return time.ns == 0 && time.us % kSecond == 0; }

bool known_same(const std::optional<FileTime>& one, const std::optional<FileTime>& other) {
  return !one || !other || same_time(*one, *other);
}

}  // namespace

int64_t second_of(const FileTime& time) { return time.us / kSecond - (time.us % kSecond < 0 ? 1 : 0); }

bool same_time(const FileTime& one, const FileTime& other) {
  if (one.us == other.us) return one.ns == other.ns || one.ns == 0 || other.ns == 0;
  return (whole_second(one) || whole_second(other)) && second_of(one) == second_of(other);
}

TreeEntry entry_of(const FileInfo& info) {
  return {info.kind, info.size_bytes, info.attributes(), info.link_target};
}

Difference difference(const TreeEntry& wanted, const TreeEntry& there) {
  if (wanted.kind != there.kind) return Difference::kKind;
  const bool timely = known_same(wanted.attributes.modified, there.attributes.modified);
  const auto &mode = wanted.attributes.mode, &mode_there = there.attributes.mode;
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
  return !mode || !mode_there || *mode == *mode_there ? Difference::kNone : Difference::kAttributes;
}

}  // namespace understudy::client
