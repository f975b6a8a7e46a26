// Clients take locks, alone or together, hold them for a while, and put them down or vanish. True time
// judges: nobody may believe to hold a lock while another does who shares it not.
#include "sim/workloads/locks.h"

#include <fmt/core.h>

#include <algorithm>
#include <map>
#include <memory>
#include <vector>

#include "kahuna/client/locks.h"
#include "kahuna/partition/position.h"
#include "runtime/probe.h"
#include "sim/workloads/workload.h"

namespace kahuna::sim {
namespace {

constexpr uint64_t kLocks = 3;
constexpr uint64_t kTtlMsMin = 500, kTtlMsMax = 3'000, kWaitMsMax = 4'000;
constexpr int kClockErrorPercent = 35;  // see mortals.cc
constexpr Duration kLastPatience = Duration::seconds(5);

// kWrite takes a lock for the owner in `value`; `argument` is 1 if it is shared. kDelete puts it down.
// kExists says that the owner believes no more that it holds the lock.
class LocksPlayer final : public Player {
 public:
  explicit LocksPlayer(Issuer& issuer) : issuer_(issuer) {}
  ~LocksPlayer() override { let_go(); }

  void issue(uint64_t arrival) override {
    RandomStream& draws = issuer_.draws();
    const std::string name = fmt::format("lock{}", draws.below(kLocks));
    if (draws.chance(1, 12)) return unlock_another(name, arrival);
    client::LockOptions options{.ttl = Duration::millis(draws.between(kTtlMsMin, kTtlMsMax))};
    options.shared = draws.chance(1, 4);
    if (draws.chance(2, 3)) options.wait = Duration::millis(draws.between(1, kWaitMsMax));
    // Some vanish and let it run out; some do not renew it in time.
    const Duration hold = Duration::millis(draws.between(0, 2 * kTtlMsMax));
    take(name, arrival, options, hold, draws.chance(1, 4), {});
  }

  void read(std::string_view name, Issuer::Done done) override {
    take(std::string(name), kNoArrival, {.wait = kLastPatience}, {}, false, std::move(done));
  }

  void let_go() override {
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

  Operation operation(const std::string& name, uint64_t arrival, Function function, ValueId owner) {
    Operation op;
    op.family = locks_family();
    op.arrival = arrival;
    op.function = function;
    op.writes = function != Function::kExists;
    op.key = issuer_.state().history.name(name);
    op.value = owner;
    return op;
  }
  static std::string owner_of(ValueId value) { return fmt::format("owner{}", value); }

  void take(const std::string& name, uint64_t arrival, client::LockOptions options, Duration hold,
            bool vanishes, Issuer::Done last) {
    const ValueId owner = last ? issuer_.fresh_value(issuer_.state().history.events() + 1'000'000)
                               : issuer_.fresh_value(arrival);
    options.owner = owner_of(owner);
    options.clock_error_percent = kClockErrorPercent;
    Operation op = operation(name, arrival, Function::kWrite, owner);
    op.argument = options.shared ? 1 : 0;
    const OperationNumber number = issuer_.begin(op);
    Hold& added = held_[owner];
    added.name = name;
    added.lock =
        std::make_unique<client::Lock>(issuer_.host(), issuer_.client(), name, std::move(options),
                                       [this, owner](const std::string&) {
                                         SOMETIMES(sim_lock_lost);
                                         believe_no_more(owner);
                                         forget_soon(owner);
                                       });
    added.lock->take([this, owner, number, hold, vanishes,
                      last = std::move(last)](Result<bool> taken) mutable {
      const auto found = held_.find(owner);
      if (found == held_.end()) return;
      Issuer::Done none;
      if (!taken) {
        forget_soon(owner);
        // Older members know of no locks.
        if (last && taken.error().code == ErrorCode::kVersion)
          return issuer_.end(number, {.done = false}, last);
        return issuer_.fail(number, taken.error(), last);
      }
      if (!*taken) {
        forget_soon(owner);
        if (last) return issuer_.fail(number, {ErrorCode::kUnavailable, "it is taken"}, last);
        return issuer_.end(number, {.done = false}, none);
      }
      issuer_.end(number, {.done = true, .revision = found->second.lock->token().value()}, none);
      if (last) return put_down(owner, std::move(last));
      found->second.timer = issuer_.host().clock->call_at(issuer_.host().clock->now() + hold,
                                                          [this, owner, vanishes] {
                                                            if (!vanishes)
                                                              return put_down(owner, {});
                                                            believe_no_more(owner);
                                                            held_.erase(owner);
                                                          });
    });
  }

  // In a turn of its own, since the lock is in the middle of telling.
  void forget_soon(ValueId owner) {
    const auto found = held_.find(owner);
    if (found == held_.end()) return;
    Clock& clock = *issuer_.host().clock;
    clock.cancel(found->second.timer);
    found->second.timer = clock.call_at(clock.now(), [this, owner] { held_.erase(owner); });
  }

  void believe_no_more(ValueId owner) {
    Issuer::Done none;
    const OperationNumber number =
        issuer_.begin(operation(held_.at(owner).name, kNoArrival, Function::kExists, owner));
    issuer_.end(number, {.done = true}, none);
  }

  void put_down(ValueId owner, Issuer::Done last) {
    const auto found = held_.find(owner);
    if (found == held_.end()) return;
    const OperationNumber number =
        issuer_.begin(operation(found->second.name, kNoArrival, Function::kDelete, owner));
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
        issuer_.begin(operation(name, arrival, Function::kDelete, owner));
    client::unlock(issuer_.client(), name, owner_of(owner), [this, number](Result<bool> done) {
      Issuer::Done none;
      if (!done) return issuer_.fail(number, done.error(), none);
      issuer_.end(number, {.done = *done}, none);
    });
  }

  Issuer& issuer_;
  std::map<ValueId, Hold> held_;  // by owner
};

// From when an owner was told that it has the lock until it believed so no more.
struct Belief {
  const Operation* take = nullptr;
  EventNumber from = 0, to = 0;
  bool shared = false;
};

class Locks final : public Family {
 public:
  std::string_view name() const override { return "locks"; }
  uint32_t draw_share(Spec& spec) const override {
    return static_cast<uint32_t>(spec.pick(name(), {{0, 70}, {10, 20}, {60, 10}}));
  }
  std::unique_ptr<Player> play(Issuer& issuer) const override {
    return std::make_unique<LocksPlayer>(issuer);
  }
  std::string stored_key(std::string_view name) const override {
    return std::string(partition::kLockPrefix).append(name);
  }
  bool is_work(const Operation& operation) const override {
    return operation.function == Function::kWrite;
  }
  std::string_view function_of(const Operation& operation) const override {
    switch (operation.function) {
      case Function::kWrite: return "lock";
      case Function::kDelete: return "unlock";
      default: return "lose";
    }
  }
  bool has_function(std::string_view name, Operation& operation) const override {
    for (Function function : {Function::kWrite, Function::kDelete, Function::kExists}) {
      operation.function = function;
      operation.writes = function != Function::kExists;
      if (function_of(operation) == name) return true;
    }
    operation = Operation();
    return false;
  }
  bool keeps_versions() const override { return false; }

