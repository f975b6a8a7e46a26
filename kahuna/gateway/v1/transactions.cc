// The service Transactions.
#include "kahuna/client/transactions.h"

#include <algorithm>
#include <array>

#include "kahuna/access/users.h"
#include "kahuna/gateway/v1/call.h"
#include "kahuna/gateway/v1/transaction_locks.h"
#include "kahuna/gateway/v1/transaction_state.h"
#include "kahuna/partition/format/fence.h"
#include "kahuna/partition/indexes/transactions.h"
#include "kahuna/txn/fence.h"
#include "kahuna/txn/limits.h"
#include "net/codec/http/charged_exchange.h"

namespace kahuna::gateway::v1 {
namespace {

using client::Condition;
using client::Step;

constexpr size_t kReadBytesMax = size_t{3} << 20;

Result<std::string_view> only_field(const Input& in, std::string_view owner,
                                    std::initializer_list<std::string_view> names) {
  const auto is_given = [&](std::string_view name) { return in.has(name); };
  if (std::ranges::count_if(names, is_given) == 1) return *std::ranges::find_if(names, is_given);
  std::string text = std::string(owner) + " needs exactly one of these fields:";
  for (const std::string_view name : names) text.append(" ").append(name);
  return fail(ErrorCode::kInvalid, std::move(text));
}

Result<Condition> condition_in(const Input& in) {
  using enum Condition::Relation;
  ASSIGN_OR_RETURN(const std::string_view target,
                   only_field(in, "a condition", {"value", "revision", "version", "exists"}));
  Condition condition{.key = in.text("key"),
                      .relation = Condition::Relation(in.number("relation"))};
  if (target == "exists" && condition.relation != kEqual)
    return fail(ErrorCode::kInvalid, "a condition with exists takes no relation");
  if (target == "value") {
    condition.value = in.text("value");
    return condition;
  }
  condition.of = target == "revision" ? Condition::Of::kRevision : Condition::Of::kVersion;
  if (target == "exists")
    condition.relation = in.flag("exists") ? kNotEqual : kEqual;
  else
    condition.number = in.number(target);
  return condition;
}

Result<std::vector<Step>> steps_in(Call& call, std::string_view field) {
  Pacer pacer(call.s);
  std::vector<Step> steps;
  const std::vector<std::string_view> items = call.in.all(field);
  steps.reserve(items.size());
  for (const std::string_view item : items) {
    pacer.spend(work_for(item));
    const Input each = call.in.item(field, item);
    ASSIGN_OR_RETURN(const auto what, only_field(each, "a step", {"get", "put", "delete"}));
    if (what != "put") {
      steps.push_back({what == "get" ? Step::What::kGet : Step::What::kDelete, each.text(what)});
      continue;
    }
    const Input put = each.message("put");
    ASSIGN_OR_RETURN(const auto ttl, put.ttl());
    steps.push_back({Step::What::kPut, put.text("key"), put.text("value"), ttl});
  }
  return steps;
}

Result<client::Plan> plan_in(Call& call) {
  Pacer pacer(call.s);
  client::Plan plan;
  for (const std::string_view item : call.in.all("conditions")) {
    pacer.spend(work_for(item));
    ASSIGN_OR_RETURN(plan.conditions.emplace_back(),
                     condition_in(call.in.item("conditions", item)));
  }
  ASSIGN_OR_RETURN(plan.then, steps_in(call, "then"));
  ASSIGN_OR_RETURN(plan.otherwise, steps_in(call, "otherwise"));
  if (plan.conditions.empty() && plan.then.empty())
    return fail(ErrorCode::kInvalid, "the transaction has no conditions and no steps in then");
  return plan;
}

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
  if (aborted.reads.ranges.size() + retry.all("written_keys").size() > txn::kEntryKeysMax &&
      call.backend.service.view().level() >= kLargeTransactionsLevel)
    return TransactionState{.age = aborted.age, .restarts = true, .is_reserved = true};
  if (!retry.flag("read_only")) return claim_for_retry(call, std::move(aborted));
  return TransactionState{
      aborted.age, aborted.failures + 1, {.certain = std::move(aborted.reads.ranges)}};
}

Result<> add_read(Call& call, std::string_view key, const client::Value& value, Duration ttl,
                  uint64_t lease) {
  Output entry = call.out.inner("entries");
  call.out.add("entries", describe(entry, key, value, ttl, lease));
  if (call.out.size() <= kReadBytesMax) return {};
  return fail(ErrorCode::kTooLarge, "the read has more than 3 MiB; read less in one request");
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

// Adds the entries to the response, and the reads to `state`.
Result<> read_entries(Call& call, TransactionState& state, bool queues) {
  // A failed read keeps the reservation, since its client may continue with a shorter one.
  txn::TransactionOptions options{.timeout = NodeClient::kTimeout,
                                  .restarts = state.restarts && !state.is_reserved,
                                  .queues = queues};
  options.keys_max += state.reads.ranges.size();  // the commit limits the total
  txn::Attempt attempt(call.client, std::move(options), state.age,
                       {.failures = state.failures,
                        .certain = state.reads.certain,
                        .is_reserved = state.is_reserved});
  attempt.adopt(state.reads);
  Result<> read = read_keys(call, attempt, call.in.all("keys"));
  if (read && call.in.has("range")) read = read_range(call, attempt, call.in.message("range"));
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

Outcome read_in_transaction(Call& call) {
  if (call.in.all("keys").empty() && !call.in.has("range"))
    return refuse(Code::kInvalidArgument, "the read names no keys and no range");
  if (call.in.all("keys").size() > txn::kKeysMax)
    return refuse(Code::kInvalidArgument,
                  "the read names more than " + std::to_string(txn::kKeysMax) + " keys");
  ASSIGN_OR_RETURN(TransactionState state, state_in(call));
  const bool queues = call.in.flag("queue") && call.backend.service.view().level() >= kQueueLevel;
  state.restarts |= queues;
  RETURN_IF_ERROR(read_entries(call, state, queues && state.conflict.empty()));
  state.may_hold_locks |=
      std::ranges::any_of(state.reads.claims, [](const auto& each) { return each.second.held; });
  // A commit may get thousands of these states, and each would repeat all claims.
  if (!queues && !call.in.bytes("state").empty()) state.reads.claims.clear();
  call.out.text("state", encode(state))
      .flag("queues", queues)
      .flag("holds_locks", state.may_hold_locks || state.is_reserved);
  state.reads = {.at = state.reads.at};
  call.out.text("base_state", encode(state));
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
    std::optional<Revision> newest;
    if (call.backend.service.view().level() < kFenceLevel) {
      ASSIGN_OR_RETURN(newest, txn::find_hold(call.s, call.client, lock, token));
    }
    attempt.require(lock, token, newest);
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
                "another transaction has changed or locked " + what + "; begin this one again");
}

// `conflict` is that of TransactionState.
Outcome commit_attempt(Call& call, txn::Attempt& attempt, std::string_view conflict) {
  ASSIGN_OR_RETURN(std::vector<Step> writes, steps_in(call, "writes"));
  Pacer pacer(call.s);
  for (Step& each : writes) {
    const Step step = std::move(each);
    pacer.spend(work_for(step.value));
    if (step.what == Step::What::kGet)
      return refuse(Code::kInvalidArgument, "a commit takes no get; use Transactions/Read");
    step.what == Step::What::kPut ? attempt.put(step.key, step.value, step.ttl)
                                  : attempt.remove(step.key);
  }
  ASSIGN_OR_RETURN(const Fences fences, require_fences(call, attempt));
  call.drop_request();
  if (!conflict.empty() && !writes.empty())
    return explain_conflict(call, fences, "the key " + access::shown(conflict));
  ASSIGN_OR_RETURN(const auto committed, attempt.commit(call.s));
  if (!committed) return explain_conflict(call, fences, keys_of_conflict(call, attempt));
  call.out.number("version", int64_t(committed->version.value()));
  return {};
}

Outcome commit(Call& call) {
  const Input& in = call.in;
  TransactionState state;
  if (in.has("states") || !in.has("fences")) {
    ASSIGN_OR_RETURN(state, states_in(call, in.all("states")));
  }
  call.client.observe(state.reads.at);
  // A read from a base state does not know which keys are certain.
  if (std::ranges::includes(state.reads.certain, state.reads.ranges))
    state.reads.is_uncertain = false;
  const std::string conflict = state.conflict;
  txn::Attempt attempt =
      resume_to_end(call, std::move(state), txn::Isolation(in.number("isolation")));
  Outcome outcome = commit_attempt(call, attempt, conflict);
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
      Method{.name = "Transactions/Rollback", .run = roll_back, .takes_long_requests = true}};
  return kMethods;
}

}  // namespace kahuna::gateway::v1
