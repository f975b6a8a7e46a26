// How far merges have moved the deadlines in each part of a partition. A merge converts deadlines
// to the log time of the left partition. Identities (identity.h) subtract the shift, so a merge is
// no conflict for a transaction.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <string_view>

#include "runtime/ids.h"

namespace kahuna::partition {

struct DeadlineShifts {
  // Milliseconds modulo 2^64. Each holds up to the next start; 0 holds before the first.
  std::map<std::string, uint64_t, std::less<>> by_start;

  uint64_t at(std::string_view position) const {
    const auto after = by_start.upper_bound(position);
    return after == by_start.begin() ? 0 : std::prev(after)->second;
  }
  // Keeps the left side of a split.
  void end_at(const std::string& end) { by_start.erase(by_start.lower_bound(end), by_start.end()); }
  // Keeps the right side.
  void start_at(const std::string& start) {
    if (const uint64_t shift = at(start); shift != 0) by_start[start] = shift;
    by_start.erase(by_start.begin(), by_start.lower_bound(start));
  }
  // Adds the shifts of an absorbed partition, whose deadlines move by `by_ms`.
  void append(const std::string& start, const DeadlineShifts& right, uint64_t by_ms) {
    by_start[start] = by_ms;
    for (const auto& [from, shift] : right.by_start) by_start[from] = shift + by_ms;
  }
};

}  // namespace kahuna::partition
