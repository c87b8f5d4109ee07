#include "common/wire/request_types.h"

#include <google/protobuf/message.h>

#include <string>
#include <string_view>
#include <vector>

#include "common/wire/balance.pb.h"
#include "common/wire/identity.pb.h"
#include "common/wire/moves.pb.h"
#include "common/wire/name_nodes.pb.h"
#include "common/wire/settled_names.pb.h"
#include "common/wire/trees.pb.h"
#include "common/wire/trust.pb.h"
#include "common/wire/understudy.pb.h"

namespace understudy {
namespace {

using google::protobuf::Message;

// CREATE_FOLDER -> CreateFolder.
std::string camel_case(std::string_view name) {
  std::string text;
  bool start = true;
  for (char c : name) {
    if (c == '_') {
      start = true;
      continue;
    }
    text += start ? c : static_cast<char>(c | 0x20);
    start = false;
  }
  return text;
}

const Message* prototype_named(const std::string& name) {
  const auto* pool = google::protobuf::DescriptorPool::generated_pool();
  const auto* descriptor = pool->FindMessageTypeByName("understudy.wire." + name);
  if (descriptor == nullptr) return nullptr;
  return google::protobuf::MessageFactory::generated_factory()->GetPrototype(descriptor);
}

std::string name_in_enums(uint16_t type) {
  if (wire::MessageType_IsValid(type)) return wire::MessageType_Name(static_cast<wire::MessageType>(type));
  if (wire::TreeMessageType_IsValid(type))
    return wire::TreeMessageType_Name(static_cast<wire::TreeMessageType>(type));
  if (wire::BalanceMessageType_IsValid(type))
    return wire::BalanceMessageType_Name(static_cast<wire::BalanceMessageType>(type));
  if (wire::MoveMessageType_IsValid(type))
    return wire::MoveMessageType_Name(static_cast<wire::MoveMessageType>(type));
  if (wire::NamesMessageType_IsValid(type))
    return wire::NamesMessageType_Name(static_cast<wire::NamesMessageType>(type));
  return "TYPE_" + std::to_string(type);
}

struct RequestType {
  std::string name;
  const Message* prototype = nullptr;
  bool is_change = false;
};

// Looked up once. Null: it is no MessageType.
const RequestType* request_type(uint16_t type) {
  static std::vector<RequestType> known(wire::MessageType_MAX + 1);
  if (type >= known.size()) return nullptr;
  RequestType& one = known[type];
  if (!one.name.empty()) return &one;
  one.name = name_in_enums(type);
  one.prototype = prototype_named(camel_case(one.name) + "Request");
  one.is_change =
      one.prototype != nullptr && one.prototype->GetDescriptor()->FindFieldByName("request") != nullptr;
  return &one;
}

}  // namespace

std::string request_name(uint16_t type) {
  const RequestType* known = request_type(type);
  return known != nullptr ? known->name : name_in_enums(type);
}

const Message* request_prototype(uint16_t type) {
  const RequestType* known = request_type(type);
  return known != nullptr ? known->prototype : nullptr;
}

bool is_change(uint16_t type) {
  const RequestType* known = request_type(type);
  return known != nullptr && known->is_change;
}

std::optional<BatchFields> batch_of(uint16_t type) {
  switch (type) {
    case wire::LOCATE_FILES:
      return {{wire::LocateFilesRequest::kPathsFieldNumber, wire::LocateFilesReply::kFilesFieldNumber,
               wire::LocateFilesReply::File::kCodeFieldNumber}};
    case wire::PUT_FILES:
      return {{wire::PutFilesRequest::kFilesFieldNumber, wire::PutFilesReply::kFilesFieldNumber,
               wire::PutFilesReply::File::kCodeFieldNumber}};
    case wire::READ_FILES:
      return {{wire::ReadFilesRequest::kNamesFieldNumber, wire::ReadFilesReply::kFilesFieldNumber,
               wire::ReadFilesReply::File::kCodeFieldNumber}};
    case wire::CHANGE_NAMES:
      return {{wire::ChangeNamesRequest::kChangesFieldNumber, wire::ChangeNamesReply::kChangesFieldNumber,
               wire::ChangeNamesReply::Change::kCodeFieldNumber}};
    default: return std::nullopt;
  }
}

}  // namespace understudy
