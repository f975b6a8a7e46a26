// Cluster, and the key ranges of KeyValuer.
#include <algorithm>

#include "kahuna/gateway/compat/ranges.h"
#include "kahuna/gateway/compat/routing.h"
#include "kahuna/gateway/grpc/method.h"
#include "kahuna/partition/format/position.h"
#include "schemas/protobuf_generated.h"

namespace kahuna::gateway::grpc {
namespace {

using compat::Membership;
using compat::Operations;

std::string membership(Suspend s, Operations& operations, const Fields&) {
  using Out = pb::GetMembershipResponse;
  const Membership status(operations.status(s));
  Writer reply;
  reply.number(Out::kMembershipVersion, 1);
  for (const Membership::Member& member : status.members)
    reply.message(Out::kMembers, Writer()
                                     .text(pb::ClusterMember::kEndpoint, member.endpoint)
                                     .number(pb::ClusterMember::kNodeId, member.id)
                                     .number(pb::ClusterMember::kRole, int64_t(member.role))
                                     .number(pb::ClusterMember::kJoinedVersion, 1)
                                     .take());
  return reply.number(Out::kLocalRole, int64_t(status.self.role))
      .number(Out::kInitialized, status.is_serving)
      .take();
}

std::string placement(Suspend s, Operations& operations, const Fields&) {
  using Out = pb::GetPlacementResponse;
  using Item = pb::PartitionPlacement;
  const Membership status(operations.status(s));
  compat::Placements all;
  if (status.is_serving) all = compat::find_placements(s, operations, status.name);
  Writer reply;
  reply.number(Out::kReplicationFactor, all.factor)
      .number(Out::kRebalancerEnabled, all.balances)
      .number(Out::kInitialized, all.is_known);
  for (const compat::Placements::Partition& each : all.partitions) {
    Writer its;
    its.number(Item::kPartitionId, each.id)
        .text(Item::kState, "Active")
        .number(Item::kGeneration, each.generation);
    for (const compat::Placements::Replica& replica : each.replicas)
      its.message(Item::kReplicas, Writer()
                                       .text(pb::PartitionReplica::kEndpoint, replica.endpoint)
                                       .number(pb::PartitionReplica::kRole, int64_t(replica.role))
                                       .take());
    reply.message(Out::kPartitions, its.number(Item::kEffectiveReplicationFactor, each.factor)
                                        .number(Item::kHostedLocally, each.is_hosted)
                                        .take());
  }
  return reply.text(Out::kLocalEndpoint, status.self.endpoint)
      .number(Out::kHostedPartitionCount, all.hosted)
      .take();
}

// RoutingKeySpace has the same fields.
std::string space_message(const std::string& space, const compat::Routing& routing) {
  Writer its;
  its.text(pb::KeySpaceRanges::kKeySpace, space).text(pb::KeySpaceRanges::kRoutingMode, "KeyRange");
  for (const compat::Routing::Range& range : routing.ranges)
    its.message(pb::KeySpaceRanges::kDescriptors,
                Writer()
                    .optional_text(pb::RangeDescriptor::kStartKey, range.start)
                    .optional_text(pb::RangeDescriptor::kEndKey, range.end)
                    .number(pb::RangeDescriptor::kPartitionId, range.partition)
                    .number(pb::RangeDescriptor::kGeneration, range.generation)
                    .take());
  return its.take();
}

std::string ranges(Suspend s, Operations& operations, const Fields& request) {
  const Membership status(operations.status(s));
  Writer reply;
  const auto all =
      status.is_serving
          ? compat::list_ranges(s, operations, request.text(pb::GetRangesRequest::kKeySpace))
          : std::nullopt;
  for (const auto& [space, routing] : all.value_or(compat::SpaceRanges()))
    reply.message(pb::GetRangesResponse::kKeySpaces, space_message(space, routing));
  return reply.number(pb::GetRangesResponse::kInitialized, all.has_value())
      .text(pb::GetRangesResponse::kLocalEndpoint, status.self.endpoint)
      .take();
}

std::string routing_metadata(Suspend s, Operations& operations, const Fields& request) {
  using Out = pb::GetRoutingMetadataResponse;
  const Membership status(operations.status(s));
  const std::string space = request.text(pb::GetRoutingMetadataRequest::kKeySpace);
  const compat::Routing routing = operations.find_routing(space);
  Writer reply;
  reply.number(Out::kInitialized, status.is_serving)
      .number(Out::kSchemaVersion, 1)
      .text(Out::kHashAlgorithm, compat::Routing::kHashAlgorithm)
      .text(Out::kPrefixSeparator, "/")
      .text(Out::kSequenceStorageKeyFormat, std::string(partition::kSequencePrefix) + "{0}")
      .text(Out::kReservedKeyPrefix, partition::kReservedPrefix)
      .text(Out::kLocalEndpoint, status.self.endpoint)
      .number(Out::kSnapshotVersion, routing.version)
      .number(Out::kCoherent, 1);
  if (!space.empty()) reply.message(Out::kKeySpaces, space_message(space, routing));
  for (const compat::Routing::Leader& leader : routing.leaders)
    reply.message(Out::kLeaders, Writer()
                                     .number(pb::PartitionLeader::kPartitionId, leader.partition)
                                     .text(pb::PartitionLeader::kEndpoint, leader.endpoint)
                                     .take());
  return reply.take();
}

template <auto kChange, class In, class Out>
std::string change_space(Suspend, Operations& operations, const Fields& request) {
  const compat::RangeChange change = kChange(operations, request.text(In::kKeySpace));
  return Writer()
      .number(Out::kSuccess, change.success)
      .text(Out::kStatus, change.status)
      .text(Out::kRoutingMode, "KeyRange")
      .number(Out::kDescriptorCount, change.count)
      .text(Out::kReason, change.reason)
      .take();
}

std::string split_range(Suspend s, Operations& operations, const Fields& request) {
  const auto change =
      compat::split_space(s, operations, request.text(pb::SplitRangeRequest::kKeySpace),
                          request.text(pb::SplitRangeRequest::kSplitKey));
  return Writer()
      .number(pb::SplitRangeResponse::kSuccess, change.success)
      .text(pb::SplitRangeResponse::kStatus, change.status)
      .number(pb::SplitRangeResponse::kDeterminate, change.determinate)
      .number(pb::SplitRangeResponse::kNewPartitionId, change.partition)
      .number(pb::SplitRangeResponse::kNewGeneration, change.generation)
      .text(pb::SplitRangeResponse::kReason, change.reason)
      .take();
}

std::string merge_ranges(Suspend s, Operations& operations, const Fields&) {
  const auto change = compat::merge_spaces(s, operations);
  return Writer()
      .number(pb::MergeRangesResponse::kSuccess, change.success)
      .text(pb::MergeRangesResponse::kStatus, change.status)
      .number(pb::MergeRangesResponse::kDeterminate, change.determinate)
      .number(pb::MergeRangesResponse::kMerges, change.count)
      .text(pb::MergeRangesResponse::kReason, change.reason)
      .take();
}

std::string set_replication_factor(Suspend s, Operations& operations, const Fields& request) {
  using In = pb::SetReplicationFactorRequest;
  const auto change = compat::set_factor(s, operations, request.small(In::kPartitionId),
                                         request.small(In::kReplicationFactor));
  return Writer()
      .number(pb::SetReplicationFactorResponse::kSuccess, change.success)
      .text(pb::SetReplicationFactorResponse::kStatus, change.status)
      .number(pb::SetReplicationFactorResponse::kGeneration, change.generation)
      .text(pb::SetReplicationFactorResponse::kReason, change.reason)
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
    {"RegisterKeyRange", change_space<compat::register_space, pb::RegisterKeyRangeRequest,
                                      pb::RegisterKeyRangeResponse>},
    {"RemoveKeyRange", change_space<compat::unregister_space, pb::RemoveKeyRangeRequest,
                                    pb::RemoveKeyRangeResponse>}};

}  // namespace

std::span<const Method> cluster_methods() {
  return kClusterMethods;
}

std::span<const Method> key_range_methods() {
  return kKeyRangeMethods;
}

}  // namespace kahuna::gateway::grpc
