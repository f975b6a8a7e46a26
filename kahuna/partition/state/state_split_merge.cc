// How splits and merges (split_merge.h) change the state of a partition.
#include <algorithm>
#include <ranges>

#include "kahuna/partition/format/lease.h"
#include "kahuna/partition/format/lock.h"
#include "kahuna/partition/format/split_merge_tables.h"
#include "kahuna/partition/indexes/operation_merge.h"
#include "kahuna/partition/state/state.h"
#include "runtime/old_levels.h"
#include "runtime/probe.h"

namespace kahuna::partition {

bool StateMachine::State::must_wait(const CommandView& command) const {
  const auto next =
      evaluate_split_or_merge(command, descriptor, merges, !transactions.empty()).next;
  return next && *next != descriptor && may_split_or_merge && !may_split_or_merge(*next);
}

Result<Reply> StateMachine::State::split_or_merge(const CommandView& command, Index index,
                                                  Timestamp drawn) {
  auto [outcome, next] =
      evaluate_split_or_merge(command, descriptor, merges, !transactions.empty());
  if (!next) return Reply{.outcome = outcome};
  const auto body = Body<split_merge::RangeCommand>::read(command.body);
  const split_merge::RangeCommand& request = **body;
  const Descriptor before = std::exchange(descriptor, *std::move(next));
  descriptor_saved = false;
  merges_unsaved = true;
  version = std::max(version, drawn);
  if (command.kind == kSplit)
    RETURN_IF_ERROR(split(
        {PartitionId(request.child()), descriptor.generation, descriptor.end, before.end}, index));
  if (command.kind == kFreeze) merges.frozen_for = request.left_generation();
  if (command.kind == kUnfreeze) merges.frozen_for = 0;
  if (command.kind == kAbsorb && request.content())
    absorb(*request.content(), descriptor_of(*request.right()));
  return Reply{.outcome = outcome, .stamp = last, .version = version};
}

// --- split ---

// Unsaved records of the child's range stay among the heads: the next collect() saves them, too.
Result<> StateMachine::State::split(const Descriptor& child, Index index) {
  SOMETIMES(partition_splits);
  if (!transactions.empty()) SOMETIMES(partition_splits_with_intents);
  transactions.collect(split_rows);
  transactions.end_at(child.start);
  long_replies.end_at(child.start);
  RETURN_IF_ERROR(derived.split(child, index, log_time, level, split_rows));
  const auto shared = operations.share();
  write_child(child, index, shared);
  std::erase_if(merges.absorbed, [&](const Descriptor& each) { return each.start > child.start; });
  merges.shifts.end_at(child.start);
  range_change = {.is_split = true, .right = child, .index = index, .operations = shared};
  if (ephemeral_left && ephemeral_whole) range_change->ephemeral = ephemeral_parts;
  return {};
}

void StateMachine::State::write_child(const Descriptor& child, Index index,
                                      const std::shared_ptr<const OperationTable>& shared) {
  // A snapshot of the child holds its own rows only. The engine's thread encodes them.
  for (size_t first = 0; first < shared->size(); first += kRowOperationsMax) {
    const size_t end = std::min(first + kRowOperationsMax, shared->size());
    make_operations_row(child.id, (*shared)[end - 1].stamp, row);
    split_rows.put_late({row, [shared, first, end] {
                           std::string rows;
                           begin_operations_value(rows);
                           for (size_t i = first; i < end; ++i)
                             append_operation((*shared)[i], rows);
                           return rows;
                         }});
  }
  StateRow state = state_now();
  make_state_value(state, value);
  split_rows.put(make_state_row(child.id), value);
  if (!members.empty()) split_rows.put(make_members_row(child.id), members);
  put_descriptor(child, split_rows);
  if (horizon) split_rows.put(make_horizon_row(child.id), make_number_value(horizon.value()));
  Merges its = merges;
  std::erase_if(its.absorbed, [&](const Descriptor& each) { return each.start <= child.start; });
  its.shifts.start_at(child.start);
  if (!its.empty()) split_rows.put(make_merges_row(child.id), encode_merges(its));
  split_rows.set_applied({child.id, {index, raft::kFoundingBase.term}});
}

void StateMachine::inherit_ephemeral(std::vector<std::string> parts) {
  state_->ephemeral_whole = !parts.empty();
  state_->ephemeral_parts = std::move(parts);
}

// --- merge ---

// A converted deadline gains a millisecond, since both clocks round down.
constexpr uint64_t kRoundingMs = 1;

Result<bool> StateMachine::is_smaller_than(size_t bytes) {
  size_t found = state_->unsaved_bytes;
  const engine::RowRange records = rows_of(state_->descriptor).front();
  RETURN_IF_ERROR(state_->engine.scan(records.first, records.second,
                                      [&](std::string_view row, std::string_view value) {
                                        found += row.size() + value.size();
                                        return found <= bytes;
                                      }));
  return found <= bytes;
}

Result<std::string> StateMachine::frozen_content(size_t bytes_max) {
  State& state = *state_;
  const bool is_saved = !state.merges_unsaved && !state.merges_saving;
  if (!is_frozen() || !is_saved)
    return fail(ErrorCode::kUnavailable, "the partition is not frozen");
  engine::WriteBatch rows;
  const auto copy = [&](const engine::RowRange& range) {
    return state.engine.scan(range.first, range.second, [&](auto row, auto value) {
      rows.put(row, value);
      return rows.size_bytes() <= bytes_max;
    });
  };
  RETURN_IF_ERROR(copy(rows_of(state.descriptor).front()));
  if (state.keeps_recent_replies()) RETURN_IF_ERROR(copy(reply_rows_of(state.descriptor)));
  // After the rows, since another loop may have had versions dropped meanwhile.
  const Timestamp horizon = std::max(state.horizon, state.engine.kept().horizon);
  make_state_value(state.state_now(), state.value);
  const auto encode = [&](bool cancels, std::string_view operations = {}) {
    return make_body([&](auto& builder) {
      flatbuffers::Offset<split_merge::Content> content;
      if (!cancels) {
        const auto its_rows = bytes_in(builder, rows.bytes());
        const auto its_state = bytes_in(builder, state.value);
        const auto its_merges = bytes_in(builder, encode_merges(state.merges));
        content =
            split_merge::CreateContent(builder, its_rows, its_state, its_merges, horizon.value(),
                                       state.applied.index.value(), bytes_in(builder, operations));
      }
      return split_merge::CreateRangeCommand(builder, 0, state.merges.frozen_for, 0, 0, false,
                                             range_in(builder, state.descriptor), content);
    });
  };
  std::string body = encode(/*cancels=*/false);
  constexpr size_t kFieldBytes = 64;  // of the field itself, its padding and the floor
  Watermark floor = state.last;       // the merge carries the records above it
  if (const size_t used = body.size() + kFieldBytes; used <= bytes_max) {
    const std::string packed = pack_operations(state.operations, state.floor, bytes_max - used);
    floor = packed_floor(packed);
    body = encode(false, packed);
  }
  const bool loses_replies = floor > state.floor && state.ages.is_recent(floor);
  if (body.size() <= bytes_max && !loses_replies && !FAULT_POINT(merge_is_too_large)) return body;
  SOMETIMES(merge_is_cancelled);
  return encode(/*cancels=*/true);
}

void StateMachine::State::absorb(const split_merge::Content& content, const Descriptor& right) {
  SOMETIMES(partition_absorbs_another);
  const StateRow theirs = *read_state_value(view_of(content.state()));
  // The left leader may have learned of that level later than the right one.
  if (theirs.level >= kKeptRepliesLevel) level = std::max(level, theirs.level);
  heads.drop_from(right.start);
  derived.absorb(right, theirs.version);
  absorb_records(view_of(content.records()), theirs);
  absorb_operations(view_of(content.operations()), theirs);

  version = std::max(version, theirs.version);
  horizon = std::max(horizon, Timestamp(content.horizon()));
  purged = std::max(purged, theirs.purged);
  first_token = std::max(first_token, theirs.first_token);
  import_epoch = std::max(import_epoch, theirs.import_epoch);
  token_floor = std::max(token_floor, theirs.token_floor);
  // New ephemeral keys and locks begin above the revisions that both stores have issued.
  if (theirs.ephemeral_begins > 0)
    ephemeral_begins =
        count_after_ephemeral_loss(std::max(ephemeral_begins, theirs.ephemeral_begins), version);

  const Merges earlier = *decode_merges(view_of(content.merges()));
  merges.absorbed.push_back({.id = right.id, .start = right.start});
  merges.absorbed.insert(merges.absorbed.end(), earlier.absorbed.begin(), earlier.absorbed.end());
  if (level >= kDeadlineShiftLevel)
    merges.shifts.append(right.start, earlier.shifts,
                         downtime.key_time(log_time).value() + kRoundingMs -
                             theirs.downtime.key_time(theirs.log_time).value());
  range_change = {.right = right, .index = Index(content.index())};
}

void StateMachine::State::absorb_operations(std::string_view packed, const StateRow& their_state) {
  const Watermark their_last = their_state.last;
  if (level < kMergedOperationsLevel) packed = {};
  // Without their records, all operations of that time are too old here.
  CarriedOperations theirs = unpack_operations(packed).value_or(CarriedOperations{their_last});
  if (keeps_recent_replies()) ages.merge(their_state.ages, log_time, limits.reply_kept_ms);
  floor = merge_operations(
      operations, floor, std::move(theirs),
      keeps_recent_replies() ? limits.recent_records_max : limits.operation_records_max);
  last = std::max({last, their_last, operations.size() > 0 ? operations.newest_stamp() : floor});
  // The records have a new order, so the next collect() replaces all their rows.
  for (const Watermark highest : std::exchange(operations_rows, {})) {
    make_operations_row(descriptor.id, highest, row);
    split_rows.remove(row);
  }
  unsaved_operations = operations.size();
}

// Rows keep their log indexes. This engine may have held the same rows before, and a lower index would sort behind
// the removed ones (E7 of engine.h).
void StateMachine::State::absorb_records(std::string_view rows, const StateRow& theirs) {
  gaps.clear();
  const LogTime their_time = theirs.log_time;
  const auto between = [](LogTime from, LogTime to) {
    return [from, to](LogTime deadline) {
      if (deadline <= kLeaseEnded) return deadline;
      const uint64_t moved = deadline.value() + to.value() + kRoundingMs;
      return std::max(LogTime(moved - std::min(moved, from.value())), kLeaseEnded.next());
    };
  };
  const auto of_locks = between(their_time, log_time);
  const auto of_keys = between(theirs.downtime.key_time(their_time), downtime.key_time(log_time));
  std::vector<engine::WriteBatch::Operation> newest_first;
  engine::WriteBatch::for_each_in(rows, [&](const auto& each) {
    if (engine::RowKind(each.row.front()) != engine::RowKind::kReply)
      newest_first.push_back(each);
    else if (const ReplyRow its = read_reply_value(each.value); its.deadline >= their_time)
      long_replies.add(std::string(each.row), its.reply, log_time);
  });
  std::optional<Head> before_gap;  // a newer record of the same key follows each gap
  for (const auto& each : newest_first | std::views::reverse) {
    const std::string_view position = position_in_record_row(each.row);
    Head head = head_of(*read_record_row(each.row, each.value));
    head.index = index_in_record_row(each.row);
    head.ordinal = ordinal_in_record_row(each.row);
    const auto& convert = keeps_log_time(head.fields) ? of_locks : of_keys;
    head.fields.deadline = convert(head.fields.deadline);
    if (head.alive && is_lock(position))
      head.holder = Payload(std::string_view(with_deadlines(head.value, convert)));
    else
      head.holder = Payload(head.value);
    head.value = head.holder.text();
    const Head* before = heads.find(position);
    Head last_record = std::exchange(before_gap, {}).value_or(before ? *before : Head());
    if (is_marker(head.fields, head.value)) {
      before_gap = without_value(head);
      derived.on_write(position, last_record, *before_gap, log_time);
    } else if (is_history_gap(head.fields))
      before_gap = std::move(last_record);
    else
      derived.on_write(position, last_record, head, log_time);
    heads.write(position, std::move(head));
  }
}

// --- both ---

void StateMachine::State::collect_range_changes(engine::WriteBatch& batch) {
  if (!std::exchange(merges_unsaved, false)) return;
  merges_saving = true;
  batch.append(std::exchange(split_rows, {}));
  if (merges.empty())
    batch.remove(make_merges_row(descriptor.id));
  else
    batch.put(make_merges_row(descriptor.id), encode_merges(merges));
}

void StateMachine::confirm_before_range_changes(std::function<bool(const Descriptor&)> may) {
  state_->may_split_or_merge = std::move(may);
}

const RangeChange* StateMachine::range_change() const {
  return state_->range_change ? &*state_->range_change : nullptr;
}

bool StateMachine::is_frozen() const {
  return state_->merges.frozen_for != 0;
}

}  // namespace kahuna::partition
