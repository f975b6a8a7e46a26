// Access to this node's replica of the meta partition, for the parts that keep records there, such as the
// members (membership.h), their boots and the cluster's level (registry.h).
#pragma once

#include <functional>
#include <optional>
#include <string_view>

#include "kahuna/node/api/partitions.h"
#include "kahuna/raft/types.h"

namespace kahuna::node {

inline constexpr PartitionId kMetaPartition{0};

class Meta {
 public:
  virtual ~Meta() = default;
  // This node's replica; null when there is none (yet).
  virtual partition::StateMachine* state() const = 0;
  // Its state could not be read.
  virtual void failed(const Error& error) = 0;
  // This node leads meta, and may read and write it.
  virtual bool leads() const = 0;
  // The unapplied entries of its log, in order. They may be committed or not.
  virtual void visit_unapplied(const std::function<void(const raft::Entry&)>& visit) const = 0;
  // As Partitions::propose().
  virtual Result<> propose(partition::Command command, Partitions::Written done) = 0;
  virtual Watermark watermark() const = 0;

  // A failed read does not mean that the record is absent.
  Result<std::optional<partition::Record>> read(std::string_view key);
};

}  // namespace kahuna::node
