// The replies that a partition stores for retries (P2 of state_machine.h).
#include <algorithm>
#include <deque>
#include <utility>

#include "kahuna/partition/format/notes.h"
#include "kahuna/partition/state/state.h"
#include "runtime/check.h"
#include "runtime/old_levels.h"
#include "runtime/probe.h"

namespace kahuna::partition {

Result<> StateMachine::State::load_operations() {
  bool is_sound = true;
  Watermark before;
  const auto [from, to] = operations_rows_of(descriptor.id);
  RETURN_IF_ERROR(engine.scan(from, to, [&](std::string_view found_row, std::string_view found) {
    std::deque<OperationRow> records;
    const auto highest = read_operations_row(found_row, found, records);
    is_sound = highest && records.front().stamp > before && *highest <= last;
    if (!is_sound) return false;
    operations_rows.push_back(before = *highest);
    for (const OperationRow& record : records)
      if (record.stamp > floor) operations.append(record);
    return true;
  }));
  if (!is_sound) return damaged("operations", descriptor);
  return {};
}

// The parent has written their rows, in write_child().
void StateMachine::State::inherit_operations(const OperationTable& inherited) {
  operations.inherit(inherited);
  for (size_t end = 0; end < operations.size();) {
    end = std::min(end + kRowOperationsMax, operations.size());
    operations_rows.push_back(operations[end - 1].stamp);
  }
}

std::optional<Reply> StateMachine::State::known(const OperationId& id) {
  std::optional<Reply> first = operations.find(id.client, id.sequence);
  if (first) {
    SOMETIMES(partition_replays_operation);
    first->replayed = true;
    return first;
  }
  if (id.birth >= floor) return std::nullopt;
  SOMETIMES(partition_refuses_too_old);
  return Reply{.outcome = Outcome::kTooOld, .stamp = last};
}

std::optional<Reply> StateMachine::State::executed(const OperationId& id,
                                                   std::string_view position) const {
  std::optional<Reply> first = operations.find(id.client, id.sequence);
  if (first && !position.empty() && !long_replies.empty())
    if (auto whole = long_replies.find(make_reply_row(position, id), log_time))
      first->body = *std::move(whole);
  return first;
}

void StateMachine::State::remember(const OperationId& id, Watermark stamp, const Reply& reply) {
  CHECK_LE(reply.body.size(), kReplyBodyBytesMax);
  operations.append(id.client, id.sequence, stamp, reply);
  ++unsaved_operations;
  if (keeps_recent_replies()) ages.add(stamp, log_time, limits.reply_kept_ms);
  // The records of a whole step fall due together, and would hold the loop.
  constexpr size_t kFreedByEach = 16;
  free_replies(keeps_recent_replies() ? kFreedByEach : SIZE_MAX);
}

void StateMachine::State::remember_note(const OperationId& id, Watermark stamp, Reply reply) {
  if (is_long_note(reply.body)) {
    CHECK_GE(level, kKeptRepliesLevel);
    long_replies.add(make_reply_row(key_position, id), reply_in(reply.body), log_time);
    unsaved_bytes += reply.body.size();
    reply.body = std::string(summary_in(reply.body));
  }
  remember(id, stamp, reply);
}

void StateMachine::State::free_replies(size_t count, size_t kept) {
  ages.advance(log_time);
  if (!long_replies.empty()) long_replies.expire(log_time, count);
  for (; count > 0 && operations.size() > kept; --count) {
    const Watermark oldest = operations.oldest_stamp();
    if (ages.is_recent(oldest) && operations.size() <= limits.recent_records_max) break;
    SOMETIMES(partition_floor_rises);
    floor = std::max(floor, oldest);
    operations.evict_oldest();
  }
  unsaved_operations = std::min(unsaved_operations, operations.size());
  CHECK_LE(floor, last);
}

[[gnu::flatten]] void StateMachine::State::collect_operations(engine::WriteBatch& batch) {
  size_t next = operations.size() - std::exchange(unsaved_operations, 0);
  while (next < operations.size()) {
    const size_t end = std::min(next + kRowOperationsMax, operations.size());
    begin_operations_value(value);
    for (; next < end; ++next) append_operation(operations[next], value);
    operations_rows.push_back(operations[end - 1].stamp);
    make_operations_row(descriptor.id, operations_rows.back(), row);
    batch.put(row, value);
  }
  while (!operations_rows.empty() && operations_rows.front() <= floor) {
    SOMETIMES(partition_operations_row_removed);
    make_operations_row(descriptor.id, operations_rows.front(), row);
    batch.remove(row);
    operations_rows.pop_front();
  }
}

std::optional<Reply> StateMachine::executed(const OperationId& id, std::string_view anchor) const {
  const bool may_be_long = !anchor.empty() && !state_->long_replies.empty();
  return state_->executed(id, may_be_long ? position_of(anchor) : std::string());
}

bool StateMachine::has_old_replies(LogTime now) const {
  const State& state = *state_;
  // Fewer are not worth an entry.
  if (is_frozen() || state.operations.size() <= 3 * kOldRepliesKept) return false;
  ReplyAges ages = state.ages;
  ages.advance(now);
  return !ages.is_recent(state.operations[2 * kOldRepliesKept].stamp);
}

size_t StateMachine::reply_bytes() const {
  return state_->operations.bytes() + state_->long_replies.memory_bytes();
}

LogTime StateMachine::replies_due() const {
  // Less is not worth an entry that wakes an idle partition.
  constexpr size_t kSpareRecords = 4096, kSpareBytes = size_t{256} << 10;
  const State& state = *state_;
  if (is_frozen()) return {};
  if (state.operations.size() > state.limits.operation_records_max + kSpareRecords)
    return state.ages.is_recent(state.operations.oldest_stamp()) ? state.ages.steps.front().deadline
                                                                 : state.log_time;
  return state.long_replies.stored_bytes() > kSpareBytes ? state.long_replies.last_deadline()
                                                         : LogTime();
}

}  // namespace kahuna::partition
