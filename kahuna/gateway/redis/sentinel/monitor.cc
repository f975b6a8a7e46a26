#include "kahuna/gateway/redis/sentinel/monitor.h"

#include <algorithm>
#include <charconv>
#include <utility>

#include "kahuna/node/api/meta.h"
#include "runtime/probe.h"

namespace kahuna::gateway::redis {
namespace {

constexpr Duration kCheckInterval = Duration::millis(250), kCheckRetry = Duration::millis(100);
constexpr Duration kCheckTimeout = Duration::seconds(1);
constexpr Duration kMasterTrusted = Duration::millis(1500);  // SEN2
constexpr Duration kCutOffAfter = Duration::seconds(2);      // SEN3; longer than an election
constexpr Duration kMonitoredAfterUse = Duration::seconds(10);
constexpr Duration kReplacedMasterWaits = Duration::seconds(10);

std::string probe_notice(bool wakes) {
  return make_notice(Notice::kProbe).number(wakes ? 1 : 0).bytes;
}

Address unpack_address(Unpacker& in) {
  return {std::string(in.text()), static_cast<uint16_t>(in.number())};
}

node::Request master_request() {
  return {
      .command = {.kind = node::kSettingRequest, .key = std::string(node::kRedisMasterSetting)}};
}

}  // namespace

SentinelMonitor::SentinelMonitor(Cluster& cluster, Notices& notices, Subscriptions& subscriptions,
                                 Port port)
    : cluster_(cluster), notices_(notices), port_(std::move(port)) {
  // Every loop answers, so a node with a hung loop counts as down.
  const auto on_probe = [this](Unpacker& in, Packer& out) {
    if (cluster_.service.view().is_closed()) return;
    if (in.number() != 0) wake();
    const SentinelOptions own = options();
    out.text(own.advertise.host).number(own.advertise.port);
    // Each loop adds its answer. The second address is that of the Sentinel.
    const Address& sentinel = own.own_advertise.port != 0 ? own.own_advertise : own.advertise;
    out.text(sentinel.host).number(sentinel.port);
  };
  const auto on_switch = [&subscriptions](Unpacker& in, Packer&) {
    subscriptions.deliver(kSwitchChannel, in.text());
  };
  notices.on(Notice::kProbe, on_probe, &port_.loops);
  notices.on(Notice::kSwitch, on_switch, &port_.subscribed_loops);
  notices.on(Notice::kListed, [this](Unpacker&, Packer&) {
    const std::scoped_lock lock(port_.state.mutex);
    port_.state.was_listed = true;
  });
  notices.on(Notice::kCutOff, [this](Unpacker&, Packer&) { port_.close_clients(); }, &port_.loops);
}

SentinelOptions SentinelMonitor::options() const {
  const std::scoped_lock lock(port_.state.mutex);
  return port_.state.options;
}

void SentinelMonitor::wake() {
  {
    SentinelState& state = port_.state;
    const std::scoped_lock lock(state.mutex);
    state.wanted_until = now() + kMonitoredAfterUse;
    if (std::exchange(state.is_monitoring, true)) return;
    state.master = {};
    state.confirmed = now();
  }
  cluster_.spawn("redis sentinel", [this](Suspend s) { monitor(s); });
}

SentinelView SentinelMonitor::view(Suspend s) {
  constexpr Duration kPoll = Duration::millis(10);  // another loop may be monitoring
  wake();
  const node::NodeView& node = cluster_.service.view();
  const size_t members = node.members().size();
  for (const Time until = cluster_.deadline();; s.sleep_until(now() + kPoll)) {
    SentinelState& state = port_.state;
    const std::scoped_lock lock(state.mutex);
    const Duration age = now() - state.confirmed;
    const bool is_known = state.serving.contains(state.master) && age < kMasterTrusted;
    if (is_known || age >= kRequestTimeout || now() >= until)
      return {state.options.name, node.self(), is_known ? state.master : NodeId(), state.serving,
              members};
  }
}

void SentinelMonitor::notify_replicas(Suspend s, const SentinelView& view) {
  std::vector<NodeId> nodes;
  for (const auto& [node, ports] : view.serving) nodes.push_back(node);
  notices_.ask(s, nodes, make_notice(Notice::kListed).bytes);
}

std::optional<Address> SentinelMonitor::master_of_replica(Suspend s) {
  {
    const std::scoped_lock lock(port_.state.mutex);
    if (!port_.state.was_listed) return std::nullopt;
  }
  const Result<Master> master = read_master(s);
  if (!master || !master->node || master->node == cluster_.service.view().self())
    return std::nullopt;
  return master->address;
}

void SentinelMonitor::monitor(Suspend s) {
  // Clients keep the first list of Sentinels, so it waits for all members.
  const std::vector<NodeId> members = cluster_.service.view().members();
  const std::vector<node::Response> answers = notices_.ask(s, members, probe_notice(false));
  for (size_t i = 0; i < members.size(); ++i) take_probe(members[i], answers[i]);
  for (Period period; continues(period);) {
    const Duration pause = check(s, period);
    s.sleep_until(now() + pause);
  }
}

bool SentinelMonitor::continues(const Period& period) {
  SentinelState& state = port_.state;
  const std::scoped_lock lock(state.mutex);
  state.is_monitoring = !cluster_.service.view().is_closed() &&
                        (now() < state.wanted_until || port_.subscribed_loops != 0 ||
                         (period.was_named && port_.clients > 0));
  return state.is_monitoring;
}

Duration SentinelMonitor::check(Suspend s, Period& period) {
  const Time began = now();
  const Result<Master> master = read_master(s);
  if (!master) {
    on_meta_failure(period);
    return kCheckRetry;
  }
  period.meta_fails_since.reset();
  const NodeId self = cluster_.service.view().self();
  period.was_named |= master->node == self;
  const Master before = std::exchange(period.master, *master);
  if (before.revision != master->revision) period.master_fails_since.reset();
  if (before.node && before.address != master->address) announce(before.address, master->address);

  probe_others(master->node);
  const NodeId gathering = master->gathering_node;
  if (gathering && before.node == gathering && master->node != gathering) {
    period.replaced = gathering;
    period.replaced_until = now() + kReplacedMasterWaits;
  }
  if ((gathering != period.replaced || now() >= period.replaced_until) &&
      promote(s, gathering, *master))
    return {};
  node::Response answer;
  if (master->node) answer = notices_.ask(s, {master->node}, probe_notice(master->node != self))[0];
  const std::optional<Address> address = take_probe(master->node, answer);
  if (address == master->address) {
    period.master_fails_since.reset();
    const std::scoped_lock lock(port_.state.mutex);
    port_.state.master = master->node;
    port_.state.confirmed = began;
    return kCheckInterval;
  }
  if (!answer.ok()) {
    if (!period.master_fails_since) period.master_fails_since = now();
    if (now() - *period.master_fails_since < kMasterDownAfter) return kCheckRetry;
    SOMETIMES(sentinel_replaces_master);
  }
  if (!address && gathering &&
      promote(s, cluster_.service.leader_of(node::kMetaPartition), *master))
    return {};
  // A master that has answered from a new address stays the master.
  const Master next{address ? master->node : self, address.value_or(options().advertise),
                    master->revision};
  return write_master(s, next) ? Duration() : kCheckRetry;
}

void SentinelMonitor::on_meta_failure(Period& period) {
  period.master_fails_since.reset();
  if (!period.meta_fails_since) period.meta_fails_since = now();
  if (now() - *period.meta_fails_since < kCutOffAfter || !std::exchange(period.was_named, false))
    return;
  notices_.send(cluster_.service.view().self(), make_notice(Notice::kCutOff).bytes, kCheckTimeout,
                [](auto&&) {});
}

Result<SentinelMonitor::Master> SentinelMonitor::read_master(Suspend s) {
  node::Request request = master_request();
  request.command.operation = cluster_.next_operation();
  const node::Response response =
      cluster_.router.call(s, std::move(request), now() + kCheckTimeout);
  if (!response.ok()) return fail(response.error);
  uint64_t gathering = 0;
  std::from_chars(response.value.data(), response.value.data() + response.value.size(), gathering);
  Unpacker in(response.body);
  return Master{NodeId(in.number()), unpack_address(in), response.revision, NodeId(gathering)};
}

bool SentinelMonitor::promote(Suspend s, NodeId node, const Master& master) {
  if (!node || node == master.node) return false;
  {
    // A silent node would hold up this check.
    const std::scoped_lock lock(port_.state.mutex);
    if (!port_.state.serving.contains(node)) return false;
  }
  const std::optional<Address> address =
      take_probe(node, notices_.ask(s, {node}, probe_notice(false))[0]);
  return address && write_master(s, {node, *address, master.revision});
}

bool SentinelMonitor::write_master(Suspend s, const Master& master) {
  node::Request request = master_request();
  request.command.body = Packer()
                             .number(master.node.value())
                             .text(master.address.host)
                             .number(master.address.port)
                             .bytes;
  request.command.conditions.if_revision = master.revision;
  return cluster_.call(s, std::move(request)).ok();
}

void SentinelMonitor::announce(const Address& from, const Address& to) {
  {
    // A client that reacts to the message must not get the old master again.
    const std::scoped_lock lock(port_.state.mutex);
    port_.state.master = {};
    port_.state.confirmed = now();
  }
  std::string text = options().name;
  for (const Address* each : {&from, &to})
    text += " " + each->host + " " + std::to_string(each->port);
  notices_.send(cluster_.service.view().self(), make_notice(Notice::kSwitch).text(text).bytes,
                kCheckTimeout, [](auto&&) {});
}

void SentinelMonitor::probe_others(NodeId master) {
  const std::vector<NodeId> members = cluster_.service.view().members();
  for (const NodeId node : members)
    if (node != master)
      notices_.send(node, probe_notice(false), kCheckTimeout,
                    lifetime_.guard([this, node](const node::Response& response) {
                      take_probe(node, response);
                    }));
  const std::scoped_lock lock(port_.state.mutex);
  std::erase_if(port_.state.serving,
                [&](const auto& each) { return std::ranges::count(members, each.first) == 0; });
}

std::optional<Address> SentinelMonitor::take_probe(NodeId node, const node::Response& response) {
  Unpacker in(response.value);
  const std::scoped_lock lock(port_.state.mutex);
  if (response.ok() && !in.is_at_end()) {
    NodePorts& ports = port_.state.serving[node];
    ports.redis = unpack_address(in);
    ports.sentinel = in.is_at_end() ? ports.redis : unpack_address(in);
    return ports.redis;
  }
  port_.state.serving.erase(node);
  return std::nullopt;
}

}  // namespace kahuna::gateway::redis
