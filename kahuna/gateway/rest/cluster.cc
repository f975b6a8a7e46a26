// The cluster, its placement and its key ranges, as the first Kahuna shows them.
#include <algorithm>
#include <array>
#include <charconv>
#include <utility>

#include "kahuna/gateway/compat/ranges.h"
#include "kahuna/gateway/compat/routing.h"
#include "kahuna/gateway/operators/probes.h"
#include "kahuna/gateway/rest/call.h"
#include "kahuna/node/routing/service.h"
#include "kahuna/partition/position.h"

namespace kahuna::gateway::rest {
namespace {

// This node's view of itself and of the others (kahuna/node/status.h).
struct Status {
  explicit Status(Call& call) {
    if (auto parsed = Reader::parse(call.operations.status(call.s))) reader = *std::move(parsed);
    if (!reader) return;
    is_serving = reader->truth("serving");
    members = reader->objects("members").value_or(std::vector<Reader>());
    partitions = reader->objects("partitions").value_or(std::vector<Reader>());
    for (const Reader& member : members)
      if (member.text("name") == reader->text("name")) {
        endpoint = member.text("address");
        role = role_of(member);
      }
  }
  static std::string role_of(const Reader& member) {
    const std::string state = member.text("state");
    if (state == "voter") return "Voter";
    return state == "learner" ? "Learner" : "NotMember";
  }
  bool is_member() const { return is_serving && role != "NotMember"; }

