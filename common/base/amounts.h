// Times, sizes and counts as people write them, and as they read them: the one way in which the programs,
// their options and files of settings do so. Pure.
//
// What a unit is called may be written out or shortened, in any letter case, with a blank before it or
// without: 250ms, 30 sec, 5min, 1.5h, 7d; 500K, 8 MiB, 1.5G. K, M, G and T are steps of 1024.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "common/base/result.h"
#include "common/base/types.h"

namespace understudy {

// From 0 on; a bare number counts seconds. INVALID otherwise.
Result<Duration> parse_time(std::string_view text);
// The same; the refusal names the option.
Result<Duration> parse_time(std::string_view option, std::string_view text);
// For a time that people think of in days or months: says what `30` or `6M` comes to; else nothing.
std::string surprising_time(std::string_view option, std::string_view text);
// In bytes.
Result<uint64_t> parse_size(std::string_view text);
// `what` opens the refusal: "a sentence".
Result<uint64_t> parse_count(std::string_view text, std::string_view what);

// "3 MB", "12 bytes": decimal units.
std::string format_size(uint64_t bytes);
// "120 ms", "4 s", "3 min", "2 h"
std::string format_age(int64_t milliseconds);
// "1 file", "3 files"
std::string counted(uint64_t count, std::string_view noun);

}  // namespace understudy
