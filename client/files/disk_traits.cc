#include "client/files/disk_traits.h"

#include "client/files/local_io.h"
#include "client/files/quick_check.h"

namespace understudy::client {

FileInfo DiskTraits::completed(FileInfo here, const Attributes& stored) const {
  if (!modes && stored.mode) here.mode = *stored.mode;
  if (odd_seconds || !stored.modified) return here;
  const WallTime even(std::chrono::seconds(second_of(*stored.modified) & ~int64_t{1}));
  if (here.modified != even) return here;
  here.modified = WallTime(std::chrono::microseconds(stored.modified->us));
  here.modified_ns = stored.modified->ns;
  return here;
}

DiskTraits LocalDisks::traits_of(Folder& folder, bool to_fill) {
  constexpr DiskTraits kStick{.modes = false, .links = false, .letter_case = false};
  const auto [at, is_new] = known_.try_emplace(folder.device());
  std::optional<DiskTraits>& traits = at->second;
  if (!traits && (is_new || to_fill)) {
    const FileSystem system = folder.file_system();
    if (system == FileSystem::kForeign) {
      traits = tried(folder, to_fill);
    } else {
      traits = system == FileSystem::kUnix ? DiskTraits() : kStick;
      traits->odd_seconds = system != FileSystem::kFat;
    }
  }
  return traits.value_or(to_fill ? DiskTraits() : kStick);
}

DiskTraits LocalDisks::traits_of(const std::string& folder) {
  const auto opened = folders_of(env_).open_folder(join_local(folder, "."));
  return opened ? traits_of(**opened) : DiskTraits();
}

std::optional<DiskTraits> LocalDisks::tried(Folder& folder, bool to_fill) {
  constexpr uint32_t kOddMode = 0601;
  const auto before = folder.info(".");
  if (!before) return std::nullopt;
  const Attributes time{{}, before->attributes().modified};
  // Whoever could not put the time back leaves the folder alone.
  if (!to_fill && !folder.set_attributes(time)) return std::nullopt;
  const std::string name = temporary_name(env_);
  if (auto file = folder.make_file(name)) {
    static_cast<void>((*file)->set_attributes({kOddMode, {}}));
  } else {
    return std::nullopt;
  }
  const auto shown = folder.info(name);
  const bool letter_case = !folder.info(".U" + name.substr(2));
  static_cast<void>(folder.remove(name));
  const Status linked = folder.make_link("link", name);
  if (linked) static_cast<void>(folder.remove(name));
  static_cast<void>(folder.set_attributes(time));
  if (!shown) return std::nullopt;
  return DiskTraits{.modes = shown->mode == kOddMode,
                    .links = linked || linked.error().code == Code::kNoSpace,
                    .letter_case = letter_case};
}

}  // namespace understudy::client
