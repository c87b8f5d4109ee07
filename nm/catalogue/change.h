// Inside the catalogue only: one command on its way, and the conversions of numbers.
#pragma once

#include "common/base/path.h"
#include "common/wire/commands.pb.h"
#include "common/wire/convert.h"
#include "nm/catalogue/catalogue.h"
#include "nm/catalogue/losers.h"

namespace understudy {

struct Catalogue::Change {
  uint64_t index = 0;
  int64_t now_us = 0;
  int64_t clock_us = now_us;  // For what is compared with the times that storage servers give to versions.
  std::string user;
  wire::CommandOutcome outcome;
  std::vector<wire::Event> events;  // Beside those that came with the command.
  bool without_given_up = false;    // MoveStep's.
  FileId beside = kNoFile;          // An id in the partition of a new file's run.
  std::optional<Losers> losers;     // Commands that stand together pass it on; none of them changes a list or a group.

  bool refused() const { return outcome.code() != 0; }
  // Before anything was changed.
  void refuse(const Error& error) {
    outcome.set_code(static_cast<uint32_t>(error.code));
    outcome.set_message(error.message);
  }
  void refuse(Code code, std::string message) { refuse(Error{code, std::move(message)}); }
};

// Of a version that was announced. Servers of before tell its time only.
template <class Item>
void note_attributes(Node& node, const Item& item) {
  Attributes told = attributes_of(item);
  if (!told.modified && item.time_us() != 0) told.modified = FileTime{item.time_us()};
  set_attributes_of_row(node, told);
}

inline Error no_such(std::string_view path) { return {Code::kNotFound, printable(path) + ": no such file or folder"}; }

}  // namespace understudy
