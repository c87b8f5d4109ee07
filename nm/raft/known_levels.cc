#include "nm/raft/known_levels.h"

#include <fmt/format.h>

#include <sstream>

#include "common/env/env_util.h"

namespace understudy {
namespace {

constexpr uint32_t kLevelsFileMax = 64 << 10;

}  // namespace

Task<void> KnownLevels::open() {
  auto text = co_await read_small_file(env_, path_, kLevelsFileMax);
  written_ = text.value_or("");
  std::istringstream lines(written_);
  raft::MemberId member = raft::kNobody;
  for (uint32_t level = 0; lines >> member >> level;) levels_.emplace(member, level);
}

bool KnownLevels::knows_others(Env& env, const std::string& folder) {
  const auto file = env.disk.info(folder + "/" + kLevelsFile);
  return file && file->size_bytes > 0;
}

std::optional<uint32_t> KnownLevels::of(raft::MemberId member) const {
  const auto known = levels_.find(member);
  return known == levels_.end() ? std::nullopt : std::optional(known->second);
}

Task<Status> KnownLevels::keep(raft::Membership members) {
  std::string text;
  for (const auto& [member, level] : levels_) {
    if (raft::find(members, member) != nullptr) text += fmt::format("{} {}\n", member, level);
  }
  if (text == written_) co_return Status{};
  CO_RETURN_IF_ERROR(co_await replace_small_file(env_, path_, text));
  written_ = std::move(text);
  co_return Status{};
}

}  // namespace understudy
