#include "kahuna/node/operations/quota_monitor.h"

#include <algorithm>

#include "kahuna/node/operations/usage_walk.h"
#include "runtime/probe.h"

namespace kahuna::node {
namespace {

constexpr Duration kMeasureInterval = Duration::millis(50),
                   kIntervalPerPartition = Duration::millis(3);
constexpr Duration kCountingPause = Duration::millis(10), kMeasureTimeout = Duration::seconds(5);
// Each measurement asks all partitions, so the monitor pauses longer while no quota is near.
constexpr uint64_t kAmpleRoomBytes = uint64_t{256} << 20;
constexpr Duration kAmpleRoomPause = Duration::millis(450);

}  // namespace

std::vector<std::string> QuotaMonitor::prefixes_of(const Quotas& quotas) {
  std::vector<std::string> prefixes;
  for (const Quota& quota : quotas.all)
    if (!quota.is_of_keyspace) prefixes.push_back(quota.name);
  return prefixes;
}

void QuotaMonitor::update() {
  if (const auto setting = settings_.local(kQuotasSetting);
      setting && setting->revision != published_) {
    published_ = setting->revision;
    shared_.publish(decode_quotas(setting->value).value_or(Quotas()));
  }
  if (keyspace_fibers_.live() == 0 && has_keyspaces())
    keyspace_fibers_.spawn("keyspace quotas", [this](Suspend s) { watch_keyspaces(s); });
  if (fibers_.live() > 0 || !has_work()) return;
  fibers_.spawn("quotas", [this](Suspend s) {
    while (has_work()) {
      const bool is_open = service_.view().is_open();
      const auto partitions = static_cast<int64_t>(is_open ? service_.view().map()->size() : 0);
      const Duration pause = is_open && !measure(s)
                                 ? kCountingPause
                                 : std::max(kMeasureInterval, kIntervalPerPartition * partitions);
      s.sleep_until(clock_.now() + pause);
    }
  });
}

bool QuotaMonitor::has_keyspaces() const {
  return meta_.leads() && std::ranges::any_of(shared_.get()->all, &Quota::is_of_keyspace);
}

void QuotaMonitor::watch_keyspaces(Suspend s) {
  constexpr Duration kKeyspaceInterval = Duration::seconds(1);
  while (has_keyspaces()) {
    s.sleep_until(clock_.now() + kKeyspaceInterval);
    const Revision revision = published_;
    const std::shared_ptr<const Quotas> before = shared_.get();
    Quotas after = *before;
    for (Quota& quota : after.all) {
      if (!quota.is_of_keyspace) continue;
      const UsageWalk walk{service_, router_, clock_.now() + kMeasureTimeout};
      if (const auto status = walk.keyspace_status(s, quota.name))
        quota.is_full = static_cast<uint64_t>(status->bytes) >= quota.bytes_max;
    }
    if (after.all == before->all) continue;
    (void)settings_.replace(s, kQuotasSetting, revision, encode(after),
                            clock_.now() + kMeasureTimeout);
  }
}

bool QuotaMonitor::measure(Suspend s) {
  const Revision revision = published_;
  const std::shared_ptr<const Quotas> before = shared_.get();
  const Time deadline = clock_.now() + kMeasureTimeout;
  const auto sizes = UsageWalk{service_, router_, deadline}.try_prefixes(s, prefixes_of(*before));
  if (!sizes) return false;
  Quotas after = *before;
  auto size = sizes->begin();
  bool has_ample_room = true;
  for (Quota& quota : after.all) {
    if (quota.is_of_keyspace) continue;
    const uint64_t bytes = (size++)->bytes;
    quota.is_full = bytes >= quota.bytes_max;
    has_ample_room = has_ample_room && bytes + kAmpleRoomBytes < quota.bytes_max;
  }
  if (after.all == before->all) {
    if (has_ample_room) s.sleep_until(clock_.now() + kAmpleRoomPause);
    return true;
  }
  SOMETIMES(quota_changes_its_mark);
  return settings_.replace(s, kQuotasSetting, revision, encode(after), deadline).has_value();
}

}  // namespace kahuna::node
