// The service Leases.
#include "kahuna/client/leases.h"

#include <array>

#include "kahuna/gateway/v1/call.h"

namespace kahuna::gateway::v1 {
namespace {

Outcome report_lease(Call& call, uint64_t lease, Duration ttl) {
  call.out.text("lease", client::lease_name(lease)).number("ttl_ms", ttl.millis());
  return {};
}

Outcome grant(Call& call) {
  RETURN_IF_ERROR(call.in.bounded("ttl_ms", 1'000));
  ASSIGN_OR_RETURN(const auto given, call.in.ttl());
  const Duration ttl = given.value_or(Duration());
  const uint64_t lease = call.client.draw() | 1;
  RETURN_IF_ERROR(call.ask<void>(client::grant_lease, lease, ttl, std::nullopt));
  return report_lease(call, lease, ttl);
}

Outcome renew_lease(Call& call) {
  ASSIGN_OR_RETURN(const uint64_t lease, lease_in(call.in));
  ASSIGN_OR_RETURN(const auto ttl, call.ask<std::optional<Duration>>(client::renew_lease, lease,
                                                                     std::nullopt, std::nullopt));
  return ttl ? report_lease(call, lease, *ttl) : lease_ended(lease);
}

Outcome revoke(Call& call) {
  ASSIGN_OR_RETURN(const uint64_t lease, lease_in(call.in));
  ASSIGN_OR_RETURN(const bool was_alive, call.ask<bool>(client::revoke_lease, lease, std::nullopt));
  call.out.flag("deleted", was_alive);
  return {};
}

Outcome get_lease(Call& call) {
  ASSIGN_OR_RETURN(const uint64_t lease, lease_in(call.in));
  ASSIGN_OR_RETURN(const auto info, call.ask<std::optional<client::LeaseInfo>>(
                                        client::show_lease, lease, std::nullopt));
  if (!info) return lease_ended(lease);
  call.out.number("granted_ttl_ms", info->granted.millis()).number("ttl_ms", info->left.millis());
  for (const std::string& key : info->keys) call.out.text("keys", key);
  call.out.flag("has_more_keys", info->more);
  return {};
}

}  // namespace

Result<uint64_t> lease_in(const Input& in) {
  if (const auto lease = client::lease_id(in.bytes("lease"))) return *lease;
  return fail(ErrorCode::kInvalid, "the lease must be the 16 digits that Leases/Grant returned");
}

Outcome lease_ended(uint64_t lease) {
  return refuse(Code::kNotFound, "the lease " + client::lease_name(lease) + " has ended",
                Reason::kLeaseEnded);
}

std::span<const Method> lease_methods() {
  static constexpr std::array kMethods{
      Method{"Leases/Grant", grant},
      Method{.name = "Leases/Renew", .run = renew_lease, .is_urgent = true},
      Method{.name = "Leases/Revoke", .run = revoke, .is_urgent = true},
      Method{"Leases/Get", get_lease}};
  return kMethods;
}

}  // namespace kahuna::gateway::v1
