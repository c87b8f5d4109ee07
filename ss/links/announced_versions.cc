#include "ss/links/announced_versions.h"

#include "common/wire/fields.h"

namespace understudy {
namespace {

constexpr int kItemsField = wire::AnnouncedContents::kItemsFieldNumber;
constexpr int kApplyField = wire::AnnouncedContents::kApplyFieldNumber;
constexpr int kItemField = wire::ApplyRequest::kItemsFieldNumber;
constexpr int kVersionField = wire::ApplyItem::kVersionFieldNumber;
constexpr int kContentField = wire::VersionRecord::kInlineContentFieldNumber;

}  // namespace

void AnnouncedVersions::add(uint32_t item, StoredVersionRef version) {
  const size_t size =
      version->record().ByteSizeLong() + field_size(kContentField, version->inline_content.size());
  append_varint(items_, item);
  versions_.emplace_back(std::move(version), size);
  apply_bytes_ += field_size(kItemField, field_size(kVersionField, size));
}

size_t AnnouncedVersions::size_bytes() const {
  return versions_.empty() ? 0
                           : field_size(kItemsField, items_.size()) + field_size(kApplyField, apply_bytes_);
}

void AnnouncedVersions::append_to(Bytes& bytes) const {
  if (versions_.empty()) return;
  bytes.reserve(bytes.size() + size_bytes());
  begin_field(bytes, kItemsField, items_.size());
  bytes += items_;
  begin_field(bytes, kApplyField, apply_bytes_);
  for (const auto& [version, size] : versions_) {
    begin_field(bytes, kItemField, field_size(kVersionField, size));
    begin_field(bytes, kVersionField, size);
    version->record().AppendToString(&bytes);
    begin_field(bytes, kContentField, version->inline_content.size());
    bytes += version->inline_content;
  }
}

}  // namespace understudy
