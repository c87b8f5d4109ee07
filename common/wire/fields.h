// The fields of a serialized message, one by one, for who passes long ones on or only looks at a few: to
// parse a message, and to serialize one, copies all that is in it.
#pragma once

#include <cstdint>
#include <optional>

#include "common/base/types.h"

namespace understudy {

struct WireField {
  enum class Kind : uint8_t { kNumber, kFixedNumber, kBytes, kOther };
  int number = 0;
  Kind kind = Kind::kOther;
  uint64_t value = 0;
  BytesView bytes;  // Text, a message, or packed numbers.
};

// Takes it off the front. Nothing: `message` is empty, or damaged there. A group is one field, of kOther.
std::optional<WireField> take_field(BytesView& message);

// The first of that number, in a message of our own; an empty one if there is none.
WireField field_of(BytesView message, int number);

void append_varint(Bytes& message, uint64_t value);
// So many bytes of that field are to follow.
void begin_field(Bytes& message, int number, size_t size);
// With what begin_field() puts before them.
size_t field_size(int number, size_t size);

}  // namespace understudy
