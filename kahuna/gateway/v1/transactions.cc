// The service Transactions.
#include "kahuna/client/transactions.h"

#include <algorithm>
#include <array>

#include "kahuna/access/users.h"
#include "kahuna/gateway/v1/call.h"
#include "kahuna/gateway/v1/explicit_locks.h"
#include "kahuna/gateway/v1/steps.h"
#include "kahuna/gateway/v1/transaction_locks.h"
#include "kahuna/gateway/v1/transaction_state.h"
#include "kahuna/partition/format/fence.h"
#include "kahuna/partition/format/position.h"
#include "kahuna/partition/indexes/transactions.h"
#include "kahuna/txn/fence.h"
#include "kahuna/txn/limits.h"
#include "net/codec/http/charged_exchange.h"

namespace kahuna::gateway::v1 {
namespace {

using client::Step;

constexpr size_t kReadBytesMax = size_t{3} << 20;

bool only_reads(const std::vector<Step>& steps) {
  return std::ranges::all_of(steps, [](const Step& step) { return step.what == Step::What::kGet; });
}

Outcome run_plan(Call& call) {
  const auto plan = std::make_shared<client::Plan>();
  ASSIGN_OR_RETURN(*plan, plan_in(call));
  call.drop_request();
  // A replay would lose the results, and reads are safe to repeat.
  if (only_reads(plan->then) && only_reads(plan->otherwise)) call.client.settings.operation.reset();
  plan->accepts_lost_results = true;
  ASSIGN_OR_RETURN(const client::PlanReply reply,
                   await<Result<client::PlanReply>>(call.s, [&](auto done) {
                     client::carry_out_shared(call.backend.host, call.client, plan,
                                              NodeClient::kTimeout, std::move(done));
                   }));
  const std::vector<Step>& steps = reply.held ? plan->then : plan->otherwise;
  if (reply.results.size() != steps.size()) return report_lost_result();
  call.out.flag("succeeded", reply.held);
  Pacer pacer(call.s);
  for (size_t i = 0; i < steps.size(); ++i) {
    pacer.spend(work_for(reply.results[i].value.value));
    Output result = call.out.inner("results"), entry = result.inner("entry");
    result.flag("found", reply.results[i].done && steps[i].what != Step::What::kPut);
    if (reply.results[i].done && steps[i].what == Step::What::kGet)
      result.add("entry", describe(entry, steps[i].key, reply.results[i].value,
                                   reply.results[i].ttl, reply.results[i].lease));
    call.out.add("results", result);
  }
  call.out.number("version", int64_t(reply.version.value()));
  return {};
}

// --- interactive ---

Result<TransactionState> states_in(Call& call, std::span<const std::string_view> states) {
  Pacer pacer(call.s);
  return decode_states(states, [&](size_t ranges) {
    constexpr size_t kRangeBytes = 320;  // in the state, and in the attempt
    pacer.spend(Duration::micros(static_cast<int64_t>(ranges)));
    return http::charge_items(*call.client.settings.charge, ranges * kRangeBytes);
  });
}

// The state from which a read continues.
Result<TransactionState> state_in(Call& call) {
  const Input& in = call.in;
  const std::string_view state = in.bytes("state");
  if (!state.empty() && in.has("retry"))
    return fail(ErrorCode::kInvalid, "only the first read of an attempt has the field retry");
  if (!state.empty()) return states_in(call, {&state, 1});
  if (!in.has("retry")) return TransactionState();
  const Input retry = in.message("retry");
  ASSIGN_OR_RETURN(TransactionState aborted, states_in(call, retry.all("states")));
  for (auto& [at, ranges] : aborted.earlier) aborted.reads.ranges.merge(ranges);
  const bool is_read_only = aborted.is_read_only || in.flag("read_only");
  if (aborted.reads.ranges.size() + retry.all("written_keys").size() > txn::kEntryKeysMax)
    return TransactionState{
        .age = aborted.age, .restarts = true, .is_reserved = true, .is_read_only = is_read_only};
  if (!retry.flag("read_only") && !is_read_only) return claim_for_retry(call, std::move(aborted));
  return TransactionState{.age = aborted.age,
                          .failures = aborted.failures + 1,
                          .reads = {.certain = std::move(aborted.reads.ranges)},
                          .is_read_only = is_read_only};
}

Result<> add_read(Call& call, std::string_view key, const client::Value& value, Duration ttl,
                  uint64_t lease) {
  Output entry = call.out.inner("entries");
  call.out.add("entries", describe(entry, key, value, ttl, lease));
  if (call.out.size() <= kReadBytesMax) return {};
  return fail(ErrorCode::kTooLarge, Reason::kReplyTooLarge,
              "the read has more than 3 MiB; read less in one request");
}

Result<> read_keys(Call& call, txn::Attempt& attempt, std::span<const std::string_view> left) {
  constexpr size_t kReadsAtOnce = 16;
  while (!left.empty()) {
    const auto keys = left.first(std::min(left.size(), kReadsAtOnce));
    left = left.subspan(keys.size());
    auto found = call.ask_each<txn::Attempt::Seen>(
        keys, [&](std::string_view key, auto done) { attempt.look(key, std::move(done)); });
    for (size_t i = 0; i < keys.size(); ++i) {
      ASSIGN_OR_RETURN(const txn::Attempt::Seen seen, std::move(found[i]));
      if (seen.exists) RETURN_IF_ERROR(add_read(call, keys[i], seen.value, seen.ttl, seen.lease));
    }
  }
  return {};
}

Result<> read_range(Call& call, txn::Attempt& attempt, const Input& range) {
  RETURN_IF_ERROR(range.bounded("limit", 0));
  ASSIGN_OR_RETURN(const auto items, attempt.scan(call.s, range.bytes("bucket"),
                                                  {.from = range.text("from"),
                                                   .to = range.text("to"),
                                                   .limit = size_t(range.number("limit")),
                                                   .bytes = kReadBytesMax}));
  for (const client::Item& item : items)
    RETURN_IF_ERROR(add_read(call, item.key, item.value, item.ttl, item.lease));
  return {};
}

Result<> read_number(Call& call, txn::Attempt& attempt, const Input& next) {
  RETURN_IF_ERROR(next.bounded("count", 0));
  ASSIGN_OR_RETURN(const auto number, await<Result<txn::Attempt::Number>>(call.s, [&](auto done) {
                     attempt.peek_number(next.bytes("sequence"), uint64_t(next.number("count")),
                                         std::move(done));
                   }));
  call.out.number("number", number.value).flag("number_needs_commit", number.needs_commit);
  return {};
}

Result<> add_taken_numbers(Call& call, txn::Attempt& attempt) {
  const txn::ReadSet reads = call.in.has("taken_numbers") ? attempt.read_set() : txn::ReadSet();
  for (const Input& taken : call.in.messages("taken_numbers")) {
    RETURN_IF_ERROR(taken.bounded("count", 1));
    const std::string key = std::string(partition::kSequencePrefix) + taken.text("sequence");
    if (!reads.ranges.contains({partition::position_of(key), {}}))
      return fail(ErrorCode::kInvalid, "taken_numbers names a sequence that no state has read");
    attempt.take_numbers(key, uint64_t(taken.number("count")));
  }
  return {};
}

// Adds the entries to the response, and the reads to `state`.
Result<> read_entries(Call& call, TransactionState& state, bool queues) {
  // A failed read keeps the reservation, since its client may continue with a shorter one.
  txn::TransactionOptions options{.timeout = NodeClient::kTimeout,
                                  .restarts = state.restarts && !state.is_reserved,
                                  .queues = queues,
                                  .read_only = state.is_read_only};
  options.keys_max += state.reads.ranges.size();  // the commit limits the total
  txn::Attempt attempt(call.client, std::move(options), state.age,
                       {.failures = state.failures,
                        .certain = state.reads.certain,
                        .is_reserved = state.is_reserved});
  if (state.has_explicit_locks()) attempt.took_lock(act_as_lock_owner(call, state.age));
  attempt.adopt(state.reads);
  Result<> read = read_keys(call, attempt, call.in.all("keys"));
  if (read && call.in.has("range")) read = read_range(call, attempt, call.in.message("range"));
  if (read && call.in.has("next")) read = read_number(call, attempt, call.in.message("next"));
  state.age = attempt.age();
  if (read) {
    state.reads = attempt.read_set();
    return {};
  }
  release_locks(call, attempt);
  if (!queues || !attempt.is_overtaken()) return read;
  // The earlier snapshot is still readable, so only the commit has to report the conflict.
  txn::ReadSet released = attempt.read_set();
  state.conflict = attempt.restart().conflict;
  if (state.conflict.empty()) state.conflict = released.first_key;
  state.reads.claims = std::move(released.claims);
  state.may_hold_locks = false;
  (void)call.out.take();
  return read_entries(call, state, /*queues=*/false);
}

Result<> lock_and_read(Call& call, TransactionState& state, bool queues) {
  const bool had_locks = state.has_explicit_locks();
  Result<> read = take_explicit_locks(call, state);
  if (read)
    read =
        read_entries(call, state, queues && state.conflict.empty() && !state.has_explicit_locks());
  if (read && !state.reads.at && !state.has_explicit_locks()) return begin_now(call, state);
  // Otherwise the client knows of locks, and may still continue with them.
  if (!read && !had_locks) {
    release_explicit_locks(call, state.age, state.locks);
    call.client.await_replies(call.s);
  }
  return read;
}

std::unexpected<Failure> refuse_read_only() {
  return refuse(Code::kInvalidArgument,
                "a read-only transaction cannot write or lock; leave out read_only",
                Reason::kReadOnly);
}

Outcome read_in_transaction(Call& call) {
  const Input& in = call.in;
  if (in.all("keys").empty() && !in.has("range") && !in.has("take_locks") && !in.has("next"))
    return refuse(Code::kInvalidArgument, "the read names no keys and no range");
  if (in.all("keys").size() > txn::kKeysMax)
    return refuse(Code::kInvalidArgument,
                  "the read names more than " + std::to_string(txn::kKeysMax) + " keys");
  ASSIGN_OR_RETURN(TransactionState state, state_in(call));
  state.is_read_only |= in.flag("read_only");
  if (state.is_read_only && (in.flag("locks") || in.has("take_locks"))) return refuse_read_only();
  const bool queues = in.flag("queue") && !state.is_read_only;
  state.restarts |= queues;
  if (Result<> read = lock_and_read(call, state, queues); !read) {
    if (read.error().code == ErrorCode::kNotFound)
      return refuse(Code::kNotFound, read.error().text);
    if (read.error().reason != Reason::kConflict) return fail(std::move(read.error()));
    // The same state would meet the same conflict.
    return refuse(Code::kAborted, read.error().text + "; begin this one again", Reason::kConflict);
  }
  const auto holds_claims = [&] {
    return std::ranges::any_of(state.reads.claims,
                               [](const auto& each) { return each.second.held; });
  };
  state.may_hold_locks |= holds_claims();
  // A commit may get thousands of these states, and each would repeat all claims.
  if (!queues && !in.bytes("state").empty()) state.reads.claims.clear();
  const bool renews = !state.locks.empty() || (state.reads.has_claimed && holds_claims()) ||
                      (state.is_reserved && in.has("retry"));
  call.out.text("state", encode(state))
      .flag("queues", queues)
      .flag("holds_locks", state.may_hold_locks || state.is_reserved || state.has_explicit_locks())
      .flag("renews", renews)
      .flag("has_explicit_locks", state.has_explicit_locks());
  state.reads = {.at = state.reads.at};
  state.locks.clear();
  state.earlier.clear();
  call.out.text("base_state", encode(state));
  return {};
}

Outcome renew(Call& call) {
  ASSIGN_OR_RETURN(const TransactionState state, states_in(call, call.in.all("states")));
  renew_locks(call, state);
  call.client.await_replies(call.s);
  return {};
}

using Fences = std::vector<std::pair<std::string, Revision>>;

Result<Fences> require_fences(Call& call, txn::Attempt& attempt) {
  if (call.in.all("fences").size() > txn::kEntryKeysMax)
    return fail(ErrorCode::kTooLarge,
                "a commit has at most " + std::to_string(txn::kEntryKeysMax) + " fences");
  Fences fences;
  for (const Input& fence : call.in.messages("fences")) {
    RETURN_IF_ERROR(fence.bounded("token", 0));
    const std::string lock = fence.text("lock");
    const Revision token(fence.number("token"));
    if (lock.empty() || !fence.has("token"))
      return fail(ErrorCode::kInvalid, "a fence needs the lock's name and the token of the hold");
    attempt.require(lock, token);
    fences.emplace_back(lock, token);
  }
  return fences;
}

// The anchor does not record the key of a conflict, and a retry must get the first message again.
// So a request with an id names the keys that it has read.
std::string keys_of_conflict(const Call& call, const txn::Attempt& attempt) {
  constexpr size_t kNamedMax = 4;
  const std::string& key = attempt.restart().conflict;
  if (!key.empty() && !call.client.settings.operation) return "the key " + access::shown(key);
  const txn::ReadSet reads = attempt.read_set();
  std::string text = "its keys";
  size_t named = 0;
  for (const auto& [from, to] : reads.ranges) {
    if (named == kNamedMax) return text + " and others)";
    text += (named++ == 0 ? " (it has read " : ", ") + access::shown(partition::first_key_at(from));
  }
  return named == 0 ? text : text + ")";
}

// The commit itself checks the fences, so that a retry finds an earlier success.
Outcome explain_conflict(Call& call, const Fences& fences, const std::string& what) {
  for (const auto& [lock, token] : fences) {
    const auto hold = txn::find_hold(call.s, call.client, lock, token);
    if (!hold && Failure(hold.error()).code == Code::kInvalidArgument) return fail(hold.error());
    if (!hold) break;
    if (!*hold)
      return refuse(Code::kFailedPrecondition,
                    "the lock '" + lock + "' is not held with that token any more");
  }
  return refuse(Code::kAborted,
                "another transaction has changed or locked " + what + "; begin this one again",
                Reason::kConflict);
}

bool has_writes(const Input& commit) {
  return commit.has("writes") || commit.has("taken_numbers");
}

// `conflict` is that of TransactionState.
Outcome commit_attempt(Call& call, txn::Attempt& attempt, std::string_view conflict) {
  const bool writes = has_writes(call.in);
  if (Outcome added = add_writes(call, attempt); !added) return added;
  RETURN_IF_ERROR(add_taken_numbers(call, attempt));
  ASSIGN_OR_RETURN(const Fences fences, require_fences(call, attempt));
  call.drop_request();
  if (!conflict.empty() && writes)
    return explain_conflict(call, fences, "the key " + access::shown(conflict));
  ASSIGN_OR_RETURN(const auto committed, attempt.commit(call.s));
  if (!committed) return explain_conflict(call, fences, keys_of_conflict(call, attempt));
  call.out.number("version", int64_t(committed->version.value()));
  return {};
}

Outcome commit(Call& call) {
  const Input& in = call.in;
  TransactionState state;
  if (in.has("states") || !(in.has("fences") || has_commit_only_write(in))) {
    ASSIGN_OR_RETURN(state, states_in(call, in.all("states")));
  }
  call.client.observe(state.reads.at);
  // A read from a base state does not know which keys are certain.
  if (std::ranges::includes(state.reads.certain, state.reads.ranges))
    state.reads.is_uncertain = false;
  const std::string conflict = state.conflict;
  const bool may_write = !state.is_read_only && !in.flag("read_only");
  const bool has_locks = state.has_explicit_locks();
  txn::ClaimSet locks = std::move(state.locks);
  txn::Attempt attempt =
      resume_to_end(call, std::move(state), txn::Isolation(in.number("isolation")));
  if (in.flag("locks") && !has_locks) attempt.took_lock(/*session=*/0);
  Outcome outcome = may_write || !has_writes(in) ? commit_attempt(call, attempt, conflict)
                                                 : Outcome(refuse_read_only());
  // The commit has released the locks where it wrote.
  if (outcome)
    std::erase_if(locks, [&](const auto& lock) {
      return lock.first.second.empty() && attempt.writes(partition::key_of(lock.first.first));
    });
  release_explicit_locks(call, attempt.age(), locks);
  const bool is_reserved =
      !outcome && outcome.error().code == Code::kAborted && attempt.restart().is_reserved;
  if (is_reserved) {
    // The reservation of a large transaction must last until its next attempt.
    txn::Attempt claims =
        resume_to_end(call, {.age = attempt.age(), .reads = {.claims = attempt.read_set().claims}});
    release_locks(call, claims);
  } else {
    release_locks(call, attempt);
  }
  return outcome;
}

Outcome roll_back(Call& call) {
  ASSIGN_OR_RETURN(TransactionState state, states_in(call, call.in.all("states")));
  release_explicit_locks(call, state.age, state.locks);
  txn::Attempt attempt = resume_to_end(call, std::move(state));
  release_locks(call, attempt);
  return {};
}

}  // namespace

std::span<const Method> transaction_methods() {
  static constexpr std::array kMethods{
      Method{.name = "Transactions/Run", .run = run_plan, .takes_long_requests = true},
      Method{.name = "Transactions/Read", .run = read_in_transaction, .takes_long_requests = true},
      Method{.name = "Transactions/Commit", .run = commit, .takes_long_requests = true},
      Method{.name = "Transactions/Renew",
             .run = renew,
             .takes_long_requests = true,
             .is_urgent = true},
      Method{.name = "Transactions/Rollback",
             .run = roll_back,
             .takes_long_requests = true,
             .is_urgent = true}};
  return kMethods;
}

}  // namespace kahuna::gateway::v1
