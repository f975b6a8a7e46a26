// Carries requests, their responses and the messages of peers between one loop and the node's other loops.
//
//   SIB1 a loop posts one batch to another in a turn at most, and batches arrive in order;
//   SIB2 a batch takes Options::loop_frame_bytes_max of each kind. Beyond that a frame is dropped, and only small
//        requests and results pass, up to twice as much. So one client's large values do not lock out the others;
//   SIB3 large responses that wait for their clients' loops take about a quarter of the memory budget at most.
//        They count beside the budget: within it they would use the room that admitted replies need to end.
#pragma once

#include <memory>
#include <vector>

#include "kahuna/node/api/outlet.h"
#include "kahuna/node/assembly/shared_parts.h"
#include "kahuna/node/loops/shard.h"
#include "kahuna/node/routing/service.h"

namespace kahuna::node {

class Siblings final : public LoopSender {
 public:
  // All outlive it.
  Siblings(Host& host, const SharedOptions& options, SharedParts& shared, Shard& shard,
           Service& service);
  ~Siblings() override;

  Result<> send(size_t loop, NodeId via, Token token, Request&& request,
                const void* client) override;
  // Passes a verified batch of that peer to the shards that it has messages for.
  void deliver(NodeId peer, const wire::PeerBatch& batch, ByteView bytes);

 private:
  class Sibling;
  class Client;
  void receive(SiblingBatch& batch);

  const size_t bytes_max_;
  const size_t transit_max_;  // SIB3: this loop's share
  Shard& shard_;
  Service& service_;
  LoopEntry& entry_;
  std::vector<CountedPtr<Sibling>> siblings_;  // by loop; null for this one
};

}  // namespace kahuna::node
