#include "client/files/namesakes.h"

#include <algorithm>

#include "client/files/local_io.h"
#include "common/base/letters.h"
#include "common/base/path.h"

namespace understudy::client {

std::map<std::string, std::string> Namesakes::without_place(const std::vector<std::string_view>& names) {
  ++calls_;
  listed_.reset();
  std::vector<std::pair<std::string, const Holder*>> losers;
  for (const std::string_view next : names) {
    if (!check_name(next)) continue;
    std::string name(next);
    const auto [at, first] = holders_.try_emplace(folded_letters(name), name, calls_);
    Holder& holder = at->second;
    if (first || holder.name == name || !are_one(holder.name, name)) continue;
    if (holder.call == calls_ && is_listed(name)) std::swap(holder.name, name);
    losers.emplace_back(std::move(name), &holder);
  }
  std::map<std::string, std::string> all;
  for (auto& [name, holder] : losers) all[std::move(name)] = holder->name;
  return all;
}

const Result<std::vector<std::string>>& Namesakes::listed() {
  if (!listed_) listed_ = folder_->list();
  return *listed_;
}

bool Namesakes::is_listed(const std::string& name) {
  return listed() && std::ranges::binary_search(*listed(), name);
}

bool Namesakes::are_one(const std::string& one, const std::string& other) {
  const bool found_one = folder_->info(one).has_value(), found = folder_->info(other).has_value();
  // A worker may have put the file in place between the two looks.
  if (found != found_one && found != folder_->info(one).has_value()) return false;
  if (found && listed()) return !is_listed(one) || !is_listed(other);
  return may_try_ ? tried_as_one(one, other) : !traits_.letter_case;
}

// A new folder treats letter case as the one above it does.
bool Namesakes::tried_as_one(const std::string& one, const std::string& other) {
  const std::string temporary = temporary_name(env_);
  if (!folder_->make_folder(temporary)) return false;
  bool found = false;
  if (const auto inner = folder_->open_folder(temporary); inner && (*inner)->make_folder(one)) {
    found = (*inner)->info(other).has_value();
    static_cast<void>((*inner)->remove(one));
  }
  static_cast<void>(folder_->remove(temporary));
  return found;
}

Status taken_for(const std::string& other) {
  return fail(Code::kExists, "this disk takes it for " + printable(other) +
                                 ", which the store has too; rename one of them there");
}

Status respell(Env& env, Folder& folder, const std::string& from, const std::string& to) {
  const std::string temporary = temporary_name(env);
  RETURN_IF_ERROR(folder.rename(from, folder, temporary));
  const Status renamed = folder.rename(temporary, folder, to);
  if (!renamed) static_cast<void>(folder.rename(temporary, folder, from));
  return renamed;
}

}  // namespace understudy::client
