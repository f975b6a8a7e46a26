// This node's replica of the meta partition, behind the interface Meta.
#pragma once

#include <functional>
#include <utility>

#include "kahuna/node/api/meta.h"
#include "kahuna/node/loops/shards.h"

namespace kahuna::node {

class LocalMeta final : public Meta {
 public:
  // All outlive it.
  LocalMeta(Shards& shards, const HighWater& high_water, const ReplicaEvents& events)
      : shards_(shards), high_water_(high_water), events_(events) {}

  partition::StateMachine* state() const override { return shards_.state(kMetaPartition); }
  void failed(const Error& error) override {
    if (error.code == ErrorCode::kDamaged)
      events_.publish(StorageFailed{error, /*is_engine_damaged=*/true});
  }
  bool leads() const override { return replica() && replica()->can_serve(); }
  bool is_handing_over() const { return leads() && replica()->transferring(); }
  void visit_unapplied(const std::function<void(const raft::Entry&)>& visit) const override {
    if (!replica()) return;
    const raft::Status status = replica()->status();
    for (Index i = status.applied.next(); i <= status.last.index; i = i.next())
      if (const raft::Entry* entry = replica()->entry(i)) visit(*entry);
  }
  Result<> propose(partition::Command command, Partitions::Written done) override {
    command.watermark = watermark();
    return shards_.home().propose(kMetaPartition, std::move(command), std::move(done));
  }
  Watermark watermark() const override { return high_water_.watermark(); }

 private:
  const raft::Replica* replica() const { return shards_.replica(kMetaPartition); }

  Shards& shards_;
  const HighWater& high_water_;
  const ReplicaEvents& events_;
};

}  // namespace kahuna::node
