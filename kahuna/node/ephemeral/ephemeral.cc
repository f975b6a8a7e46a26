#include "kahuna/node/ephemeral/ephemeral.h"

#include <algorithm>
#include <set>
#include <utility>

#include "kahuna/node/api/ephemeral_intents.h"
#include "kahuna/node/scripting/turn/script_turn.h"
#include "kahuna/partition/format/lock.h"
#include "kahuna/partition/format/position.h"
#include "kahuna/partition/format/restored.h"
#include "kahuna/partition/format/rows.h"
#include "kahuna/partition/indexes/transactions.h"
#include "kahuna/partition/state/kinds.h"
#include "runtime/check.h"
#include "runtime/probe.h"
#include "runtime/reason.h"
#include "schemas/body.h"
#include "schemas/txn_generated.h"

namespace kahuna::node {
namespace {

constexpr size_t kUnsavedEntriesMax = 2'000;
constexpr size_t kExpiredAtOnce = 32;
constexpr Duration kExpiryPause = Duration::micros(100);  // the loop serves requests in between
constexpr uint64_t kForgetAfterMs = 60'000;

// Null: the request may see several keys.
const std::string* only_key_of(const ReadRequest& request) {
  if (request.script) return nullptr;
  const partition::Kind& kind =
      partition::properties_of(request.command ? request.command->kind : request.query.kind);
  if (request.command) return kind.checks_itself || kind.is_inner ? nullptr : &request.command->key;
  return kind.reads_one_key || kind.number == partition::kLockShow ? &request.query.key : nullptr;
}

partition::Limits limits_of(uint64_t losses) {
  partition::Limits limits;
  limits.operation_records_max = 16'384;
  limits.recent_records_max = size_t{512} << 10;
  limits.long_reply_bytes_max = size_t{8} << 20;
  limits.revisions = KeyUses::kRevisions;
  limits.forget_after_ms = kForgetAfterMs;
  limits.first_revision = partition::first_ephemeral_revision(losses);
  limits.revisions_never_go_back = true;
  return limits;
}

partition::StateMachine open(engine::Engine& engine, const partition::Descriptor& descriptor,
                             uint64_t losses, partition::ForgottenNames& forgotten,
                             const EphemeralMemory& memory, uint64_t seed) {
  partition::Limits limits = limits_of(losses);
  limits.head_pool = memory.heads;
  limits.forgotten_names = &forgotten;
  if (limits.first_revision > Revision(0)) forgotten.discard();
  auto state = partition::StateMachine::open(engine, descriptor, limits, seed);
  CHECK(state.has_value());  // there is nothing to read
  return std::move(*state);
}

// The positions that hold the tombstone of a key.
std::vector<std::string> deleted_keys(const KeyUses& uses) {
  std::vector<std::string> positions;
  for (const KeyUses::Use& use : uses.keys())
    if (!use.is_alive && !partition::key_of(use.position).starts_with(partition::kReservedPrefix))
      positions.push_back(use.position);
  return positions;
}

// After a split the parts hold the keys of both sides. The derived rows are made again.
bool is_taken_over(std::string_view row, const partition::Descriptor& range) {
  switch (engine::RowKind(row.front())) {
    case engine::RowKind::kRecord: return range.contains(partition::position_in_record_row(row));
    case engine::RowKind::kIntent: return range.contains(row.substr(1));
    case engine::RowKind::kReply: return range.contains(partition::position_in_reply_row(row));
    case engine::RowKind::kTransaction:
    case engine::RowKind::kOperations:
    case engine::RowKind::kState: return true;
    default: return false;
  }
}

}  // namespace

// --- beginning and end ---

Ephemeral::Ephemeral(Host& host, EphemeralMemory& memory, const partition::Descriptor& descriptor,
                     SemanticLevel level, uint64_t losses, uint64_t downtime_ms,
                     std::optional<PartsReader> parts, std::function<LogTime()> log_time,
                     std::function<void(std::string)> ended)
    : host_(host),
      memory_(memory),
      descriptor_(descriptor),
      level_(level),
      losses_(losses),
      downtime_ms_(downtime_ms),
      parts_(std::move(parts)),
      engine_(engine::make_volatile_engine(*host.scheduler)),
      forgotten_(host.random("ephemeral names").next()),
      state_(
          open(*engine_, descriptor, losses, forgotten_, memory, host.random("ephemeral").next())),
      log_time_(std::move(log_time)),
      ended_(std::move(ended)),
      uses_(memory, std::bind_front(&Ephemeral::evict, this)) {
  engine_->keep({.horizon = kLatest, .revisions = KeyUses::kRevisions});
}

bool Ephemeral::load() {
  if (parts_) {
    load_rows();
    return false;
  }
  if (!state_.is_derived()) {
    CHECK(state_.derive(partition::kWalkRecords).has_value());
    save();
    return false;
  }
  uses_.attach();
  last_ = state_.applied().index;
  state_.share_downtime(downtime_ms_);
  expiry_.set_downtime(state_.downtime());
  expiry_.begin();
  observe({});  // counts the intents and the names, and writes the first state row
  arm();
  return true;
}

void Ephemeral::load_rows() {
  engine::WriteBatch batch;
  const bool has_ended = parts_->read([&](std::string_view row, std::string_view value) {
    if (row == kForgottenNamesRow) {
      has_names_ = true;
      return forgotten_.decode(value);
    }
    if (row == kLostBelowRow) lost_below_ = Watermark(*partition::read_number_value(value));
    if (!is_taken_over(row, descriptor_)) return;
    batch.put(row, value);
    const auto kind = engine::RowKind(row.front());
    if (kind == engine::RowKind::kState) descriptor_.id = partition::partition_in_row(row);
    if (kind == engine::RowKind::kRecord)
      uses_.on_loaded(partition::position_in_record_row(row),
                      *partition::read_record_row(row, value));
  });
  if (has_ended) batch.set_applied({descriptor_.id, {parts_->last_index(), Term(1)}});
  CHECK(engine_->write(batch).has_value());
  if (!has_ended) return;
  SOMETIMES(ephemeral_store_taken_over);
  parts_.reset();
  state_ =
      open(*engine_, descriptor_, losses_, forgotten_, memory_, host_.random("ephemeral").next());
  if (!has_names_ && state_.purged()) forgotten_.discard();
}

PartsWriter Ephemeral::hand_over(PartsLimits limits) {
  timer_.cancel();
  return {{*engine_, state_, uses_, forgotten_, [this] { save(); }, lost_below_}, limits};
}

void Ephemeral::close() {
  timer_.cancel();
  uses_.detach();
  forgotten_.discard();
  memory_.account(forgotten_);
  memory_.account_intents(std::exchange(intent_bytes_, 0), 0);
}

bool Ephemeral::free_some() {
  constexpr size_t kFreedAtOnce = 2048;
  close();
  engine::WriteBatch batch;
  size_t rows = 0;
  CHECK(engine_->scan({}, "\xff", [&](std::string_view row, std::string_view) {
    if (++rows == kFreedAtOnce) batch.remove_range({}, row);
    return rows < kFreedAtOnce;
  }));
  CHECK(engine_->write(batch).has_value());
  return uses_.free_some(kFreedAtOnce) && rows < kFreedAtOnce;
}

// --- requests ---

static std::optional<OperationId> shown_id(const partition::Query& query) {
  if (query.kind != partition::kTxnShow) return std::nullopt;
  const auto body = Body<txn::Show>::read(query.body);
  if (!body || !(*body)->id()) return std::nullopt;
  const txn::Id& id = *(*body)->id();
  return OperationId{id.client(), id.sequence(), Watermark(id.birth())};
}

void Ephemeral::refuse_earlier_operations(Watermark known) {
  // The lost leader may have executed so many writes since this node has last heard from it.
  constexpr uint64_t kUnheardWritesMax = uint64_t{1} << 24;
  lost_below_ = Watermark(known.value() + kUnheardWritesMax);
  state_.raise_floor(lost_below_);
}

// A refusal with a body says that no earlier attempt has left a trace (routing/requests.h).
Result<ReadAnswer> Ephemeral::with_cause(Result<ReadAnswer> answer, const OperationId& id) const {
  if (answer && answer->reply->outcome == partition::Outcome::kTooOld && id.birth < lost_below_) {
    SOMETIMES(ephemeral_write_predates_a_loss);
    answer->reply->body = name_of(Reason::kStoreLost);
  }
  return answer;
}

Result<ReadAnswer> Ephemeral::serve(const ReadRequest& request) {
  expire_for(request);
  if (FAULT_POINT(ephemeral_keys_are_forgotten_early)) evict(deleted_keys(uses_));
  if (request.script) return with_cause(run(*request.script), request.script->operation);
  // A step of a commit over several partitions has left traces in the other ones.
  if (request.command && partition::properties_of(request.command->kind).is_of_nodes)
    return write(*request.command);
  if (request.command) return with_cause(write(*request.command), request.command->operation);
  // A plan or a script asks so for its receipt, after the store has refused its commit.
  if (const auto id = shown_id(request.query); id && id->birth < lost_below_) {
    SOMETIMES(ephemeral_receipt_predates_a_loss);
    ReadAnswer refusal;
    refusal.reply = {.outcome = partition::Outcome::kTooOld, .stamp = lost_below_};
    return with_cause(std::move(refusal), *id);
  }
  uses_.touch(partition::position_of(request.query.key));
  partition::Query query = request.query;
  query.now = log_time_();
  Result<ReadAnswer> answer = partition::read(state_, query);
  if (answer && answer->blocked_read) {
    SOMETIMES(ephemeral_read_meets_an_intent);
    answer->blocked_read->intent = as_ephemeral_intent(answer->blocked_read->intent);
  }
  return answer;
}

Result<ReadAnswer> Ephemeral::write(const partition::Command& command) {
  if (partition::properties_of(command.kind).takes_memory) RETURN_IF_ERROR(make_room(&command));
  ASSIGN_OR_RETURN(partition::Reply reply, apply(command));
  arm();
  if (reply.outcome == partition::Outcome::kBlocked && !reply.body.empty())
    reply.body = refused_body(as_ephemeral_intent(reply.body), partition::encode(command).view());
  ReadAnswer answer;
  answer.reply = std::move(reply);
  return answer;
}

std::vector<std::string> Ephemeral::old_intents(Duration age, size_t count) const {
  const uint64_t now = log_time_().value();
  std::vector<std::string> old;
  std::set<partition::TransactionName> seen;
  for (const auto& [position, intent] : state_.transactions().intents())
    if (old.size() < count && now > intent.since.value() + static_cast<uint64_t>(age.millis()) &&
        seen.insert(partition::name_of(intent.id)).second)
      old.push_back(as_ephemeral_intent(partition::encode_intent_owner(position, intent)));
  return old;
}

void Ephemeral::observe(Timestamp version) {
  (void)apply({.kind = partition::kExpire, .heard = version, .body = partition::expiry_of({})});
}

// An operation has a record in a table, and one in a row of the engine.
size_t Ephemeral::reply_bytes() const {
  constexpr size_t kRowBytesEach = 50;
  return state_.reply_bytes() + (state_.operation_records() * kRowBytesEach);
}

// Null stands for a script.
Result<> Ephemeral::make_room(const partition::Command* command) {
  if (!memory_.is_full()) return {};
  const KeyUses::Use* use = command ? uses_.touch(partition::position_of(command->key)) : nullptr;
  // A lock that is held gets no further exclusive holder.
  const bool is_held = use && use->is_held && command->kind == partition::kLock;
  const bool adds_nothing = (is_held && !partition::lock_wanted(command->body).shared) ||
                            (command && state_.executed(command->operation));
  if (adds_nothing || memory_.make_room()) return {};
  SOMETIMES(ephemeral_memory_full_of_locks);
  // Commits end within moments, so their clients try again.
  if (!memory_.is_full_of_locks())
    return fail(ErrorCode::kOverloaded,
                "the memory for ephemeral data is full of commits that are under way");
  return fail(ErrorCode::kTooLarge, Reason::kQuota,
              "the memory for ephemeral data is full of locks that are held; release some, or "
              "raise --memory-mib");
}

Result<ReadAnswer> Ephemeral::run(const ScriptTurn& script) {
  if (script.program->may_write_ephemeral) RETURN_IF_ERROR(make_room(nullptr));
  ReadAnswer answer;
  ASSIGN_OR_RETURN(answer.reply, run_in_turn(script, state_, log_time_(),
                                             [this](const auto& commit) { return apply(commit); }));
  arm();
  return answer;
}

Result<partition::Reply> Ephemeral::apply(const partition::Command& command) {
  last_ = last_.next();
  const raft::Entry entry{.index = last_,
                          .term = Term(1),
                          .kind = raft::EntryKind::kCommand,
                          .level = level_,
                          .payload = partition::encode(command, log_time_())};
  auto reply = state_.apply(entry);
  if (reply) note_changes();
  if (state_.unsaved_entries() >= kUnsavedEntriesMax ||
      state_.unsaved_bytes() + uses_.released_bytes() >= memory_.unsaved_bytes_max())
    save();
  return reply;
}

void Ephemeral::note_changes() {
  for (const auto& change : state_.changed()) {
    expiry_.changed(last_, change);
    uses_.on_change(change);
  }
  if (std::exchange(forgotten_bytes_, forgotten_.bytes()) != forgotten_.bytes())
    memory_.account(forgotten_);
  if (const size_t bytes = state_.transactions().bytes(); bytes != intent_bytes_)
    memory_.account_intents(std::exchange(intent_bytes_, bytes), bytes);
  for (std::string& lock : expiry_.take_ended()) ended_(std::move(lock));
}

void Ephemeral::save() {
  engine::WriteBatch batch;
  state_.collect(batch);
  CHECK(engine_->write(batch).has_value());
  state_.saved();
  uses_.on_saved();
}

bool Ephemeral::has_due_keys() {
  while (expiry_.loads()) CHECK(expiry_.load(state_).has_value());
  return expiry_.next() && expiry_.next() < log_time_();
}

bool Ephemeral::expire(const partition::Command& command) {
  expiry_.named(last_.next());
  const bool is_applied = apply(command).has_value();
  expiry_.applied(last_);
  return is_applied;
}

// Deletes expired keys before the request can see them, and before it evicts a live one. Each
// request takes a step, so expiry keeps up with any rate of writes.
void Ephemeral::expire_for(const ReadRequest& request) {
  while (has_due_keys() && expire(expiry_.name(log_time_(), kLatest, kExpiredAtOnce))) {
    const std::string* key = only_key_of(request);
    if (!key || memory_.is_full() || !has_due_keys()) continue;
    expire({.kind = partition::kExpire,
            .body = partition::expiry_of({partition::position_of(*key)}, kLatest)});
    return;
  }
}

void Ephemeral::arm() {
  timer_.cancel();
  while (expiry_.loads()) CHECK(expiry_.load(state_).has_value());
  const LogTime keys = expiry_.next(), replies = state_.replies_due(), now = log_time_();
  const LogTime next = keys && replies ? std::min(keys, replies) : std::max(keys, replies);
  if (!next) return;
  const uint64_t left = next >= now ? next.value() - now.value() + 1 : 0;
  constexpr uint64_t kFar = uint64_t{1} << 40;
  const Duration wait = Duration::millis(static_cast<int64_t>(std::min(left, kFar)));
  timer_.start_after(std::max(wait, kExpiryPause), [this] {
    if (has_due_keys()) expire(expiry_.name(log_time_(), kLatest, kExpiredAtOnce));
    if (const LogTime due = state_.replies_due(); due && due < log_time_()) {
      observe({});
      save();
    }
    arm();
  });
}

void Ephemeral::evict(const std::vector<std::string>& positions) {
  (void)apply({.kind = partition::kExpire, .body = partition::dropping(positions)});
}

}  // namespace kahuna::node
