// A node's load report to the placer: its own condition, and the partitions that it leads.
#pragma once

#include "kahuna/node/replica/state/placement.h"
#include "kahuna/placement/view.h"

namespace kahuna::node {

struct Condition {
  std::string zone;
  bool takes_replicas = false;  // false: its disk is full or stalled, or it is stopping
  bool takes_leaders = false;   // false: its disk was slow lately
  friend bool operator==(const Condition&, const Condition&) = default;
};

struct Report {
  NodeId node;
  Condition condition;
  bool completes = false;  // the last piece of a full report
  std::vector<Shape> shapes = {};
  placement::NodeLoad load = {};
};

std::string encode_report(const Report& report);
std::optional<Report> decode_report(std::string_view bytes);

std::string encode_transfer_limits(const TransferLimits& limits);
std::optional<TransferLimits> decode_transfer_limits(std::string_view bytes);

}  // namespace kahuna::node
