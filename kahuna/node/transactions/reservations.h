// Keeps younger writers from the keys of a large transaction. A reservation costs 8 bytes a key in
// the leader's memory, and lasts from a conflict to the next attempt. Each loop has one table.
//
//   RSV1 it only saves attempts: validation alone makes a commit correct;
//   RSV2 it is granted at once, and a write waits only for an older one. So there is no cycle;
//   RSV3 it expires unless its coordinator renews it.
#pragma once

#include <map>
#include <string>
#include <vector>

#include "kahuna/node/routing/service.h"
#include "kahuna/txn/lock_rules.h"

namespace kahuna::node {

// The keys of one transaction in one partition.
struct ReservedKeys {
  std::vector<uint64_t> hashes;  // of positions, ascending
  std::vector<std::pair<std::string, std::string>> ranges;

  // `to` empty: `from` alone. The caller sorts the hashes afterwards.
  void add(std::string_view from, std::string_view to);
  bool contains(std::string_view position) const;
  // A `txn-reserve`. Without a duration it ends the reservation.
  Request request(PartitionId partition, Timestamp age, Duration lasts) const;
};

class Reservations {
 public:
  // Both outlive it.
  Reservations(Host& host, Service& service);

  bool empty() const { return held_.empty(); }
  // Whether a transaction that is older than `age` has reserved the position.
  bool blocks(PartitionId partition, std::string_view position, Timestamp age) const;
  bool blocks(PartitionId partition, const txn::LockRequest& write) const;
  // `done(true)`: a reservation of the partition has ended. `done(false)`: the time is over.
  void wait(PartitionId partition, Time until, Callback<void(bool)> done);
  void release(PartitionId partition, Timestamp age);

 private:
  struct Held {
    ReservedKeys keys;
    Time until;
  };
  struct Waiter {
    PartitionId partition;
    Time until;
    Callback<void(bool)> done;
  };

  void serve(Call&& call);
  void expire();

  Host& host_;
  Service& service_;
  std::map<std::pair<PartitionId, Timestamp>, Held> held_;
  std::vector<Waiter> waiters_;  // in order of arrival
  Timer timer_{*host_.clock};
};

}  // namespace kahuna::node
