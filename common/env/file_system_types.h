// What statfs calls those of Linux's file systems that the headers of Debian 12 lack.
#pragma once

#include <cstdint>

namespace understudy {

inline constexpr uint32_t kBcachefsType = 0xca451a4e;
inline constexpr uint32_t kNtfs3Type = 0x7366746e;
inline constexpr uint32_t kZfsType = 0x2fc12fc1;

}  // namespace understudy
