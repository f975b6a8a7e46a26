#include "kahuna/node/ephemeral/ephemeral.h"

#include <algorithm>
#include <map>
#include <set>
#include <utility>

#include "kahuna/node/api/ephemeral_intents.h"
#include "kahuna/node/scripting/turn/script_turn.h"
#include "kahuna/partition/format/position.h"
#include "kahuna/partition/format/restored.h"
#include "kahuna/partition/format/rows.h"
#include "kahuna/partition/indexes/transactions.h"
#include "kahuna/partition/state/kinds.h"
#include "runtime/check.h"
#include "runtime/probe.h"

namespace kahuna::node {
namespace {

constexpr size_t kBytesEach = 250;  // of an entry, beside its key and value
constexpr size_t kDroppedAtOnce = 64;
constexpr size_t kExpiredAtOnce = 32;
constexpr Duration kExpiryPause = Duration::micros(100);  // the loop serves requests in between
constexpr uint64_t kForgetAfterMs = 60'000;
// One of the rows that the next leader takes over; no engine::RowKind is this byte. It waits for
// its level, because an older program would pass the row on without adding names to it.
constexpr std::string_view kForgottenRow = "\xf0";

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
  // A hand-over writes all replies to the log.
  limits.recent_records_max = size_t{512} << 10;
  limits.long_reply_bytes_max = size_t{8} << 20;
  limits.revisions = Ephemeral::kRevisions;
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

// The positions among `uses` that hold the tombstone of a key.
std::vector<std::string> deleted_keys(partition::StateMachine& state, const auto& uses) {
  std::vector<std::string> positions;
  for (const auto& [position, use] : uses)
    if (const auto record = state.record_at(use->position);
        record && !*record && !partition::key_of(position).starts_with(partition::kReservedPrefix))
      positions.emplace_back(position);
  std::ranges::sort(positions);
  return positions;
}

}  // namespace

// --- memory ---

EphemeralMemory::Uses::iterator EphemeralMemory::add(Ephemeral& owner, std::string_view position,
                                                     size_t bytes) {
  uses_.push_front({&owner, std::string(position), bytes});
  bytes_ += bytes;
  owner.key_bytes_ += bytes;
  only_locks_ = false;
  return uses_.begin();
}
void EphemeralMemory::resize(Uses::iterator it, size_t bytes) {
  if (bytes < it->bytes) only_locks_ = false;
  it->owner->key_bytes_ += bytes - it->bytes;
  bytes_ += bytes - std::exchange(it->bytes, bytes);
}
void EphemeralMemory::remove(Uses::iterator it) {
  bytes_ -= it->bytes;
  it->owner->key_bytes_ -= it->bytes;
  only_locks_ = false;
  uses_.erase(it);
}

void EphemeralMemory::account(partition::ForgottenNames& names) {
  auto table = std::ranges::find(tables_, &names, &Table::names);
  if (table == tables_.end()) table = tables_.insert(table, {&names, 0});
  bytes_ += names.bytes() - std::exchange(table->bytes, names.bytes());
  if (table->bytes == 0) tables_.erase(table);
}

void EphemeralMemory::account_intents(size_t before, size_t now) {
  bytes_ += now - before;
  if (now < before) only_locks_ = false;
}

// The largest first, so that few partitions lose theirs.
void EphemeralMemory::discard_tables() {
  while (is_full() && !tables_.empty()) {
    SOMETIMES(ephemeral_names_discarded);
    partition::ForgottenNames& largest = *std::ranges::max(tables_, {}, &Table::bytes).names;
    largest.discard();
    account(largest);
  }
}

bool EphemeralMemory::make_room() {
  discard_tables();
  // Held locks move to the front. Once all entries were visited, only locks are left.
  for (size_t met = 0; is_full() && !only_locks_;) {
    std::map<Ephemeral*, std::vector<std::string>> next;
    const size_t count = std::min(kDroppedAtOnce, uses_.size());
    auto it = uses_.end();
    for (size_t i = 0; i < count; ++i) {
      --it;
      next[it->owner].push_back(it->position);
    }
    size_t dropped = 0;
    for (auto& [owner, positions] : next) dropped += owner->drop(positions);
    dropped_ += dropped;
    if (dropped > 0) SOMETIMES(ephemeral_key_dropped);
    for (size_t stays = count - std::min(dropped, count); stays > 0; --stays, ++met)
      use(std::prev(uses_.end()));
    only_locks_ = met >= uses_.size();
    discard_tables();
  }
  return !is_full();
}

// --- a store ---

Ephemeral::Ephemeral(Host& host, EphemeralMemory& memory, const partition::Descriptor& descriptor,
                     SemanticLevel level, uint64_t losses, const std::vector<std::string>& parts,
                     std::function<LogTime()> log_time, std::function<void(std::string)> ended)
    : host_(host),
      memory_(memory),
      descriptor_(descriptor),
      level_(level),
      engine_(engine::make_volatile_engine(*host.scheduler)),
      forgotten_(host.random("ephemeral names").next()),
      state_(
          open(*engine_, descriptor, losses, forgotten_, memory, host.random("ephemeral").next())),
      log_time_(std::move(log_time)),
      ended_(std::move(ended)) {
  engine_->keep({.horizon = kLatest, .revisions = kRevisions});
  if (!parts.empty()) take_over(parts, losses);
  last_ = state_.applied().index;
  expiry_.begin();
  // An empty command makes the state machine start listing its changes.
  (void)apply({.kind = partition::kExpire, .body = partition::expiry_of({})});
}

Ephemeral::~Ephemeral() {
  for (auto& [position, use] : uses_) memory_.remove(use);
  forgotten_.discard();
  memory_.account(forgotten_);
  memory_.account_intents(intent_bytes_, 0);
}

Result<ReadAnswer> Ephemeral::serve(const ReadRequest& request) {
  expire_for(request);
  if (FAULT_POINT(ephemeral_keys_are_forgotten_early)) drop(deleted_keys(state_, uses_));
  if (request.script) return run(*request.script);
  if (request.command) return write(*request.command);
  if (const auto used = uses_.find(partition::position_of(request.query.key)); used != uses_.end())
    memory_.use(used->second);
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
  if (partition::properties_of(command.kind).takes_memory) RETURN_IF_ERROR(make_room());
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

Result<> Ephemeral::make_room() {
  if (!memory_.is_full() || memory_.make_room()) return {};
  SOMETIMES(ephemeral_memory_full_of_locks);
  return fail(ErrorCode::kOverloaded,
              "the memory for ephemeral data is full of locks that are held");
}

Result<ReadAnswer> Ephemeral::run(const ScriptTurn& script) {
  if (script.program->may_write_ephemeral) RETURN_IF_ERROR(make_room());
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
  if (state_.unsaved_entries() >= kUnsavedMax) save();
  return reply;
}

void Ephemeral::note_changes() {
  for (const auto& change : state_.changed()) {
    expiry_.changed(last_, change);
    const auto known = uses_.find(change.position);
    if (change.bytes == 0) {  // forgotten
      if (known == uses_.end()) continue;
      const auto use = known->second;
      uses_.erase(known);
      memory_.remove(use);
      continue;
    }
    const size_t bytes = kBytesEach + 2 * change.position.size() + change.bytes;
    if (known != uses_.end()) {
      // Earlier revisions stay for a while.
      memory_.resize(
          known->second,
          change.alive ? std::min(known->second->bytes + change.bytes, kRevisions * bytes) : bytes);
      memory_.use(known->second);
    } else {
      const auto use = memory_.add(*this, change.position, bytes);
      uses_.emplace(use->position, use);
    }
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
}

std::vector<std::string> Ephemeral::hand_over(size_t part_bytes, SemanticLevel level) {
  size_t bytes = 0;
  std::vector<std::string> too_many;
  for (const EphemeralMemory::Use& use : memory_.uses()) {
    if (use.owner != this) continue;
    bytes += use.bytes;
    if (bytes > kHandOverBytesMax) too_many.push_back(use.position);
  }
  for (size_t from = 0; from < too_many.size(); from += kDroppedAtOnce)
    drop({too_many.begin() + static_cast<ptrdiff_t>(from),
          too_many.begin() +
              static_cast<ptrdiff_t>(std::min(from + kDroppedAtOnce, too_many.size()))});
  if (state_.unsaved_entries() > 0) save();
  engine::WriteBatch batch;
  // The next leader derives its own names. An older program needs those of the spaces.
  std::set<std::string, std::less<>> spaces;
  CHECK(engine_->scan({}, "\xff", [&](std::string_view row, std::string_view value) {
    const auto kind = engine::RowKind(row.front());
    if (kind < engine::RowKind::kLiveNames || kind > engine::RowKind::kIndexes)
      batch.put(row, value);
    if (kind == engine::RowKind::kRecord)
      spaces.emplace(
          partition::space_of(partition::key_of(partition::position_in_record_row(row))));
    return true;
  }));
  for (const std::string& space : spaces)
    batch.put(partition::make_space_row(descriptor_.id, space), {});
  batch.put(partition::make_derived_row(descriptor_.id), {});
  if (forgotten_.is_complete() && level >= kForgottenRowLevel)
    batch.put(kForgottenRow, forgotten_.encode());
  const uint64_t last = last_.value();
  std::string all(reinterpret_cast<const char*>(&last), sizeof last);
  all += batch.bytes();
  std::vector<std::string> parts;
  for (size_t from = 0; from < all.size(); from += part_bytes)
    parts.push_back(all.substr(from, part_bytes));
  return parts;
}

void Ephemeral::take_over(const std::vector<std::string>& parts, uint64_t losses) {
  SOMETIMES(ephemeral_store_taken_over);
  std::string all;
  for (const std::string& part : parts) all += part;
  uint64_t last = 0;
  CHECK_GE(all.size(), sizeof last);
  all.copy(reinterpret_cast<char*>(&last), sizeof last);
  engine::WriteBatch batch;
  bool has_names = false;
  // After a split the parts hold the keys of both sides, under the parent's id.
  const auto take = [&](const engine::WriteBatch::Operation& each) {
    if (each.row == kForgottenRow) {
      has_names = true;
      return forgotten_.decode(each.value);
    }
    const auto kind = engine::RowKind(each.row.front());
    if (kind == engine::RowKind::kState) descriptor_.id = partition::partition_in_row(each.row);
    const std::string_view position =
        kind == engine::RowKind::kRecord   ? partition::position_in_record_row(each.row)
        : kind == engine::RowKind::kMortal ? partition::read_mortal_row(each.row).second
        : kind == engine::RowKind::kIntent ? each.row.substr(1)
        : kind == engine::RowKind::kReply  ? partition::position_in_reply_row(each.row)
                                           : std::string_view();
    if (position.empty() || descriptor_.contains(position)) batch.put(each.row, each.value);
  };
  engine::WriteBatch::for_each_in(std::string_view(all).substr(sizeof last), take);
  batch.set_applied({descriptor_.id, {Index(last), Term(1)}});
  CHECK(engine_->write(batch).has_value());
  state_ =
      open(*engine_, descriptor_, losses, forgotten_, memory_, host_.random("ephemeral").next());
  while (!state_.is_derived()) {
    CHECK(state_.derive(SIZE_MAX).has_value());
    save();
  }
  if (!has_names && state_.purged()) forgotten_.discard();
  CHECK(state_.visit({descriptor_.start, descriptor_.end},
                     [&](std::string_view position, const partition::Record& record) {
                       const auto use = memory_.add(
                           *this, position, kBytesEach + 2 * position.size() + record.value.size());
                       uses_.emplace(use->position, use);
                       return true;
                     }));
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

size_t Ephemeral::drop(const std::vector<std::string>& positions) {
  const size_t before = uses_.size();
  (void)apply({.kind = partition::kExpire, .body = partition::dropping(positions)});
  return before - uses_.size();
}

}  // namespace kahuna::node
