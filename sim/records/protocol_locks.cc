// Calls about a round's two locks, through each protocol that has locks.
#include "kahuna/client/locks.h"
#include "sim/frontends/http/v1_client.h"
#include "sim/records/protocol.h"

namespace kahuna::sim::records {
namespace {

using http::Fields;
using http::Message;
using LockVerb = LockStep::Verb;

std::string owner_of(const LockStep& step) {
  return step.owner == kAllOwners ? "" : std::string(1, step.owner);
}

// A holder must be shown as it has taken the lock. Otherwise it gets a name that no model has.
SeenHold seen_hold(const std::string& owner, const std::string& about, bool is_shared,
                   int64_t token, int64_t left_ms) {
  const bool is_sound = owner.size() == 1 && is_shared == shares(owner[0]) &&
                        (about.empty() || about == "of " + owner);
  return {is_sound ? owner[0] : '?', token, left_ms};
}

// The waiter may get the lock until its node has seen the connection close. A healthy cluster
// needs only a few round trips for that. The refused renewal then follows every earlier grant.
Result<> end_hang_up(Actor& actor, Call& call) {
  const std::optional<Time> healthy_from = actor.issuer.state().healthy_from;
  const History& history = actor.issuer.state().history;
  actor.sleep((actor.workload().slowest_commit * 4).millis() + 50);
  if (healthy_from && healthy_from <= history.operations()[call.operation].invoked_at &&
      actor.request<client::Grant>(client::renew_lock, actor.round.service_name(), "nobody",
                                   client::kLockTtl) &&
      actor.issuer.state().healthy_from)
    call.ended = history.events() + 1;
  return fail(ErrorCode::kUnknown, std::string(kHasHungUp));
}

Result<> native_show(Actor& actor, LockStep& step) {
  const std::string name = actor.round.service_name();
  client::LockInfo info;
  if (actor.is_ephemeral || actor.random.chance(3, 4)) {
    ASSIGN_OR_RETURN(info, actor.request<client::LockInfo>(client::show_lock, name));
  } else {
    std::string from;
    do {
      ASSIGN_OR_RETURN(const auto page,
                       actor.request<client::LockPage>(client::list_locks, name, from));
      if (!page.locks.empty()) info = page.locks[0];
      from = page.next;
    } while (!from.empty());
  }
  for (const client::LockHolder& each : info.holders)
    step.holds.push_back(
        seen_hold(each.owner, each.about, each.shared, each.token.value(), each.left.millis()));
  return {};
}

Result<> native_lock(Actor& actor, Call& call) {
  auto& step = std::get<LockStep>(*call.service);
  const std::string name = actor.round.service_name(), owner = owner_of(step);
  if (step.verb == LockVerb::kShow) return native_show(actor, step);
  if (step.verb == LockVerb::kRelease) {
    ASSIGN_OR_RETURN(step.is_done, actor.request<bool>(client::unlock, name, owner));
    return {};
  }
  const client::LockOptions options{owner, "of " + owner, Duration::millis(step.ttl_ms),
                                    shares(step.owner), Duration::millis(step.wait_ms)};
  if (step.hangs_up) {
    client::Options its = actor.issuer.client_options();
    its.endpoints = actor.durable.known_nodes();
    its.ephemeral = call.is_ephemeral;
    auto waiter = client::Client::create(actor.issuer.host(), std::move(its));
    client::acquire_lock(*waiter, name, options, [](const auto&) {});
    actor.sleep(int64_t(actor.random.between(1, 4 * actor.round.latency_ms)));
    waiter.reset();
    return end_hang_up(actor, call);
  }
  const auto grant =
      step.verb == LockVerb::kAcquire
          ? actor.request<client::Grant>(client::acquire_lock, name, options)
          : actor.request<client::Grant>(client::renew_lock, name, owner, options.ttl);
  if (!grant && !grant.error().text.contains(http::kOwnerHasGivenUp)) return fail(grant.error());
  step.is_done = grant && grant->granted;
  if (step.is_done == true) step.holds = {{step.owner, grant->token.value(), grant->left.millis()}};
  return {};
}

Result<> v1_show(http::Arrival& arrival, Fields request, LockStep& step) {
  static constexpr http::Method kGet = http::v1_method("/kahuna.v1.Locks/Get"),
                                kList = http::v1_method("/kahuna.v1.Locks/List"),
                                kLeader = http::v1_method("/kahuna.v1.Elections/Leader");
  Fields holders;
  if (const uint64_t dice = arrival.random.below(3); dice == 0) {
    // The answer comes at once, unless the lock's first holder leads.
    request.insert(request.end(), {{"known_token", 0}, {"wait_ms", 20}});
    ASSIGN_OR_RETURN(const Message reply, call_v1(arrival, kLeader, request));
    holders = reply.all("leader");
    step.shows_one = true;
  } else if (dice == 1) {
    request[0].name = "prefix";
    Message& token = request.emplace_back("page_token", "");
    do {
      ASSIGN_OR_RETURN(const Message page, call_v1(arrival, kList, request));
      if (!page["locks"].name.empty()) holders = page["locks"].all("holders");
      token.text = page["next_page_token"].text;
    } while (!token.text.empty());
  } else {
    ASSIGN_OR_RETURN(const Message reply, call_v1(arrival, kGet, request));
    holders = reply["lock"].all("holders");
  }
  for (const Message& each : holders)
    step.holds.push_back(seen_hold(each["owner"].text, each["about"].text,
                                   each["shared"].number != 0, each["token"].number,
                                   each["ttl_ms"].number));
  return {};
}

Result<> v1_lock(Actor& actor, Call& call) {
  static constexpr std::array kByVerb{
      http::v1_method("/kahuna.v1.Locks/Acquire"), http::v1_method("/kahuna.v1.Elections/Campaign"),
      http::v1_method("/kahuna.v1.Locks/Renew"),   http::v1_method("/kahuna.v1.Elections/Renew"),
      http::v1_method("/kahuna.v1.Locks/Release"), http::v1_method("/kahuna.v1.Elections/Resign")};
  auto& step = std::get<LockStep>(*call.service);
  http::Arrival arrival = actor.over_http(call);
  Fields request{{"name", actor.round.service_name()}, {"ephemeral", call.is_ephemeral ? 1 : 0}};
  if (step.verb == LockVerb::kShow) return v1_show(arrival, request, step);
  request.emplace_back("owner", owner_of(step));
  if (step.ttl_ms > 0) request.emplace_back("ttl_ms", step.ttl_ms);
  if (step.verb == LockVerb::kAcquire)
    request.insert(request.end(), {{"about", "of " + owner_of(step)},
                                   {"wait_ms", step.wait_ms},
                                   {"shared", shares(step.owner) ? 1 : 0}});
  const http::Method& method = kByVerb.at((2 * size_t(step.verb)) + actor.random.below(2));
  if (step.hangs_up) {
    send_v1_and_hang_up(arrival, method, request,
                        Duration::millis(arrival.draw(1, 4 * actor.round.latency_ms)));
    return end_hang_up(actor, call);
  }
  // A repeated wait under one request id is the same request, and only a grant is stored for it.
  const auto reply =
      step.wait_ms > 0 ? call_v1(arrival, method, request) : write_v1(arrival, method, request);
  if (!reply && reply.error().text != "failed_precondition") return fail(reply.error());
  step.is_done = reply && (step.verb != LockVerb::kRelease || (*reply)["released"].number != 0);
  if (reply && step.verb != LockVerb::kRelease)
    step.holds = {{step.owner, (*reply)["token"].number, (*reply)["ttl_ms"].number}};
  return {};
}

Result<> compat_lock(Actor& actor, Call& call) {
  constexpr std::array kByVerb{&http::kTryLock, &http::kExtendLock, &http::kUnlock,
                               &http::kShowLock};
  auto& step = std::get<LockStep>(*call.service);
  const http::Method& method = *kByVerb.at(size_t(step.verb));
  Fields request{http::durability(call.is_ephemeral), {"Resource", actor.round.service_name()}};
  // GetLock alone spells its field in lower case.
  if (step.writes())
    request.emplace_back("Owner", owner_of(step));
  else
    request[0].name = "durability";
  if (step.ttl_ms > 0) request.emplace_back("ExpiresMs", step.ttl_ms);
  ASSIGN_OR_RETURN(const Message reply, actor.over_http(call).call(method, request));
  const bool is_done = reply.type() == method.results[0];
  if (step.writes()) step.is_done = is_done;
  step.shows_one = true;
  if (is_done && step.verb != LockVerb::kRelease)
    step.holds = {
        {step.writes() ? step.owner : reply["Owner"].text[0], reply["FencingToken"].number}};
  return {};
}

bool names_an_owner(const ServiceStep& step) {
  return std::get<LockStep>(step).owner != kAllOwners;
}

bool is_compat_lock_step(const ServiceStep& step) {
  const auto& lock = std::get<LockStep>(step);
  return names_an_owner(step) &&
         (lock.verb != LockVerb::kAcquire || (lock.wait_ms == 0 && !shares(lock.owner)));
}

}  // namespace

std::span<const Protocol> lock_protocols() {
  static constexpr std::array kAll{Protocol{"native lock", 6, Shape::kLock, native_lock},
                                   Protocol{.name = "v1 lock",
                                            .weight = 4,
                                            .shape = Shape::kLock,
                                            .send = v1_lock,
                                            .serves = names_an_owner},
                                   Protocol{.name = "compat lock",
                                            .weight = 3,
                                            .shape = Shape::kLock,
                                            .send = compat_lock,
                                            .serves = is_compat_lock_step}};
  return kAll;
}

}  // namespace kahuna::sim::records
