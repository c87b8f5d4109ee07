#include "common/wire/shown_fields.h"

#include <google/protobuf/message.h>

#include <algorithm>
#include <array>
#include <charconv>

#include "common/base/path.h"
#include "common/wire/understudy.pb.h"

namespace understudy {
namespace {

using google::protobuf::FieldDescriptor;

// Texts that say what is asked for. Any other is left out, whatever is added to the messages.
constexpr std::array<std::string_view, 22> kShownTexts = {
    "path",  "from",          "to",         "pair",   "server",   "tag",        "user",    "name",
    "text",  "second_holder", "durability", "owner",  "store_id", "cluster_id", "address", "acting_primary",
    "group", "give_to",       "folder",     "remove", "lead",     "token_id"};
// What is noise: how much is asked for at once, how long to wait.
constexpr std::array<std::string_view, 6> kHidden = {"protocol_version", "limit", "wait_ms",
                                                     "may_wait",         "after", "mode"};

bool is_among(const auto& names, std::string_view name) {
  return std::ranges::find(names, name) != names.end();
}

// Of a small message, the last values of two fields.
std::optional<std::pair<WireField, WireField>> two_fields(BytesView message, int number, int other,
                                                          WireField::Kind other_kind) {
  std::pair<WireField, WireField> found;
  while (!message.empty()) {
    const auto field = take_field(message);
    if (!field) return std::nullopt;
    if (field->number == number && field->kind == WireField::Kind::kNumber) found.first = *field;
    if (field->number == other && field->kind == other_kind) found.second = *field;
  }
  return found;
}

bool append_dotted(std::string& text, BytesView message, int first, int base, int second) {
  const auto both = two_fields(message, first, second, WireField::Kind::kNumber);
  if (!both) return false;
  append_number(text, both->first.value, base);
  text += '.';
  append_number(text, both->second.value);
  return true;
}

// `folder`: 0: none is shown.
bool append_name(std::string& text, BytesView message, int folder, int name) {
  const auto both = two_fields(message, folder, name, WireField::Kind::kBytes);
  if (!both) return false;
  if (folder != 0) {
    append_number(text, both->first.value);
    text += " name=";
  }
  append_word(text, both->second.bytes);
  return true;
}

// Of `field` and those like it that follow in `rest`, which are taken off.
uint64_t take_repeated(WireField field, BytesView& rest, bool numbers) {
  for (uint64_t count = 0;;) {
    const bool bytes = field.kind == WireField::Kind::kBytes;
    if (numbers && bytes) {
      count += std::ranges::count_if(field.bytes, [](char c) { return (c & 0x80) == 0; });
    } else if (numbers ? field.kind == WireField::Kind::kNumber : bytes) {
      ++count;
    }
    BytesView behind = rest;
    const auto next = take_field(behind);
    if (!next || next->number != field.number) return count;
    field = *next;
    rest = behind;
  }
}

}  // namespace

void append_word(std::string& text, std::string_view value) {
  std::string cut;
  if (value.size() > kPathSizeMax) value = cut = std::string(value.substr(0, kPathSizeMax)) + "...";
  auto divides = [](char c) { return c == ' ' || c == '"' || c == '=' || c == ':'; };
  if (!value.empty() && std::ranges::none_of(value, divides)) {
    text += printable_whole(value);
    return;
  }
  text += '"';
  for (char c : printable_whole(value)) {
    if (c == '"' || c == '\\') text += '\\';
    text += c;
  }
  text += '"';
}

void append_number(std::string& text, uint64_t value, int base) {
  char digits[20];
  text.append(digits, static_cast<size_t>(std::to_chars(digits, std::end(digits), value, base).ptr - digits));
}

ShownFields::Form ShownFields::form_of(const FieldDescriptor& field) {
  if (field.is_repeated()) return field.is_packable() ? Form::kNumberCount : Form::kCount;
  if (field.type() == FieldDescriptor::TYPE_STRING)
    return is_among(kShownTexts, field.name()) ? Form::kText : Form::kHidden;
  if (field.containing_type() == wire::CreateLinkRequest::descriptor() && field.name() == "target")
    return Form::kText;
  if (field.type() == FieldDescriptor::TYPE_ENUM) return Form::kEnum;
  if (field.message_type() == wire::VersionNumber::descriptor()) return Form::kVersion;
  if (field.message_type() == wire::RequestNumber::descriptor()) return Form::kRequest;
  if (field.message_type() == wire::NameRecord::descriptor()) return Form::kName;
  if (field.message_type() == wire::InFolder::descriptor()) return Form::kInFolder;
  const bool sets_mode = field.containing_type() == wire::SetModeRequest::descriptor() ||
                         field.containing_type() == wire::SetAttributesRequest::descriptor();
  if (sets_mode && field.name() == "mode") return Form::kOctal;
  if (is_among(kHidden, field.name())) return Form::kHidden;
  switch (field.type()) {
    case FieldDescriptor::TYPE_BOOL: return Form::kYes;
    case FieldDescriptor::TYPE_UINT64: return Form::kUnsigned;
    case FieldDescriptor::TYPE_UINT32: return Form::kUnsigned32;
    case FieldDescriptor::TYPE_INT64: return Form::kSigned;
    case FieldDescriptor::TYPE_FIXED64: return Form::kFixed;
    default: return Form::kHidden;
  }
}

const std::vector<ShownFields::Rule>& ShownFields::rules_of(const google::protobuf::Message& type) {
  auto [at, fresh] = rules_.try_emplace(&type);
  if (!fresh) return at->second;
  for (int i = 0; i < type.GetDescriptor()->field_count(); ++i) {
    const FieldDescriptor* field = type.GetDescriptor()->field(i);
    const Form form = form_of(*field);
    const std::string name = form == Form::kName       ? "name"
                             : form == Form::kInFolder ? "folder_id"
                                                       : field->name();
    if (form != Form::kHidden)
      at->second.push_back({field->number(), form, field->has_presence(), " " + name + "=", field});
  }
  std::ranges::sort(at->second, {}, &Rule::number);
  return at->second;
}

WireField::Kind ShownFields::kind_of(Form form) {
  if (form == Form::kText || form >= Form::kVersion) return WireField::Kind::kBytes;
  return form == Form::kFixed ? WireField::Kind::kFixedNumber : WireField::Kind::kNumber;
}

bool ShownFields::append_one(std::string& text, const Rule& rule, const WireField& field) {
  if (field.kind != kind_of(rule.form)) return false;
  const bool narrow = rule.form == Form::kEnum || rule.form == Form::kUnsigned32 || rule.form == Form::kOctal;
  const uint64_t value = narrow ? static_cast<uint32_t>(field.value) : field.value;
  if (value == 0 && field.bytes.empty() && !rule.also_empty) return true;
  text += rule.label;
  switch (rule.form) {
    case Form::kVersion:
      return append_dotted(text, field.bytes, wire::VersionNumber::kEpochFieldNumber, 10,
                           wire::VersionNumber::kCounterFieldNumber);
    case Form::kRequest:
      return append_dotted(text, field.bytes, wire::RequestNumber::kClientFieldNumber, 16,
                           wire::RequestNumber::kSequenceFieldNumber);
    case Form::kName: return append_name(text, field.bytes, 0, wire::NameRecord::kNameFieldNumber);
    case Form::kInFolder:
      return append_name(text, field.bytes, wire::InFolder::kFolderIdFieldNumber,
                         wire::InFolder::kNameFieldNumber);
    case Form::kText: append_word(text, field.bytes); break;
    case Form::kOctal: append_number(text, value, 8); break;
    case Form::kYes: text += "yes"; break;
    case Form::kSigned: text += std::to_string(static_cast<int64_t>(value)); break;
    case Form::kEnum:
      if (const auto* known = rule.field->enum_type()->FindValueByNumber(static_cast<int>(value))) {
        text += known->name();
      } else {
        text += "UNKNOWN_ENUM_VALUE_" + rule.field->enum_type()->name() + "_" +
                std::to_string(static_cast<int>(value));
      }
      break;
    default: append_number(text, value);
  }
  return true;
}

// False unless what is shown stands as a serializer writes it: in the order of its numbers, and once.
bool ShownFields::append_in_order(std::string& text, const std::vector<Rule>& rules, BytesView message) {
  for (int last = 0; !message.empty();) {
    auto field = take_field(message);
    if (!field) return false;
    const auto rule = std::ranges::lower_bound(rules, field->number, {}, &Rule::number);
    if (rule == rules.end() || rule->number != field->number) continue;
    if (field->number <= std::exchange(last, field->number)) return false;
    if (rule->form == Form::kCount || rule->form == Form::kNumberCount)
      field = {.kind = WireField::Kind::kNumber,
               .value = take_repeated(*field, message, rule->form == Form::kNumberCount)};
    if (!append_one(text, *rule, *field)) return false;
  }
  return true;
}

// What a parser makes of fields that come again: the last number or text, and messages merged. No parser is
// asked, because strangers can send what takes it seconds.
bool ShownFields::append_gathered(std::string& text, const std::vector<Rule>& rules, BytesView message) {
  std::vector<std::optional<WireField>> found(rules.size());
  std::vector<Bytes> merged(rules.size());
  while (!message.empty()) {
    auto field = take_field(message);
    if (!field) return false;
    const auto rule = std::ranges::lower_bound(rules, field->number, {}, &Rule::number);
    if (rule == rules.end() || rule->number != field->number) continue;
    const auto at = static_cast<size_t>(rule - rules.begin());
    if (rule->form == Form::kCount || rule->form == Form::kNumberCount) {
      const uint64_t more = take_repeated(*field, message, rule->form == Form::kNumberCount);
      found[at] = {.kind = WireField::Kind::kNumber, .value = found[at].value_or(WireField()).value + more};
    } else if (field->kind == kind_of(rule->form)) {
      if (rule->form >= Form::kVersion) field->bytes = merged[at].append(field->bytes);
      found[at] = field;
    }
  }
  for (size_t at = 0; at < rules.size(); ++at) {
    if (found[at] && !append_one(text, rules[at], *found[at])) return false;
  }
  return true;
}

bool ShownFields::append(std::string& text, const google::protobuf::Message& type, BytesView message) {
  const size_t before = text.size();
  const std::vector<Rule>& rules = rules_of(type);
  if (append_in_order(text, rules, message)) return true;
  // Nobody is to have one thing done and another one shown, by saying a field twice.
  text.resize(before);
  return append_gathered(text, rules, message);
}

}  // namespace understudy