  Judgement judge(const History& history) const override {
    std::map<NameId, std::vector<Belief>> locks;
    std::map<ValueId, EventNumber> ends;
    Judgement judgement;
    for (const Operation& op : history.operations()) {
      if (op.family != this) continue;
      ++judgement.checked;
      if (op.function != Function::kWrite) ends.try_emplace(op.value, op.invoked);
    }
    for (const Operation& op : history.operations()) {
      if (op.family != this || op.function != Function::kWrite || !op.is_ok() || !op.reply.done)
        continue;
      // A client that was replaced meanwhile believes nothing.
      const auto end = ends.find(op.value);
      locks[op.key].push_back({.take = &op,
                               .from = op.completed,
                               .to = end == ends.end() ? op.completed : end->second,
                               .shared = op.argument == 1});
    }
    for (auto& [name, beliefs] : locks)
      if (const auto wrong = judge_lock(history, beliefs)) {
        const auto number = [&](const Belief* belief) {
          return static_cast<OperationNumber>(belief->take - history.operations().data());
        };
        judgement.finding = Finding::kViolation;
        judgement.kind = wrong->kind;
        judgement.text = fmt::format("lock {}: {}\n  {}\n  {}", history.text(name), wrong->text,
                                     history.describe(number(wrong->one)),
                                     history.describe(number(wrong->other)));
        return judgement;
      }
    return judgement;
  }

 private:
  struct Wrong {
    std::string kind, text;
    const Belief *one, *other;
  };

  static std::optional<Wrong> judge_lock(const History& history, std::vector<Belief>& beliefs) {
    std::sort(beliefs.begin(), beliefs.end(),
              [](const Belief& a, const Belief& b) { return a.from < b.from; });
    for (size_t i = 0; i < beliefs.size(); ++i)
      for (size_t j = i + 1; j < beliefs.size(); ++j) {
        const Belief &a = beliefs[i], &b = beliefs[j];
        const int64_t first = a.take->reply.revision, second = b.take->reply.revision;
        if (first == second) return Wrong{"lock-token", "two holders have one token", &a, &b};
        if (first > second && a.from < b.take->invoked)
          return Wrong{"lock-token", "a later holder has a lower token", &a, &b};
        const bool together = b.from < a.to && !(a.shared && b.shared);
        if (together && history.clocks_are_sound())
          return Wrong{"lock", "two hold it at once", &a, &b};
      }
    return std::nullopt;
  }
};

}  // namespace

const Family* locks_family() {
  static const Locks family;
  return &family;
}

}  // namespace kahuna::sim
