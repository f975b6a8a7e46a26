#include "kahuna/partition/state/kept_history.h"

#include <algorithm>
#include <optional>

#include "kahuna/partition/indexes/scan.h"

namespace kahuna::partition {
namespace {

// The engine estimates the rows of a key beyond these.
constexpr size_t kHistoryRowsMax = 256, kHistoryBytesMax = size_t{8} << 20U;

}  // namespace

KeptHistory::KeptHistory(engine::Engine& engine, const HeadCache& heads, const Limits& limits,
                         uint64_t now_ms)
    : engine_(engine), heads_(heads), now_ms_(now_ms) {
  if (!limits.retention) return;
  rules_ = limits.retention->get();
  lowest_held_ = Timestamp(limits.retention->lowest_held);
}

engine::Retention KeptHistory::retention_of(std::string_view position, const Head& earlier) const {
  if (!rules_) return {.revisions = UINT32_MAX};
  const RetentionRule* found = rules_->find(position, earlier.fields, earlier.value);
  const RetentionRule& rule = found ? *found : rules_->usual();
  const Timestamp oldest((now_ms_ - std::min(now_ms_, rule.retention_ms)) << kVersionBitsBelowMs);
  return {std::min(oldest, lowest_held_), rule.revisions};
}

uint64_t KeptHistory::estimate_at(std::string_view position, const Head& head) const {
  // A tombstone does not show the size of its key's values.
  constexpr uint64_t kDeletedBytes = 16 << 10;
  const uint64_t revisions = std::min<uint64_t>(static_cast<uint64_t>(head.revision.value()),
                                                retention_of(position, head).revisions);
  return head.alive ? revisions * head.value.size() : kDeletedBytes;
}

Result<uint64_t> KeptHistory::bytes_at(const std::string& position) const {
  uint64_t bytes = 0;
  uint32_t newer = 0;
  Timestamp next, gone_since = kLatest;
  // False: no older row is kept.
  const auto take = [&](const Head& head) {
    const Timestamp replaced_at = std::exchange(next, head.version);
    if (is_history_gap(head.fields)) return true;
    if (newer++ == 0) {
      gone_since = head.alive ? kLatest : head.version;
      return true;
    }
    const engine::Retention kept = retention_of(position, head);
    if (replaced_at <= kept.horizon && (newer > kept.revisions || gone_since <= kept.horizon))
      return false;
    bytes += head.value.size();
    return true;
  };

  // The pinned heads are newer than the engine's rows, or among them.
  std::optional<std::pair<Timestamp, Index>> oldest;
  bool goes_on = true;
  heads_.for_each_version(position, [&](const Head& head) {
    oldest = {head.version, head.index};
    return goes_on = take(head);
  });
  if (!goes_on) return bytes;
  const std::string first = rows_from(engine::RowKind::kRecord, position);
  const std::string end = rows_after(engine::RowKind::kRecord, position);
  WalkBudget budget{kHistoryRowsMax, kHistoryBytesMax};
  std::string rest;
  const auto take_row = [&](std::string_view row, std::string_view value) {
    const auto record = read_record_row(row, value);
    if (!budget.spend(value.size())) rest = row;
    if (!record || !rest.empty()) return false;
    return (oldest && std::pair(record->version, index_in_record_row(row)) >= *oldest) ||
           take(head_of(*record));
  };
  RETURN_IF_ERROR(
      engine_.visit_rows({.from = first, .to = end, .is_one_position = true}, take_row));
  return rest.empty() ? bytes : bytes + engine_.approximate_bytes(rest, end);
}

}  // namespace kahuna::partition
