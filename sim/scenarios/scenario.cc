#include "sim/scenarios/scenario.h"

#include <fmt/core.h>

#include <algorithm>
#include <memory>
#include <tuple>

#include "runtime/probe.h"

namespace kahuna::sim {

Stage::Stage(World& world, Cluster& cluster, WorkloadState& workload, FaultPlan& plan)
    : world_(world),
      cluster_(cluster),
      workload_(workload),
      plan_(plan),
      random_(world.random("stage")) {
  cluster_.observers.listen(this);
}

Stage::~Stage() {
  cluster_.observers.unlisten(this);
}

// --- looking ---

bool Stage::hosts(size_t node, uint64_t group) const {
  return cluster_.nodes.replica(node, PartitionId(group)) != nullptr;
}

bool Stage::whole(size_t node, uint64_t group) const {
  const raft::Replica* replica = cluster_.nodes.replica(node, PartitionId(group));
  return replica && replica->is_whole();
}

raft::Status Stage::status(size_t node, uint64_t group) const {
  const raft::Replica* replica = cluster_.nodes.replica(node, PartitionId(group));
  return replica ? replica->status() : raft::Status{};
}

bool Stage::leads(size_t node, uint64_t group) const {
  return hosts(node, group) && status(node, group).role == raft::Role::kLeader;
}

std::optional<size_t> Stage::leader(uint64_t group) const {
  return leader_but(nodes(), group);
}

std::optional<size_t> Stage::leader_but(size_t old, uint64_t group) const {
  std::optional<size_t> found;
  for (size_t node = 0; node < nodes(); ++node) {
    if (node == old || !leads(node, group) || world_.paused(cluster_.nodes.handle(node))) continue;
    if (!found || term(node, group) > term(*found, group)) found = node;
  }
  return found;
}

std::vector<size_t> Stage::others(size_t node) const {
  std::vector<size_t> list;
  for (size_t other = 0; other < nodes(); ++other)
    if (other != node) list.push_back(other);
  return list;
}

uint64_t Stage::probe(std::string_view name) const {
  for (ProbeSite* site = first_probe_site(); site; site = site->next)
    if (name == site->name) return site->hits.load();
  return 0;
}

bool Stage::said(size_t node, std::string_view words) const {
  const auto& told = cluster_.disks[node].damage_reports;
  return std::any_of(told.begin(), told.end(),
                     [&](const std::string& text) { return text.find(words) != text.npos; });
}

// --- waiting ---

bool Stage::going() const {
  return missed_.empty() && !cluster_.run.violation() && !world_.stopped();
}

bool Stage::until(std::string what, const std::function<bool()>& reached, Duration limit) {
  if (!going()) return false;
  if (world_.run_until([&] { return cluster_.run.stuck() || reached(); }, world_.now() + limit)) {
    tell(what);
    return going();
  }
  if (going()) missed_ = std::move(what);
  return false;
}

bool Stage::must(std::string what, const std::function<bool()>& reached, Duration limit) {
  if (happens(reached, limit)) {
    tell(what);
    return true;
  }
  if (going())
    cluster_.run.report("scenario",
                        fmt::format("did not happen within {}: {}\n{}", to_string(limit), what,
                                    cluster_.inspector.describe()));
  return false;
}

void Stage::must(std::string what, bool so) {
  if (going() && !so)
    cluster_.run.report("scenario",
                        fmt::format("does not hold: {}\n{}", what, cluster_.inspector.describe()));
}

bool Stage::writes_go_on(std::string what, uint64_t more, Duration limit) {
  const uint64_t written = writes_done();
  return must(
      std::move(what), [&] { return writes_done() > written + more; }, limit);
}

bool Stage::must_hit(std::string what, std::string_view name, const std::function<void()>& cause,
                     Duration limit) {
  const uint64_t before = probe(name);
  if (cause) cause();
  return must(
      std::move(what), [&] { return probe(name) > before; }, limit);
}

void Stage::restart(size_t node) {
  stop(node);
  until("it has stopped", [&] { return !up(node); });
  start(node);
}

void Stage::replace(size_t node, bool lost) {
  const NodeId before = member(node);
  remove(node, lost);
  settle_members();
  prove("another member joined", member(node) != before);
}

void Stage::settle_members() {
  must(
      "all membership changes are complete", [&] { return members_settled(); },
      Duration::seconds(120));
}

bool Stage::happens(const std::function<bool()>& what, Duration limit) {
  return going() &&
         world_.run_until([&] { return cluster_.run.stuck() || what(); }, world_.now() + limit) &&
         going();
}

void Stage::run(Duration length) {
  if (!going()) return;
  TrueTime end = world_.now() + length;
  world_.run_until([&] { return cluster_.run.stuck(); }, end);
  if (going()) world_.run_until(end);
}

size_t Stage::settle(uint64_t group) {
  auto settled = [&] {
    auto first = leader(group);
    if (!first || commit(*first, group) == 0) return false;
    for (size_t node = 0; node < nodes(); ++node)
      if (!vacant(node) && (!hosts(node, group) || term(node, group) != term(*first, group) ||
                            commit(node, group) + 10 < commit(*first, group)))
        return false;
    return true;
  };
  until(fmt::format("all follow one leader of partition {}", group), settled);
  return leader(group).value_or(0);
}

size_t Stage::leave_one_behind() {
  const size_t away = others(settle())[random_.below(2)];
  const uint64_t had = last(away);
  crash(away);
  until(
      "the others compact their logs beyond its last entry",
      [&] {
        for (size_t node : others(away))
          if (status(node).base.index.value() <= had) return false;
        return true;
      },
      Duration::seconds(240));
  return away;
}

void Stage::prove(std::string what, bool so) {
  if (going() && !so) missed_ = std::move(what);
}

void Stage::repeat_until_hit(std::string_view name, int rounds_max,
                             const std::function<void()>& round, uint64_t times) {
  uint64_t goal = probe(name) + times;
  for (int i = 0; i < rounds_max && going() && probe(name) < goal; ++i) round();
  prove(fmt::format("{} was hit", name), probe(name) >= goal);
}

Duration Stage::write_latency(TrueTime since, size_t percent) const {
  const Time from = Time::from_nanos(since.nanos());
  std::vector<Duration> taken;
  for (const Operation& operation : workload_.history.operations()) {
    // The calls of a family may wait by design, or stay with the frontend of a dead node.
    if (operation.family || !operation.mutates() || operation.invoked_at < from) continue;
    taken.push_back((operation.completed ? operation.completed_at : workload_.now()) -
                    operation.invoked_at);
  }
  if (taken.empty()) return {};
  std::sort(taken.begin(), taken.end());
  return taken[(taken.size() - 1) * percent / 100];
}

// --- doing ---

void Stage::tell(std::string text) {
  steps_.push_back({world_.now(), std::move(text)});
}

void Stage::crash(size_t node, CrashKind kind) {
  if (!going()) return;
  tell("crash " + world_.name(cluster_.nodes.handle(node)));
  down_.insert(node);
  cluster_.nodes.crash(node, kind);
}

bool Stage::crash_while_writing(size_t node) {
  if (!going() || !cluster_.nodes.up(node)) return false;
  auto lost = std::make_shared<bool>(false);
  NodeHandle handle = cluster_.nodes.handle(node);
  uint64_t incarnation = world_.incarnation(handle);
  auto share = static_cast<int64_t>(random_.below(1000));
  world_.on_next_write(handle, [=, this](Duration taken) {
    world_.call_at(world_.now() + taken * share / 1000, [=, this] {
      if (!cluster_.nodes.up(node) || world_.incarnation(handle) != incarnation) return;
      down_.insert(node);
      cluster_.nodes.crash(node, CrashKind::kPower);
      *lost = true;
    });
  });
  return until("power fails in the middle of a write", [&] { return *lost; });
}

void Stage::crash_between_batches(size_t node) {
  if (!going() || !cluster_.nodes.up(node)) return;
  const uint64_t incarnation = world_.incarnation(cluster_.nodes.handle(node));
  plan_.on_pass(kBetweenBatches, node, [=, this] {
    soon([=, this] {
      if (cluster_.nodes.up(node) && world_.incarnation(cluster_.nodes.handle(node)) == incarnation)
        crash(node);
    });
  });
}

void Stage::start(size_t node) {
  tell("start " + world_.name(cluster_.nodes.handle(node)));
  down_.erase(node);
  cluster_.nodes.restart(node);
}

void Stage::stop(size_t node) {
  if (!going() || !cluster_.nodes.up(node)) return;
  tell("stop " + world_.name(cluster_.nodes.handle(node)));
  down_.insert(node);
  cluster_.nodes.stop(node, [this, node] { cluster_.nodes.crash(node, CrashKind::kProcess); });
}

void Stage::lead_among_replicas(size_t node, uint64_t group) {
  const auto is_led = [&] { return leader(group) == node; };
  for (int tries = 0; tries < 10 && going() && !is_led(); ++tries) {
    hand_over(group, node);
    happens(is_led, Duration::seconds(2));
  }
  prove(fmt::format("n{} leads partition {}", node + 1, group), is_led());
}

void Stage::pause(size_t node) {
  if (!going() || !cluster_.nodes.up(node)) return;
  tell("pause " + world_.name(cluster_.nodes.handle(node)));
  world_.pause(cluster_.nodes.handle(node));
}

void Stage::pause_loop(size_t node, size_t loop) {
  if (!going() || !cluster_.nodes.up(node)) return;
  tell("a thread hangs on " + world_.name(cluster_.nodes.handle(node)));
  world_.pause_loop(cluster_.nodes.handle(node), loop);
}

void Stage::resume(size_t node) {
  if (!cluster_.nodes.up(node) || !world_.paused(cluster_.nodes.handle(node))) return;
  tell("resume " + world_.name(cluster_.nodes.handle(node)));
  world_.resume(cluster_.nodes.handle(node));
}

void Stage::block(NodeHandle from, NodeHandle to) {
  if (!going() || from == to) return;
  world_.block(from, to);
  blocked_.emplace_back(from, to);
}

void Stage::cut(size_t from, size_t to) {
  block(cluster_.nodes.handle(from), cluster_.nodes.handle(to));
}

void Stage::set_latency(Duration one_way, size_t beside_client) {
  SimNetwork& network = world_.network();
  network.profile().jitter_percent = 0;
  const uint32_t client = cluster_.clients.checker_handle().index;
  for (size_t node = 0; node < nodes(); ++node) {
    const uint32_t from = cluster_.nodes.handle(node).index;
    for (size_t other : others(node))
      network.set_latency(from, cluster_.nodes.handle(other).index, one_way);
    const Duration to_client = node == beside_client ? Duration::micros(10) : one_way;
    network.set_latency(from, client, to_client);
    network.set_latency(client, from, to_client);
  }
}

void Stage::isolate(size_t node, bool from_clients) {
  tell("isolate " + world_.name(cluster_.nodes.handle(node)));
  for (size_t other : others(node)) {
    cut(node, other);
    cut(other, node);
  }
  if (from_clients) cut_clients(node);
}

void Stage::cut_clients(size_t node, size_t spared) {
  NodeHandle server = cluster_.nodes.handle(node);
  for (uint32_t machine = 0; machine < world_.nodes(); ++machine) {
    if (!world_.is_client({machine})) continue;
    if (spared > 0) {
      --spared;
      continue;
    }
    block(server, {machine});
    block({machine}, server);
  }
}

void Stage::heal() {
  if (!blocked_.empty()) tell("heal the network");
  for (auto [from, to] : std::exchange(blocked_, {})) world_.unblock(from, to);
}

void Stage::deafen(size_t node, bool on) {
  if (!going() || on == deaf_.contains(node)) return;
  tell((on ? "deafen " : "undeafen ") + world_.name(cluster_.nodes.handle(node)));
  on ? (void)deaf_.insert(node) : (void)deaf_.erase(node);
  plan_.hold(kHearsNothing, node, on);
}

void Stage::mend(size_t one, size_t other) {
  NodeHandle a = cluster_.nodes.handle(one), b = cluster_.nodes.handle(other);
  std::erase_if(blocked_, [&](const auto& link) {
    if (link != std::pair(a, b) && link != std::pair(b, a)) return false;
    world_.unblock(link.first, link.second);
    return true;
  });
}

void Stage::reset_connection(size_t node, bool half_open) {
  if (going()) world_.network().reset_one(cluster_.nodes.handle(node).index, half_open);
}

void Stage::message(size_t node, const raft::Message& message) {
  if (hook_) hook_(node, message);
}

void Stage::hold(std::string_view point, size_t node, bool on) {
  std::pair key(std::string(point), node);
  if (!going() || on == held_.contains(key)) return;
  on ? (void)held_.insert(key) : (void)held_.erase(key);
  plan_.hold(point, node, on);
}

void Stage::lead(size_t node, uint64_t group) {
  settle(group);
  auto leads_it = [&] { return leader(group) == node; };
  for (int tries = 0; tries < 10 && going() && !leads_it(); ++tries) {
    hand_over(group, node);
    happens(leads_it, Duration::seconds(2));
  }
  prove(fmt::format("that one leads partition {}", group), leads_it());
}

void Stage::move(size_t node) {
  if (!going()) return;
  tell("another address for " + world_.name(cluster_.nodes.handle(node)));
  cluster_.members.move(node);
}

void Stage::swap_addresses(size_t one, size_t other) {
  if (!going()) return;
  tell("the addresses of " + world_.name(cluster_.nodes.handle(one)) + " and " +
       world_.name(cluster_.nodes.handle(other)) + " change places");
  cluster_.members.swap_addresses(one, other);
}

void Stage::remove(size_t node, bool dead, Coming next) {
  if (!going()) return;
  tell((dead ? "remove dead " : "remove ") + world_.name(cluster_.nodes.handle(node)));
  cluster_.members.comes_next(node, next);
  cluster_.members.remove_member(node, dead);
}

void Stage::add(size_t node, Coming how) {
  if (!going()) return;
  tell("add " + world_.name(cluster_.nodes.handle(node)));
  cluster_.members.comes_next(node, how);
  cluster_.members.add_member(node);
}

void Stage::promote(size_t node) {
  if (!going()) return;
  tell("promote " + world_.name(cluster_.nodes.handle(node)));
  cluster_.members.promote_member(node);
}

bool Stage::votes(NodeId member, uint64_t group) const {
  auto lead = leader(group);
  return lead && status(*lead, group).configuration->votes({member, 1});
}

bool Stage::has_state(size_t node, uint64_t group) const {
  auto lead = leader(group);
  auto follower =
      lead ? cluster_.nodes.replica(*lead, PartitionId(group))->follower({member(node), 1})
           : std::nullopt;
  return follower && follower->has_state;
}

bool Stage::idle_client_is_answered(Duration limit) {
  const TrueTime end = world_.now() + limit;
  const std::string key = cluster_.inspector.keys_in({PartitionId(1)}).front();
  while (going() && world_.now() < end) {
    auto answer = std::make_shared<std::optional<bool>>();
    world_.in_turn(cluster_.clients.checker_handle(), [&] {
      cluster_.clients.checker().get(
          key, [answer](const Operation& operation) { *answer = operation.is_ok(); });
    });
    if (!happens([&] { return answer->has_value(); }, limit)) return false;
    if (**answer) return true;
  }
  return false;
}

void Stage::set_rate(size_t node, int64_t ppb) {
  if (!going()) return;
  rates_.emplace(node, clock(node).rate_ppb());
  world_.set_clock_rate(cluster_.nodes.handle(node), ppb);
}

void Stage::finish() {
  hook_ = {};
  heal();
  if (cluster_.run.violation() || world_.stopped()) return;
  for (auto [node, ppb] : std::exchange(rates_, {}))
    world_.set_clock_rate(cluster_.nodes.handle(node), ppb);
  for (size_t node = 0; node < nodes(); ++node) resume(node);
  for (size_t node : std::exchange(down_, {})) cluster_.nodes.restart(node);
  for (const auto& [point, node] : std::exchange(held_, {})) plan_.hold(point, node, false);
  for (size_t node : std::exchange(deaf_, {})) plan_.hold(kHearsNothing, node, false);
}

// --- the list ---

std::vector<Scenario> scenarios() {
  std::vector<Scenario> all;
  for (auto part : {access_scenarios(), election_scenarios(), log_scenarios(), read_scenarios(), disk_scenarios(),
                    damage_scenarios(), snapshot_scenarios(), quiescence_scenarios(),
                    lease_scenarios(), time_scenarios(), away_scenarios(), members_scenarios(),
                     deadline_scenarios(),
                     version_scenarios(),
                     split_scenarios(), merge_scenarios(), balance_scenarios(), power_loss_scenarios(),
                     addresses_scenarios(), copy_scenarios(), learners_scenarios(), slow_scenarios(), bad_disk_scenarios(),
                     journal_scenarios(), upgrade_scenarios(), transaction_scenarios(),
                     large_transaction_scenarios()})
    all.insert(all.end(), part.begin(), part.end());
  for (auto part : {link_scenarios(), silence_scenarios(), redis_scenarios(), sentinel_scenarios(), order_scenarios(), operator_scenarios(),
                    round_trip_scenarios(), redis_queue_scenarios(), gathering_scenarios(), shared_journal_scenarios(),
                    sharing_scenarios(), request_scenarios(), ephemeral_scenarios()})
    all.insert(all.end(), part.begin(), part.end());
  std::ranges::sort(all, {}, &Scenario::name);
  return all;
}

const Scenario* find_scenario(std::string_view name) {
  static const std::vector<Scenario> all = scenarios();
  auto found = std::ranges::find(all, name, &Scenario::name);
  return found == all.end() ? nullptr : &*found;
}

}  // namespace kahuna::sim
