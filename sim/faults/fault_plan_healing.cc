// How faults end: each by itself, early in a storm, or all for the second phase.
#include <algorithm>

#include "sim/faults/fault_plan.h"

namespace kahuna::sim {

void FaultPlan::end_after(Duration length, Callback<void()> task) {
  const uint64_t id = next_id_++;
  endings_[id] = std::move(task);
  later(world_.now() + length, [this, id] {
    if (auto ending = endings_.extract(id)) ending.mapped()();
  });
}

void FaultPlan::thin_out() {
  for (Timeline& line : timelines_)
    line.slowdown = std::min<int64_t>(line.slowdown * 5 / 4, 100'000);
}

void FaultPlan::ease() {
  for (auto& [id, end] : std::exchange(endings_, {})) end();
  for (int i = 0; i < 3; ++i) thin_out();
  if (points_) points_->halve_rate();
  NetworkProfile& net = world_.network().profile();
  for (PerMillion* rate :
       {&net.random_reset, &net.short_write, &net.tail, &net.frames.drop, &net.frames.delay})
    *rate /= 2;
  for (size_t node = 0; node < target_.nodes(); ++node) {
    end_disk_delays(node);
    DiskProfile& disk = world_.disk(target_.handle(node)).profile();
    disk.read_error /= 2;
    disk.write_error /= 2;
  }
}

void FaultPlan::end_disk_delays(size_t node) {
  SimDisk& disk = world_.disk(target_.handle(node));
  disk.slow_until(TrueTime(), 1);
  disk.throttle_until(TrueTime(), Duration());
  disk.stall_until(TrueTime());
}

void FaultPlan::heal_device(size_t node) {
  thaw(node);
  world_.clock(target_.handle(node)).thaw_wall();
  SimDisk& disk = world_.disk(target_.handle(node));
  end_disk_delays(node);
  disk.set_full(false);
  disk.fill(false);
  disk.forgive_next_sync();
  disk.misdirect_none();
  disk.profile().read_error = disk.profile().write_error = disk.profile().sync_error = 0;
}

void FaultPlan::begin_liveness(const std::vector<size_t>& core, bool keeps_cut) {
  frozen_ = true;
  is_restarting_ = false;
  for (Timeline& line : timelines_) world_.cancel(std::exchange(line.event, 0));
  for (auto& [id, event] : pending_) world_.cancel(event);
  pending_.clear();
  endings_.clear();
  if (points_) points_->disable();
  std::set<uint32_t> whole;  // machines with nothing between them
  for (const size_t node : core) whole.insert(target_.handle(node).index);
  std::set<uint32_t> servers;
  for (size_t node = 0; node < target_.nodes(); ++node) servers.insert(target_.handle(node).index);
  for (uint32_t i = 0; i < world_.nodes(); ++i)
    if (!servers.contains(i)) whole.insert(i);
  for (auto& [id, links] : blocks_) {
    if (keeps_cut && id == cut_link_) continue;
    std::erase_if(links, [&](const auto& link) {
      if (!whole.contains(link.first) || !whole.contains(link.second)) return false;
      world_.unblock({link.first}, {link.second});
      return true;
    });
  }
  NetworkProfile& net = world_.network().profile();
  net.random_reset = 0;
  net.short_write = 0;  // each one stalls its writer for a link's latency
  net.frames = {};
  net.tail = std::min<PerMillion>(net.tail, 500);
  for (const uint32_t from : whole)
    for (const uint32_t to : whole) world_.network().set_slowness(from, to, 1);
  for (const size_t node : core) {
    heal_device(node);
    const NodeHandle handle = target_.handle(node);
    if (world_.paused(handle)) world_.resume(handle);
    down_.erase(node);
    if (!target_.up(node)) target_.restart(node);
  }
}

}  // namespace kahuna::sim
