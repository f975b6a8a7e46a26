// Cluster, and the key ranges of KeyValuer.
#include <algorithm>

#include "kahuna/gateway/compat/ranges.h"
#include "kahuna/gateway/compat/routing.h"
#include "kahuna/gateway/grpc/method.h"
#include "kahuna/partition/format/position.h"

namespace kahuna::gateway::grpc {
namespace {

using compat::Membership;
using compat::Operations;

std::string membership(Suspend s, Operations& operations, const Fields&) {
  const Membership status(operations.status(s));
  Writer reply;
  reply.number(1, 1);
  for (const Membership::Member& member : status.members)
    reply.message(2, Writer()
                         .text(1, member.endpoint)
                         .number(2, member.id)
                         .number(3, int64_t(member.role))
                         .number(4, 1)
                         .take());
  return reply.number(3, int64_t(status.self.role)).number(4, status.is_serving).take();
}

std::string placement(Suspend s, Operations& operations, const Fields&) {
  const Membership status(operations.status(s));
  compat::Placements all;
  if (status.is_serving) all = compat::find_placements(s, operations, status.name);
  Writer reply;
  reply.number(1, all.factor).number(2, all.balances).number(3, all.is_known);
  for (const compat::Placements::Partition& each : all.partitions) {
    Writer its;
    its.number(1, each.id).text(2, "Active").number(3, each.generation);
    for (const compat::Placements::Replica& replica : each.replicas)
      its.message(6, Writer().text(1, replica.endpoint).number(2, int64_t(replica.role)).take());
    reply.message(6, its.number(4, each.factor).number(5, each.is_hosted).take());
  }
  return reply.text(4, status.self.endpoint).number(5, all.hosted).take();
}

std::string space_message(const std::string& space, const compat::Routing& routing) {
  Writer its;
  its.text(1, space).text(2, "KeyRange");
  for (const compat::Routing::Range& range : routing.ranges)
    its.message(3, Writer()
                       .optional_text(1, range.start)
                       .optional_text(2, range.end)
                       .number(3, range.partition)
                       .number(4, range.generation)
                       .take());
  return its.take();
}

std::string ranges(Suspend s, Operations& operations, const Fields& request) {
  const Membership status(operations.status(s));
  Writer reply;
  const auto all =
      status.is_serving ? compat::list_ranges(s, operations, request.text(1)) : std::nullopt;
  for (const auto& [space, routing] : all.value_or(compat::SpaceRanges()))
    reply.message(3, space_message(space, routing));
  return reply.number(1, all.has_value()).text(2, status.self.endpoint).take();
}

std::string routing_metadata(Suspend s, Operations& operations, const Fields& request) {
  const Membership status(operations.status(s));
  const std::string space = request.text(1);
  const compat::Routing routing = operations.find_routing(space);
  Writer reply;
  reply.number(1, status.is_serving)
      .number(2, 1)
      .text(3, compat::Routing::kHashAlgorithm)
      .text(4, "/")
      .text(7, std::string(partition::kSequencePrefix) + "{0}")
      .text(8, partition::kReservedPrefix)
      .text(9, status.self.endpoint)
      .number(10, routing.version)
      .number(11, 1);
  if (!space.empty()) reply.message(12, space_message(space, routing));
  for (const compat::Routing::Leader& leader : routing.leaders)
    reply.message(13, Writer().number(1, leader.partition).text(2, leader.endpoint).take());
  return reply.take();
}

// The reply has the routing mode in field `kMode`, then the number of ranges and the reason.
template <auto kChange, Number kMode>
std::string change_space(Suspend, Operations& operations, const Fields& request) {
  const compat::RangeChange change = kChange(operations, request.text(1));
  return Writer()
      .number(1, change.success)
      .text(2, change.status)
      .text(kMode, "KeyRange")
      .number(kMode + 1, change.count)
      .text(kMode + 2, change.reason)
      .take();
}

std::string split_range(Suspend s, Operations& operations, const Fields& request) {
  const auto change = compat::split_space(s, operations, request.text(1), request.text(2));
  return Writer()
      .number(1, change.success)
      .text(2, change.status)
      .number(3, change.determinate)
      .number(4, change.partition)
      .number(5, change.generation)
      .text(7, change.reason)
      .take();
}

std::string merge_ranges(Suspend s, Operations& operations, const Fields&) {
  const auto change = compat::merge_spaces(s, operations);
  return Writer()
      .number(1, change.success)
      .text(2, change.status)
      .number(3, change.determinate)
      .number(4, change.count)
      .text(6, change.reason)
      .take();
}

std::string set_replication_factor(Suspend s, Operations& operations, const Fields& request) {
  const auto change = compat::set_factor(s, operations, request.small(1), request.small(2));
  return Writer()
      .number(1, change.success)
      .text(2, change.status)
      .number(3, change.generation)
      .text(4, change.reason)
      .take();
}

constexpr Method kClusterMethods[] = {{"GetMembership", membership},
                                      {"GetPlacement", placement},
                                      {"GetRanges", ranges},
                                      {"SplitRange", split_range},
                                      {"MergeRanges", merge_ranges},
                                      {"SetReplicationFactor", set_replication_factor},
                                      {"GetRoutingMetadata", routing_metadata}};
constexpr Method kKeyRangeMethods[] = {
    {"RegisterKeyRange", change_space<compat::register_space, 4>},
    {"RemoveKeyRange", change_space<compat::unregister_space, 3>}};

}  // namespace

std::span<const Method> cluster_methods() {
  return kClusterMethods;
}

std::span<const Method> key_range_methods() {
  return kKeyRangeMethods;
}

}  // namespace kahuna::gateway::grpc
