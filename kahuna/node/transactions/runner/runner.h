// Runs the transactions that execute on a node: scripts of both languages, plans, and the commands
// of Redis. Each loop has one. It keeps the queues (unit_queue.h), and starts their batches
// (batch.h, with RUN2 to RUN6).
//
//   RUN1 the units of one queue run in the order of their ages, and those that have arrived
//        meanwhile share the next commit. Queues meet each other and all other writers in the lock
//        tables;
//   RUN7 a batch delays its queue for kStallMin, or after a slow batch for kStallMax at most;
//   RUN8 a unit that has left a batch runs alone, also when its sender comes back with its age.
#pragma once

#include <map>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "kahuna/node/transactions/runner/batch.h"
#include "kahuna/node/transactions/runner/unit_queue.h"

namespace kahuna::node {

class TxnLocks;

class Runner {
 public:
  static constexpr Duration kStallMin = Duration::millis(300), kStallMax = Duration::seconds(1);
  // Units of one type share commits.
  enum class Type : uint8_t { kPlan, kScript, kSpreadScript, kRedis };

  // All outlive it.
  Runner(Host& host, Fibers& fibers, Service& service, Router& router, TxnLocks& locks);

  // `anchor` stores the unit's receipt. Without a receipt it may be empty.
  void enqueue(Type type, const std::string& anchor, std::shared_ptr<TxnUnit> unit);
  void run_alone(std::string anchor, std::shared_ptr<TxnUnit> unit);

  void note_contended(std::string_view key) { contended_.raise(key, 1, now()); }
  // Empty: none of them was contended lately.
  std::string_view most_contended(const std::vector<std::string>& keys) const {
    return node::most_contended(contended_, keys, now());
  }
  size_t queues() const { return queues_.size(); }

 private:
  using Name = std::pair<Type, std::string>;
  struct Queue {
    explicit Queue(Clock& clock) : stall(clock), expiry(clock) {}
    UnitQueue units;
    uint64_t worker = 0;  // only this fiber takes further batches
    Timer stall, expiry;
    Duration stall_timeout = kStallMin;
  };
  class Exits;

  Time now() const { return world_.host.clock->now(); }
  void give_age(TxnUnit& unit);
  void add(const Name& name, std::shared_ptr<TxnUnit> unit);
  void spawn_batch(Name name, TxnUnits units, Batch::Kind kind);
  void start_worker(const Name& name);
  void watch(const Name& name, Queue& queue);
  void time_out_units(const Name& name);
  void on_commit(const Name& name, Duration took);

  Fibers& fibers_;
  TxnLocks& locks_;
  OperationIds ids_;
  ContendedKeys contended_{64};
  PartitionHealth health_;
  const BatchWorld world_;
  std::map<Name, Queue> queues_;
  uint64_t workers_ = 0;
  std::set<Timestamp> separated_;  // RUN8: the ages of the latest such units
};

}  // namespace kahuna::node
