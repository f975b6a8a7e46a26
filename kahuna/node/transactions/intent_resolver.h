// What a coordinator does behind its answer: intents of decided transactions are settled, many in one entry,
// and then their anchors forget them. Nobody waits for it. What is left undone, the leader of the partition
// where it lies will find (groups_transactions.cc).
//
// Decide has settled the keys in the anchor's partition, but this node's map may not know of a split. So the anchor forgets
// only if it still owns those keys. A key that has left and come back has no intent, since a merge takes none.
//
// Lives on the home loop.
#pragma once

#include <map>
#include <memory>
#include <string>
#include <vector>

#include "kahuna/node/routing/router.h"
#include "kahuna/node/transactions/txn_messages.h"
#include "kahuna/partition/map.h"
#include "runtime/timer.h"

namespace kahuna::node {

class Settler {
 public:
  static constexpr size_t kQueuedMax = 10'000;  // in a partition; leaders find what is left out
  static constexpr size_t kAtOnce = 256, kBytesAtOnce = size_t{256} << 10;
  static constexpr Duration kPatience = Duration::seconds(5), kForgetPause = Duration::millis(20);

  // All outlive it.
  Settler(Host& host, Router& router, const partition::Map& map)
      : host_(host), router_(router), map_(map) {}

  // `keys`: all that the transaction writes. Those beside the anchor were settled when it was decided.
  void settle(const OperationId& id, const std::string& anchor, Timestamp commit,
              const std::vector<std::string>& keys);

 private:
  struct Decided {
    OperationId id;
    std::string anchor;
    Timestamp commit;
    Time until;                            // then the leaders see to the rest
    std::vector<std::string> beside = {};  // keys that Decide is taken to have settled
    size_t left = 0;                       // parts
  };
  struct Part {
    std::shared_ptr<Decided> txn;
    std::vector<std::string> keys;
  };
  struct Queue {
    std::vector<Part> parts;
    bool busy = false;
  };
  // Replaces a part by one for each of its partitions.
  void divide(Part part);
  void divide_soon(Part part);
  void arm();
  void send(PartitionId partition);
  void forget_soon(const std::shared_ptr<Decided>& txn);
  void forget(std::vector<std::shared_ptr<Decided>> all);

  Host& host_;
  Router& router_;
  const partition::Map& map_;
  std::map<PartitionId, Queue> queues_;
  std::map<PartitionId, std::vector<std::shared_ptr<Decided>>>
      settled_;                // by their anchors' partitions
  std::vector<Part> refused_;  // by their partitions, as out of range
  Timer timer_{*host_.clock};
};

}  // namespace kahuna::node
