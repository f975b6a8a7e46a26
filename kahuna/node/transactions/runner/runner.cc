#include "kahuna/node/transactions/runner/runner.h"

#include <algorithm>

#include "kahuna/node/routing/service.h"
#include "kahuna/node/transactions/txn_locks.h"
#include "runtime/check.h"
#include "runtime/probe.h"

namespace kahuna::node {

class Runner::Exits final : public BatchExits {
 public:
  Exits(Runner& runner, const Name& name) : runner_(runner), name_(name) {}

  void put_back(TxnUnits units) override {
    for (auto& unit : units) runner_.add(name_, std::move(unit));
  }
  void run_alone(std::shared_ptr<TxnUnit> unit) override {
    constexpr size_t kSeparatedMax = 4096;
    std::set<Timestamp>& separated = runner_.separated_;
    if (separated.size() >= kSeparatedMax) separated.erase(separated.begin());
    separated.insert(unit->age);
    runner_.spawn_batch(name_, {std::move(unit)}, Batch::Kind::kAlone);
  }
  void await_leaders(TxnUnits units) override {
    runner_.spawn_batch(name_, std::move(units), Batch::Kind::kAwaitsLeaders);
  }

 private:
  Runner& runner_;
  const Name& name_;
};

Runner::Runner(Host& host, Fibers& fibers, Service& service, Router& router, TxnLocks& locks)
    : fibers_(fibers), locks_(locks), ids_(host, "runner"), world_{host, service,    router,
                                                                   ids_, contended_, health_} {
  service.links().runner = this;
}

void Runner::give_age(TxnUnit& unit) {
  unit.has_waited = unit.age > kNoWait;
  if (!unit.has_waited) unit.age = locks_.new_age();
  // RUN3. Its last round may have ended right after a commit was refused for its receipt.
  unit.may_have_run |= unit.has_waited;
}

void Runner::run_alone(std::string anchor, std::shared_ptr<TxnUnit> unit) {
  give_age(*unit);
  // A single unit never enters a queue from there, so the type is of no account.
  spawn_batch({Type{}, std::move(anchor)}, {std::move(unit)}, Batch::Kind::kAlone);
}

void Runner::enqueue(Type type, const std::string& anchor, std::shared_ptr<TxnUnit> unit) {
  CHECK(unit->held.empty());
  CHECK(!unit->is_ephemeral);
  if (separated_.contains(unit->age)) return run_alone(anchor, std::move(unit));
  give_age(*unit);
  add({type, anchor}, std::move(unit));
}

void Runner::add(const Name& name, std::shared_ptr<TxnUnit> unit) {
  const auto [found, is_new] = queues_.try_emplace(name, *world_.host.clock);
  found->second.units.add(std::move(unit));
  is_new ? start_worker(found->first) : watch(found->first, found->second);
}

void Runner::spawn_batch(Name name, TxnUnits units, Batch::Kind kind) {
  fibers_.spawn("unit",
                [this, name = std::move(name), units = std::move(units), kind](Suspend s) mutable {
                  Exits exits(*this, name);
                  Batch(s, world_, exits, name.second, std::move(units), kind).run();
                });
}

void Runner::watch(const Name& name, Queue& queue) {
  // Each expiry passes over the whole queue.
  constexpr Duration kExpiryPause = Duration::millis(5);
  if (queue.units.empty()) return;
  if (const Time due = std::max(queue.units.next_due(), now() + kExpiryPause);
      due < queue.expiry.deadline())
    queue.expiry.start_at(due, [this, name] { time_out_units(name); });
  if (queue.stall.is_pending()) return;
  CHECK_LE(queue.stall_timeout, kStallMax);
  queue.stall.start_after(queue.stall_timeout, [this, name] {
    SOMETIMES(queue_passes_a_stalled_batch);
    start_worker(name);
  });
}

void Runner::time_out_units(const Name& name) {
  Queue& queue = queues_.at(name);
  const TxnUnits due = queue.units.take_due(now());
  watch(name, queue);
  for (const auto& unit : due) unit->time_out(waited_behind(name.second));
}

void Runner::start_worker(const Name& name) {
  queues_.at(name).worker = ++workers_;
  fibers_.spawn("batch", [this, name, worker = workers_](Suspend s) {
    Exits exits(*this, name);
    for (auto found = queues_.find(name); found != queues_.end() && found->second.worker == worker;
         found = queues_.find(name)) {
      Queue& queue = found->second;
      if (queue.units.empty()) {
        queues_.erase(found);
        return;
      }
      Batch batch(s, world_, exits, name.second, queue.units.take_batch(), Batch::Kind::kQueued);
      queue.stall.cancel();
      watch(name, queue);
      const Time began = now();
      batch.run();
      if (batch.has_committed()) on_commit(name, now() - began);
    }
  });
}

// A batch that passes a slow one only waits for its locks, and fewer units share each commit.
void Runner::on_commit(const Name& name, Duration took) {
  if (const auto found = queues_.find(name); found != queues_.end())
    found->second.stall_timeout = std::clamp(took * 2, kStallMin, kStallMax);
}

}  // namespace kahuna::node
