// Clients take exclusive and shared locks, hold them for a while, and release or abandon them. In true
// time, two owners must never believe that they hold one lock, unless both share it. A semaphore
// must never have more such owners than its limit.

#include "kahuna/client/locks.h"

#include <fmt/core.h>

#include <algorithm>
#include <map>
#include <memory>
#include <vector>

#include "kahuna/partition/format/position.h"
#include "runtime/levels.h"
#include "runtime/probe.h"
#include "sim/workloads/anomaly.h"
#include "sim/workloads/native_families.h"
#include "sim/workloads/workload.h"

namespace kahuna::sim {
namespace {

constexpr uint64_t kLocks = 3;
constexpr std::string_view kSemaphoreName = "permits";
constexpr int64_t kSemaphoreLimit = 3;
constexpr uint64_t kLockTtlMsMin = 500, kLockTtlMsMax = 3'000, kWaitMsMax = 4'000;
constexpr Duration kFinalLockWait = Duration::seconds(5);

// kWrite takes a lock for the owner in `value`; `argument` is 1 if it is shared, or the limit. kDelete releases it.
// kExists records that the owner no longer believes that it holds the lock.
class LocksGenerator final : public Generator {
 public:
  using Generator::Generator;
  ~LocksGenerator() override { release_client(); }

  void issue(uint64_t arrival) override {
    RandomStream& draws = issuer_.draws();
    const bool is_semaphore =
        draws.chance(1, 3) && !issuer_.state().workload.may_lack(kLockLimitLevel);
    const std::string name =
        is_semaphore ? std::string(kSemaphoreName) : fmt::format("lock{}", draws.below(kLocks));
    if (draws.chance(1, 12)) return unlock_another(name, arrival);
    client::LockOptions options{.ttl =
                                    Duration::millis(draws.between(kLockTtlMsMin, kLockTtlMsMax))};
    options.shared = draws.chance(1, 4) && !is_semaphore;
    if (is_semaphore && draws.chance(9, 10)) options.limit = kSemaphoreLimit;
    if (draws.chance(2, 3)) options.wait = Duration::millis(draws.between(1, kWaitMsMax));
    // Most holds are short, so that a lock changes hands often.
    if (draws.chance(3, 4))
      return take(name, arrival, options, Duration::millis(draws.between(0, 50)), false, {});
    // Some owners let it expire; some do not renew it in time.
    const Duration hold = Duration::millis(draws.between(0, 2 * kLockTtlMsMax));
    take(name, arrival, options, hold, draws.chance(1, 4), {});
  }

  void read(std::string_view name, Issuer::Done done) override {
    take(std::string(name), kNoArrival, {.wait = kFinalLockWait}, {}, false, std::move(done));
  }

  void release_client() override {
    auto all = std::move(held_);
    held_.clear();
    for (auto& [value, hold] : all) issuer_.host().clock->cancel(hold.timer);
  }

 private:
  struct Hold {
    std::unique_ptr<client::Lock> lock;
    std::string name;
    TimerId timer = 0;
  };

  Operation owner_operation(const std::string& name, uint64_t arrival, Function function,
                            ValueId owner) {
    Operation op = operation(name, arrival, function);
    op.value = owner;
    return op;
  }
  static std::string owner_of(ValueId value) { return fmt::format("owner{}", value); }

  void take(const std::string& name, uint64_t arrival, client::LockOptions options, Duration hold,
            bool abandons, Issuer::Done last) {
    const ValueId owner = last ? issuer_.fresh_value(issuer_.state().history.events() + 1'000'000)
                               : issuer_.fresh_value(arrival);
    options.owner = owner_of(owner);
    options.clock_error_percent = kClockErrorPercent;
    Operation op = owner_operation(name, arrival, Function::kWrite, owner);
    op.argument = options.shared ? 1 : options.limit;
    const OperationNumber number = issuer_.begin(op);
    Hold& added = held_[owner];
    added.name = name;
    added.lock =
        std::make_unique<client::Lock>(issuer_.host(), issuer_.client(), name, std::move(options),
                                       [this, owner](const std::string&) {
                                         SOMETIMES(sim_lock_lost);
                                         record_loss(owner);
                                         forget_soon(owner);
                                       });
    added.lock->take(
        [this, owner, number, hold, abandons, last = std::move(last)](Result<bool> taken) mutable {
          const auto found = held_.find(owner);
          if (found == held_.end()) return;
          if (!taken) {
            forget_soon(owner);
            return issuer_.fail(number, taken.error(), last);
          }
          if (!*taken) {
            forget_soon(owner);
            if (last) return issuer_.fail(number, {ErrorCode::kUnavailable, "it is taken"}, last);
            return issuer_.end(number, {.done = false});
          }
          issuer_.end(number, {.done = true, .revision = found->second.lock->token().value()});
          if (last) return release(owner, std::move(last));
          found->second.timer = issuer_.host().clock->call_at(issuer_.host().clock->now() + hold,
                                                              [this, owner, abandons] {
                                                                if (!abandons)
                                                                  return release(owner, {});
                                                                record_loss(owner);
                                                                held_.erase(owner);
                                                              });
        });
  }

