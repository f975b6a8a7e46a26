#include "sim/cluster/observers/carried_state.h"

#include <algorithm>
#include <tuple>

#include "kahuna/engine/memory_engine.h"
#include "kahuna/partition/format/lock.h"
#include "kahuna/partition/format/split_merge_tables.h"
#include "kahuna/partition/indexes/operation_merge.h"
#include "kahuna/partition/indexes/transactions.h"
#include "kahuna/partition/state/command.h"
#include "kahuna/partition/state/dump.h"

namespace kahuna::sim {
namespace {

// For an engine that is never flushed.
class UnusedScheduler final : public Scheduler {
 public:
  void post(Callback<void()>) override {}
  void defer(Callback<void()>) override {}
};

auto fields_of(const partition::Intent& intent) {
  const auto& [id, anchor, age, version, since, deletes, ttl_ms, keeps, value, flushable, later,
               events, lease, commit, unsaved] = intent;
  return std::tie(id.client, id.sequence, id.birth, anchor, age, version, since, deletes, ttl_ms,
                  keeps, value, flushable, later, events, lease);
}

// CS4.
CarriedState::Violation reload_an_intent(const partition::StateMachine& state, uint64_t draw) {
  const auto& intents = state.transactions().intents();
  if (intents.empty()) return std::nullopt;
  const auto& [position, intent] =
      *std::next(intents.begin(), static_cast<ptrdiff_t>(draw % intents.size()));
  partition::Transactions saved, loaded;
  saved.lay(position, intent);
  engine::WriteBatch batch;
  saved.collect(batch);
  UnusedScheduler scheduler;
  const auto engine = engine::make_volatile_engine(scheduler);
  if (!engine->write(batch) || !loaded.load(*engine, state.descriptor())) return std::nullopt;
  const partition::Intent* found = loaded.find(position);
  if (found && fields_of(*found) == fields_of(intent)) return std::nullopt;
  return "an intent differs once it is saved and loaded";
}

// CS3.
bool has_deadline_of_first_holder(const partition::Record& lock) {
  LogTime first(UINT64_MAX);
  (void)partition::with_deadlines(lock.value,
                                  [&](LogTime each) { return first = std::min(first, each); });
  return first == lock.fields.deadline;
}

// CS5. `rows` are those of the absorbed partition, with the newest record of each key first.
bool keys_keep_their_time(std::string_view rows, LogTime their_now,
                          partition::StateMachine& state) {
  constexpr uint64_t kRoundingMs = 1;
  std::map<std::string, LogTime, std::less<>> before;
  engine::WriteBatch::for_each_in(rows, [&](const auto& each) {
    if (engine::RowKind(each.row.front()) == engine::RowKind::kRecord)
      before.emplace(partition::position_in_record_row(each.row),
                     partition::read_record_row(each.row, each.value)->fields.deadline);
  });
  const partition::Descriptor& right = state.range_change()->right;
  const LogTime now = state.key_time(state.log_time());
  bool keeps = true;
  (void)state.visit({right.start, right.end}, [&](auto position, const partition::Record& record) {
    const auto found = before.find(position);
    if (found == before.end() || found->second <= their_now || keeps_log_time(record.fields))
      return true;
    const uint64_t wanted = now.value() + (found->second.value() - their_now.value());
    return keeps = record.fields.deadline.value() - wanted <= kRoundingMs;
  });
  return keeps;
}

}  // namespace

CarriedState::Violation CarriedState::on_apply(const raft::Entry& entry,
                                               partition::StateMachine& state) {
  constexpr uint64_t kEntriesForOneIntent = 7;
  if (state.is_frozen()) frozen_[state.descriptor().id] = {entry.index, state.operation_records()};
  if (const partition::RangeChange* range_change = state.range_change()) {
    if (!range_change->is_split) return check_merge(entry, state);
    if (const auto marks = marks_of(state)) children_[range_change->right.id] = *marks;
  }
  if (entry.index.value() % kEntriesForOneIntent != 0) return std::nullopt;
  return reload_an_intent(state, entry.index.value() / kEntriesForOneIntent);
}

CarriedState::Violation CarriedState::on_load(partition::StateMachine& state) const {
  const auto parent = children_.find(state.descriptor().id);
  return parent == children_.end() ? std::nullopt : check_marks(state, parent->second);
}

std::optional<CarriedState::Marks> CarriedState::marks_of(partition::StateMachine& state) {
  const auto page =
      partition::dump_page(state, {.from = state.descriptor().start, .bytes = 0}, kLatest);
  if (!page) return std::nullopt;
  return Marks{page->first_token, state.purged(), state.last_version()};
}

// CS1.
CarriedState::Violation CarriedState::check_marks(partition::StateMachine& state,
                                                  const Marks& before) {
  const Marks now = marks_of(state).value_or(before);
  if (now.first_token < before.first_token) return "its first token has fallen";
  if (now.purged < before.purged) return "its purged version has fallen";
  if (now.version < before.version) return "its last version has fallen";
  return std::nullopt;
}

CarriedState::Violation CarriedState::check_merge(const raft::Entry& entry,
                                                  partition::StateMachine& state) const {
  const auto body = Body<split_merge::RangeCommand>::read(
      partition::read_command(entry.payload.view(), entry.level)->body);
  const split_merge::Content& content = *(*body)->content();
  const partition::StateRow theirs = *partition::read_state_value(view_of(content.state()));
  const partition::Descriptor& right = state.range_change()->right;

  const auto carried = partition::unpack_operations(view_of(content.operations()));
  if (const auto frozen = frozen_.find(right.id);
      carried && frozen != frozen_.end() && frozen->second.index == state.range_change()->index &&
      carried->records.size() < frozen->second.operations && state.floor() <= theirs.floor)
    return "a merge has left replies behind, and still accepts their request ids";

  bool are_locks_sound = true;
  (void)state.visit(
      {right.start, right.end}, [&](std::string_view position, const partition::Record& record) {
        are_locks_sound = !partition::is_lock(position) || has_deadline_of_first_holder(record);
        return are_locks_sound;
      });
  if (!are_locks_sound) return "a merged lock and its holders have different deadlines";
  if (!keys_keep_their_time(view_of(content.records()), theirs.downtime.key_time(theirs.log_time),
                            state))
    return "a merge has changed the time that a key has left";
  return check_marks(state, {theirs.first_token, theirs.purged, theirs.version});
}

}  // namespace kahuna::sim
