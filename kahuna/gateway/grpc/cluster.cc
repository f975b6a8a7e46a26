// Cluster, for reading, and the key ranges of KeyValuer.
#include <algorithm>
#include <charconv>

#include "kahuna/gateway/grpc/method.h"
#include "kahuna/gateway/original/routing.h"
#include "kahuna/gateway/rest/reader.h"
#include "kahuna/partition/position.h"

namespace kahuna::gateway::grpc {
namespace {

using original::Operations;
using rest::Reader;

enum Role : uint8_t { kLearner = 0, kVoter = 1, kNotMember = 3 };

Role role_of(std::string_view state) {
  return state == "voter" ? kVoter : state == "learner" ? kLearner : kNotMember;
}

// The first Kahuna's numbers of nodes have 32 bits.
int64_t small_number(std::string_view text) {
  uint64_t number = 0;
  std::from_chars(text.data(), text.data() + text.size(), number);
  return static_cast<int64_t>(number & 0x7fffffff);
}

// The node's own status (kahuna/node/status.h).
struct Status {
  Status(Suspend s, Operations& operations) {
    const auto status = Reader::parse(operations.status(s));
    if (!status) return;
    is_serving = status->truth("serving");
    members = status->objects("members").value_or(std::vector<Reader>());
    partitions = status->objects("partitions").value_or(std::vector<Reader>());
    const std::string name = status->text("name");
    const auto self = std::ranges::find_if(
        members, [&](const Reader& member) { return member.text("name") == name; });
    if (self == members.end()) return;
    endpoint = self->text("address");
    role = role_of(self->text("state"));
  }

  bool is_serving = false;
  std::vector<Reader> members, partitions;
  std::string endpoint;
  Role role = kNotMember;
};

std::string membership(Suspend s, Operations& operations, const Fields&) {
  const Status status(s, operations);
  Writer reply;
  reply.number(1, 1);
  for (const Reader& member : status.members)
    reply.message(2, Writer()
                         .text(1, member.text("address"))
                         .number(2, small_number(member.text("node")))
                         .number(3, role_of(member.text("state")))
                         .number(4, 1)
                         .take());
  return reply.number(3, status.role).number(4, status.is_serving).take();
}

std::string placement(Suspend s, Operations& operations, const Fields&) {
  const Status status(s, operations);
  Writer reply;
  int64_t hosted = 0;
  for (const Reader& partition : status.partitions) {
    const int32_t id = partition.integer("id");
    if (id == 0) continue;  // the cluster's own, which clients do not address
    reply.message(6, Writer().number(1, id).text(2, "Active").number(3, 1).number(5, 1).take());
    ++hosted;
  }
  return reply.number(3, status.is_serving).text(4, status.endpoint).number(5, hosted).take();
}

std::string ranges(Suspend s, Operations& operations, const Fields&) {
  const Status status(s, operations);
  return Writer().number(1, status.is_serving).text(2, status.endpoint).take();
}

std::string routing_metadata(Suspend s, Operations& operations, const Fields& request) {
  const Status status(s, operations);
  const std::string space = request.text(1);
  const original::Routing routing = operations.find_routing(space);
  Writer reply;
  reply.number(1, status.is_serving)
      .number(2, 1)
      .text(3, original::Routing::kHashAlgorithm)
      .text(4, "/")
      .text(7, std::string(partition::kSequencePrefix) + "{0}")
      .text(8, partition::kReservedPrefix)
      .text(9, status.endpoint)
      .number(10, routing.version)
      .number(11, 1);
  if (!space.empty()) {
    Writer its;
    its.text(1, space).text(2, "KeyRange");
    for (const original::Routing::Range& range : routing.ranges)
      its.message(3, Writer()
                         .optional_text(1, range.start)
                         .optional_text(2, range.end)
                         .number(3, range.partition)
                         .number(4, range.generation)
                         .take());
    reply.message(12, its.take());
  }
  for (const original::Routing::Leader& leader : routing.leaders)
    reply.message(13, Writer().number(1, leader.partition).text(2, leader.endpoint).take());
  return reply.take();
}

// Where the reply of a change of ranges has its reason.
template <Number kReason>
std::string change_ranges(Suspend, Operations&, const Fields& request) {
  const bool is_named = !request.bytes(1).empty();
  return Writer()
      .text(2, is_named ? "KeyRangeDisabled" : "InvalidInput")
      .text(kReason, is_named
                         ? "this cluster divides its keys itself; there are no ranges to change"
                         : "the key space is missing")
      .take();
}

constexpr Method kClusterMethods[] = {{"GetMembership", membership},
                                      {"GetPlacement", placement},
                                      {"GetRanges", ranges},
                                      {"GetRoutingMetadata", routing_metadata}};
constexpr Method kKeyRangeMethods[] = {{"RegisterKeyRange", change_ranges<6>},
                                       {"RemoveKeyRange", change_ranges<5>}};

}  // namespace

std::span<const Method> cluster_methods() {
  return kClusterMethods;
}

std::span<const Method> key_range_methods() {
  return kKeyRangeMethods;
}

}  // namespace kahuna::gateway::grpc
