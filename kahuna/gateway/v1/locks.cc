// The services Locks and Elections.
#include "kahuna/client/locks.h"

#include <algorithm>
#include <array>
#include <utility>

#include "kahuna/client/leases.h"
#include "kahuna/gateway/v1/call.h"
#include "runtime/probe.h"

namespace kahuna::gateway::v1 {
namespace {

using client::Grant;

// To the partition an empty owner means all holders.
Result<std::string> owner_in(const Input& in) {
  if (!in.bytes("owner").empty()) return in.text("owner");
  return fail(ErrorCode::kInvalid, "the owner is missing; give the one that has taken the lock");
}

Outcome report_hold(Call& call, std::string_view owner, const Grant& grant) {
  call.out.text("owner", owner)
      .number("token", grant.token.value())
      .number("ttl_ms", grant.left.millis());
  return {};
}

// Only this call knows the owner, so nobody else could release the lock.
void release_unclaimed(Call& call, const std::string& owner) {
  SOMETIMES(unclaimed_lock_is_released);
  call.client.settings.charge = nullptr;
  call.client.settings.deadline = Time::max();
  (void)call.ask<bool>(client::unlock, call.in.bytes("name"), owner);
}

Outcome acquire(Call& call) {
  constexpr int64_t kWaitMsMax = 200'000;  // of one request to a lock's queue
  const Input& in = call.in;
  ASSIGN_OR_RETURN(const auto ttl, in.ttl());
  ASSIGN_OR_RETURN(const auto wait, in.millis("wait_ms", 0, kWaitMsMax));
  const int64_t limit = in.number_if("limit").value_or(0);
  if (limit < 0 || std::cmp_greater(limit, client::kLockLimitMax))
    return fail(ErrorCode::kInvalid, "limit is 1 to 1000 holders, or 0 for none");
  client::LockOptions options{.owner = in.text("owner"),
                              .about = in.text("about"),
                              .ttl = ttl.value_or(client::kLockTtl),
                              .shared = in.flag("shared"),
                              .limit = static_cast<uint32_t>(limit)};
  const bool is_anonymous = options.owner.empty() && !call.client.settings.operation;
  if (options.owner.empty()) options.owner = client::lease_name(call.client.draw());
  options.wait = std::max(call.begin_wait(wait.value_or(Duration())) - call.now(), Duration());
  Awaited<Grant> answer(call);
  client::acquire_lock(call.client, in.bytes("name"), options, answer.callback());
  if (!answer.arrives()) call.client.withdraw();
  const Result<Grant> grant = answer.take();
  if (is_anonymous && !call.channel.response().is_open()) release_unclaimed(call, options.owner);
  if (!grant) return fail(grant.error());
  if (grant->granted) return report_hold(call, options.owner, *grant);
  std::string text = "another owner holds the lock";
  if (!grant->holders.empty()) text += ": it is " + grant->holders;
  if (wait && options.wait < *wait)
    text += "; the timeout of the call or of a proxy has shortened the wait";
  return refuse(Code::kFailedPrecondition, std::move(text));
}

Outcome renew_hold(Call& call) {
  ASSIGN_OR_RETURN(const std::string owner, owner_in(call.in));
  ASSIGN_OR_RETURN(const auto ttl, call.in.ttl());
  ASSIGN_OR_RETURN(const Grant grant, call.ask<Grant>(client::renew_lock, call.in.bytes("name"),
                                                      owner, ttl.value_or(client::kLockTtl)));
  if (grant.granted) return report_hold(call, owner, grant);
  return refuse(Code::kFailedPrecondition, "this owner does not hold the lock");
}

Outcome release(Call& call) {
  ASSIGN_OR_RETURN(const std::string owner, owner_in(call.in));
  ASSIGN_OR_RETURN(const bool held, call.ask<bool>(client::unlock, call.in.bytes("name"), owner));
  call.out.flag("released", held);
  return {};
}

void add_holder(Output& out, std::string_view field, const client::LockHolder& holder) {
  Output its = out.inner(field);
  out.add(field, its.text("owner", holder.owner)
                     .text("about", holder.about)
                     .number("token", holder.token.value())
                     .flag("shared", holder.shared)
                     .number("ttl_ms", holder.left.millis())
                     .number("limit", holder.limit));
}

void add_lock(Output& out, std::string_view field, const client::LockInfo& info) {
  Output lock = out.inner(field);
  lock.text("name", info.name);
  for (const client::LockHolder& holder : info.holders) add_holder(lock, "holders", holder);
  lock.number("waiting", info.waiting);
  for (const client::LockWaiter& waiter : info.waiters) {
    Output its = lock.inner("waiters");
    lock.add("waiters", its.text("about", waiter.about).flag("shared", waiter.shared));
  }
  out.add(field, lock);
}

Outcome get_lock(Call& call) {
  ASSIGN_OR_RETURN(const auto info, call.ask<client::LockInfo>(client::show_lock_and_waiters,
                                                               call.in.bytes("name")));
  add_lock(call.out, "lock", info);
  return {};
}

Outcome list_locks(Call& call) {
  ASSIGN_OR_RETURN(client::LockPage page,
                   call.ask<client::LockPage>(client::list_locks, call.in.bytes("prefix"),
                                              call.in.bytes("page_token")));
  for (const client::LockInfo& info : page.locks) {
    if (call.is_full()) {
      page.next = info.name;
      break;
    }
    add_lock(call.out, "locks", info);
  }
  call.out.text("next_page_token", page.next);
  return {};
}

// Locks have no events, so a wait reads the lock again and again.
Outcome leader(Call& call) {
  constexpr Duration kInterval = Duration::millis(200);
  ASSIGN_OR_RETURN(const auto wait, call.in.millis("wait_ms", 0, kPollWaitMsMax));
  const Time until = call.begin_wait(wait.value_or(Duration()));
  while (!call.channel.is_cancelled()) {
    ASSIGN_OR_RETURN(const auto info,
                     call.ask<client::LockInfo>(client::show_lock, call.in.bytes("name")));
    std::optional<int64_t> token;
    if (!info.holders.empty()) token = info.holders[0].token.value();
    if (token != call.in.number_if("known_token") || call.now() >= until) {
      if (token) add_holder(call.out, "leader", info.holders[0]);
      return {};
    }
    call.s.sleep_until(std::min(until, call.now() + kInterval));
  }
  return cancelled();
}

}  // namespace

std::span<const Method> lock_methods() {
  static constexpr std::array kMethods{
      Method{"Locks/Acquire", acquire, /*may_wait=*/true},
      Method{.name = "Locks/Renew", .run = renew_hold, .is_urgent = true},
      Method{.name = "Locks/Release", .run = release, .is_urgent = true},
      Method{"Locks/Get", get_lock},
      Method{"Locks/List", list_locks},
      Method{"Elections/Campaign", acquire, /*may_wait=*/true},
      Method{.name = "Elections/Renew", .run = renew_hold, .is_urgent = true},
      Method{.name = "Elections/Resign", .run = release, .is_urgent = true},
      Method{"Elections/Leader", leader, /*may_wait=*/true}};
  return kMethods;
}

}  // namespace kahuna::gateway::v1