  std::optional<Reader> reader;
  bool is_serving = false;
  std::vector<Reader> members, partitions;
  std::string endpoint, role = "NotMember";
};

// The first Kahuna's numbers of nodes have 32 bits.
uint32_t number_of(const Reader& member) {
  const std::string text = member.text("node");
  uint64_t node = 0;
  std::from_chars(text.data(), text.data() + text.size(), node);
  return static_cast<uint32_t>(node & 0x7fffffff);
}

Reply membership(Call& call) {
  const Status status(call);
  std::vector<std::string> members;
  for (const Reader& member : status.members)
    members.push_back(Object()
                          .text("endpoint", member.text("address"))
                          .number("nodeId", number_of(member))
                          .text("role", Status::role_of(member))
                          .number("joinedVersion", 1)
                          .json());
  return {.body = Object()
                      .number("membershipVersion", 1)
                      .raw("members", list_of(members))
                      .text("localRole", status.role)
                      .truth("initialized", status.is_serving)
                      .json()};
}

Reply health(Call& call) {
  const Status status(call);
  const bool is_ready =
      status.is_member() && await<bool>(call.s, [&](auto done) {
        call.service.collect_status([done = std::move(done)](const node::NodeStatus& its) mutable {
          done(operators::is_ready(its));
        });
      });
  return {.status = is_ready ? 200 : 503,
          .body = Object()
                      .truth("ready", is_ready)
                      .truth("initialized", status.is_serving)
                      .text("localRole", status.role)
                      .number("hostedPartitions", status.partitions.size())
                      .json()};
}

std::string placement_json(const compat::Placements::Partition& partition) {
  constexpr std::array kRoles{"Voter", "Learner", "Removing"};
  std::vector<std::string> replicas;
  for (const compat::Placements::Replica& each : partition.replicas)
    replicas.push_back(
        Object().text("endpoint", each.endpoint).text("role", kRoles[size_t(each.role)]).json());
  return Object()
      .number("partitionId", partition.id)
      .text("state", "Active")
      .number("generation", partition.generation)
      .number("effectiveReplicationFactor", partition.factor)
      .truth("hostedLocally", partition.is_hosted)
      .raw("replicas", list_of(replicas))
      .json();
}

Reply placement(Call& call) {
  const Status status(call);
  compat::Placements all;
  if (status.is_serving)
    all = compat::find_placements(call.s, call.operations, status.reader->text("name"));
  std::vector<std::string> partitions;
  for (const auto& each : all.partitions) partitions.push_back(placement_json(each));
  return {.body = Object()
                      .number("replicationFactor", all.factor)
                      .truth("rebalancerEnabled", all.balances)
                      .truth("initialized", all.is_known)
                      .text("localEndpoint", status.endpoint)
                      .number("hostedPartitionCount", all.hosted)
                      .raw("partitions", list_of(partitions))
                      .json()};
}

// `field` names the list of its ranges.
std::string space_json(const std::string& space, const compat::Routing& routing,
                       std::string_view field) {
  std::vector<std::string> ranges;
  for (const compat::Routing::Range& range : routing.ranges) {
    Object its;
    range.start ? its.text("startKey", *range.start) : its.null("startKey");
    range.end ? its.text("endKey", *range.end) : its.null("endKey");
    ranges.push_back(
        its.number("partitionId", range.partition).number("generation", range.generation).json());
  }
  return Object()
      .text("keySpace", space)
      .text("routingMode", "KeyRange")
      .raw(field, list_of(ranges))
      .json();
}

Reply ranges(Call& call) {
  const Status status(call);
  std::vector<std::string> spaces;
  const auto all = status.is_serving
                       ? compat::list_ranges(call.s, call.operations, call.in.text("keySpace"))
                       : std::nullopt;
  for (const auto& [space, routing] : all.value_or(compat::SpaceRanges()))
    spaces.push_back(space_json(space, routing, "descriptors"));
  return {.body = Object()
                      .truth("initialized", all.has_value())
                      .text("localEndpoint", status.endpoint)
                      .raw("keySpaces", list_of(spaces))
                      .json()};
}

Reply routing(Call& call) {
  const std::string space = call.in.text("keySpace");
  const Status status(call);
  const compat::Routing routing = call.operations.find_routing(space);
  std::vector<std::string> leaders, spaces;
  for (const compat::Routing::Leader& leader : routing.leaders)
    leaders.push_back(
        Object().number("partitionId", leader.partition).text("endpoint", leader.endpoint).json());
  if (!space.empty()) spaces.push_back(space_json(space, routing, "ranges"));
  return {.body =
              Object()
                  .truth("initialized", status.is_serving)
                  .number("schemaVersion", 1)
                  .text("hashAlgorithm", compat::Routing::kHashAlgorithm)
                  .text("prefixSeparator", "/")
                  .text("groupSeparator", "")
                  .number("hashPoolSize", 0)
                  .number("hashPartitionOffset", 0)
                  .text("sequenceStorageKeyFormat", std::string(partition::kSequencePrefix) + "{0}")
                  .text("reservedKeyPrefix", partition::kReservedPrefix)
                  .text("localEndpoint", status.endpoint)
                  .number("snapshotVersion", routing.version)
                  .truth("coherent", true)
                  .raw("keySpaces", list_of(spaces))
                  .raw("leaders", list_of(leaders))
                  .json()};
}

Reply changed(const compat::RangeChange& change, Object& fields) {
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
  return changed(change, Object()
                             .truth("seeded", false)
                             .text("routingMode", space.empty() ? "Hash" : "KeyRange")
                             .number("descriptorCount", change.count));
}
Reply split_range(Call& call) {
  const std::string space = call.in.text("keySpace"), key = call.in.text("splitKey");
  if (call.is_wrong()) return {};
  const auto change = compat::split_space(call.s, call.operations, space, key);
  return changed(change, Object()
                             .truth("determinate", change.determinate)
                             .number("newPartitionId", change.partition)
                             .number("newGeneration", change.generation)
                             .null("leaderHint"));
}
Reply merge(Call& call) {
  const auto change = compat::merge_spaces(call.s, call.operations);
  return changed(change, Object()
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
          .body = changed(change, Object().number("generation", change.generation)).body};
}
Reply leave(Call&) {
  return {
      .status = 503,
      .body = Object()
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
