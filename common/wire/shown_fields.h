// What the audit trail shows of a message: numbers, yes or no, and the texts of a short list of names; no
// bytes but a link's target.
#pragma once

#include <map>
#include <string>
#include <vector>

#include "common/wire/fields.h"

namespace google::protobuf {
class FieldDescriptor;
class Message;
}  // namespace google::protobuf

namespace understudy {

// One word: what could be taken for two is put in quotes. What is longer than a path may be is cut.
void append_word(std::string& text, std::string_view value);
void append_number(std::string& text, uint64_t value, int base = 10);

class ShownFields {
 public:
  // Appends " name=value" for the fields of `message`, a serialized `type`, with the values that its parser
  // finds. False: its fields cannot be told apart. Damage inside of one is left to the parser. `type`
  // outlives this.
  bool append(std::string& text, const google::protobuf::Message& type, BytesView message);

 private:
  enum class Form : uint8_t {
    kHidden,
    kCount,
    kNumberCount,
    kText,
    kEnum,
    kYes,
    kUnsigned,
    kUnsigned32,
    kOctal,
    kSigned,
    kFixed,
    kVersion,
    kRequest,
    kName,
    kInFolder
  };
  struct Rule {
    int number;
    Form form;
    bool also_empty;
    std::string label;
    const google::protobuf::FieldDescriptor* field;
  };
  static Form form_of(const google::protobuf::FieldDescriptor& field);
  static bool append_in_order(std::string& text, const std::vector<Rule>& rules, BytesView message);
  static bool append_gathered(std::string& text, const std::vector<Rule>& rules, BytesView message);
  static WireField::Kind kind_of(Form form);
  static bool append_one(std::string& text, const Rule& rule, const WireField& field);
  const std::vector<Rule>& rules_of(const google::protobuf::Message& type);

  std::map<const google::protobuf::Message*, std::vector<Rule>>
      rules_;  // By number, without the hidden. Never iterated.
};

}  // namespace understudy