  // In a turn of its own, since the lock is still running its callback.
  void forget_soon(ValueId owner) {
    const auto found = held_.find(owner);
    if (found == held_.end()) return;
    Clock& clock = *issuer_.host().clock;
    clock.cancel(found->second.timer);
    found->second.timer = clock.call_at(clock.now(), [this, owner] { held_.erase(owner); });
  }

  void record_loss(ValueId owner) {
    const OperationNumber number =
        issuer_.begin(owner_operation(held_.at(owner).name, kNoArrival, Function::kExists, owner));
    issuer_.end(number, {.done = true});
  }

  void release(ValueId owner, Issuer::Done last) {
    const auto found = held_.find(owner);
    if (found == held_.end()) return;
    const OperationNumber number =
        issuer_.begin(owner_operation(found->second.name, kNoArrival, Function::kDelete, owner));
    found->second.lock->release(
        [this, owner, number, last = std::move(last)](Result<bool> done) mutable {
          forget_soon(owner);
          if (!done) return issuer_.fail(number, done.error(), last);
          issuer_.end(number, {.done = *done}, last);
        });
  }

  // By an owner that does not hold it.
  void unlock_another(const std::string& name, uint64_t arrival) {
    const ValueId owner = issuer_.fresh_value(arrival);
    const OperationNumber number =
        issuer_.begin(owner_operation(name, arrival, Function::kDelete, owner));
    client::unlock(issuer_.client(), name, owner_of(owner), record(number, done_reply_of));
  }

  std::map<ValueId, Hold> held_;  // by owner
};

// The interval in which an owner believes that it holds a lock.
struct Belief {
  const Operation* take = nullptr;
  EventNumber from = 0, to = 0;
  bool shared = false;
};

std::optional<Anomaly> check_lock(const Operations& operations,
                                  const std::map<ValueId, EventNumber>& ends,
                                  bool clocks_are_sound) {
  std::vector<Belief> beliefs;
  for (const Operation* op : operations) {
    if (op->function != Function::kWrite || !op->is_ok() || !op->reply.done) continue;
    // A client that was replaced meanwhile believes nothing.
    const auto end = ends.find(op->value);
    beliefs.push_back({.take = op,
                       .from = op->completed,
                       .to = end == ends.end() ? op->completed : end->second,
                       .shared = op->argument >= 1});
  }
  std::ranges::sort(beliefs, {}, &Belief::from);
  for (auto next = beliefs.begin(); next != beliefs.end() && clocks_are_sound; ++next) {
    const int64_t limit = next->take->argument;
    const auto is_held = [&](const Belief& earlier) { return next->from < earlier.to; };
    if (limit > 1 && std::count_if(beliefs.begin(), next, is_held) >= limit)
      return Anomaly{"it has more holders than its limit", next->take};
  }
  for (size_t i = 0; i < beliefs.size(); ++i)
    for (size_t j = i + 1; j < beliefs.size(); ++j) {
      const Belief &a = beliefs[i], &b = beliefs[j];
      const int64_t first = a.take->reply.revision, second = b.take->reply.revision;
      if (first == second)
        return Anomaly{"two holders have one token", a.take, b.take, "lock-token"};
      if (first > second && a.from < b.take->invoked)
        return Anomaly{"a later holder has a lower token", a.take, b.take, "lock-token"};
      const bool together = b.from < a.to && !(a.shared && b.shared);
      if (together && clocks_are_sound) return Anomaly{"two hold it at once", a.take, b.take};
    }
  return std::nullopt;
}

Judgement check_locks(const History& history, const Family* family) {
  std::map<ValueId, EventNumber> ends;  // by owner
  for (const Operation* op : operations_of(history, family))
    if (op->function != Function::kWrite) ends.try_emplace(op->value, op->invoked);
  return check_each_key(history, family, "lock", "lock", [&](const Operations& ops) {
    return check_lock(ops, ends, history.clocks_are_sound());
  });
}

}  // namespace

const Family* locks_family() {
  static const FamilyOf<LocksGenerator> family({.name = "locks",
                                                .functions = {{"lock", Function::kWrite, true},
                                                              {"unlock", Function::kDelete, true},
                                                              {"lose", Function::kExists}},
                                                .work = Function::kWrite,
                                                .key_prefix = partition::kLockPrefix},
                                               {{0, 70}, {10, 20}, {60, 10}}, check_locks);
  return &family;
}

}  // namespace kahuna::sim
