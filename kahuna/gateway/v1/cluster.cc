// The service Cluster.
#include <algorithm>
#include <array>

#include "kahuna/gateway/operators/probes.h"
#include "kahuna/gateway/v1/call.h"
#include "kahuna/node/loops/status.h"

namespace kahuna::gateway::v1 {
namespace {

Outcome node_status(Call& call) {
  const auto status = await<node::NodeStatus>(call.s, [&](auto done) {
    call.backend.service.collect_status(
        [done = std::move(done)](const node::NodeStatus& its) mutable { done(its); });
  });
  call.out.text("name", status.name)
      .text("cluster_id", std::to_string(status.cluster.value()))
      .flag("ready", operators::is_ready(status));
  for (const node::RosterMember& each : status.roster.members) {
    if (each.state == node::MemberState::kRemoved) continue;
    const auto is_connected = [&](const auto& peer) {
      return peer.name == each.name && peer.connected;
    };
    Output member = call.out.inner("members");
    member.text("name", each.name)
        .text("address", to_string(each.address))
        .flag("learner", each.state == node::MemberState::kLearner)
        .flag("connected",
              each.node == status.node || std::ranges::any_of(status.peers, is_connected));
    call.out.add("members", member);
  }
  return {};
}

}  // namespace

std::span<const Method> cluster_methods() {
  static constexpr std::array kMethods{
      Method{.name = "Cluster/Status", .run = node_status, .needs_cluster = false}};
  return kMethods;
}

}  // namespace kahuna::gateway::v1
