#include "kahuna/partition/state/state_machine.h"

#include <algorithm>
#include <deque>
#include <set>
#include <utility>

#include "kahuna/partition/format/lock.h"
#include "kahuna/partition/format/position.h"
#include "kahuna/partition/format/hidden_keys.h"
#include "kahuna/partition/format/rows.h"
#include "kahuna/partition/indexes/derived.h"
#include "kahuna/partition/indexes/forgotten_names.h"
#include "kahuna/partition/indexes/head_cache.h"
#include "kahuna/partition/indexes/operation_table.h"
#include "kahuna/partition/indexes/scan.h"
#include "kahuna/partition/indexes/tombstones.h"
#include "kahuna/partition/indexes/transactions.h"
#include "kahuna/partition/state/applying.h"
#include "kahuna/partition/state/command.h"
#include "kahuna/partition/state/import_epoch.h"
#include "kahuna/partition/state/kinds.h"
#include "kahuna/partition/state/pages.h"
#include "kahuna/partition/state/state.h"
#include "runtime/check.h"
#include "runtime/old_levels.h"
#include "runtime/probe.h"

namespace kahuna::partition {

using engine::RowKind;
using engine::WriteBatch;

// --- loading ---

Result<Descriptor> stored_descriptor(engine::Engine& engine, Descriptor otherwise) {
  std::string value;
  ASSIGN_OR_RETURN(bool found, engine.get(make_descriptor_row(otherwise.id), value));
  if (!found) return otherwise;
  auto descriptor = read_descriptor_value(otherwise.id, value);
  if (!descriptor) return damaged("descriptor", otherwise);
  return *std::move(descriptor);
}

Result<> StateMachine::State::load(const OperationTable* inherited) {
  ASSIGN_OR_RETURN(bool found, engine.get(state_row, value));
  if (found) {
    auto state = read_state_value(value);
    if (is_newer_state_value(value, limits.level_max) || (state && state->level > limits.level_max))
      return fail(ErrorCode::kVersion, "partition " + std::to_string(descriptor.id.value()) +
                                           ": its state needs a newer version of this program");
    if (!state || state->floor > state->last || state->log_time.value() >= kLogTimeMax)
      return damaged("state", descriptor);
    saved_state = *state;
    last = state->last;
    floor = state->floor;
    log_time = state->log_time;
    level = state->level;
    version = state->version;
    first_token = std::max(first_token, state->first_token);
    ephemeral_begins = state->ephemeral_begins;
    ephemeral_left = state->ephemeral_left;
    purged = state->purged;
    ages = state->ages;
    downtime = state->downtime;
    import_epoch = state->import_epoch;
    token_floor = state->token_floor;
  }
  ASSIGN_OR_RETURN(found, engine.get(make_horizon_row(descriptor.id), value));
  if (found) {
    const auto number = read_number_value(value);
    if (!number) return damaged("horizon", descriptor);
    horizon = saved_horizon = Timestamp(*number);
  }
  ASSIGN_OR_RETURN(found, engine.get(make_merges_row(descriptor.id), value));
  if (found) {
    auto read = decode_merges(value);
    if (!read) return damaged("merges", descriptor);
    merges = *std::move(read);
  }
  ASSIGN_OR_RETURN(descriptor_saved, engine.get(make_descriptor_row(descriptor.id), value));
  ASSIGN_OR_RETURN(found, engine.get(members_row, members));
  if (!found) members.clear();
  auto mark = engine.applied().find(descriptor.id);
  if (mark != engine.applied().end()) applied = mark->second;
  RETURN_IF_ERROR(derived.load(applied.index, version));
  RETURN_IF_ERROR(transactions.load(engine, descriptor));
  if (level >= kKeptRepliesLevel) RETURN_IF_ERROR(long_replies.load(descriptor));
  if (!inherited) return load_operations();
  inherit_operations(*inherited);
  return {};
}

// --- applying ---

// P3.
Timestamp StateMachine::State::draw_version(const CommandView& command, Watermark stamp) {
  if (level <= kFirstSemanticLevel) return Timestamp(stamp.value());
  const Timestamp least = std::max(version, command.heard);
  return Timestamp(least.value() | 1);
}

Result<Reply> StateMachine::State::execute(const CommandView& command, const raft::Entry& entry) {
  if (is_split_merge(command.kind) && must_wait(command))
    return fail(ErrorCode::kInUse, "another replica on this node has a part of the range");
  level = std::max(level, entry.level);
  log_time = std::max(log_time, command.log_time);
  const Kind& kind = *find_kind(command.kind);
  if (command.kind == kExpire && entry.level >= kDowntimeLevel)
    if (const auto report = ClockReport::decode(command.value)) downtime.take(*report, log_time);
  if (merges.frozen_for != 0 && !is_split_merge(command.kind))
    return Reply{.outcome = Outcome::kOutOfRange};
  key_position.clear();
  if (kind.is_inner) {
    constexpr size_t kFreedAtOnce = 8192;
    if (level >= kKeptRepliesLevel && merges.frozen_for == 0) free_replies(kFreedAtOnce);
    return run(kind, command, entry);
  }
  assign_position(command.key, key_position);
  const std::string& position = key_position;
  if (!descriptor.contains(kind.names_a_lease ? space_start(position) : position))
    return Reply{.outcome = Outcome::kOutOfRange};
  const OperationId& id = command.operation;
  if (!kind.checks_itself) {
    if (std::optional<Reply> reply = known(id)) return *std::move(reply);
    if (const Intent* intent = transactions.find(position)) {
      SOMETIMES(write_meets_an_intent);
      return Reply{.outcome = Outcome::kBlocked, .body = encode_intent_owner(position, *intent)};
    }
  }
  return run(kind, command, entry);
}

Result<Reply> StateMachine::State::run(const Kind& kind, const CommandView& command,
                                       const raft::Entry& entry) {
  const OperationId& id = command.operation;
  Watermark stamp = std::max({last, id.birth, command.watermark}).next();
  Applying change(*this, entry, command, kind.is_inner ? last : stamp);
  const bool may_be_held = is_following(import_epoch) && !kind.checks_itself && !kind.is_inner;
  Result<Reply> reply =
      may_be_held ? apply_unless_held(kind, command, change) : kind.apply(command, change);
  if (reply && change.drops_trees())
    if (auto dropped = change.drop_trees(); !dropped) reply = fail(std::move(dropped.error()));
  if (!reply || (reply->outcome == Outcome::kWaits && !kind.is_inner && !kind.checks_itself))
    return reply;
  version = std::max(version, change.version());
  if (kind.is_inner) return reply;
  reply->version = change.shown(reply->version);
  if (!kind.checks_itself) {
    last = std::max(last, stamp);
    reply->stamp = stamp_of(reply->version);
    remember(id, stamp, *reply);
    return reply;
  }
  reply->stamp = stamp_of(reply->version);
  for (const auto& [its, remembered] : change.remembered()) {
    last = std::max({last, its.birth, command.watermark}).next();
    reply->stamp = stamp_of(reply->version);
    Reply known = remembered;
    known.stamp = reply->stamp;
    known.version = change.shown(known.version);
    remember_note(its, last, std::move(known));
    transactions.on_executed(name_of(its));
  }
  return reply;
}

[[gnu::flatten]] StateMachine::Changed& StateMachine::State::add_change(
    std::string_view position, const Head& before, const Head& after) {
  if (changes == changed.size()) changed.emplace_back();
  Changed& change = changed[changes++];
  assign_all(change.position, position);
  change.before = before.fields.deadline;
  change.deadline = after.fields.deadline;
  change.bytes = after.revision.value() < 0 ? 0 : after.value.size() + 1;
  change.was_alive = before.alive;
  change.alive = after.alive;
  change.revision_before = before.revision;
  change.revision = after.revision;
  change.version = after.version;
  change.holder = after.holder;
  change.value = after.value;
  change.key = {};
  return change;
}

void StateMachine::State::clear_changes() {
  constexpr size_t kKept = 8;
  while (changes > 0) changed[--changes].holder = {};
  if (changed.size() > kKept) changed.resize(kKept);
  if (!noted.empty()) noted = std::vector<Noted>();
}

Result<Reply> StateMachine::State::evaluate(const raft::Entry& entry) {
  if (entry.level > limits.level_max)
    return fail(ErrorCode::kVersion, "an entry needs a newer version of this program");
  clear_changes();
  range_change.reset();
  if (entry.kind == raft::EntryKind::kCommand) {
    if (!prefetched.empty() && prefetched[next_prefetched].payload.data() == entry.payload.data())
      return execute(prefetched[next_prefetched++].command, entry);
    clear_prefetched();
    if (const auto command = read_command(entry.payload.view(), entry.level))
      return execute(*command, entry);
    return Reply{.outcome = Outcome::kRefused};
  }
  if (entry.kind == raft::EntryKind::kConfiguration) {
    members = entry.payload.text();
    members_unsaved = true;
  } else if (entry.kind != raft::EntryKind::kNoop) {
    return fail(ErrorCode::kVersion, "an entry is of a kind this version does not know");
  }
  return Reply();
}

void StateMachine::State::clear_prefetched() {
  constexpr size_t kKept = 32;
  next_prefetched = 0;
  prefetched.clear();
  if (prefetched.capacity() > kKept) prefetched.shrink_to_fit();
}

// --- the public face ---

StateMachine::StateMachine(std::unique_ptr<State> state) : state_(std::move(state)) {}
StateMachine::StateMachine(StateMachine&&) noexcept = default;
StateMachine& StateMachine::operator=(StateMachine&&) noexcept = default;
StateMachine::~StateMachine() = default;

Result<StateMachine> StateMachine::open(engine::Engine& engine, Descriptor descriptor,
                                        Limits limits, uint64_t table_seed,
                                        const OperationTable* inherited) {
  CHECK_GE(limits.operation_records_max, 1u);
  CHECK_LE(limits.operation_records_max, kOperationRecordsMax);
  auto state = std::make_unique<State>(engine, std::move(descriptor), limits, table_seed);
  RETURN_IF_ERROR(state->load(inherited));
  return StateMachine(std::move(state));
}

StateMachine StateMachine::make_empty(engine::Engine& engine, Descriptor descriptor) {
  return StateMachine(std::make_unique<State>(engine, std::move(descriptor), Limits(), 0));
}

Result<Reply> StateMachine::apply(const raft::Entry& entry) {
  State& state = *state_;
  if (state.applied.index) CHECK_EQ(entry.index, state.applied.index.next());
  Result<Reply> reply = state.evaluate(entry);
  if (state.next_prefetched == state.prefetched.size()) state.clear_prefetched();
  if (!reply) return reply;
  state.applied = {entry.index, entry.term};
  // Each scan walks all unsaved records, so an entry that writes many must be saved soon.
  // A save also holds the loop for each record.
  constexpr size_t kRecordsOfAnEntry = 4;
  const size_t records = state.changes;
  state.unsaved_entries += records > 2 * kRecordsOfAnEntry ? records : 1 + records / kRecordsOfAnEntry;
  state.unsaved_bytes += entry.payload.size();
  // Values that are not parts of the entry.
  for (const Changed& change : changed())
    if (change.holder.view().data() != entry.payload.view().data())
      state.unsaved_bytes += change.value.size();
  return reply;
}

void StateMachine::prefetch(const raft::Entry& entry) {
  if (entry.kind != raft::EntryKind::kCommand) return;
  const auto command = read_command(entry.payload.view(), entry.level);
  if (!command) return;
  auto& prefetched = state_->prefetched;
  if (prefetched.empty() || prefetched.back().index < entry.index)
    prefetched.push_back({entry.index, entry.payload, *command});
  const Kind& kind = *find_kind(command->kind);
  if (kind.prefetch) return kind.prefetch(*command, *this);
  if (kind.is_inner) return;
  state_->operations.prefetch(command->operation.client, command->operation.sequence);
  assign_position(command->key, state_->key_position);
  prefetch(state_->key_position);
}

// The head of another partition's position could be stale after a merge.
void StateMachine::prefetch(std::string_view position) {
  if (!state_->heads.contains(position) && state_->descriptor.contains(position))
    (void)state_->head(position, /*is_prefetch=*/true);
}

// All rows of a position go at once (K3 of rocks_engine.h). The engine has those that were saved, and
// none are being saved. An error shows up in the next read, and leaves rows behind that say nothing.
void StateMachine::State::collect_forgotten(const std::set<std::string>& forgotten,
                                            WriteBatch& batch) {
  if (forgotten.empty()) return;
  SOMETIMES(deleted_key_forgotten);
  for (const std::string& position : forgotten)
    (void)engine.visit_rows({.from = rows_from(RowKind::kRecord, position),
                             .to = rows_after(RowKind::kRecord, position),
                             .is_one_position = true},
                            [&](std::string_view found, std::string_view bytes) {
                              batch.remove(found);
                              batch.add_garbage({.bytes = found.size() + bytes.size()});
                              return true;
                            });
}

void StateMachine::collect(WriteBatch& batch) {
  State& state = *state_;
  state.collect_range_changes(batch);
  std::set<std::string> forgotten;
  const auto save = [&](std::string_view position, const Head& head) {
    if (head.revision.value() < 0) return forgotten.emplace(position), void();
    make_record_row(position, head.version, head.index, head.ordinal, state.row);
    make_record_value({.tombstone = !head.alive,
                       .revision = head.revision,
                       .version = head.version,
                       .fields = head.fields,
                       .created = head.created,
                       .value = head.value},
                      state.value);
    batch.put(state.row, state.value);
  };
  const bool is_ephemeral = state.limits.forgotten_names != nullptr;
  state.heads.collect(state.limits.revisions, save,
                      is_ephemeral                          ? Snapshots::kNone
                      : state.level >= kUniqueVersionsLevel ? Snapshots::kThinned
                                                            : Snapshots::kAll);
  state.collect_forgotten(forgotten, batch);
  batch.add_garbage(std::exchange(state.garbage, {}));
  state.derived.collect(state.applied.index, state.level, batch);
  state.transactions.collect(batch);
  state.collect_operations(batch);
  state.long_replies.collect(batch);
  if (state.horizon > std::exchange(state.saved_horizon, state.horizon))
    batch.put(make_horizon_row(state.descriptor.id), make_number_value(state.horizon.value()));
  StateRow now = state.state_now();
  if (now != state.saved_state) {
    make_state_value(now, state.value);
    batch.put(state.state_row, state.value);
    state.saved_state = now;
  }
  if (std::exchange(state.members_unsaved, false) && !state.members.empty())
    batch.put(state.members_row, state.members);
  if (state.level > kFirstSemanticLevel && !std::exchange(state.descriptor_saved, true)) {
    make_descriptor_value(state.descriptor, state.value);
    batch.put(make_descriptor_row(state.descriptor.id), state.value);
  }
  if (state.applied.index) batch.set_applied({state.descriptor.id, state.applied});
  state.unsaved_entries = state.unsaved_bytes = 0;
}

void StateMachine::saved() {
  state_->heads.saved();
  state_->derived.saved();
  state_->long_replies.saved();
  state_->merges_saving = false;
}
size_t StateMachine::unsaved_entries() const {
  return state_->unsaved_entries;
}
size_t StateMachine::unsaved_bytes() const {
  return state_->unsaved_bytes;
}

Result<std::vector<Mortal>> StateMachine::first_mortal(const Mortal& after, size_t count,
                                                       DeadlineSet set) {
  const Derived& derived = state_->derived;
  return (set == DeadlineSet::kAll ? derived.deadlines : derived.urgent_deadlines)
      .first(after, count);
}
uint64_t StateMachine::import_epoch() const {
  return state_->import_epoch;
}
bool StateMachine::is_derived() const {
  return !state_->derived.walks() && state_->derived.counts.is_refined();
}
bool StateMachine::has_all_deadlines() const {
  return state_->derived.has_all_deadlines();
}
Result<bool> StateMachine::derive(size_t records) {
  State& state = *state_;
  if (state.merges_unsaved) return true;  // a walk would find the deadlines of before a split
  const bool walks = state.derived.walks(), counts = !state.derived.counts.total();
  RETURN_IF_ERROR(walks && !counts
                      ? state.derived.walk(records)
                      : state.derived.counts.refine(state.engine, state.heads, state.descriptor.end));
  // Counts that were made anew are saved, so that a restart does not repeat the work.
  return counts ? state.derived.counts.total().has_value() : walks;
}
void StateMachine::note_commits(std::string_view resolve) {
  state_->transactions.note_commits(resolve);
}
const Transactions& StateMachine::transactions() const {
  return state_->transactions;
}
Timestamp StateMachine::purged() const {
  return state_->purged;
}
Timestamp StateMachine::horizon() const {
  return state_->horizon;
}
raft::LogPosition StateMachine::ephemeral_begin() const {
  return state_->ephemeral_begin;
}
uint64_t StateMachine::ephemeral_losses() const {
  return state_->ephemeral_begins > 0 ? state_->ephemeral_begins - 1 : 0;
}
uint64_t StateMachine::ephemeral_parts() const {
  return state_->ephemeral_parts.size();
}
bool StateMachine::has_whole_ephemeral() const {
  return state_->ephemeral_left && state_->ephemeral_whole;
}
std::vector<std::string> StateMachine::take_ephemeral() {
  return std::exchange(state_->ephemeral_taken, {});
}
Timestamp StateMachine::last_version() const {
  return state_->version;
}
const Descriptor& StateMachine::descriptor() const {
  return state_->descriptor;
}
const std::string& StateMachine::members() const {
  return state_->members;
}
Watermark StateMachine::last_stamp() const {
  return state_->last;
}
Watermark StateMachine::floor() const {
  return state_->floor;
}
LogTime StateMachine::log_time() const {
  return state_->log_time;
}
const Downtime& StateMachine::downtime() const {
  return state_->downtime;
}
Revision StateMachine::token_floor() const {
  return state_->token_floor;
}
void StateMachine::raise_floor(Watermark floor) {
  state_->floor = std::max(state_->floor, floor);
  state_->last = std::max(state_->last, floor);
}
void StateMachine::share_token_floor(Revision floor) {
  state_->token_floor = floor;
}
void StateMachine::share_downtime(uint64_t total_ms) {
  state_->downtime.total_ms = total_ms;
}
SemanticLevel StateMachine::level() const {
  return state_->level;
}
std::span<const StateMachine::Changed> StateMachine::changed() const {
  return {state_->changed.data(), state_->changes};
}
std::span<const StateMachine::Noted> StateMachine::noted() const {
  return state_->noted;
}
raft::LogPosition StateMachine::applied() const {
  return state_->applied;
}
size_t StateMachine::operation_records() const {
  return state_->operations.size();
}
size_t StateMachine::operation_bytes() const {
  return reply_bytes() + state_->transactions.bytes();
}

}  // namespace kahuna::partition
