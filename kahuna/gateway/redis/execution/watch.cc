#include "kahuna/gateway/redis/execution/watch.h"

#include <algorithm>
#include <utility>

#include "kahuna/gateway/redis/cluster/txn_database.h"
#include "kahuna/gateway/redis/execution/context.h"
#include "kahuna/node/client/router_sender.h"
#include "kahuna/node/lock_table/lock_rules.h"
#include "runtime/probe.h"

namespace kahuna::gateway::redis {
namespace {

constexpr Duration kKeyWork = Duration::nanos(200);
// A leader keeps a claim for kShortLock, and as long as it has waited, up to this time.
constexpr Duration kClaimMax = Duration::seconds(1);

node::RouterSender make_sender(Cluster& cluster) {
  const OperationId id = cluster.next_operation();
  return node::RouterSender(cluster.router, cluster.host.random("redis watch", id.sequence), id, {},
                            {}, cluster.deadline(), /*ephemeral=*/false);
}

txn::ClaimSet claims_of(const Turn& turn, bool are_held) {
  txn::ClaimSet claims = turn.claims;
  for (auto& [range, claim] : claims) claim.held = are_held;
  return claims;
}

void release(Cluster& cluster, const Turn& turn) {
  node::RouterSender sender = make_sender(cluster);
  txn::Attempt(sender, {.restarts = true}, turn.age, {.claims = claims_of(turn, /*are_held=*/true)})
      .give_up();
}

// Waits in the queues of the turn's keys. False: the WATCH goes on without a turn.
Result<bool> claim(Suspend s, ServerContext& context, node::RouterSender& sender, Turn& turn) {
  Cluster& cluster = context.cluster;
  for (;;) {
    txn::Attempt attempt(sender, {.one_partition = true, .restarts = true}, turn.age,
                         {.claims = claims_of(turn, /*are_held=*/false)});
    const auto met = await<Result<txn::Attempt::ContendedKeys>>(
        s, [&](auto done) { attempt.claim(std::move(done)); });
    turn.age = attempt.age();
    if (!met && !attempt.is_overtaken() && may_retry(met.error().code) != Retry::kNever)
      return fail(met.error());
    sender.extend_deadline(cluster.deadline());
    if (met) break;
    if (!attempt.is_overtaken() || sender.charge->is_abandoned()) return false;
  }
  const Time now = cluster.host.clock->now();
  turn.lasts = std::min(node::kShortLock + (now - turn.began), kClaimMax);
  if (turn.age && context.port->turns.begin(turn, now)) return true;
  release(cluster, turn);
  return false;
}

// WT4. The turn has lasted until its EXEC arrived. That EXEC may then wait for the locks of others.
void on_turn_failed(WatchTurns& turns, Watcher::Failures& failures, Turn& turn, Time arrival) {
  constexpr int kFailuresMax = 3;
  failures.wasted = failures.wasted + (arrival - turn.since);
  failures.age = turn.age;
  // A slow client may have outlasted its claim, and would block the keys again.
  if (turn.is_own && ++failures.count < kFailuresMax && failures.wasted < node::kShortLock) {
    SOMETIMES(redis_failed_turn_keeps_its_age);
    return;
  }
  turns.settle(turn, std::exchange(failures, {}).wasted);
}

std::set<std::string> keys_of(const Unit& unit) {
  std::set<std::string> keys;
  const auto add = [&](const std::string& key) {
    if (keys.size() < WatchTurns::kKeysMax) keys.insert(key);
  };
  for (const Watched& each : unit.watched) add(each.key);
  for (const std::string& key : written_keys(unit)) add(key);
  return keys;
}

}  // namespace

Result<std::vector<Watched>> watch(Suspend s, ServerContext& context, Watcher& watcher,
                                   int database, std::span<const std::string_view> keys) {
  Cluster& cluster = context.cluster;
  TxnDatabase::Names names;
  for (Pacer pacer(s); const std::string_view key : keys) {
    pacer.spend(kKeyWork);
    names.insert(partition::database_key(database, key));
  }
  node::RouterSender sender = make_sender(cluster);
  sender.charge = std::make_shared<MemoryCharge>(
      make_counted<MemoryAccount>(cluster.service.budget(), MemoryAccount::Kind::kSignedIn));
  sender.charge->set_abandoned_check([client = s.charge()] { return client->is_abandoned(); });
  if (!watcher.turn)
    if (auto turn = context.port->turns.take(names, watcher.client, cluster.host.clock->now())) {
      if (!turn->is_own || watcher.failures.count == 0)
        watcher.failures = {.began = cluster.host.clock->now()};
      turn->age = watcher.failures.age;
      turn->began = watcher.failures.began;
      ASSIGN_OR_RETURN(const bool is_held, claim(s, context, sender, *turn));
      if (is_held) watcher.turn = std::move(turn);
    }

  for (const Time deadline = cluster.deadline();;) {
    txn::Attempt attempt(sender, {.timeout = cluster.timeout(), .keys_max = kKeysMax});
    TxnDatabase db(
        s, cluster, sender, attempt, *sender.charge,
        {cluster.host.clock->now(), [&] { sender.extend_deadline(cluster.deadline()); }});
    const auto fetched = db.fetch(names, /*keeps_values=*/false);
    // A concurrent write can end the read of several keys with a conflict.
    if (!fetched && attempt.is_overtaken() && cluster.host.clock->now() < deadline) continue;
    if (!fetched) return fail(fetched.error());
    std::vector<Watched> watched;
    for (const std::string& name : names) {
      RETURN_IF_ERROR(db.spend(kKeyWork));
      watched.push_back({name, db.state_of(name).value_or(KeyState())});
    }
    db.clear();
    return watched;
  }
}

void end_turn(ServerContext& context, Watcher& watcher) {
  std::optional<Turn> turn = std::exchange(watcher.turn, std::nullopt);
  if (!turn) return;
  context.port->turns.settle(*turn, context.cluster.host.clock->now() - turn->since);
  release(context.cluster, *turn);
}

Result<Replies> submit_watched(Suspend s, ServerContext& context, Watcher& watcher, Unit& unit) {
  WatchTurns& turns = context.port->turns;
  Clock& clock = *context.cluster.host.clock;
  const bool may_write = writes(unit);
  if (!may_write) end_turn(context, watcher);
  std::optional<Turn> turn = std::exchange(watcher.turn, std::nullopt);
  if (turn) {
    // The next turn begins with the commit, before its reply is here.
    turns.settle(*turn, {});
    unit.has_turn = true;
    unit.age = turn->age;
    unit.held = claims_of(*turn, /*are_held=*/true);
  }
  const Time arrival = clock.now();
  Result<Replies> replies = submit(s, context, unit);
  if (turn && !(replies && *replies))
    on_turn_failed(turns, watcher.failures, *turn, arrival);
  else
    watcher.failures = {};
  if (replies && !*replies && may_write) turns.on_lost(keys_of(unit), watcher.client, clock.now());
  return replies;
}

}  // namespace kahuna::gateway::redis
