// What ties a database to its write-ahead log, and to the connection that writes it. SQLite takes any log
// that lies beside a database for its own; over an older copy of the database it gives new pages among old
// ones, each with a good checksum. Both counters wrap.
#pragma once

#include <cstdint>

namespace understudy {

struct Stamp {
  // One more with the first commit after the database file is known to be synced with all commits in it.
  uint16_t generation = 0;
  uint16_t commits = 0;

  static Stamp of(uint32_t word) { return {static_cast<uint16_t>(word >> 16), static_cast<uint16_t>(word)}; }
  uint32_t word() const { return uint32_t{generation} << 16 | commits; }

  Stamp next(bool file_has_all) const {
    return {static_cast<uint16_t>(generation + file_has_all), static_cast<uint16_t>(commits + 1)};
  }
  // A copy has its pages in other places, so no log of this time may pass for its own.
  Stamp of_copy() const {
    return {static_cast<uint16_t>(generation + 0x8000 + 4 * (commits % 0x1000)), commits};
  }
  // `file`: what the database file says without its log.
  bool goes_on_from(Stamp file) const { return static_cast<uint16_t>(generation - file.generation) <= 1; }

  bool operator==(const Stamp&) const = default;
};

}  // namespace understudy
