// Sends the clients of a node without a majority to other nodes. Clients with several endpoints use
// the first one that calls itself master, and no error makes them leave it.
//
//   MAJ1 a node is cut off when it has reached no majority for longer than an election, and than its
//        commands wait for a leader. It then closes its connections once, and calls itself a replica;
//   MAJ2 with the majority back, it closes the connections that have seen it as a replica.
//
// Each loop has one, and that of the main loop checks.
#pragma once

#include <atomic>
#include <optional>

#include "kahuna/gateway/redis/cluster/notices.h"
#include "runtime/timer.h"

namespace kahuna::gateway::redis {

class MajorityCheck {
 public:
  // All outlive it.
  MajorityCheck(Cluster& cluster, Notices& notices, std::atomic<bool>& is_cut_off);

 private:
  void check_later();
  void on_status(bool reaches_majority);

  Cluster& cluster_;
  Notices& notices_;
  std::atomic<bool>& is_cut_off_;
  std::optional<Time> lost_at_;
  Timer timer_{*cluster_.host.clock};
  Lifetime lifetime_;
};

}  // namespace kahuna::gateway::redis
