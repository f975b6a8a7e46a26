#include "kahuna/partition/indexes/deadline_index.h"

#include <utility>

#include "kahuna/keyspace/messages.h"
#include "kahuna/partition/format/lease.h"
#include "kahuna/partition/format/rows.h"
#include "runtime/probe.h"

namespace kahuna::partition {
namespace {

constexpr LogTime kBehindAllDeadlines{UINT64_MAX};

}  // namespace

bool is_urgent_position(std::string_view position) {
  const std::string_view name = position.substr(space_start(position).size());
  if (!name.starts_with(kNamedPrefix)) return lease_at(position).has_value();
  return name.starts_with(kLockPrefix) || name.starts_with(kSequencePrefix) ||
         name.starts_with(keyspace::kNamePrefix);
}

void DeadlineIndex::Changes::note(std::string_view position, LogTime saved, LogTime now) {
  if (const auto known = places_.find(position); known != places_.end()) {
    known->second->now = now;
    return;
  }
  all_.push_back({std::string(position), saved, now});
  places_[all_.back().position] = &all_.back();
}

LogTime DeadlineIndex::deadline_in(std::string_view position, const Fields& fields) const {
  if (set_ == DeadlineSet::kAll) return fields.deadline;
  const bool is_held = keeps_log_time(fields) && fields.deadline > kLeaseEnded;
  return is_held && is_urgent_position(position) ? fields.deadline : LogTime();
}

std::string DeadlineIndex::row(LogTime deadline, std::string_view position) const {
  return make_mortal_row(descriptor_.id, deadline, position, set_);
}

void DeadlineIndex::put(PartitionId id, LogTime deadline, std::string_view position,
                        engine::WriteBatch& batch) const {
  if (deadline)
    batch.put(make_mortal_row(id, deadline, position, set_), set_ == DeadlineSet::kAll ? "" : "\1");
}

void DeadlineIndex::on_write(std::string_view position, const Fields& before, const Fields& after) {
  const LogTime was = deadline_in(position, before), is = deadline_in(position, after);
  if (was != is) unsaved_.note(position, was, is);
}

void DeadlineIndex::rebuild(std::string_view position, const Fields& fields,
                            engine::WriteBatch& batch) const {
  put(descriptor_.id, deadline_in(position, fields), position, batch);
}

void DeadlineIndex::collect(engine::WriteBatch& batch) {
  if (unsaved_.all().empty()) return;
  for (const auto& [position, saved, now] : unsaved_.all()) {
    if (saved == now) continue;
    if (saved) batch.remove(row(saved, position));
    removed_rows_ += saved ? 1 : 0;
    put(descriptor_.id, now, position, batch);
  }
  std::swap(saving_, unsaved_);
  unsaved_.clear();
}

Result<bool> DeadlineIndex::split(const Descriptor& child, LogTime time, size_t rows_max,
                                  engine::WriteBatch& batch) {
  const std::string end = row(kBehindAllDeadlines);
  batch.remove_range(row({}), end);
  const auto assign = [&](std::string_view position, LogTime deadline) {
    if (descriptor_.contains(position))
      put(descriptor_.id, deadline, position, batch);
    else if (child.contains(position))
      put(child.id, deadline, position, batch);
  };
  size_t read = 0;
  const auto assign_saved = [&](std::string_view found, std::string_view) {
    const auto [deadline, position] = read_mortal_row(found);
    if (!unsaved_.contains(position) && !saving_.contains(position)) assign(position, deadline);
    return ++read < rows_max;
  };
  // The scan would step over the rows of all past deadlines. The walk finds those that are left.
  const bool skips_past = removed_rows_ > 8 * rows_max;
  RETURN_IF_ERROR(engine_.scan(row(skips_past ? time : LogTime()), end, assign_saved));
  for (const auto& change : saving_.all())
    if (!unsaved_.contains(change.position)) assign(change.position, change.now);
  Changes kept;
  for (const auto& [position, saved, now] : unsaved_.all()) {
    assign(position, now);
    // A later change removes the row that was just put.
    if (descriptor_.contains(position)) kept.note(position, now, now);
  }
  std::swap(unsaved_, kept);
  if (read == rows_max) SOMETIMES(split_leaves_deadlines_to_a_walk);
  return !skips_past && read < rows_max;
}

Result<std::vector<Mortal>> DeadlineIndex::first(const Mortal& after, size_t count) const {
  std::vector<Mortal> first;
  const auto take = [&](std::string_view found, std::string_view) {
    const auto [deadline, position] = read_mortal_row(found);
    first.push_back({deadline, std::string(position)});
    return first.size() < count;
  };
  RETURN_IF_ERROR(
      engine_.scan(row(after.deadline, after.position) + '\0', row(kBehindAllDeadlines), take));
  // Adds the unsaved deadlines that belong among the first ones.
  const Mortal last = first.size() < count ? Mortal{kBehindAllDeadlines, {}} : first.back();
  for (const Changes* changes : {&saving_, &unsaved_})
    for (const auto& change : changes->all()) {
      if (!change.now || change.now > last.deadline) continue;
      if (Mortal mortal{change.now, change.position}; mortal > after && mortal <= last)
        first.push_back(std::move(mortal));
    }
  return first;
}

}  // namespace kahuna::partition
