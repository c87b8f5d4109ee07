#include "common/wire/fields.h"

#include <google/protobuf/io/coded_stream.h>

namespace understudy {
namespace {

using google::protobuf::io::CodedInputStream;
using google::protobuf::io::CodedOutputStream;

// The lowest three bits of a tag.
enum WireType : uint32_t {
  kVarint = 0,
  kFixed64 = 1,
  kDelimited = 2,
  kGroupBegin = 3,
  kGroupEnd = 4,
  kFixed32 = 5
};

uint32_t tag_of_bytes(int number) { return static_cast<uint32_t>(number) << 3 | kDelimited; }

// `depth`: of the groups that are open, before it and behind it. Their beginnings and ends count as fields.
std::optional<WireField> take_one(BytesView& message, int& depth) {
  CodedInputStream input(reinterpret_cast<const uint8_t*>(message.data()), static_cast<int>(message.size()));
  const uint32_t tag = input.ReadTag();
  WireField field{.number = static_cast<int>(tag >> 3)};
  uint64_t size = 0;
  bool whole = field.number != 0;
  switch (tag & 7) {
    case kVarint:
      field.kind = WireField::Kind::kNumber;
      whole = whole && input.ReadVarint64(&field.value);
      break;
    case kDelimited:
      field.kind = WireField::Kind::kBytes;
      whole = whole && input.ReadVarint64(&size);
      break;
    case kFixed64:
      field.kind = WireField::Kind::kFixedNumber;
      whole = whole && input.ReadLittleEndian64(&field.value);
      break;
    case kFixed32: size = 4; break;
    case kGroupBegin: ++depth; break;
    case kGroupEnd: whole = whole && --depth >= 0; break;
    default: whole = false;
  }
  const auto at = static_cast<size_t>(input.CurrentPosition());
  if (!whole || size > message.size() - at) return std::nullopt;
  field.bytes = message.substr(at, size);
  message.remove_prefix(at + size);
  return field;
}

}  // namespace

std::optional<WireField> take_field(BytesView& message) {
  BytesView rest = message;
  int depth = 0;
  auto field = take_one(rest, depth);
  // No message has a group, but a parser passes over one.
  while (field && depth > 0) {
    if (!take_one(rest, depth)) field.reset();
  }
  if (field) message = rest;
  return field;
}

WireField field_of(BytesView message, int number) {
  while (const auto field = take_field(message)) {
    if (field->number == number) return *field;
  }
  return {};
}

void append_varint(Bytes& message, uint64_t value) {
  uint8_t bytes[10];
  const uint8_t* end = CodedOutputStream::WriteVarint64ToArray(value, bytes);
  message.append(reinterpret_cast<const char*>(bytes), static_cast<size_t>(end - bytes));
}

void begin_field(Bytes& message, int number, size_t size) {
  append_varint(message, tag_of_bytes(number));
  append_varint(message, size);
}

size_t field_size(int number, size_t size) {
  return CodedOutputStream::VarintSize32(tag_of_bytes(number)) + CodedOutputStream::VarintSize64(size) + size;
}

}  // namespace understudy
