#include "kahuna/engine/ordered_rows.h"

#include <bit>
#include <iterator>

namespace kahuna::engine {

std::string_view record_position(std::string_view row) {
  if (row.size() <= 1 + kVersionSuffixBytes || uint8_t(row[0]) != uint8_t(RowKind::kRecord))
    return {};
  return row.substr(0, row.size() - kVersionSuffixBytes);
}

Timestamp record_version(std::string_view row) {
  uint64_t inverted = 0;
  std::memcpy(&inverted, &row[row.size() - kVersionSuffixBytes], sizeof inverted);
  return Timestamp(~std::byteswap(inverted));
}

void OrderedRows::put(std::string_view row, std::string_view value) {
  const auto at = sorted_.lower_bound(row);
  if (at != sorted_.end() && at->first == row) {
    bytes_ += value.size() - at->second.size();
    at->second.assign(value);
    return;
  }
  bytes_ += row.size() + value.size();
  sorted_.emplace_hint(at, row, value);
  if (const std::string_view position = record_position(row); !position.empty())
    drop_superseded(position);
}

constexpr uint64_t kRowsJudgedAgain = 8;

static std::string first_row_at(std::string_view position, Timestamp version) {
  std::string row(position);
  for (int shift = 56; shift >= 0; shift -= 8) row.push_back(char(~version.value() >> shift));
  return row;
}

void OrderedRows::drop_superseded(std::string_view position) {
  Superseded superseded(kept_);
  uint64_t kept = 0;
  for (auto at = sorted_.lower_bound(position);
       at != sorted_.end() && record_position(at->first) == position;) {
    if (!superseded.may_drop(at->first, at->second)) {
      // The rows from here down to the horizon were judged when they were newer.
      const bool skips = ++kept == kept_.revisions + kRowsJudgedAgain &&
                         record_version(at->first) > kept_.horizon;
      at = skips ? sorted_.lower_bound(first_row_at(position, kept_.horizon)) : std::next(at);
      continue;
    }
    bytes_ -= at->first.size() + at->second.size();
    at = sorted_.erase(at);
  }
}

void OrderedRows::remove(std::string_view row) {
  auto at = sorted_.find(row);
  if (at == sorted_.end()) return;
  bytes_ -= at->first.size() + at->second.size();
  sorted_.erase(at);
}

void OrderedRows::remove_range(std::string_view from, std::string_view to) {
  auto at = sorted_.lower_bound(from);
  while (at != sorted_.end() && at->first < to) {
    bytes_ -= at->first.size() + at->second.size();
    at = sorted_.erase(at);
  }
}

const std::string* OrderedRows::find(std::string_view row) const {
  auto at = sorted_.find(row);
  return at == sorted_.end() ? nullptr : &at->second;
}

void OrderedRows::visit_rows(const Engine::Scan& scan, const RowVisitor& visit) const {
  if (scan.from >= scan.to) return;
  const auto first = sorted_.lower_bound(scan.from), end = sorted_.lower_bound(scan.to);
  if (scan.descending) {
    for (auto at = end; at != first;) {
      --at;
      if (!visit(at->first, at->second)) return;
    }
    return;
  }
  std::string_view previous;
  for (auto at = first; at != end; ++at) {
    const std::string_view position = record_position(at->first);
    const bool older = scan.newest_only && !position.empty() && position == previous;
    previous = position;
    if (!older && !visit(at->first, at->second)) return;
  }
}

}  // namespace kahuna::engine
