#include "common/base/amounts.h"

#include <fmt/format.h>

#include <charconv>
#include <cmath>
#include <initializer_list>
#include <optional>
#include <string>

#include "common/base/letters.h"
#include "common/base/path.h"

namespace understudy {
namespace {

struct Measure {
  std::initializer_list<std::string_view> names;
  uint64_t size;
};

constexpr std::string_view kAround = " \t";

std::string_view without_blanks(std::string_view text) {
  const size_t begin = text.find_first_not_of(kAround);
  return begin == text.npos ? std::string_view()
                            : text.substr(begin, text.find_last_not_of(kAround) - begin + 1);
}

// A number and its unit as so many of the smallest; none: it is neither, or too much.
template <size_t kMeasures>
std::optional<uint64_t> amount(std::string_view text, const Measure (&units)[kMeasures], uint64_t most) {
  text = without_blanks(text);
  const size_t digits = std::min(text.find_first_not_of("0123456789."), text.size());
  const std::string_view number = text.substr(0, digits);
  const std::string name = small_letters(without_blanks(text.substr(digits)));
  for (const Measure& unit : units) {
    bool named = false;
    for (std::string_view known : unit.names) named = named || known == name;
    if (!named) continue;
    uint64_t whole = 0;
    auto [end, error] = std::from_chars(number.data(), number.data() + number.size(), whole);
    if (error == std::errc() && end == number.data() + number.size()) {
      return whole <= most / unit.size ? std::optional(whole * unit.size) : std::nullopt;
    }
    double part = 0;
    auto [stop, wrong] =
        std::from_chars(number.data(), number.data() + number.size(), part, std::chars_format::fixed);
    if (wrong != std::errc() || stop != number.data() + number.size()) return std::nullopt;
    part *= static_cast<double>(unit.size);
    return part < static_cast<double>(most) ? std::optional(static_cast<uint64_t>(part)) : std::nullopt;
  }
  return std::nullopt;
}

}  // namespace

Result<Duration> parse_time(std::string_view text) {
  constexpr uint64_t kSecond = 1'000'000'000;
  static const Measure kMeasures[] = {{{"", "s", "sec", "secs", "second", "seconds"}, kSecond},
                                      {{"ms", "msec", "msecs", "millisecond", "milliseconds"}, 1'000'000},
                                      {{"m", "min", "mins", "minute", "minutes"}, 60 * kSecond},
                                      {{"h", "hr", "hrs", "hour", "hours"}, 3600 * kSecond},
                                      {{"d", "day", "days"}, 24 * 3600 * kSecond},
                                      {{"w", "week", "weeks"}, 7 * 24 * 3600 * kSecond}};
  // A hundred and forty years: clocks can be added to it.
  constexpr uint64_t kMost = uint64_t{1} << 62;
  if (auto time = amount(text, kMeasures, kMost)) return Duration(static_cast<int64_t>(*time));
  return fail(Code::kInvalid, printable(text) + " is no length of time; use 500ms, 30s, 5min, 12h or 7d");
}

Result<Duration> parse_time(std::string_view option, std::string_view text) {
  auto time = parse_time(text);
  if (!time) time.error().message = std::string(option) + ": " + time.error().message;
  return time;
}

std::string surprising_time(std::string_view option, std::string_view text) {
  text = without_blanks(text);
  const auto time = parse_time(text);
  if (!time) return "";
  const bool is_bare = text.find_first_not_of("0123456789.") == text.npos;
  if (!is_bare && !text.ends_with('M')) return "";
  const std::string means = *time == Duration::zero() ? "no time at all" : is_bare ? "seconds" : "minutes";
  return fmt::format("{} {} means {}; days are written as 30d, and no limit as all", option, text, means);
}

Result<uint64_t> parse_size(std::string_view text) {
  static const Measure kMeasures[] = {{{"", "b", "byte", "bytes"}, 1},
                                      {{"k", "kb", "ki", "kib"}, uint64_t{1} << 10},
                                      {{"m", "mb", "mi", "mib"}, uint64_t{1} << 20},
                                      {{"g", "gb", "gi", "gib"}, uint64_t{1} << 30},
                                      {{"t", "tb", "ti", "tib"}, uint64_t{1} << 40},
                                      {{"p", "pb", "pi", "pib"}, uint64_t{1} << 50}};
  constexpr uint64_t kMost = uint64_t{1} << 62;
  if (auto size = amount(text, kMeasures, kMost)) return *size;
  return fail(Code::kInvalid, printable(text) + " is no size; use 4096, 500K, 8 MiB or 1.5G");
}

Result<uint64_t> parse_count(std::string_view text, std::string_view what) {
  uint64_t value = 0;
  const std::string_view number = without_blanks(text);
  auto [end, error] = std::from_chars(number.data(), number.data() + number.size(), value);
  if (number.empty() || error != std::errc() || end != number.data() + number.size()) {
    return fail(Code::kInvalid, std::string(what) + " is a whole number from 0 on, not " + printable(text));
  }
  return value;
}

std::string format_size(uint64_t bytes) {
  if (bytes < 1000) return counted(bytes, "byte");
  double value = static_cast<double>(bytes);
  for (std::string_view unit : {"KB", "MB", "GB", "TB", "PB"}) {
    value /= 1000;
    if (value < 999.5) return fmt::format("{:.3g} {}", value, unit);
  }
  return fmt::format("{} EB", bytes / 1'000'000'000'000'000'000);
}

std::string format_age(int64_t milliseconds) {
  if (milliseconds < 1000) return fmt::format("{} ms", milliseconds);
  int64_t seconds = milliseconds / 1000;
  if (seconds < 120) return fmt::format("{} s", seconds);
  if (seconds < 7200) return fmt::format("{} min", seconds / 60);
  if (seconds < 172'800) return fmt::format("{} h", seconds / 3600);
  return fmt::format("{} days", seconds / 86'400);
}

std::string counted(uint64_t count, std::string_view noun) {
  return fmt::format("{} {}{}", count, noun, count == 1 ? "" : "s");
}

}  // namespace understudy
