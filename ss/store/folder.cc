#include "ss/store/folder.h"

#include <fmt/format.h>

#include <algorithm>

#include "common/base/path.h"
#include "common/env/env_util.h"

namespace understudy {
namespace {

constexpr size_t kStoreIdDigits = 32;

constexpr const char* kWriteLabelAnew = "; write it anew, as \"Damage\" in docs/operations.md says";

std::string format_line(bool may_compress) {
  return fmt::format("understudy store, format {}\n", may_compress ? 2 : 1);
}

// Only what a start that was cut short, or whoever starts servers, leaves behind, or a store.
Status check_folder(Env& env, const std::string& folder) {
  constexpr std::string_view kLeftBehind[] = {"lock", "store.new", "pid",    "address",
                                              "log",  "audit",     "stderr", "lost+found"};
  ASSIGN_OR_RETURN(auto names, env.disk.list(folder));
  if (std::ranges::find(names, "store") != names.end()) return {};
  if (std::ranges::find(names, "segments") != names.end())
    return fail(Code::kInvalid, folder + "/store: is missing" + kWriteLabelAnew);
  for (const auto& name : names) {
    if (std::ranges::find(kLeftBehind, name) != std::end(kLeftBehind)) continue;
    return fail(Code::kInvalid, fmt::format("{}: has {} but no file 'store': not a storage server's folder; "
                                            "give an empty --data",
                                            folder, printable(name)));
  }
  return {};
}

}  // namespace

Task<Result<StoreLabel>> read_store_label(Env& env, std::string folder) {
  const std::string path = folder + "/store";
  CO_ASSIGN_OR_RETURN(const Bytes content, co_await read_small_file(env, path, 4096));
  if (content.empty()) co_return fail(Code::kInvalid, path + ": is empty" + kWriteLabelAnew);
  for (const bool may_compress : {false, true}) {
    const std::string line = format_line(may_compress);
    if (!content.starts_with(line) || content.size() != line.size() + kStoreIdDigits + 1) continue;
    co_return StoreLabel{content.substr(line.size(), kStoreIdDigits), may_compress};
  }
  co_return fail(Code::kInvalid,
                 path + ": made by another program, or in a format that this one does not know");
}

Task<Result<StoreFolder>> claim_folder(Env& env, std::string folder, std::optional<bool> compress) {
  if (folder.empty()) co_return fail(Code::kInvalid, "--data is empty; give a folder");
  CO_RETURN_IF_ERROR(make_folder_durably(env, folder));
  CO_RETURN_IF_ERROR(check_folder(env, folder));  // Before anything is written there.
  auto lock = env.disk.lock(folder + "/lock");
  if (!lock && lock.error().code == Code::kLocked) {
    co_return fail(Code::kLocked,
                   folder + ": another process has this folder; stop it, or give another --data");
  }
  if (!lock) co_return std::unexpected(lock.error());
  auto found = co_await read_store_label(env, folder);
  if (!found && found.error().code != Code::kNotFound) co_return std::unexpected(found.error());
  StoreLabel label = found.value_or(StoreLabel{});
  if (!found) label.store_id = fmt::format("{:016x}{:016x}", env.random.next(), env.random.next());
  label.may_compress = label.may_compress || compress.value_or(!found);
  if (!found || label.may_compress != found->may_compress) {
    auto writing =
        replace_small_file(env, folder + "/store", format_line(label.may_compress) + label.store_id + "\n");
    CO_RETURN_IF_ERROR(co_await writing);
  }
  co_return StoreFolder{*std::move(lock), std::move(label)};
}

}  // namespace understudy
