#include "kahuna/node/scripting/script_store.h"

#include <algorithm>

#include "kahuna/node/auth/rights.h"
#include "kahuna/partition/format/paged_strings.h"
#include "kahuna/partition/format/position.h"
#include "kahuna/partition/format/sequence.h"
#include "kahuna/partition/state/kinds.h"
#include "kahuna/txn/due_keys.h"
#include "kahuna/txn/fence.h"
#include "kahuna/txn/limits.h"
#include "kahuna/txn/timeline.h"
#include "runtime/probe.h"
#include "schemas/body.h"
#include "schemas/keys_generated.h"
#include "schemas/tables.h"

namespace kahuna::node {
namespace {

constexpr uint8_t kReadKind = 20, kRangeKind = 22;  // kahuna/partition/state/kinds.cc
constexpr uint32_t kPageMax = 1000;

std::unexpected<Error> malformed_reply() {
  return fail(ErrorCode::kVersion, "a node's answer is malformed");
}
std::unexpected<Error> too_much() {
  return fail(ErrorCode::kTooLarge,
              "The script reads more than " + std::to_string(script::kMemoryMax >> 20) + " MiB");
}
std::unexpected<Error> too_late() {
  return fail(ErrorCode::kTimeout, "the script timed out");
}

// A list of so many keys is too long for the usual timeout.
constexpr size_t kLongListKeys = 4 * txn::kEntryKeysMax;

// Between distant nodes, fewer reads use up the time.
bool is_large(const ScriptStore::World& world, size_t keys, size_t keys_max = txn::kEntryKeysMax) {
  constexpr size_t kSlowKeysMin = 128;
  const bool is_late = world.deadline - world.host.clock->now() < Duration::seconds(2);
  return keys > (is_late ? kSlowKeysMin : keys_max);
}

// A snapshot that the script has named shows its due keys.
bool shows_due_key(const txn::Reply& reply, const script::Store::Past& past, Timestamp snapshot) {
  return past.as_of_ms == 0 && txn::was_due_before(txn::due_mark(reply), snapshot);
}

}  // namespace

void ScriptStore::forget_earlier_reads() {
  if (world_.durable.charge) world_.durable.charge->set(0);
}

txn::Attempt* ScriptStore::attempt_for(bool ephemeral, const Past& past) const {
  const bool is_past = past.revision || past.as_of_ms != 0 || (world_.at && !ephemeral);
  return is_past ? nullptr : world_.attempts.of(ephemeral);
}

Timestamp ScriptStore::time_of(bool ephemeral, const Past& past) const {
  if (ephemeral || past.revision) return kLatest;
  // Includes all writes of that millisecond.
  if (past.as_of_ms != 0)
    return Timestamp(txn::timestamp_of(static_cast<uint64_t>(past.as_of_ms)).value() | 0xfffe);
  return world_.at ? world_.at : kLatest;
}

Result<txn::Reply> ScriptStore::call(bool ephemeral, txn::Request request) {
  RouterSender& sender = ephemeral ? world_.ephemeral : world_.durable;
  auto reply = await<Result<txn::Reply>>(
      s_, [&](auto done) { sender.ask(std::move(request), std::move(done)); });
  // Only the script's own writes may have an unknown outcome.
  if (!reply && reply.error().code == ErrorCode::kTooOld) reply.error().code = ErrorCode::kInvalid;
  return reply;
}

ScriptStore::Seen ScriptStore::seen(const txn::Value& value, Duration ttl) const {
  return {.exists = true,
          .value = value.value,
          .revision = value.revision.value(),
          .expires_ms = ttl > Duration() ? now_ms() + ttl.nanos() / 1'000'000 : 0,
          .modified_ms = static_cast<int64_t>(txn::millis_of(value.version))};
}

ScriptStore::Seen ScriptStore::seen(const txn::Reply& reply) const {
  if (!reply.done) return {.revision = reply.revision.value(), .is_expired = reply.is_expired};
  Duration ttl;
  if (const auto details = Body<keys::Details>::read(reply.body))
    ttl = Duration::millis(static_cast<int64_t>((*details)->ttl_ms()));
  return seen({.value = reply.value, .revision = reply.revision, .version = reply.version}, ttl);
}

ScriptStore::Seen ScriptStore::seen(const txn::Attempt::Seen& found) const {
  if (found.exists) return seen(found.value, found.ttl);
  return {.revision = found.value.revision.value(), .is_expired = found.is_expired};
}

void ScriptStore::apply(const script::Workspace::Write& write, Seen& key) const {
  using enum script::Workspace::Write::What;
  if (write.what == kTake) {
    key.value = partition::after_taking(key.value, partition::count_taken(write.value));
    return;
  }
  if (!key.exists && (write.what == kDelete || write.what == kExtend)) return;
  if (write.what == kDelete) {
    key = {.revision = key.revision + 1};
    return;
  }
  key.exists = true;
  key.modified_ms = static_cast<int64_t>(txn::millis_of(world_.observed()));
  if (write.what != kReplace) key.expires_ms = write.ttl_ms > 0 ? now_ms() + write.ttl_ms : 0;
  if (write.what == kExtend) return;
  key.value = write.value;
  ++key.revision;
}

Result<ScriptStore::Seen> ScriptStore::read(bool ephemeral, const std::string& key,
                                            const Past& past) {
  if (world_.shared) return read_shared(key);
  txn::Attempt* attempt = attempt_for(ephemeral, past);
  if (!attempt) return read_outside(ephemeral, key, past);
  ASSIGN_OR_RETURN(const txn::Attempt::Seen found, attempt->look(s_, key));
  forget_earlier_reads();
  return seen(found);
}

Result<ScriptStore::Seen> ScriptStore::read_shared(const std::string& key) {
  if (const auto known = world_.shared->find(key); known != world_.shared->end())
    return known->second;
  // Each such read is a round trip for which all scripts of the commit wait.
  constexpr size_t kGuessedMax = 16, kUnforeseenMax = 2;
  if (++computed_keys_ > (world_.guesses ? kGuessedMax : kUnforeseenMax))
    return fail(ErrorCode::kOverloaded, "the script has too many keys for a batch");
  if (world_.guesses) return (*world_.shared)[key];
  ASSIGN_OR_RETURN(const txn::Attempt::Seen found, world_.attempts.persistent->look(s_, key));
  return (*world_.shared)[key] = seen(found);
}

Result<ScriptStore::Seen> ScriptStore::read_outside(bool ephemeral, const std::string& key,
                                                    const Past& past) {
  if (ephemeral && past.as_of_ms != 0)
    return fail(ErrorCode::kInvalid, "Ephemeral keys have no snapshots: read them at a revision");
  txn::Request request{.kind = kReadKind, .key = key, .at = time_of(ephemeral, past)};
  request.body = make_body(
      [&](auto& builder) { return keys::CreateRead(builder, past.revision.value_or(-1)); });
  ASSIGN_OR_RETURN(txn::Reply reply, call(ephemeral, request));
  if (!shows_due_key(reply, past, world_.at)) return seen(reply);
  request.at = kLatest;  // the leader commits the expiry first
  ASSIGN_OR_RETURN(reply, call(ephemeral, std::move(request)));
  return seen(reply);
}

Result<std::vector<ScriptStore::Listed>> ScriptStore::bucket(bool ephemeral,
                                                             const std::string& bucket,
                                                             const Past& past, size_t bytes) {
  std::vector<Listed> found;
  size_t taken = 0;
  forget_earlier_reads();
  if (txn::Attempt* attempt = attempt_for(ephemeral, past)) {
    const bool is_short = past.limit != 0 && past.limit < kLongListKeys;
    ASSIGN_OR_RETURN(std::vector<txn::Item> items,
                     attempt->scan(s_, bucket,
                                   {.limit = limited_ && !is_short ? kLongListKeys : past.limit,
                                    .bytes = bytes,
                                    .is_exact = true,
                                    .only_keys = past.only_keys}));
    has_stopped_ = limited_ && items.size() == kLongListKeys;
    if (has_stopped_) return too_late();
    for (txn::Item& item : items) {
      found.push_back({std::move(item.key), seen(std::exchange(item.value, {}), item.ttl)});
      pacer_.spend(Duration::nanos(300));
    }
    forget_earlier_reads();
    return found;
  }
  if (ephemeral && past.as_of_ms != 0)
    return fail(ErrorCode::kInvalid, "Ephemeral keys have no snapshots");
  for (std::string cursor;;) {
    txn::Request request{.kind = kRangeKind,
                         .key = bucket,
                         .of_a_bucket = true,
                         .cursor = std::move(cursor),
                         .limit = past.limit != 0 && past.limit < kPageMax
                                      ? static_cast<uint32_t>(past.limit)
                                      : kPageMax,
                         .at = time_of(ephemeral, past)};
    request.body = make_body([&](auto& builder) {
      return keys::CreateRange(builder, 0, 0, false, past.only_keys ? 1 : 0);
    });
    ASSIGN_OR_RETURN(txn::Reply reply, call(ephemeral, std::move(request)));
    for (const txn::Item& item : reply.page.items) {
      taken += item.key.size() + item.value.value.size();
      Seen its = seen(item.value, item.ttl);
      if (shows_due_key(reply, past, world_.at) && item.ttl == Duration::millis(1)) {
        ASSIGN_OR_RETURN(its, read(ephemeral, item.key, past));
      }
      if (its.exists) found.push_back({item.key, std::move(its)});
    }
    if (taken > bytes) return too_much();
    cursor = std::move(reply.page.cursor);
    if (cursor.empty() || (past.limit != 0 && found.size() >= past.limit)) return found;
    has_stopped_ = limited_ && is_large(world_, found.size(), kLongListKeys);
    if (has_stopped_) return too_late();
  }
}

Result<std::vector<ScriptStore::Listed>> ScriptStore::prefix_inside(txn::Attempt& attempt,
                                                                    const std::string& prefix,
                                                                    bool only_keys, size_t bytes) {
  constexpr size_t kValuesAtOnce = 16;
  std::vector<Listed> found;
  size_t taken = 0;
  for (txn::Attempt::ListOptions how{.prefix = prefix, .limit = kPageMax};;) {
    forget_earlier_reads();
    ASSIGN_OR_RETURN(const std::string body, attempt.list(s_, how));
    const auto listing = Body<keys::Listing>::read(body);
    if (!listing) return malformed_reply();
    const std::vector<const keys::Listed*> items = all((*listing)->items());
    for (size_t first = 0; first < items.size(); first += kValuesAtOnce) {
      std::vector<std::string_view> names;
      for (size_t i = first; i < std::min(first + kValuesAtOnce, items.size()); ++i)
        names.push_back(view_of(items[i]->key()));
      std::vector<txn::Attempt::Seen> values;
      if (!only_keys) {
        ASSIGN_OR_RETURN(values, attempt.look_all(s_, names));
      }
      forget_earlier_reads();
      for (size_t i = 0; i < names.size(); ++i) {
        if (!only_keys && !values[i].exists) continue;
        Seen its = only_keys ? Seen{.exists = true, .revision = items[first + i]->revision()}
                             : seen(values[i].value, values[i].ttl);
        taken += names[i].size() + its.value.size();
        if (taken > bytes) return too_much();
        found.push_back({std::string(names[i]), std::move(its)});
      }
    }
    how.from = view_of((*listing)->next());
    if (how.from.empty()) return found;
    has_stopped_ = limited_ && is_large(world_, found.size(), kLongListKeys);
    if (has_stopped_) return too_late();
  }
}

Result<std::vector<ScriptStore::Listed>> ScriptStore::prefix(bool ephemeral,
                                                             const std::string& prefix,
                                                             const Past& past, size_t bytes) {
  if (txn::Attempt* attempt = ephemeral ? nullptr : attempt_for(ephemeral, past))
    return prefix_inside(*attempt, prefix, past.only_keys, bytes);
  std::vector<Listed> found;
  size_t taken = 0;
  forget_earlier_reads();
  for (std::string from;;) {
    txn::Request request{
        .kind = uint8_t(kListRequest), .limit = kPageMax, .at = time_of(ephemeral, past)};
    request.body = make_body([&](auto& builder) {
      const auto its = bytes_in(builder, prefix), begin = bytes_in(builder, from);
      return keys::CreateList(builder, its, begin, /*folders=*/false, /*counts=*/false,
                              /*names_only=*/false, /*reports_due=*/past.as_of_ms == 0);
    });
    ASSIGN_OR_RETURN(const txn::Reply reply, call(ephemeral, std::move(request)));
    const auto listing = Body<keys::Listing>::read(reply.body);
    if (!listing) return malformed_reply();
    for (const keys::Listed* item : all((*listing)->items())) {
      Seen its{.exists = true, .revision = item->revision()};
      if (!past.only_keys || shows_due_key(reply, past, world_.at)) {
        ASSIGN_OR_RETURN(its, read_outside(ephemeral, std::string(view_of(item->key())), past));
      }
      taken += view_of(item->key()).size() + its.value.size();
      if (taken > bytes) return too_much();
      if (its.exists) found.push_back({std::string(view_of(item->key())), std::move(its)});
    }
    from = view_of((*listing)->next());
    if (from.empty()) return found;
    has_stopped_ = limited_ && is_large(world_, found.size(), kLongListKeys);
    if (has_stopped_) return too_late();
  }
}

Result<> ScriptStore::check_key(const script::Command& command, const std::string& key) {
  if (key.starts_with(partition::kReservedPrefix)) return partition::validate_key(key);
  if (!world_.caller) return {};
  world_.caller->prepare(s_);
  return authorize(*world_.caller, command, key);
}

Result<> ScriptStore::check_value(std::string_view key, std::string_view value) {
  return partition::check_value(key, value);
}

Result<int64_t> ScriptStore::next(const std::string& sequence) {
  SOMETIMES(script_takes_a_number);
  const std::string key = std::string(partition::kSequencePrefix) + sequence;
  if (world_.caller) {  // the script may have slept, and no abort returns a number of a block
    world_.caller->prepare(s_);
    RETURN_IF_ERROR(world_.caller->may(access::Right::kWrite, key));
  }
  std::optional<int64_t> number;
  if (world_.gapless && (world_.shared || taken_.contains(key) || world_.gapless->has(key))) {
    ASSIGN_OR_RETURN(number, next_inside(key));
  }
  if (number) return *number;
  if (!world_.shared) {
    ASSIGN_OR_RETURN(number, next_outside(key, /*unless_gapless=*/world_.gapless != nullptr));
    if (!number) {
      ASSIGN_OR_RETURN(number, next_inside(key));
    }
  }
  if (number) return *number;
  return fail(ErrorCode::kUnavailable, "the sequence was changed meanwhile; try again");
}

Result<std::optional<int64_t>> ScriptStore::next_outside(const std::string& key,
                                                         bool unless_gapless) {
  txn::Request request{.kind = uint8_t(partition::kSequenceNext), .writes = true, .key = key};
  request.body = partition::write_next({.count = 1, .unless_gapless = unless_gapless});
  ASSIGN_OR_RETURN(const txn::Reply reply, call(/*ephemeral=*/false, std::move(request)));
  if (!reply.done && reply.body == partition::kGaplessBody) return std::nullopt;
  if (!reply.done)
    return fail(ErrorCode::kInvalid,
                "There is no sequence '" + key.substr(partition::kSequencePrefix.size()) + "'");
  const auto values = partition::read_values(reply.body);
  if (!values) return malformed_reply();
  return values->first;
}

Result<std::optional<int64_t>> ScriptStore::next_inside(const std::string& key) {
  auto taken = taken_.find(key);
  if (taken == taken_.end()) {
    ASSIGN_OR_RETURN(Seen found, read(/*ephemeral=*/false, key, {}));
    const auto state = partition::read_sequence(found.value);
    world_.gapless->note(key, state && state->gapless);
    if (!state || !state->gapless) return std::nullopt;
    taken = taken_.emplace(key, Taken{std::move(found.value)}).first;
  }
  SOMETIMES(number_commits_with_its_script);
  auto& [record, count] = taken->second;
  ASSIGN_OR_RETURN(const int64_t number,
                   partition::next_number(key, partition::after_taking(record, count)));
  ++count;
  return number;
}

std::vector<script::Workspace::Write> ScriptStore::taken_numbers() const {
  std::vector<script::Workspace::Write> writes;
  writes.reserve(taken_.size());
  for (const auto& [key, taken] : taken_)
    writes.push_back({.what = script::Workspace::Write::What::kTake,
                      .key = key,
                      .value = std::to_string(taken.count)});
  return writes;
}

Result<> ScriptStore::require(const std::string& lock, int64_t token) {
  ASSIGN_OR_RETURN(const bool is_held, txn::find_hold(s_, world_.durable, lock, Revision(token)));
  if (!is_held)
    return fail(ErrorCode::kInvalid,
                "The lock '" + lock + "' is not held with the token " + std::to_string(token));
  world_.attempts.persistent->require(lock, Revision(token));
  return {};
}

Result<> ScriptStore::sleep(int64_t ms) {
  Clock& clock = *world_.host.clock;
  s_.sleep_until(std::min(clock.now() + Duration::millis(ms), world_.deadline));
  if (clock.now() >= world_.deadline) return too_late();
  return {};
}

Result<> ScriptStore::pause(Duration work) {
  if (world_.host.clock->now() >= world_.deadline) return too_late();
  constexpr int kPausesInBatchMax = 10;
  if (world_.delays_others && ++pauses_ > kPausesInBatchMax)
    return fail(ErrorCode::kOverloaded, "the script is too slow for a batch");
  has_stopped_ = limited_ && (is_large(world_, limited_->keys()) ||
                              limited_->bytes() > 4 * txn::kEntryBytesMax);
  if (has_stopped_) return too_late();
  pacer_.spend(work);
  return {};
}

void ScriptStore::set_time(script::RunContext& around) {
  around.now_ms = now_ms();
  const Timestamp observed = world_.observed();
  // Between two observed timestamps the node's own clock advances the time.
  const auto observed_ms = static_cast<int64_t>(txn::millis_of(observed));
  around.cluster_ms = std::max(observed_ms, around.now_ms);
  around.cluster_counter =
      around.cluster_ms == observed_ms ? static_cast<int64_t>(observed.value() & 0xffff) : 0;
}

}  // namespace kahuna::node
