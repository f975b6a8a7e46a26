#include "kahuna/partition/indexes/derived.h"

#include <utility>

#include "kahuna/partition/format/position.h"
#include "kahuna/partition/format/rows.h"
#include "kahuna/partition/indexes/scan.h"
#include "runtime/hash.h"
#include "runtime/probe.h"

namespace kahuna::partition {

std::vector<engine::RowRange> derived_rows_of(const Descriptor& descriptor) {
  const PartitionId id = descriptor.id;
  std::vector<engine::RowRange> ranges = name_rows_of(descriptor);
  ranges.emplace_back(make_mortal_row(id, {}, ""), make_mortal_row(id.next(), {}, ""));
  ranges.emplace_back(make_space_row(id, ""), make_space_row(id.next(), ""));
  ranges.emplace_back(make_derived_row(id), make_derived_row(id.next()));
  ranges.emplace_back(make_indexes_row(id, {}), make_indexes_row(id.next(), {}));
  return ranges;
}

void remove_state(const Descriptor& descriptor, engine::WriteBatch& batch) {
  for (const auto& [from, to] : rows_of(descriptor)) batch.remove_range(from, to);
  for (const auto& [from, to] : derived_rows_of(descriptor)) batch.remove_range(from, to);
}

Derived::Derived(engine::Engine& engine, const Descriptor& descriptor, size_t index_step)
    : deadlines(engine, descriptor, DeadlineSet::kAll),
      urgent_deadlines(engine, descriptor, DeadlineSet::kUrgent),
      names(engine, descriptor, index_step),
      counts(index_step),
      tombstones(std::min(index_step, Gaps::kDeadMin)),
      engine_(engine),
      descriptor_(descriptor),
      split_deadlines_(4 * index_step) {}

std::string Derived::progress_value(Index applied) const {
  return make_number_value(applied.value()) + static_cast<char>(now_.has_names) +
         static_cast<char>(now_.has_deadlines) + make_number_value(names.trust.epoch) +
         names.trust.end;
}

Result<> Derived::load(Index applied, Timestamp version) {
  names.raise_floor(version);
  std::string row, value;
  ASSIGN_OR_RETURN(bool is_valid,
                   engine_.get(make_indexes_row(descriptor_.id, IndexesPart::kProgress), value));
  constexpr size_t kFlagsAt = 8, kEpochAt = 10, kEndAt = 18;
  if (is_valid && value.size() >= kEndAt && value.starts_with(make_number_value(applied.value()))) {
    now_ = {value[kFlagsAt] != 0, value[kFlagsAt + 1] != 0};
    names.trust = {read_number_value(value.substr(kEpochAt, kEndAt - kEpochAt)).value_or(0),
                   value.substr(kEndAt)};
    ASSIGN_OR_RETURN(is_valid,
                     engine_.get(make_indexes_row(descriptor_.id, IndexesPart::kCounts), value));
    if (!is_valid || !counts.load(value))
      return fail(ErrorCode::kDamaged, "a malformed counts row");
  } else {
    const auto [from, to] = rows_of(descriptor_).front();
    ASSIGN_OR_RETURN(const bool has_records, engine_.first(from, to, row, value));
    const bool is_complete = !has_records;
    now_ = {is_complete, is_complete};
    names.trust.epoch =
        hash64(as_bytes(make_number_value(applied.value())), descriptor_.id.value());
    counts.append(descriptor_.start, !has_records);
  }
  counts.assume_deletions(version);
  RETURN_IF_ERROR(drop_rows_of_older_programs());
  saving_ = saved_ = now_;
  return {};
}

// Such a program rebuilds them if it comes back. Its mortal rows are ours too.
Result<> Derived::drop_rows_of_older_programs() {
  const PartitionId id = descriptor_.id;
  std::string row, value;
  ASSIGN_OR_RETURN(const bool was_complete, engine_.get(make_derived_row(id), value));
  if (was_complete) walked_.remove(make_derived_row(id));
  now_.has_deadlines |= was_complete;
  const std::string from = make_space_row(id, ""), to = make_space_row(id.next(), "");
  ASSIGN_OR_RETURN(const bool has_spaces, engine_.first(from, to, row, value));
  if (has_spaces) walked_.remove_range(from, to);
  if (has_spaces && !was_complete) now_.has_deadlines = false;  // its walk had not ended
  return {};
}

Result<> Derived::split(const Descriptor& child, Index index, LogTime time, SemanticLevel level,
                        engine::WriteBatch& batch) {
  batch.append(std::exchange(walked_, {}));
  ASSIGN_OR_RETURN(const bool has_all, deadlines.split(child, time, split_deadlines_, batch));
  // A lock that has just become due must not wait for the walk.
  constexpr uint64_t kOverdueMs = 1000;
  const LogTime recent(time.value() - std::min(time.value(), kOverdueMs));
  ASSIGN_OR_RETURN(const bool has_urgent,
                   urgent_deadlines.split(child, recent, split_deadlines_, batch));
  // The scan has not seen the walk's unsaved rows.
  const bool has_deadlines = saved_.has_deadlines && has_all && has_urgent;
  now_.has_deadlines = saving_.has_deadlines = saved_.has_deadlines = has_deadlines;
  cursor_.clear();
  batch.put(make_indexes_row(child.id, IndexesPart::kProgress), progress_value(index));
  batch.put(make_indexes_row(child.id, IndexesPart::kCounts),
            counts.split(child.start).collect(level).value_or(""));
  return {};
}

void Derived::absorb(const Descriptor& right, Timestamp version) {
  names.raise_floor(version);
  if (names.trust.end.empty() || names.trust.end > right.start) names.trust.end = right.start;
  counts.append(right.start, /*is_empty=*/true);
  counts.assume_deletions(version);
  tombstones.clear();
}

void Derived::on_write(std::string_view position, const Head& before, const Head& after,
                       LogTime now) {
  const bool is_later_update =
      before.alive && after.alive && before.created != Origin{before.version, before.revision};
  if (!is_later_update && is_user_key(position)) {
    names.on_write(position, before, after, now);
    counts.on_write(position, before, after);
  }
  if (after.alive && !before.alive) tombstones.cut(position);
  if (!before.fields.deadline && !after.fields.deadline) return;
  counts.on_deadline(position, before, after);
  deadlines.on_write(position, before.fields, after.fields);
  urgent_deadlines.on_write(position, before.fields, after.fields);
}

void Derived::collect(Index applied, SemanticLevel level, engine::WriteBatch& batch) {
  const PartitionId id = descriptor_.id;
  batch.append(std::exchange(walked_, {}));
  names.collect(batch);
  deadlines.collect(batch);
  urgent_deadlines.collect(batch);
  if (const auto value = counts.collect(level))
    batch.put(make_indexes_row(id, IndexesPart::kCounts), *value);
  batch.put(make_indexes_row(id, IndexesPart::kProgress), progress_value(applied));
  saving_ = now_;
}

void Derived::saved() {
  names.saved();
  deadlines.saved();
  urgent_deadlines.saved();
  saved_ = saving_;
}

Result<> Derived::walk(size_t records) {
  if (now_.has_names && now_.has_deadlines) return {};
  const auto [first, end] = rows_of(descriptor_).front();
  std::string next;
  bool malformed = false;
  // Listings wait for names. No request waits for deadlines, so their steps are shorter.
  WalkBudget budget{now_.has_names ? std::min(records, kWalkRecords / 4) : records};
  const auto look = [&](std::string_view row, std::string_view value) {
    if (!budget.spend(value.size())) {
      next = row;
      return false;
    }
    const auto record = read_record_row(row, value);
    malformed = !record;
    if (malformed) return false;
    const std::string_view position = position_in_record_row(row);
    if (!now_.has_names && is_user_key(position)) names.put(position, head_of(*record), walked_);
    if (!now_.has_deadlines) deadlines.rebuild(position, record->fields, walked_);
    urgent_deadlines.rebuild(position, record->fields, walked_);
    return true;
  };
  const std::string from = cursor_.empty() ? first : cursor_;
  RETURN_IF_ERROR(engine_.visit_rows({.from = from, .to = end, .newest_only = true}, look));
  if (malformed) return fail(ErrorCode::kDamaged, "a malformed record row");
  if (next.empty()) {
    SOMETIMES(derived_rows_completed);
    now_ = {true, true};
  }
  // The cursor is a position, because a later write puts its row before `next`.
  cursor_ = next.empty() ? "" : rows_from(engine::RowKind::kRecord, position_in_record_row(next));
  return {};
}

}  // namespace kahuna::partition
