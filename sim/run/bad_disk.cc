#include "sim/run/bad_disk.h"

#include <algorithm>
#include <array>

#include "sim/workloads/authority.h"

namespace kahuna::sim {

BadDisk::BadDisk(World& world, Cluster& cluster, size_t node, bool may_hang_store)
    : world_(world),
      cluster_(cluster),
      node_(node),
      kind_(static_cast<Kind>(world.random("bad-disk-kind").below(may_hang_store ? 4 : 3))) {
  set(true);
}

BadDisk::~BadDisk() {
  world_.in_turn(cluster_.clients.checker_handle(), [this] {
    watch_.reset();
    client_.reset();
  });
  set(false);
  // The hung operations would never end.
  if (kind_ < Kind::kHung || world_.stopped() || !cluster_.nodes.up(node_)) return;
  cluster_.nodes.crash(node_, CrashKind::kProcess);
  cluster_.nodes.restart(node_);
}

void BadDisk::set(bool is_bad) {
  SimDisk& disk = world_.disk(cluster_.nodes.handle(node_));
  const TrueTime until = is_bad ? world_.now() + Duration::seconds(86'400) : TrueTime();
  switch (kind_) {
    case Kind::kFilledOnce: return disk.fill(is_bad);
    case Kind::kKeptFull: return disk.set_full(is_bad);
    case Kind::kHung: return disk.stall_until(until);
    case Kind::kHungStore: return disk.stall_workers_until(until);
  }
}

std::string BadDisk::describe() const {
  constexpr std::array kTexts{" is full", " stays full", " hangs", " hangs beneath the store"};
  return "the disk of " + cluster_.nodes[node_].name + kTexts[static_cast<size_t>(kind_)];
}

bool BadDisk::has_given_way() const {
  return kind_ >= Kind::kHung ||
         std::ranges::none_of(cluster_.observers.lineage().living(), [this](PartitionId id) {
           const raft::Replica* replica = cluster_.nodes.replica(node_, id);
           return replica && replica->role() == raft::Role::kLeader;
         });
}

void BadDisk::watch(const WorkloadState& workload, const std::string& key) {
  client::Options options{.endpoints = {cluster_.nodes[node_].address},
                          .timeout = Duration::seconds(60),
                          .entity = world_.random("bad-disk-client").next()};
  if (workload.authority) options.tls = workload.authority->context({.name = "root"});
  world_.in_turn(cluster_.clients.checker_handle(), [&] {
    client_ = client::Client::create(world_.host(cluster_.clients.checker_handle()), options);
    watch_ = std::make_unique<client::Watch>(
        *client_, key, client::WatchOptions(),
        [this](const std::vector<client::Event>& events, const std::string&) {
          has_watch_begun_ = true;
          has_event_ |= !events.empty();
        },
        [this](const Error& error) { has_event_ |= error.code == ErrorCode::kTooOld; });
  });
}

}  // namespace kahuna::sim
