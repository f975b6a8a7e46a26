// Issues the timestamps of backups, holds and exports. A *strict* snapshot never has a write without
// one that ended before it began, whichever clients have made the two.
//
// A plain write takes no timestamp, so it may begin after a snapshot was issued and still get a version
// below it. An attempt prevents that in three steps: it raises a barrier at the leader of every partition
// (snapshot_barrier.h), takes the timestamp, and lowers the barriers by a read at that timestamp.
//
//   SS1 an attempt counts only if every barrier has stood throughout, each partition has kept its term
//       and its range, and the ranges leave no gap. Otherwise another attempt follows;
//   SS2 no raise is sent twice, so a barrier that was lost does not return;
//   SS3 one attempt runs at a time, and serves all requests that came before it;
//   SS4 a pause as long as the attempt follows it, up to kPauseMax. After a failure no barrier is
//       raised until all partitions answer.
//
// Lives on the main loop.
#pragma once

#include <memory>
#include <vector>

#include "kahuna/node/routing/service.h"
#include "runtime/timer.h"

namespace kahuna::node {

class StrictSnapshots {
 public:
  static constexpr Duration kPauseMin = Duration::millis(5), kPauseMax = Duration::seconds(1);
  static constexpr size_t kWaitersMax = 4096;

  // Both outlive it.
  StrictSnapshots(Host& host, Service& service)
      : clock_(*host.clock), service_(service), random_(host.random("strict snapshots")) {}

  // Responds with the timestamp as the version. It is also closed (txn/timeline.h).
  void serve(Duration timeout, Respond done);

 private:
  struct Waiter {
    Respond done;
    Time until;
  };
  struct Attempt;
  using Shared = std::shared_ptr<Attempt>;
  using Step = void (StrictSnapshots::*)(const Shared&);

  void begin();
  void send_barriers(const Shared& attempt, bool lowers, Step then);
  void take_timestamp(const Shared& attempt);
  void end(const Shared& attempt);
  void await_partitions();
  // Responds to the first `count` waiters.
  void respond(size_t count, const Response& response);
  Duration time_left() const;

  Clock& clock_;
  Service& service_;
  RandomStream random_;
  std::vector<Waiter> waiters_;
  bool is_busy_ = false;  // with an attempt, or with the pause after it
  Timer pause_{clock_};
  Lifetime lifetime_;
};

}  // namespace kahuna::node
