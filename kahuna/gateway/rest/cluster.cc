// The cluster, its placement and its key ranges, as Kahuna for .NET shows them.
#include <algorithm>
#include <array>
#include <utility>

#include "kahuna/gateway/compat/ranges.h"
#include "kahuna/gateway/compat/routing.h"
#include "kahuna/gateway/operators/probes.h"
#include "kahuna/gateway/rest/call.h"
#include "kahuna/partition/format/position.h"

namespace kahuna::gateway::rest {
namespace {

using compat::Membership;

std::string_view name_of(Membership::Role role) {
  if (role == Membership::Role::kVoter) return "Voter";
  return role == Membership::Role::kLearner ? "Learner" : "NotMember";
}

Reply membership(Call& call) {
  const Membership status(call.operations.status(call.s));
  std::vector<std::string> members;
  for (const Membership::Member& member : status.members)
    members.push_back(text::Object()
                          .text("endpoint", member.endpoint)
                          .number("nodeId", member.id)
                          .text("role", name_of(member.role))
                          .number("joinedVersion", 1)
                          .json());
  return {.body = text::Object()
                      .number("membershipVersion", 1)
                      .raw("members", text::list_of(members))
                      .text("localRole", name_of(status.self.role))
                      .truth("initialized", status.is_serving)
                      .json()};
}

Reply health(Call& call) {
  const node::NodeStatus status = call.operations.status(call.s);
  const Membership::Role role = Membership(status).self.role;
  const bool is_ready = role != Membership::Role::kNotMember && operators::is_ready(status);
  size_t hosted = 0;
  for (const node::LoopStatus& part : status.parts) hosted += part.replicas.size();
  return {.status = is_ready ? 200 : 503,
          .body = text::Object()
                      .truth("ready", is_ready)
                      .truth("initialized", status.serving)
                      .text("localRole", name_of(role))
                      .number("hostedPartitions", hosted)
                      .json()};
}

std::string placement_json(const compat::Placements::Partition& partition) {
  constexpr std::array kRoles{"Voter", "Learner", "Removing"};
  std::vector<std::string> replicas;
  for (const compat::Placements::Replica& each : partition.replicas)
    replicas.push_back(text::Object()
                           .text("endpoint", each.endpoint)
                           .text("role", kRoles[size_t(each.role)])
                           .json());
  return text::Object()
      .number("partitionId", partition.id)
      .text("state", "Active")
      .number("generation", partition.generation)
      .number("effectiveReplicationFactor", partition.factor)
      .truth("hostedLocally", partition.is_hosted)
      .raw("replicas", text::list_of(replicas))
      .json();
}

Reply placement(Call& call) {
  const Membership status(call.operations.status(call.s));
  compat::Placements all;
  if (status.is_serving) all = compat::find_placements(call.s, call.operations, status.name);
  std::vector<std::string> partitions;
  for (const auto& each : all.partitions) partitions.push_back(placement_json(each));
  return {.body = text::Object()
                      .number("replicationFactor", all.factor)
                      .truth("rebalancerEnabled", all.balances)
                      .truth("initialized", all.is_known)
                      .text("localEndpoint", status.self.endpoint)
                      .number("hostedPartitionCount", all.hosted)
                      .raw("partitions", text::list_of(partitions))
                      .json()};
}

// `field` names the list of its ranges.
std::string space_json(const std::string& space, const compat::Routing& routing,
                       std::string_view field) {
  std::vector<std::string> ranges;
  for (const compat::Routing::Range& range : routing.ranges) {
    text::Object its;
    range.start ? its.text("startKey", *range.start) : its.null("startKey");
    range.end ? its.text("endKey", *range.end) : its.null("endKey");
    ranges.push_back(
        its.number("partitionId", range.partition).number("generation", range.generation).json());
  }
  return text::Object()
      .text("keySpace", space)
      .text("routingMode", "KeyRange")
      .raw(field, text::list_of(ranges))
      .json();
}

Reply ranges(Call& call) {
  const Membership status(call.operations.status(call.s));
  std::vector<std::string> spaces;
  const auto all = status.is_serving
                       ? compat::list_ranges(call.s, call.operations, call.in.text("keySpace"))
                       : std::nullopt;
  for (const auto& [space, routing] : all.value_or(compat::SpaceRanges()))
    spaces.push_back(space_json(space, routing, "descriptors"));
  return {.body = text::Object()
                      .truth("initialized", all.has_value())
                      .text("localEndpoint", status.self.endpoint)
                      .raw("keySpaces", text::list_of(spaces))
                      .json()};
}

Reply routing(Call& call) {
  const std::string space = call.in.text("keySpace");
  const Membership status(call.operations.status(call.s));
  const compat::Routing routing = call.operations.find_routing(space);
  std::vector<std::string> leaders, spaces;
  for (const compat::Routing::Leader& leader : routing.leaders)
    leaders.push_back(text::Object()
                          .number("partitionId", leader.partition)
                          .text("endpoint", leader.endpoint)
                          .json());
  if (!space.empty()) spaces.push_back(space_json(space, routing, "ranges"));
  return {.body =
              text::Object()
                  .truth("initialized", status.is_serving)
                  .number("schemaVersion", 1)
                  .text("hashAlgorithm", compat::Routing::kHashAlgorithm)
                  .text("prefixSeparator", "/")
                  .text("groupSeparator", "")
                  .number("hashPoolSize", 0)
                  .number("hashPartitionOffset", 0)
                  .text("sequenceStorageKeyFormat", std::string(partition::kSequencePrefix) + "{0}")
                  .text("reservedKeyPrefix", partition::kReservedPrefix)
                  .text("localEndpoint", status.self.endpoint)
                  .number("snapshotVersion", routing.version)
                  .truth("coherent", true)
                  .raw("keySpaces", text::list_of(spaces))
                  .raw("leaders", text::list_of(leaders))
                  .json()};
}

Reply changed(const compat::RangeChange& change, text::Object& fields) {
  fields.truth("success", change.success).text("status", change.status);
  change.success ? fields.null("reason") : fields.text("reason", change.reason);
  const int refusal = change.status == "InvalidInput" ? 400 : 409;
  return {.status = change.success ? 200 : refusal, .body = fields.json()};
}
template <auto kChange>
Reply change_space(Call& call) {
  const std::string space = call.in.text("keySpace");
  if (call.is_wrong()) return {};
  const compat::RangeChange change = kChange(call.operations, space);
  return changed(change, text::Object()
                             .truth("seeded", false)
                             .text("routingMode", space.empty() ? "Hash" : "KeyRange")
                             .number("descriptorCount", change.count));
}
Reply split_range(Call& call) {
  const std::string space = call.in.text("keySpace"), key = call.in.text("splitKey");
  if (call.is_wrong()) return {};
  const auto change = compat::split_space(call.s, call.operations, space, key);
  return changed(change, text::Object()
                             .truth("determinate", change.determinate)
                             .number("newPartitionId", change.partition)
                             .number("newGeneration", change.generation)
                             .null("leaderHint"));
}
Reply merge(Call& call) {
  const auto change = compat::merge_spaces(call.s, call.operations);
  return changed(change, text::Object()
                             .truth("determinate", change.determinate)
                             .number("merges", change.count)
                             .null("leaderHint"));
}
Reply replicate(Call& call) {
  const int32_t partition = call.in.integer("partitionId"),
                factor = call.in.integer("replicationFactor");
  if (call.is_wrong()) return {};
  const auto change = compat::set_factor(call.s, call.operations, partition, factor);
  return {.status = change.success ? 200 : 409,
          .body = changed(change, text::Object().number("generation", change.generation)).body};
}
Reply leave(Call&) {
  return {
      .status = 503,
      .body = text::Object()
                  .truth("left", false)
                  .truth("drained", false)
                  .text("outcome", "NotInitialized")
                  .number("membershipVersion", 1)
                  .truth("retryable", false)
                  .text("reason", "a node does not leave over REST; use 'kahuna members remove'")
                  .json()};
}

constexpr std::array<Route, 11> kClusterRoutes{
    {{"GET", "/v1/cluster/membership", membership},
     {"GET", "/v1/cluster/health", health},
     {"GET", "/v1/cluster/placement", placement},
     {"POST", "/v1/cluster/leave", leave},
     {"POST", "/v1/cluster/replication-factor", replicate},
     {"GET", "/v1/cluster/routing", routing},
     {"GET", "/v1/ranges", ranges},
     {"POST", "/v1/ranges/register", change_space<compat::register_space>},
     {"POST", "/v1/ranges/unregister", change_space<compat::unregister_space>},
     {"POST", "/v1/ranges/split", split_range},
     {"POST", "/v1/ranges/merge", merge}}};

}  // namespace

std::span<const Route> cluster_routes() {
  return kClusterRoutes;
}

}  // namespace kahuna::gateway::rest
