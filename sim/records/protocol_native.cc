// Calls through the C++ client.
#include "kahuna/client/counters.h"
#include "kahuna/client/leases.h"
#include "kahuna/client/transactions.h"
#include "kahuna/txn/fence.h"
#include "sim/records/protocol.h"

namespace kahuna::sim::records {
namespace {

std::optional<Duration> ttl_of(const Step& step) {
  return step.ttl_ms > 0 ? std::optional(Duration::millis(step.ttl_ms)) : std::nullopt;
}

Seen seen_with_lease(Actor& actor, const client::Value& value, Duration ttl, uint64_t lease) {
  Seen seen = seen_of(value, ttl);
  seen.lease = actor.lease_number(lease);
  return seen;
}

Result<client::WriteReply> native_write(Actor& actor, const Step& step) {
  using client::WriteReply;
  const std::string key = actor.name(step);
  const If kind = step.condition.kind;
  client::SetOptions conditions{.if_exists = kind == If::kExists, .if_absent = kind == If::kAbsent};
  if (kind == If::kValue) conditions.if_value = step.condition.value;
  if (kind == If::kRevision) conditions.if_revision = Revision(step.condition.number);
  if (step.verb == Verb::kDelete)
    return actor.request<WriteReply>(client::remove_if, key, conditions);
  if (step.verb == Verb::kExtend)
    return actor.request<WriteReply>(client::extend, key, ttl_of(step), std::nullopt);
  if (step.lease != 0)
    return actor.request<WriteReply>(client::put_under_lease, key, step.value,
                                     actor.round.leases[step.lease].id, conditions);
  return actor.request<WriteReply>(client::put, key, step.value,
                                   client::PutOptions{conditions, ttl_of(step), step.keeps_ttl});
}

Result<> native_request(Actor& actor, Call& call) {
  Step& step = call.steps[0];
  if (step.verb == Verb::kGet) {
    ASSIGN_OR_RETURN(const auto found, actor.request<std::optional<client::Found>>(
                                           client::read, actor.name(step), client::ReadOptions()));
    step.before = found ? seen_of(found->value, found->ttl.value_or(Duration())) : kAbsent;
    if (found) step.before.lease = actor.lease_number(found->lease);
    return {};
  }
  if (step.verb == Verb::kAdd) {
    ASSIGN_OR_RETURN(const auto sum, actor.request<client::AddReply>(client::add, actor.name(step),
                                                                     step.number, std::nullopt));
    step.result = std::to_string(sum.value);
    step.revision = sum.revision.value();
    return {};
  }
  ASSIGN_OR_RETURN(const client::WriteReply reply, native_write(actor, step));
  step.is_done = reply.done;
  step.revision = reply.revision.value();
  if (reply.done) step.version = reply.version.value();
  return {};
}

client::Condition native_guard(const Round& round, const Condition& guard) {
  using Of = client::Condition::Of;
  using enum client::Condition::Relation;
  const std::string key = round.name(guard.key);
  switch (guard.kind) {
    case If::kAbsent: return {key, Of::kCreated, kEqual, 0};
    case If::kExists: return {key, Of::kWrites, kGreater, 0};
    case If::kValue: return {key, Of::kValue, kEqual, 0, guard.value};
    case If::kRevision: return {key, Of::kRevision, kEqual, guard.number};
    case If::kVersion: return {key, Of::kVersion, kEqual, guard.number};
    case If::kNewerVersion: return {key, Of::kVersion, kGreater, guard.number};
    case If::kLease: return {key, Of::kLease, kEqual, int64_t(round.leases[guard.number].id)};
    default: UNREACHABLE("no condition of a plan");
  }
}

Result<> native_plan(Actor& actor, Call& call) {
  const auto convert = [&](const Step& step) -> client::Step {
    using enum client::Step::What;
    if (step.verb == Verb::kPut)
      return {kPut, actor.name(step), step.value, Duration::millis(step.ttl_ms)};
    return {step.writes() ? kDelete : kGet, actor.name(step)};
  };
  client::Plan plan;
  for (const Condition& guard : call.guards)
    plan.conditions.push_back(native_guard(actor.round, guard));
  for (const Step& step : call.steps) plan.then.push_back(convert(step));
  for (const Step& step : call.otherwise) plan.otherwise.push_back(convert(step));
  ASSIGN_OR_RETURN(const auto reply, await<Result<client::PlanReply>>(actor.s, [&](auto done) {
                     client::carry_out(actor.issuer.host(), actor.native(), plan, {},
                                       std::move(done));
                   }));
  call.guards_held = reply.held;
  std::vector<Step>& steps = reply.held ? call.steps : call.otherwise;
  if (reply.results.size() != steps.size())
    return actor.reject("results are missing: " + describe(call));
  for (size_t i = 0; i < steps.size(); ++i) {
    const client::PlanReply::Found& found = reply.results[i];
    if (steps[i].writes())
      steps[i].is_done = found.done;
    else
      steps[i].before =
          found.done ? seen_with_lease(actor, found.value, found.ttl, found.lease) : kAbsent;
    if (actor.issuer.state().workload.may_lack(kWrongTypeLevel))
      steps[i].before = of_stored_form(steps[i].before);
    if (steps[i].verb == Verb::kPut) steps[i].version = reply.version.value();
  }
  return {};
}

bool is_attempt_step(const Step& step) {
  return is_key_request(step) && step.verb != Verb::kAdd && step.lease == 0 &&
         step.condition.kind == If::kAlways;
}

// A scan answers the first `scanned` steps.
Result<> run_attempt(Actor& actor, Call& call, size_t scanned, client::Transaction& attempt) {
  for (const Condition& fence : call.guards)
    attempt.require(actor.round.service_name(), Revision(fence.number));
  if (scanned > 0) {
    ASSIGN_OR_RETURN(const auto items, attempt.scan(actor.s, actor.round.bucket(0)));
    for (Step& step : std::span(call.steps).first(scanned)) step.before = kAbsent;
    for (const client::Item& item : items)
      actor.note_item(call, item.key, seen_with_lease(actor, item.value, item.ttl, item.lease));
  }
  for (Step& step : std::span(call.steps).subspan(scanned)) {
    const std::string key = actor.name(step);
    if (step.keeps_ttl)
      attempt.put_keeping_ttl(key, step.value);
    else if (step.verb == Verb::kPut)
      attempt.put(key, step.value, Duration::millis(step.ttl_ms));
    if (step.verb == Verb::kDelete) attempt.remove(key);
    if (step.verb == Verb::kExtend) attempt.extend(key, ttl_of(step));
    if (step.writes()) continue;
    ASSIGN_OR_RETURN(const auto found, attempt.look(actor.s, key));
    step.before =
        found.exists ? seen_with_lease(actor, found.value, found.ttl, found.lease) : kAbsent;
  }
  return {};
}

Result<> native_transaction(Actor& actor, Call& call) {
  RandomStream& random = actor.random;
  const bool may_scan = !call.is_ephemeral || call.steps[0].key < kNames + kBucketKeys;
  const size_t scanned = may_scan && random.chance(1, 4) ? kBucketKeys : 0;
  prepend_scan(call, scanned);
  if (scanned > 0) call.protocol += " with a scan";
  const std::string bucket = actor.round.bucket(call.steps[0].key);
  const auto is_inside = [&](const Step& step) { return actor.round.bucket(step.key) == bucket; };
  client::TransactionOptions options;
  if (call.is_ephemeral ||
      (call.guards.empty() && std::ranges::all_of(call.steps, is_inside) && random.chance(2, 3))) {
    options.bucket = bucket;
    call.protocol += " in a bucket";
  } else if (random.chance(1, 4)) {
    options.locks = true;
    actor.issuer.state().session_calls.push_back(actor.issuer.state().now());
    call.protocol += " under locks";
  } else if (puts_all_reads(call) && random.chance(1, 2)) {
    options.isolation = client::Isolation::kSnapshot;
    call.protocol += " on a snapshot";
  }
  bool is_retry = false;
  const auto body = [&](Suspend s, client::Transaction& attempt) -> Result<> {
    // A fence that fails is a conflict, so a retry must look at the lock.
    if (std::exchange(is_retry, true) && !call.guards.empty()) {
      ASSIGN_OR_RETURN(const bool is_held,
                       txn::find_hold(s, actor.native(), actor.round.service_name(),
                                      Revision(call.guards[0].number)));
      if (!is_held) call.guards_held = false;
      if (!is_held) return not_committed();
    }
    return run_attempt(actor, call, scanned, attempt);
  };
  const auto committed = client::run(actor.s, actor.issuer.host(), actor.native(), options, body);
  if (committed && !call.guards.empty()) call.guards_held = true;
  return committed || call.guards_held == false ? Result<>() : fail(committed.error());
}

Result<> native_scan(Actor& actor, Call& call) {
  const client::RangeOptions options{.descending = actor.random.chance(1, 2)};
  ASSIGN_OR_RETURN(const auto range,
                   actor.request<client::Range>(client::range, actor.round.bucket(0), options));
  for (const client::Item& item : range.page.items)
    actor.note_item(call, item.key, seen_with_lease(actor, item.value, item.ttl, item.lease));
  if (!range.page.cursor.empty())
    std::erase_if(call.steps, [](const Step& step) { return step.before.exists == false; });
  return {};
}

Result<> native_listing(Actor& actor, Call& call) {
  client::ListOptions options{.limit = uint32_t(actor.random.between(2, 2 * kNames))};
  do {
    ASSIGN_OR_RETURN(const auto page,
                     actor.request<client::Listing>(client::list, actor.round.prefix(), options));
    for (const client::Listed& item : page.items)
      actor.note_item(
          call, item.key,
          {.exists = true, .revision = item.revision.value(), .version = item.version.value()});
    options.from = page.next;
    options.at = page.at;
  } while (!options.from.empty());
  return {};
}

}  // namespace

std::span<const Protocol> native_protocols() {
  static constexpr std::array kAll{
      Protocol{"native", 14, Shape::kOneStep, native_request, is_key_request},
      Protocol{"native plan", 8, Shape::kPlan, native_plan, is_plan_step},
      Protocol{"native transaction", 10, Shape::kReadsThenWrites, native_transaction,
               is_attempt_step, Reach::kOneStore, true},
      Protocol{"native scan", 2, Shape::kBucket, native_scan},
      Protocol{"native listing", 1, Shape::kListing, native_listing}};
  return kAll;
}

}  // namespace kahuna::sim::records
