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

bool Superseded::is_gone_at(Timestamp horizon) {
  if (gone_since_ == kLatest || gone_since_ > horizon) return false;
  if (!std::exchange(is_gone_checked_, true) && !is_newest_(first_)) gone_since_ = kLatest;
  return gone_since_ != kLatest;
}

bool Superseded::may_drop_older(std::string_view row, std::string_view value, Timestamp next) {
  constexpr char kGapFlags = 9;  // a tombstone with a type marks a gap, and is no revision
  const bool is_gap = value.size() > 1 && value[1] == kGapFlags;
  const uint32_t newer = is_gap ? newer_ : newer_++;
  const bool is_hidden = next_ == next || next <= kept_.horizon;
  if (is_hidden && (is_gone_at(kept_.horizon) || newer >= kept_.revisions)) return true;
  if (is_gap) return next <= kept_.horizon;
  const std::optional<Retention> less = shorter_ ? shorter_->of(row, value) : std::nullopt;
  if (!less || (!is_hidden && next > less->horizon)) return false;
  if (newer < less->revisions && !is_gone_at(less->horizon)) return false;
  has_replacement_ = !is_hidden && shorter_->drop_value(row, value, replacement_);
  is_shortened_ = is_hidden || has_replacement_;
  return is_hidden;
}

void OrderedRows::keep_less(const ShorterRetention& shorter, size_t rows) {
  Superseded superseded(kept_, {}, &shorter);
  const std::string first = std::max(shortened_to_, std::string(1, char(RowKind::kRecord)));
  shortened_to_.clear();
  std::string position;
  for (auto at = sorted_.lower_bound(first); at != sorted_.end();) {
    const std::string_view its = record_position(at->first);
    if (its.empty()) return;
    if (its != position && rows == 0) return void(shortened_to_ = its);
    position = its;
    rows -= std::min<size_t>(rows, 1);
    if (superseded.may_drop(at->first, at->second)) {
      bytes_ -= at->first.size() + at->second.size();
      at = sorted_.erase(at);
      continue;
    }
    if (const std::string* replacement = superseded.replacement()) {
      bytes_ += replacement->size() - at->second.size();
      std::string(*replacement).swap(at->second);
    }
    ++at;
  }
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
