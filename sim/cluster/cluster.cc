#include "sim/cluster/cluster.h"

#include <algorithm>

#include "kahuna/node/api/frontend_api.h"

namespace kahuna::sim {

Cluster::Cluster(World& world, const ClusterOptions& options, WorkloadState& workload)
    : world_(world), options_(options), workload_(workload) {}

Cluster::~Cluster() {
  clones.end_all();
  second.end();
  for (const size_t node : nodes.all()) nodes.crash(node, CrashKind::kProcess);
  clients.close();
}

void Cluster::start() {
  for (const size_t node : nodes.all()) nodes.restart(node);
  crashes.disturb_founding();
  growth.start();
  clients.start(nodes.addresses());
  for (size_t node = members.founders(); node < nodes.size() - options_.vacancies; ++node) {
    members.comes_next(node, Coming::kAsks);
    members.add_member(node);
  }
}

void Cluster::calm_down() {
  run.calm_down();
  clones.end_all();
  second.end();
  members.calm_down();
}

bool Cluster::prepare_start(size_t node) {
  second.before_start(node);
  disks.reinstall_if_due(node);
  if (!members.may_start(node)) return false;
  members.move_at_restart(node);
  return true;
}

void Cluster::before_start(size_t node) {
  observers.before_start(node);
  upgrades.choose_program(node, members[node].joins);
}

std::unique_ptr<node::Node> Cluster::start_node(size_t node, Host& host) {
  crashes.crash_while_flushing(node);
  node::Options options = node_options(node);
  options.open_door = [this, node, open = std::move(options.open_door)](
                          Host& its, Fibers& fibers, node::FrontendApi& service) {
    observers.on_open(node, service.view());
    return open(its, fibers, service);
  };
  return node::Node::start(
      host, std::move(options), [this, node](Error error) { on_fatal(node, error); },
      restored_.empty() ? observers.of(node) : nullptr);
}

// A garbled write beside a node that never returns would be a second failure.
bool Cluster::may_garble() const {
  return options_.garbles_pages && !run.is_calm() && !disks.has_lost_a_node() &&
         !disks.is_damaged() &&
         std::ranges::none_of(nodes.all(), [this](size_t node) { return nodes[node].frozen; }) &&
         (!members.changed() || inspector.members_settled());
}

void Cluster::after_crash(size_t node, uint64_t boot) {
  observers.after_crash(node);
  disks.after_crash(node, boot);
}

void Cluster::on_fatal(size_t node, const Error& error) {
  nodes.halt(node, error);
  world_.call_soon([this, node, start = nodes[node].starts, error] {
    if (!nodes.still_runs(node, start)) return;
    if (!growth.explains(error)) disks.check_fatal(node, error);
    if (error.code == ErrorCode::kRemoved) members.on_removed(node);
    nodes.crash(node, CrashKind::kProcess);
    nodes.restart_later(node);
  });
}

node::Options Cluster::clone_options(size_t node, SimSyncFileSystem* files) {
  node::Options options = node_options(node);
  options.open_engine = engine_on(files, {});
  return options;
}

bool Cluster::refound(const std::vector<size_t>& founders, const std::function<bool()>& write) {
  for (const size_t node : nodes.all()) {
    nodes.crash(node, CrashKind::kProcess);
    nodes.set_frozen(node, true);
  }
  upgrades.upgrade();  // the current program has written the directories
  restored_.clear();
  for (const size_t node : founders) {
    nodes.empty_directory(node);
    restored_.push_back({nodes[node].name, nodes[node].address});
    nodes.set_frozen(node, false);
    disks.on_restored(node);
  }
  if (!write()) return false;
  for (const size_t node : founders) nodes.restart(node);
  return true;
}

node::OpenEngine Cluster::engine_of(size_t node) {
  nodes.open_files(node);
  return node_options(node).open_engine;
}

}  // namespace kahuna::sim
