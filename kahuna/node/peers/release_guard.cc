#include "kahuna/node/peers/release_guard.h"

#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include "kahuna/migrations/full_stop.h"
#include "kahuna/node/peers/hello_probe.h"
#include "runtime/probe.h"

namespace kahuna::node {

Result<> ReleaseGuard::check_members(Suspend s, const journal::Options& journal,
                                     const Validator& validate_certificate) {
  const auto probe = [&] {
    const std::vector<NodeId> present = members_.present();
    std::vector<Address> addresses;
    for (const NodeId node : present)
      if (node != context_.self())
        std::ranges::copy(members_.places_of(*members_.member(node)),
                          std::back_inserter(addresses));
    return probe_hellos(s, context_.host, addresses, [&](const Hello& hello, const auto& link) {
      return std::ranges::count(present, hello.node) > 0 && validate_certificate(hello, link);
    });
  };
  ASSIGN_OR_RETURN(is_full_stop_, migrations::begin_full_stop(s, context_.host, journal,
                                                              *context_.identity, probe));
  return {};
}

void ReleaseGuard::open(Suspend s) {
  if (!is_full_stop_ || !context_.registry.has_recorded_floor()) return;
  is_full_stop_ = false;
  migrations::end_full_stop(s, *context_.host.disk);
}

Result<> ReleaseGuard::validate(const Hello& hello) const {
  if (is_full_stop_ && !context_.registry.has_recorded_floor())
    RETURN_IF_ERROR(migrations::check_floor(hello));
  const SemanticLevel level = context_.registry.level();
  if (hello.level >= level) return {};
  SOMETIMES(older_program_refused);
  return fail(ErrorCode::kVersion,
              "node '" + hello.name + "' runs an earlier release, which is too old for this " +
                  "cluster: it knows level " + std::to_string(hello.level.value()) +
                  ", and the cluster is at " + std::to_string(level.value()) +
                  "; start it with the program of node '" + context_.options.name + "'");
}

void ReleaseGuard::report(const Hello& hello, const Error& refusal) {
  // Before the founding any node may connect.
  constexpr size_t kReportedMax = 1024;
  if (reported_.size() >= kReportedMax) reported_.clear();
  const uint64_t boot = hello.boots.back().nonce;
  const auto [last, is_first] = reported_.try_emplace(hello.node, boot);
  if (!is_first && std::exchange(last->second, boot) == boot) return;
  if (context_.options.on_old_peer) context_.options.on_old_peer(refusal.text);
}

}  // namespace kahuna::node
