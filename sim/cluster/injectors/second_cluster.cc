#include "sim/cluster/injectors/second_cluster.h"

#include "runtime/probe.h"

namespace kahuna::sim {

bool SecondCluster::inject(RandomStream& dice, std::string& text) {
  // Clients give up after another cluster has answered for 5 seconds.
  constexpr Duration kLength = Duration::seconds(3);
  if (machine_ || members_.count() < 3 || !members_.have_all_founders_served()) return false;
  size_t node = dice.below(members_.founders());
  for (size_t other = 0; other < members_.founders(); ++other)
    if (!nodes_.up(other)) node = other;
  if (members_[node].joins || members_[node].leaving || members_[node].vacant ||
      members_.has_moved() || (nodes_.up(node) && !dice.chance(1, 8)))
    return false;
  const Kind at_its_address = dice.chance(1, 5) ? Kind::kExpectedId : Kind::kLostVolume;
  begin(node, nodes_.up(node) ? Kind::kSeparate : at_its_address);
  world_.call_at(world_.now() + kLength, [this] { end(); });
  text = nodes_[node].name + ", on an empty disk";
  return true;
}

void SecondCluster::begin(size_t node, Kind kind) {
  CHECK(!machine_);
  SOMETIMES(sim_second_cluster_begins);
  machine_ = world_.add_node("second", {.client = true, .spared = true});
  original_ = node;
  kind_ = kind;
  is_active_ = true;
  swap_hosts();
  start();
}

void SecondCluster::end() {
  if (!std::exchange(is_active_, false)) return;
  crash();
  swap_hosts();
}

void SecondCluster::swap_hosts() {
  if (kind_ != Kind::kSeparate)
    world_.network().swap_hosts(machine_->index, nodes_.handle(original_).index);
}

node::Options SecondCluster::options() {
  node::Options o = options_of_(original_, files_.get());
  if (kind_ == Kind::kSeparate) o.listen = {world_.name(*machine_), Nodes::kPort};
  o.founders = {{o.name, o.listen}};
  for (const size_t other : nodes_.all())
    if (kind_ == Kind::kSeparate && has_founded_ && other != original_ && other < raft::kVotersMax)
      o.founders.push_back({nodes_[other].name, nodes_[other].address});
  o.joins = o.founder_entry_outdated = false;
  o.cluster = ClusterId(kind_ == Kind::kExpectedId ? 1 : 0);
  o.limits.level_max = o.limits.founding_level = kCurrentSemanticLevel;
  o.sessions_max = 0;
  o.fronts.clear();
  o.on_damage = o.on_ephemeral_loss = nullptr;
  o.take_backup = nullptr;
  return o;
}

void SecondCluster::start() {
  Host& host = world_.start(*machine_);
  files_ = std::make_unique<SimSyncFileSystem>(world_, *machine_);
  may_serve_ = refusals_ == 0 && kind_ != Kind::kExpectedId;
  const auto on_fatal = [this](const Error& error) {
    if (error.code == ErrorCode::kWrongCluster) ++refusals_;
    world_.halt(*machine_);
    restart_later();
  };
  world_.in_turn(*machine_, [&] { node_ = node::Node::start(host, options(), on_fatal, this); });
}

void SecondCluster::restart_later() {
  world_.call_at(world_.now() + Duration::millis(300), [this] {
    if (!is_active_) return;
    crash();
    start();
  });
}

void SecondCluster::crash() {
  world_.crash(*machine_, CrashKind::kProcess, [this] { node_.reset(); });
  files_.reset();
}

void SecondCluster::on_step(const raft::Replica& /*replica*/) {
  if (!may_serve_) run_.report("clone", "a second cluster runs as " + nodes_[original_].name);
  if (!std::exchange(has_founded_, true) && kind_ == Kind::kSeparate) restart_later();
}

}  // namespace kahuna::sim
