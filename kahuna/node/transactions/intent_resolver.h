// Resolves the intents of decided transactions after the client has its reply, many in one log entry, and then
// deletes their records at the anchors. A partition's leader recovers any intents that remain. Lives on the main
// loop.
//
// Decide has resolved the keys in the anchor's partition, but this node's map may miss a split. So the anchor deletes
// the record only if it still owns those keys. A key that has left and come back has no intent, since a merge takes
// none.
#pragma once

#include <map>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "kahuna/node/client/router.h"
#include "kahuna/node/transactions/txn_messages.h"
#include "kahuna/partition/format/map.h"
#include "runtime/timer.h"

namespace kahuna::node {

class IntentResolver {
 public:
  static constexpr size_t kQueuedMax = 10'000;  // in a partition; leaders recover the excess
  static constexpr size_t kAtOnce = 256, kBytesAtOnce = size_t{256} << 10;
  static constexpr Duration kTimeout = Duration::seconds(5), kForgetPause = Duration::millis(80);

  // All outlive it.
  IntentResolver(Host& host, Router& router, const partition::Map& map)
      : host_(host), router_(router), map_(map) {}

  // `keys`: all that the transaction writes, as its record names them. Decide has resolved the
  // persistent ones in the anchor's partition.
  void resolve(const OperationId& id, const std::string& anchor, Timestamp commit,
               const std::vector<std::string_view>& keys);

 private:
  struct Decided {
    OperationId id;
    std::string anchor;
    Timestamp commit;
    Time until;                                 // then the leaders recover the rest
    std::vector<std::string> with_anchor = {};  // keys that Decide has presumably resolved
    size_t left = 0;                            // parts
  };
  struct Part {
    std::shared_ptr<Decided> txn;
    std::vector<std::string> keys;
  };
  using Store = std::pair<PartitionId, bool>;  // true: the ephemeral one
  struct Queue {
    std::vector<Part> parts;
    bool busy = false;
  };
  // Replaces a part by one for each of its stores.
  void divide(Part part);
  void divide_soon(Part part);
  void arm();
  void send(Store store);
  void forget_soon(const std::shared_ptr<Decided>& txn);
  void forget(std::vector<std::shared_ptr<Decided>> all);

  Host& host_;
  Router& router_;
  const partition::Map& map_;
  std::map<Store, Queue> queues_;
  // By the partition of the anchor.
  std::map<PartitionId, std::vector<std::shared_ptr<Decided>>> resolved_;
  std::vector<Part> refused_;  // by their partitions, as out of range
  Timer timer_{*host_.clock};
};

}  // namespace kahuna::node
