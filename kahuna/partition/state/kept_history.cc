#include "kahuna/partition/state/kept_history.h"

#include <algorithm>
#include <optional>

#include "kahuna/partition/indexes/scan.h"
#include "runtime/probe.h"

namespace kahuna::partition {
namespace {

// The engine estimates the rows of a key beyond these.
constexpr size_t kHistoryRowsMax = 256, kHistoryBytesMax = size_t{8} << 20U;

}  // namespace

Result<> ReadableHistory::walk(const std::string& position,
                               const std::function<bool(const Head&, bool)>& take) const {
  const KeptValues values = limits_.retention ? limits_.retention->for_reads() : KeptValues();
  // An ephemeral store keeps nothing for a time, but its last revisions also across a deletion.
  const engine::Retention of_engine = engine_.kept();
  const bool is_ephemeral = of_engine.horizon == kLatest;
  uint32_t newer = 0;
  // A value that was deleted does not return with the next value of its key.
  Timestamp next = kLatest, deleted_at = kLatest;
  const auto decide = [&](const Head& head) {
    const Timestamp replaced_at = std::exchange(next, head.version);
    if (is_history_gap(head.fields)) return take(head, true);
    const engine::Retention kept =
        is_ephemeral ? of_engine : values.of(position, head.fields, head.value);
    const bool is_deleted = !is_ephemeral && deleted_at != kLatest && deleted_at <= kept.horizon;
    const bool is_too_old = newer > 0 && newer >= kept.revisions && replaced_at <= kept.horizon;
    ++newer;
    if (!head.alive) deleted_at = head.version;
    return take(head, !is_deleted && !is_too_old);
  };
  // The pinned heads are newer than the engine's rows, or among them.
  // Absorbed records have the indexes of another log, and lower versions than all later ones.
  std::optional<std::pair<Timestamp, Index>> oldest;
  bool goes_on = true, is_malformed = false;
  heads_.for_each_version(position, [&](const Head& head) {
    oldest = {head.version, head.index};
    return goes_on = decide(head);
  });
  if (!goes_on) return {};
  const std::string first = rows_from(engine::RowKind::kRecord, position);
  const std::string end = rows_after(engine::RowKind::kRecord, position);
  const auto take_row = [&](std::string_view row, std::string_view value) {
    const auto record = read_record_row(row, value);
    is_malformed = !record;
    if (is_malformed) return false;
    return (oldest && std::pair(record->version, index_in_record_row(row)) >= *oldest) ||
           decide(head_of(*record));
  };
  RETURN_IF_ERROR(
      engine_.visit_rows({.from = first, .to = end, .is_one_position = true}, take_row));
  if (is_malformed) return fail(ErrorCode::kDamaged, "a record in the store is malformed");
  return {};
}

Result<> ReadableHistory::visit(const std::string& position,
                                const std::function<bool(const Head&)>& take) const {
  return walk(position, [&](const Head& head, bool is_kept) {
    if (!is_kept) SOMETIMES(history_ends_at_the_retention);
    return is_kept && take(head);
  });
}

Result<bool> ReadableHistory::shows(const std::string& position, Timestamp at) const {
  bool is_shown = true;
  RETURN_IF_ERROR(walk(position, [&](const Head& head, bool is_kept) {
    is_shown = head.version > at || is_kept;
    return head.version > at;
  }));
  return is_shown;
}

Result<> ReadableHistory::check(const std::string& position, Timestamp at) const {
  ASSIGN_OR_RETURN(const bool is_shown, shows(position, at));
  if (is_shown) return {};
  return refuse_gap(position, at, /*is_marker=*/true);
}

KeptHistory::KeptHistory(engine::Engine& engine, const HeadCache& heads, const Limits& limits,
                         uint64_t now_ms)
    : engine_(engine), heads_(heads) {
  if (limits.retention)
    kept_ = {limits.retention->get(), now_ms, Timestamp(limits.retention->lowest_held)};
}

uint64_t KeptHistory::estimate_at(std::string_view position, const Head& head) const {
  // A tombstone does not show the size of its key's values.
  constexpr uint64_t kDeletedBytes = 16 << 10;
  const uint64_t revisions =
      std::min<uint64_t>(static_cast<uint64_t>(head.revision.value()),
                         kept_.of(position, head.fields, head.value).revisions);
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
    const engine::Retention kept = kept_.of(position, head.fields, head.value);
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
