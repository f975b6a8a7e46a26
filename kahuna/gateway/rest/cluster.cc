// The cluster as the first Kahuna shows it. Its ranges and replication factors cannot be changed: here partitions are
// the cluster's own business.
#include <algorithm>
#include <array>
#include <charconv>
#include <utility>

#include "kahuna/gateway/original/routing.h"
#include "kahuna/gateway/rest/call.h"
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
  bool is_ready() const { return is_serving && role != "NotMember"; }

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
  return {.status = status.is_ready() ? 200 : 503,
          .body = Object()
                      .truth("ready", status.is_ready())
                      .truth("initialized", status.is_serving)
                      .text("localRole", status.role)
                      .number("hostedPartitions", status.partitions.size())
                      .json()};
}

Reply placement(Call& call) {
  const Status status(call);
  std::vector<std::string> partitions;
  for (const Reader& partition : status.partitions)
    partitions.push_back(Object()
                             .number("partitionId", partition.integer("id"))
                             .text("state", "Active")
                             .number("generation", 1)
                             .number("effectiveReplicationFactor", 0)
                             .truth("hostedLocally", true)
                             .raw("replicas", "[]")
                             .json());
  return {.body = Object()
                      .number("replicationFactor", 0)
                      .truth("rebalancerEnabled", false)
                      .truth("initialized", status.is_serving)
                      .text("localEndpoint", status.endpoint)
                      .number("hostedPartitionCount", status.partitions.size())
                      .raw("partitions", list_of(partitions))
                      .json()};
}

Reply ranges(Call& call) {
  const Status status(call);
  return {.body = Object()
                      .truth("initialized", status.is_serving)
                      .text("localEndpoint", status.endpoint)
                      .raw("keySpaces", "[]")
                      .json()};
}

Reply routing(Call& call) {
  const std::string space = call.in.text("keySpace");
  const Status status(call);
  const original::Routing routing = call.operations.find_routing(space);
  std::vector<std::string> ranges, leaders, spaces;
  for (const original::Routing::Range& range : routing.ranges) {
    Object its;
    range.start ? its.text("startKey", *range.start) : its.null("startKey");
    range.end ? its.text("endKey", *range.end) : its.null("endKey");
    ranges.push_back(
        its.number("partitionId", range.partition).number("generation", range.generation).json());
  }
  for (const original::Routing::Leader& leader : routing.leaders)
    leaders.push_back(
        Object().number("partitionId", leader.partition).text("endpoint", leader.endpoint).json());
  if (!space.empty())
    spaces.push_back(Object()
                         .text("keySpace", space)
                         .text("routingMode", "KeyRange")
                         .raw("ranges", list_of(ranges))
                         .json());
  return {.body =
              Object()
                  .truth("initialized", status.is_serving)
                  .number("schemaVersion", 1)
                  .text("hashAlgorithm", original::Routing::kHashAlgorithm)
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

Reply refused(int status, std::string_view name, std::string_view reason) {
  return {
      .status = status,
      .body = Object().truth("success", false).text("status", name).text("reason", reason).json()};
}
Reply change_ranges(Call& call) {
  const bool names_one = !call.in.text("keySpace").empty();
  if (call.is_wrong()) return {};
  if (!names_one) return refused(400, "InvalidInput", "the key space is missing");
  return refused(409, "KeyRangeDisabled",
                 "this cluster divides its keys itself; there are no ranges to change");
}
Reply merge(Call&) {
  return refused(409, "KeyRangeDisabled",
                 "this cluster divides its keys itself; there are no ranges to merge");
}
Reply replicate(Call&) {
  return refused(
      409, "InvalidInput",
      "the replication factor cannot be changed over REST; every member has all partitions");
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
     {"POST", "/v1/ranges/register", change_ranges},
     {"POST", "/v1/ranges/unregister", change_ranges},
     {"POST", "/v1/ranges/split", change_ranges},
     {"POST", "/v1/ranges/merge", merge}}};

}  // namespace

std::span<const Route> cluster_routes() {
  return kClusterRoutes;
}

}  // namespace kahuna::gateway::rest
