#include "runtime/duration_text.h"

#include <algorithm>
#include <charconv>
#include <cmath>
#include <string>
#include <utility>

namespace kahuna {
namespace {

constexpr double kDayMs = 86'400'000, kDurationMsMax = 100 * 366 * kDayMs;

std::optional<double> millis_of_unit(std::string_view written) {
  static constexpr std::pair<std::string_view, double> kUnits[] = {
      {" ms msec msecs millisecond milliseconds ", 1},
      {" s sec secs second seconds ", 1000},
      {" m min mins minute minutes ", 60'000},
      {" h hr hrs hour hours ", 3'600'000},
      {" d day days ", kDayMs},
      {" w week weeks ", 7 * kDayMs}};
  if (written == "M") return std::nullopt;  // other programs mean months
  std::string word = " ";
  for (const char c : written) word += c >= 'A' && c <= 'Z' ? static_cast<char>(c + 32) : c;
  word += ' ';
  for (const auto& [names, millis] : kUnits)
    if (names.contains(word)) return millis;
  return std::nullopt;
}

void drop_spaces(std::string_view& text) {
  text.remove_prefix(std::min(text.find_first_not_of(' '), text.size()));
}

}  // namespace

std::optional<Duration> parse_duration(std::string_view text, Duration bare_unit) {
  double millis = 0;
  bool is_first = true;
  do {
    drop_spaces(text);
    double number = 0;
    const auto [end, error] = std::from_chars(text.begin(), text.end(), number);
    if (error != std::errc() || !(number >= 0)) return std::nullopt;
    text = {end, text.end()};
    drop_spaces(text);
    const std::string_view unit = text.substr(0, text.find_first_of(" .0123456789"));
    text.remove_prefix(unit.size());
    drop_spaces(text);
    const bool is_bare = std::exchange(is_first, false) && unit.empty() && text.empty();
    const auto factor = is_bare ? static_cast<double>(bare_unit.millis()) : millis_of_unit(unit);
    if (!factor) return std::nullopt;
    millis += number * *factor;
  } while (!text.empty());
  if (millis > kDurationMsMax || (millis > 0 && millis < 0.5)) return std::nullopt;
  return Duration::millis(std::llround(millis));
}

}  // namespace kahuna
