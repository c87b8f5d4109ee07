// A name in a folder, as the key of maps that can be asked without making a string.
#pragma once

#include <functional>
#include <string>
#include <string_view>

#include "common/base/types.h"

namespace understudy {

struct NameView {
  FileId folder;
  std::string_view name;
};
struct NameKey {
  FileId folder;
  std::string name;
  operator NameView() const { return {folder, name}; }
};
struct NameHash {
  using is_transparent = void;
  size_t operator()(const NameView& place) const {
    return std::hash<std::string_view>()(place.name) ^ number(place.folder) * 0x9e3779b97f4a7c15u;
  }
};
struct NameSame {
  using is_transparent = void;
  bool operator()(const NameView& one, const NameView& other) const {
    return one.folder == other.folder && one.name == other.name;
  }
};

}  // namespace understudy
