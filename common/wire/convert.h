// Between the wire's messages and our own types.
#pragma once

#include <algorithm>

#include "common/base/attributes.h"
#include "common/base/types.h"
#include "common/wire/understudy.pb.h"

namespace understudy {

inline wire::VersionNumber to_wire(Version version) {
  wire::VersionNumber number_of;
  number_of.set_epoch(number(version.epoch));
  number_of.set_counter(version.counter);
  return number_of;
}

inline Version from_wire(const wire::VersionNumber& version) {
  return {Epoch{version.epoch()}, version.counter()};
}

inline RequestId from_wire(const wire::RequestNumber& request) {
  return {request.client(), request.sequence()};
}

// Of every message with mode, modified_us and modified_ns, or the times alone.
template <class Message>
Attributes attributes_of(const Message& message) {
  Attributes attributes;
  if constexpr (requires { message.has_mode(); }) {
    if (message.has_mode()) attributes.mode = message.mode() & kModeBits;
  }
  if (message.has_modified_us()) attributes.modified = {message.modified_us(), std::min(message.modified_ns(), 999u)};
  return attributes;
}
template <class Message>
void put_attributes(Message& message, const Attributes& attributes) {
  if constexpr (requires { message.has_mode(); }) {
    if (attributes.mode) message.set_mode(*attributes.mode);
  }
  if (!attributes.modified) return;
  message.set_modified_us(attributes.modified->us);
  message.set_modified_ns(attributes.modified->ns);
}

// Whether its content is in chunks that travel on their own, before the record.
inline bool is_big(const wire::VersionRecord& record) { return record.chunks_size() > 0 && record.inline_content().empty(); }

inline bool is_before_missing(const wire::VersionRecord& record) { return record.has_before_missing() ? record.before_missing() : record.more_follow(); }

// The target has that version now.
inline bool is_taken(const wire::ApplyOutcome& outcome) {
  return outcome.outcome() == wire::ApplyOutcome::APPLIED || outcome.outcome() == wire::ApplyOutcome::ALREADY;
}

// A message takes no further NameRecord beyond this: with its access list each may have most of a megabyte.
inline constexpr size_t kNameBytesAtOnce = 1 << 20;

// The text of an UNAVAILABLE that counts as progress: the writer asks again, however long it has waited.
inline constexpr std::string_view kSecondCopyOnItsWay = "outcome unknown: no second machine holds it yet (it is on its way there)";
// Another one, which no repeat changes.
inline constexpr std::string_view kLostBeforeSecondCopy = "outcome unknown: its content was damaged before a second machine had it";
// So begins an UNAVAILABLE whose change is made.
inline constexpr std::string_view kAccessIsTaken = "the access is taken away for all that begins now";
// How a refusal by InTree ends.
inline constexpr std::string_view kNotAsListed = " meanwhile, so the tree in the store is not as it was listed; run the command again";

}  // namespace understudy
