#include "kahuna/node/balancer/load_gauge.h"

#include <algorithm>

#include "runtime/probe.h"

namespace kahuna::node {

void LoadGauge::sample() {
  const placement::Policy& policy = parts_.options.placement;
  if (!policy.balances) return;
  // Long enough for the placer to spread the leaders.
  constexpr int64_t kSeemsBusyPaces = 25;
  if (FAULT_POINT(node_seems_busy))
    seems_busy_until_ = parts_.host.clock->now() + policy.pace * kSeemsBusyPaces;
  loops_.resize(parts_.shards.loops());
  for (size_t loop = 0; loop < loops_.size(); ++loop) {
    auto on_sample = lifetime_.guard([this, loop](const Sample& its) { take(loops_[loop], its); });
    parts_.shards.on_loop(loop,
                          [thread_time = parts_.options.thread_time, on_sample](Shard& shard) {
                            const EphemeralStores& stores = shard.groups()->ephemeral();
                            const Sample its{thread_time != nullptr ? thread_time() : Duration(),
                                             stores.bytes(), stores.share_bytes()};
                            shard.answer([answer = on_sample, its]() mutable { answer(its); });
                          });
  }
}

void LoadGauge::take(Loop& loop, const Sample& sample) const {
  loop.last = sample;
  const Time now = parts_.host.clock->now();
  if (loop.began) {
    const Duration interval = now - *loop.began;
    // Hurried reports come too close together for a measurement.
    if (interval < parts_.options.placement.pace / 2) return;
    const Duration used = std::min(sample.thread_time - loop.thread_time_then, interval);
    loop.busy_percent = static_cast<uint32_t>(used.micros() * 100 / interval.micros());
  }
  loop.began = now;
  loop.thread_time_then = sample.thread_time;
}

placement::NodeLoad LoadGauge::load() const {
  placement::NodeLoad load;
  for (const Loop& each : loops_) {
    load.busy_percent = std::max(load.busy_percent, each.busy_percent);
    load.ephemeral_bytes += each.last.ephemeral_bytes;
    load.ephemeral_bytes_max += each.last.ephemeral_share_bytes;
  }
  if (load.busy_percent < kIdlePercent) load.busy_percent = 0;
  if (parts_.host.clock->now() < seems_busy_until_) load.busy_percent = 100;
  return load;
}

bool LoadGauge::differs_from(const placement::NodeLoad& reported) const {
  const placement::NodeLoad now = load();
  const auto [less, more] = std::minmax(now.busy_percent, reported.busy_percent);
  // The placer adds the loads of all members, so idle ones must not leave a remainder.
  const bool fell_idle = now.busy_percent == 0 && more > 0;
  return fell_idle || more - less >= kStepPercent ||
         now.ephemeral_bytes != reported.ephemeral_bytes;
}

}  // namespace kahuna::node
