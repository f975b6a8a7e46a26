#include "kahuna/partition/indexes/middle.h"

#include <algorithm>

#include "kahuna/partition/format/position.h"
#include "kahuna/partition/format/rows.h"

namespace kahuna::partition {
namespace {

constexpr int kHalvingsMax = 200;

// A string about half way from `low` to `high`; above `low`, and at most `high`.
std::string half_way(std::string_view low, std::string_view high) {
  const size_t same = size_t(std::ranges::mismatch(low, high).in1 - low.begin());
  const auto number = [same](std::string_view text) {
    uint64_t value = 0;
    for (size_t i = same; i < same + 7; ++i)
      value = value << 8 | (i < text.size() ? uint8_t(text[i]) : 0);
    return value;
  };
  const uint64_t middle = (number(low) + number(high) + 1) / 2;
  std::string text(low.substr(0, same));
  for (int shift = 48; shift >= 0; shift -= 8) text.push_back(static_cast<char>(middle >> shift));
  return std::min(text, std::string(high));
}

// Before the key to which the record at that position belongs.
std::string boundary_at(std::string_view position) {
  size_t end = space_start(position).size();
  while (end + 1 < position.size() && (position[end] != '\0' || position[end + 1] == '\xff')) ++end;
  const std::string_view before = position.substr(0, end);
  return std::string(is_boundary(before) ? before : space_start(position));
}

// The position of the first record in [from, to) of rows, or of the last; empty: there is none.
Result<std::string> outermost(engine::Engine& engine, std::string_view from, std::string_view to,
                              bool last) {
  std::string position;
  RETURN_IF_ERROR(engine.visit_rows({.from = from, .to = to, .descending = last},
                                    [&](std::string_view row, std::string_view) {
                                      position = position_in_record_row(row);
                                      return false;
                                    }));
  return position;
}

}  // namespace

Result<std::string> middle_of_bytes(engine::Engine& engine, const Descriptor& descriptor) {
  const engine::RowRange all = rows_of(descriptor).front();
  const auto row = [](std::string_view position) {
    return rows_from(engine::RowKind::kRecord, position);
  };
  ASSIGN_OR_RETURN(const std::string first, outermost(engine, all.first, all.second, false));
  ASSIGN_OR_RETURN(const std::string last, outermost(engine, all.first, all.second, true));
  if (first == last) return std::string();
  const uint64_t total = engine.approximate_bytes(all.first, all.second);
  const auto before = [&](std::string_view position) {
    return engine.approximate_bytes(all.first, row(position));
  };

  // Both ends move to records that exist, so a long common prefix costs no steps.
  std::string low = first, high = last, middle = last;
  for (int step = 0; step < kHalvingsMax && low < high; ++step) {
    const std::string guess = row(half_way(low, high));
    ASSIGN_OR_RETURN(const std::string found, outermost(engine, guess, all.second, false));
    if (found <= low) break;
    middle = found;
    const uint64_t twice = 2 * before(middle);
    // Each step reads the disk, and the estimates are not better than this.
    constexpr uint64_t kLargeBytes = uint64_t{1} << 20;
    if (total > kLargeBytes && std::max(twice, total) - std::min(twice, total) < total / 16) break;
    if (twice < total) {
      low = middle;
    } else {
      ASSIGN_OR_RETURN(high, outermost(engine, all.first, row(middle), true));
    }
  }

  const auto parts = [&](std::string_view at) { return at > first && at <= last; };
  for (const std::string& edge : {std::string(space_start(middle)), next_space_start(middle)})
    if (parts(edge) && 4 * before(edge) >= total && 4 * before(edge) <= 3 * total) return edge;
  for (const std::string& at : {boundary_at(middle), next_space_start(middle)})
    if (parts(at)) return at;
  return std::string();
}

std::string middle_of_load(const std::vector<std::string>& keys, const Descriptor& descriptor) {
  std::vector<std::string> positions;
  for (const std::string& key : keys)
    if (std::string position = position_of(key); descriptor.contains(position))
      positions.push_back(std::move(position));
  std::ranges::sort(positions);
  std::string best;
  size_t best_score = 0;
  for (size_t i = 1; i < positions.size(); ++i) {
    const size_t smaller = std::min(i, positions.size() - i);
    const bool between_spaces = space_start(positions[i]) > positions[i - 1];
    std::string at =
        between_spaces ? std::string(space_start(positions[i])) : boundary_at(positions[i]);
    const size_t score = smaller + (between_spaces ? positions.size() : 0);
    if (5 * smaller < positions.size() || at <= positions[i - 1] || score <= best_score) continue;
    best = std::move(at);
    best_score = score;
  }
  return best;
}

}  // namespace kahuna::partition
