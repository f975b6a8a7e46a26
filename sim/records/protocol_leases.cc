// Calls about a round's leases, through the C++ client and through kahuna.v1.
#include "kahuna/client/leases.h"
#include "sim/frontends/http/v1_client.h"
#include "sim/records/protocol.h"

namespace kahuna::sim::records {
namespace {

using LeaseVerb = LeaseStep::Verb;

// A lease reads its keys one by one, so each is a read of its own.
Result<> note_keys(Actor& actor, Call& call, size_t lease, const std::vector<std::string>& keys) {
  call.is_snapshot = true;
  size_t listed = 0;
  for (size_t key = 0; key < kNames; ++key) {
    const bool is_listed = std::ranges::count(keys, actor.round.name(key)) > 0;
    listed += is_listed ? 1 : 0;
    call.steps.push_back(
        {.key = key, .before = is_listed ? Seen{.lease = lease} : Seen{.other_lease = lease}});
  }
  return listed == keys.size() ? Result<>()
                               : actor.reject("a lease shows a key twice, or a foreign one");
}

Result<> native_lease(Actor& actor, Call& call) {
  auto& step = std::get<LeaseStep>(*call.service);
  const uint64_t id = actor.round.leases[step.lease].id;
  if (step.verb == LeaseVerb::kRevoke) {
    ASSIGN_OR_RETURN(step.is_done, actor.request<bool>(client::revoke_lease, id, std::nullopt));
    return {};
  }
  if (step.verb == LeaseVerb::kRenew) {
    const auto ttl = step.ttl_ms > 0 ? std::optional(Duration::millis(step.ttl_ms)) : std::nullopt;
    ASSIGN_OR_RETURN(const auto granted, actor.request<std::optional<Duration>>(
                                             client::renew_lease, id, ttl, std::nullopt));
    step.is_done = granted.has_value();
    if (granted) step.granted_ms = granted->millis();
    return {};
  }
  ASSIGN_OR_RETURN(const auto info, actor.request<std::optional<client::LeaseInfo>>(
                                        client::show_lease, id, std::nullopt));
  step.is_done = info.has_value();
  if (!info) return {};
  step.granted_ms = info->granted.millis();
  step.left_ms = info->left.millis();
  return note_keys(actor, call, step.lease, info->keys);
}

Result<> v1_lease(Actor& actor, Call& call) {
  static constexpr std::array kByVerb{http::v1_method("/kahuna.v1.Leases/Renew"),
                                      http::v1_method("/kahuna.v1.Leases/Revoke"),
                                      http::v1_method("/kahuna.v1.Leases/Get")};
  auto& step = std::get<LeaseStep>(*call.service);
  http::Arrival arrival = actor.over_http(call);
  const http::Method& method = kByVerb.at(size_t(step.verb));
  const http::Fields request{{"lease", client::lease_name(actor.round.leases[step.lease].id)}};
  const auto reply =
      step.writes() ? write_v1(arrival, method, request) : call_v1(arrival, method, request);
  if (!reply && reply.error().text != "not_found") return fail(reply.error());
  step.is_done = reply && (step.verb != LeaseVerb::kRevoke || (*reply)["deleted"].number != 0);
  if (reply && step.verb == LeaseVerb::kRenew) step.granted_ms = (*reply)["ttl_ms"].number;
  if (!reply || step.writes()) return {};
  step.granted_ms = (*reply)["granted_ttl_ms"].number;
  step.left_ms = (*reply)["ttl_ms"].number;
  std::vector<std::string> keys;
  for (const http::Message& key : reply->all("keys")) keys.push_back(key.text);
  return note_keys(actor, call, step.lease, keys);
}

bool keeps_the_granted_time(const ServiceStep& step) {
  return std::get<LeaseStep>(step).ttl_ms == 0;
}

}  // namespace

std::span<const Protocol> lease_protocols() {
  static constexpr std::array kAll{Protocol{"native lease", 6, Shape::kLease, native_lease},
                                   Protocol{.name = "v1 lease",
                                            .weight = 4,
                                            .shape = Shape::kLease,
                                            .send = v1_lease,
                                            .serves = keeps_the_granted_time}};
  return kAll;
}

}  // namespace kahuna::sim::records
