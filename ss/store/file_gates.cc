#include "ss/store/file_gates.h"

#include <optional>

namespace understudy {
namespace {

bool is_of_sentences(FileGates::Party party) {
  return party == FileGates::Party::kOpenings || party == FileGates::Party::kCommits;
}

}  // namespace

// Stands in line until it has its hold, or its coroutine ends.
class FileGates::Waiter {
 public:
  Waiter(FileGates* gates, FileId file, Party party) : gates_(gates), file_(file), party_(party), turn_(*gates->executor_) {
    auto& line = gates_->gates_.at(file_).line;
    place_ = line.insert(line.end(), this);
  }
  Waiter(const Waiter&) = delete;
  Waiter& operator=(const Waiter&) = delete;
  ~Waiter() {
    if (hold_) return;
    gates_->gates_.at(file_).line.erase(place_);
    gates_->let_in(file_);
  }

  Party party() const { return party_; }
  Future<Unit> turn() { return turn_.future(); }
  void give_hold() {
    hold_ = Hold(gates_, file_);
    turn_.try_set(Unit{});
  }
  Hold take_hold() { return *std::move(hold_); }

 private:
  FileGates* gates_;
  FileId file_;
  Party party_;
  Promise<Unit> turn_;
  std::list<Waiter*>::iterator place_;
  std::optional<Hold> hold_;
};

bool FileGates::try_enter(FileId file, Party party, Hold& hold) {
  Gate& gate = gates_[file];
  if (!gate.line.empty() || !gate.takes(party)) return false;
  gate.party = party;
  ++gate.holders;
  hold = Hold(this, file);
  return true;
}

Task<FileGates::Hold> FileGates::enter(FileId file, Party party) {
  if (Hold hold; try_enter(file, party, hold)) co_return hold;
  Waiter waiter(this, file, party);
  auto turn = waiter.turn();
  co_await turn;
  co_return waiter.take_hold();
}

void FileGates::release(FileId file) {
  const auto at = gates_.find(file);
  if (--at->second.holders > 0) return;
  if (at->second.line.empty()) {
    gates_.erase(at);
  } else {
    let_in(file);
  }
}

void FileGates::let_in(FileId file) {
  Gate& gate = gates_.at(file);
  if (gate.line.empty() || !gate.takes(gate.line.front()->party())) return;
  gate.party = gate.line.front()->party();
  for (auto at = gate.line.begin(); at != gate.line.end();) {
    if (gate.takes((*at)->party())) {
      ++gate.holders;
      (*at)->give_hold();
      at = gate.line.erase(at);
    } else if (is_of_sentences(gate.party) && is_of_sentences((*at)->party())) {
      ++at;
    } else {
      break;
    }
  }
}

}  // namespace understudy
