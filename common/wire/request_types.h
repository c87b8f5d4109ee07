// What the numbers in MessageType say of their requests: LOCATE is asked with a LocateRequest.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

namespace google::protobuf {
class Message;
}

namespace understudy {

// "LOCATE"; "TYPE_7" for a number that means nothing.
std::string request_name(uint16_t type);

// An empty request of that type; nullptr: there is none.
const google::protobuf::Message* request_prototype(uint16_t type);

// Whether such a request carries a RequestNumber, by which its repeat takes effect once: it changes
// something, or, as LOCATE, may do so.
bool is_change(uint16_t type);

// Where a call for many has its items, and its answer the result of each: the numbers of fields.
struct BatchFields {
  int asked = 0;
  int items = 0;
  int code = 0;  // In an item.
};
// Nothing: it is no such call.
std::optional<BatchFields> batch_of(uint16_t type);

}  // namespace understudy
