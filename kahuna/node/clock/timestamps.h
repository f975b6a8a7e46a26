// Fetches timestamps from the oracle (oracle.h) for the parts of a node.
//
//   TSP1 a response serves only the callers that waited when its request was sent. So a timestamp is always
//        issued after the call. Few requests are in flight at a time;
//   TSP2 a node that cannot reach the leader of meta sends through other nodes. Otherwise the partitions that it
//        leads would stall;
//   TSP3 a node that writes fetches a timestamp every kTimestampFreshness, so that versions follow the time of
//        day that closely. A write without a fresh one waits for it, but at most kWriteWaits: writes do not
//        depend on meta's leader. The first one after a long pause would be dated back by all of it, so that
//        one waits for kFirstWriteWaits;
//   TSP4 one loop goes on fetching them for Options::keep_fresh after the node's last write. So a write after a
//        shorter pause does not wait, and an idle node still falls silent;
//   TSP5 the oracle learns of writes that have gone on without a fresh timestamp, once it answers again.
//
// Lives on one loop.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <vector>

#include "kahuna/node/api/freshness.h"
#include "kahuna/node/api/timeline_record.h"
#include "kahuna/node/clock/snapshot_barrier.h"
#include "kahuna/node/routing/service.h"
#include "kahuna/txn/timeline.h"
#include "runtime/backoff.h"
#include "runtime/fiber.h"

namespace kahuna::node {

class Timestamps final : public TimeSource {
 public:
  // A timestamp stays fresh for so long. Without one, writes wait for kWriteWaits once in kUnanswered.
  static constexpr Duration kStale = txn::kVersionLag, kWriteWaits = Duration::millis(100);
  static constexpr Duration kFirstWriteWaits = Duration::millis(500);
  static constexpr Duration kUnanswered = Duration::seconds(1);
  static constexpr Duration kPauseMin = Duration::millis(2), kPauseMax = Duration::millis(50);
  static constexpr Duration kTimeout = Duration::millis(500);  // then another node is tried

  static constexpr size_t kInFlightMax = 4;

  using Done = Callback<void(Timestamp)>;
  // The nodes that this one is connected to.
  using Peers = std::function<std::vector<NodeId>()>;

  // All outlive it.
  Timestamps(Host& host, Service& service, Peers peers, Duration keep_fresh)
      : host_(host),
        service_(service),
        peers_(std::move(peers)),
        keep_fresh_(keep_fresh),
        random_(host.random("timestamps")) {
    service.links().time = this;
  }

  // `done` runs once, never inside this call, unless the node ends or no response has come by that time.
  void request(Done done, Time until) override;
  // The same in a fiber. kTimeout: the deadline came first.
  Result<Timestamp> next(Suspend s, Time deadline);
  void request_after_election(Done done) override;
  void on_proposed() override;
  bool is_fresh() const override;
  void freshen(Callback<void()> done) override;
  // With the other loops of the node, before the first request.
  void share(std::shared_ptr<Freshness> freshness) { freshness_ = std::move(freshness); }
  // Another node leads meta.
  void look_again();
  SnapshotBarrier& barrier() { return barrier_; }
  size_t waiters() const {
    return waiting_.size() + in_flight_.size() + writes_.size() + barrier_.waiters();
  }

 private:
  void keep_fresh();
  void let_writes_go();
  void attempt();
  void on_answer(uint64_t question, const Response& response);

  Host& host_;
  Service& service_;
  const Peers peers_;
  const Duration keep_fresh_;
  RandomStream random_;
  struct Waiter {
    Done done;
    Time until;
    bool after_election = false;
  };
  void enqueue(Waiter waiter);
  std::vector<Waiter> waiting_;
  std::map<uint64_t, std::vector<Waiter>> in_flight_;  // by request number
  uint64_t last_request_ = 0;                          // the last one
  size_t failures_ = 0;                                // since the last answer
  Backoff backoff_{kPauseMin, kPauseMax};
  std::shared_ptr<Freshness> freshness_ = std::make_shared<Freshness>();
  Time fresh_until_;            // writes request no timestamp before
  bool is_refreshing_ = false;  // a request of keep_fresh() is open
  Timer refresh_timer_{*host_.clock};
  std::vector<Callback<void()>> writes_;  // that wait
  Timestamp undated_since_;               // TSP5; 0: there is nothing to report
  Timer writes_timer_{*host_.clock};
  SnapshotBarrier barrier_{*host_.clock, *this};
  Timer timer_{*host_.clock};  // of the next attempt
};

}  // namespace kahuna::node
