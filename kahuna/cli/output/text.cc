#include "kahuna/cli/output/text.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "kahuna/console/output.h"

namespace kahuna::cli {

size_t edit_distance(std::string_view a, std::string_view b) {
  std::vector<size_t> row(b.size() + 1), above = row, before = row;
  for (size_t j = 0; j <= b.size(); ++j) row[j] = j;
  for (size_t i = 1; i <= a.size(); ++i) {
    before = std::exchange(above, row);
    row[0] = i;
    for (size_t j = 1; j <= b.size(); ++j) {
      row[j] = std::min({above[j] + 1, row[j - 1] + 1, above[j - 1] + (a[i - 1] != b[j - 1])});
      if (i > 1 && j > 1 && a[i - 1] == b[j - 2] && a[i - 2] == b[j - 1])
        row[j] = std::min(row[j], before[j - 2] + 1);
    }
  }
  return row[b.size()];
}

std::string nearest(std::string_view word, const std::vector<std::string>& candidates) {
  std::string best;
  size_t least = word.size() / 3 + 2;
  for (const std::string& candidate : candidates) {
    const size_t distance = edit_distance(word, candidate);
    if (distance < least) {
      least = distance;
      best = candidate;
    }
  }
  return best;
}

std::string table(const std::vector<std::vector<std::string>>& rows) {
  std::vector<size_t> widths;
  for (const auto& row : rows) {
    widths.resize(std::max(widths.size(), row.size()));
    for (size_t i = 0; i < row.size(); ++i) widths[i] = std::max(widths[i], row[i].size());
  }
  std::string out;
  for (const auto& row : rows) {
    for (size_t i = 0; i < row.size(); ++i) {
      out += row[i];
      if (i + 1 < row.size()) out += std::string(widths[i] - row[i].size() + 2, ' ');
    }
    out += '\n';
  }
  return out;
}

std::string short_duration(Duration duration) {
  if (duration < Duration::micros(1)) return fmt::format("{}ns", duration.nanos());
  auto value = static_cast<double>(duration.nanos()) / 1e3;
  std::string_view unit = "us";
  // A number that would be rounded to 1000 of a unit is 1 of the next unit.
  for (const std::string_view larger : {"ms", "s"}) {
    if (value < 999.5) break;
    value /= 1e3;
    unit = larger;
  }
  return value < 999.5 ? fmt::format("{:.3g}{}", value, unit)
                       : fmt::format("{:.0f}{}", value, unit);
}

std::string long_duration(Duration duration) {
  const int64_t seconds = duration.nanos() / 1'000'000'000;
  const auto two_units = [seconds](int64_t large, char large_name, int64_t small, char small_name) {
    const int64_t rest = seconds % large / small;
    return fmt::format("{}{}", seconds / large, large_name) +
           (rest == 0 ? "" : fmt::format("{}{}", rest, small_name));
  };
  if (seconds >= 86'400) return two_units(86'400, 'd', 3'600, 'h');
  if (seconds >= 3'600) return two_units(3'600, 'h', 60, 'm');
  if (seconds >= 60) return two_units(60, 'm', 1, 's');
  return fmt::format("{}s", seconds);
}

std::string micros(Duration duration) {
  return fmt::format("{:.3f}", static_cast<double>(duration.nanos()) / 1e3);
}

std::string shell_word(std::string_view text) {
  const bool plain = !text.contains('\'') && console::shown(fmt::format("'{}'", text))[0] == '\'';
  if (plain) return fmt::format("'{}'", text);
  std::string out = "$'";
  for (const char c : text) {
    if (c == '\'' || c == '\\')
      (out += '\\') += c;
    else if (static_cast<uint8_t>(c) < 0x20 || static_cast<uint8_t>(c) >= 0x7f)
      out += fmt::format("\\x{:02x}", static_cast<uint8_t>(c));
    else
      out += c;
  }
  return out + "'";
}

std::string one_message(std::string_view text) {
  std::string out;
  for (size_t i = 0; i < text.size(); ++i) {
    const bool forges = text[i] == '\n' && !text.substr(i + 1).starts_with("  ");
    out += forges ? "\\n" : text.substr(i, 1);
  }
  return out;
}

void report_error(const Error& error, bool json) {
  if (json) print_json(error_fields(error));
  console::print_error("kahuna: {}: {}\n", name_of(error.code), one_message(error.text));
}

}  // namespace kahuna::cli
