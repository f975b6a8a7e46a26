// Locks, sequences, times to live and counters. Each is recorded as an operation of its family in
// sim/workloads, with the meaning that the family's file gives to the fields.
#include <fmt/core.h>

#include <cstdlib>

#include "sim/frontends/http/operations.h"
#include "sim/workloads/native_families.h"
#include "sim/workloads/workload.h"
#include "sim/world/world.h"

namespace kahuna::sim::http {
namespace {

// One owner's use of a lock.
class LockOwner {
 public:
  explicit LockOwner(Arrival& arrival)
      : arrival_(arrival),
        name_(fmt::format("http-lock{}", arrival.random.below(2))),
        owner_(fmt::format("owner{}", arrival.fresh_value())),
        ttl_ms_(arrival.draw(500, 3'000)) {}

  void run() {
    const OperationNumber number = begin(Function::kWrite);
    const Result<Reply> taken = take();
    arrival_.end(number, taken);
    if (!taken || !taken->done) return;
    hold(taken->revision);
    // Some owners vanish, and their locks expire.
    if (arrival_.random.chance(1, 4) || arrival_.caller.is_stopped())
      return arrival_.end(begin(Function::kExists), Reply{.done = true});
    arrival_.route = arrival_.caller.draw_route(arrival_.random);
    const OperationNumber release = begin(Function::kDelete);
    const auto reply =
        arrival_.call(kUnlock, {{"Resource", name_}, {"Owner", owner_}, durability()});
    arrival_.end(release, reply ? Result<Reply>(Reply{.done = reply->type() == kLockReleased})
                                : fail(reply.error()));
  }

 private:
  // Clocks run at different rates, so an owner counts on this part of the time to live.
  static constexpr int64_t kTrustedPercent = 65;

  Result<Reply> take() {
    until_ = trusted_until();
    ASSIGN_OR_RETURN(const Message reply, arrival_.call(kTryLock, lease_request()));
    if (reply.type() == kLockBusy) return Reply();
    if (now() >= until_) return fail(ErrorCode::kUnknown, "the lock may have expired by now");
    return Reply{.done = true, .revision = reply["FencingToken"].number};
  }

  // Returns no later than until_.
  void hold(int64_t token) {
    Caller& caller = arrival_.caller;
    for (uint64_t left = arrival_.random.below(4); left > 0; --left) {
      arrival_.s.sleep_until(
          std::min(until_, now() + Duration::millis(arrival_.draw(0, ttl_ms_ / 2))));
      if (now() >= until_) return;
      arrival_.route = caller.draw_route(arrival_.random);
      const bool extends = arrival_.random.chance(2, 3);
      const Time extended = trusted_until();
      // GetLock alone spells its field in lower case.
      const Call call = extends ? caller.start(arrival_.route, kExtendLock, lease_request())
                                : caller.start(arrival_.route, kShowLock,
                                               {{"Resource", name_}, {"durability", kPersistent}});
      const Result<Message> reply = caller.finish(arrival_.s, call, until_);
      if (!reply) return;
      const bool is_mine =
          (*reply)["FencingToken"].number == token &&
          (extends ? reply->type() == kLockExtended : (*reply)["Owner"].text == owner_);
      if (!is_mine && !caller.issuer().state().world->clocks_have_leapt())
        caller.report_violation(fmt::format("{} loses {} before its time", owner_, name_));
      if (!is_mine) return;
      if (extends) until_ = extended;
    }
  }

  OperationNumber begin(Function function) {
    return arrival_.begin(locks_family(), function, name_, {.value = arrival_.fresh_value()});
  }
  static Message durability() { return {"Durability", kPersistent}; }
  Fields lease_request() const {
    return {{"Resource", name_}, {"Owner", owner_}, {"ExpiresMs", ttl_ms_}, durability()};
  }
  Time now() const { return arrival_.caller.now(); }
  Time trusted_until() const { return now() + Duration::millis(ttl_ms_) * kTrustedPercent / 100; }

  Arrival& arrival_;
  const std::string name_, owner_;
  const int64_t ttl_ms_;
  Time until_;  // the owner believes so long that it holds the lock
};

Result<Reply> key_reply(const Result<Message>& reply, int64_t success) {
  if (!reply) return fail(reply.error());
  if (reply->type() != success) return Reply();
  return Reply{.done = true,
               .revision = (*reply)["Revision"].number,
               .value = success == kGot ? value_of((*reply)["Value"].text) : kNothing};
}

// Reads the counter into `found`.
Result<Reply> read_counter(Arrival& arrival, const std::string& key, Message& found) {
  ASSIGN_OR_RETURN(found, arrival.call(kGetKey, read_request(key)));
  if (found.type() != kGot) return Reply();
  return Reply{.done = true,
               .revision = found["Revision"].number,
               .value = std::strtoll(found["Value"].text.c_str(), nullptr, 10)};
}

}  // namespace

void run_lock(Arrival& arrival) {
  LockOwner(arrival).run();
}

// The checker takes seq0 for gapless, as all sequences of these frontends are. Native clients use it too.
void run_sequence(Arrival& arrival) {
  const std::string name = "seq0";
  const int64_t count = arrival.random.chance(1, 2) ? 1 : arrival.draw(1, 5);
  const int64_t idempotency_key = arrival.random.chance(1, 8) ? arrival.draw(1, 4) : 0;
  Fields request{{"Name", name}, {"Durability", kPersistent}};
  if (idempotency_key != 0)
    request.emplace_back("IdempotencyKey", fmt::format("{}:{}", idempotency_key, count));
  if (count > 1) request.emplace_back("Count", count);
  const OperationNumber next = arrival.begin(sequences_family(), Function::kWrite, name,
                                             {.argument = count, .value = idempotency_key});
  const Result<Message> reply = arrival.call(count > 1 ? kReserveValues : kNextValue, request);
  if (!reply) return arrival.end(next, fail(reply.error()));
  if (reply->type() == kSequenceDone) {
    const Message& values = (*reply)["Allocation"];
    if (values["End"].number - values["Start"].number + 1 != count)
      arrival.caller.report_violation("a sequence gives out another count than was requested");
    return arrival.end(next, Reply{.done = true, .value = values["Start"].number});
  }
  arrival.end(next, Reply());
  const OperationNumber create = arrival.begin(sequences_family(), Function::kDelete, name);
  const Result<Message> created = arrival.call(
      kCreateSequence, {{"Name", name}, {"Increment", 1}, {"Durability", kPersistent}});
  arrival.end(create, created ? Result<Reply>(Reply{.done = created->type() == kSequenceDone})
                              : fail(created.error()));
}

// Each item of a request with many keys is an operation of its own.
void run_expiry(Arrival& arrival) {
  constexpr uint64_t kKeys = 3, kTtlMsMax = 4'000;
  const uint64_t dice = arrival.random.below(5), first = arrival.random.below(kKeys);
  const bool extends = dice == 0, reads = dice > 2;
  const Method& method = extends ? kExtendKey : reads ? kGetKey : kSetKey;
  const Function function = extends ? Function::kExists
                            : reads ? Function::kRead
                                    : Function::kWrite;
  const uint64_t count = !extends && arrival.random.chance(1, 3) ? 2 : 1;
  std::vector<OperationNumber> numbers;
  std::vector<Fields> items;
  for (uint64_t i = 0; i < count; ++i) {
    const std::string key = fmt::format("http-mortal{}/k", (first + i) % kKeys);
    const bool is_for_ever = reads || (!extends && arrival.random.chance(1, 6));
    const int64_t ttl_ms = is_for_ever ? 0 : arrival.draw(1, kTtlMsMax);
    Fields& item = items.emplace_back(
        reads     ? read_request(key)
        : extends ? Fields{{"Key", key}, {"Durability", kPersistent}}
                  : write_request(key, value_bytes(arrival.fresh_value(), kValueBytesMin)));
    if (!reads) item.emplace_back("ExpiresMs", ttl_ms);
    numbers.push_back(arrival.begin(
        expiry_family(), function, key,
        {.writes = !reads, .argument = ttl_ms, .value = reads ? kNothing : arrival.fresh_value()}));
  }
  const std::vector<Result<Message>> replies =
      count == 1 ? std::vector{arrival.call(method, items[0])}
                 : arrival.call_many(reads ? kGetMany : kSetMany, method, items);
  for (uint64_t i = 0; i < count; ++i)
    arrival.end(numbers[i], key_reply(replies[i], *method.results[0]));
}

// These frontends have no addition: a client reads, and writes the sum if the revision still holds.
void run_counter(Arrival& arrival) {
  const std::string key = "http-count/0";
  Message found;
  const OperationNumber read = arrival.begin(counters_family(), Function::kRead, key);
  const Result<Reply> before = read_counter(arrival, key, found);
  arrival.end(read, before);
  if (!before) return;
  const int64_t amount = arrival.draw(1, uint64_t{1} << 40);
  const int64_t sum = (before->done ? before->value : 0) + amount;
  const OperationNumber add =
      arrival.begin(counters_family(), Function::kRead, key, {.writes = true, .argument = amount});
  Result<Reply> after =
      key_reply(arrival.call(kSetKey, swap_request(key, std::to_string(sum), found)), kSet);
  if (after && !after->done) after = fail(ErrorCode::kTimeout, "a conflict");
  if (after) after->value = sum;
  arrival.end(add, after);
}

}  // namespace kahuna::sim::http
