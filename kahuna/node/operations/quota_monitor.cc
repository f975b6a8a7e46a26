#include "kahuna/node/operations/quota_monitor.h"

#include <algorithm>

#include "kahuna/node/operations/usage_walk.h"
#include "kahuna/partition/state/eviction.h"
#include "kahuna/txn/timeline.h"
#include "runtime/probe.h"

namespace kahuna::node {
namespace {

constexpr Duration kMeasureInterval = Duration::millis(50),
                   kIntervalPerPartition = Duration::millis(3);
constexpr Duration kCountingPause = Duration::millis(10), kMeasureTimeout = Duration::seconds(5);
// Each measurement asks all partitions, so the monitor pauses longer while no quota is near.
constexpr uint64_t kAmpleRoomBytes = uint64_t{256} << 20;
constexpr Duration kAmpleRoomPause = Duration::millis(450);
constexpr Duration kEvictingPause = Duration::millis(1), kEvictionTimeout = Duration::seconds(2);
constexpr Duration kFiguresInterval = Duration::seconds(1);
// An offer is valid for so much log time, so a late command takes no key of a former cache.
constexpr uint64_t kOfferValidMs = 5'000;

// The pages have counted all keys.
void set_used_bytes(Quotas& quotas, const std::vector<partition::UsagePage>& pages) {
  size_t row = 0;
  for (Quota& quota : quotas.all) {
    if (quota.is_of_keyspace) continue;
    quota.used_bytes = 0;
    for (const partition::UsagePage& page : pages) quota.used_bytes += page.rows[row].bytes;
    if (!quota.evicts()) quota.is_full = quota.used_bytes >= quota.limit();
    ++row;
  }
}

// QTA5. The pages have counted all keys.
void mark_large_histories(Quotas& quotas, const std::vector<partition::UsagePage>& pages,
                          uint64_t room_bytes) {
  constexpr uint64_t kShortRetentionMs = 60'000, kHistoryBytesMin = uint64_t{4} << 20;
  size_t row = 0;
  for (Quota& quota : quotas.all) {
    if (quota.is_of_keyspace) continue;
    uint64_t bytes = 0;
    for (const partition::UsagePage& page : pages) bytes += page.rows[row].history_bytes;
    ++row;
    const uint64_t retention_ms = quota.retention_rule().retention_ms;
    if (retention_ms > 0 && retention_ms <= kShortRetentionMs && !quota.is_full &&
        bytes > std::max(room_bytes / 2, kHistoryBytesMin))
      quota.is_behind = true;
  }
}

bool has_ample_room(const Quota& quota) {
  return quota.is_of_keyspace || quota.used_bytes + kAmpleRoomBytes < quota.limit();
}

}  // namespace

bool QuotaMonitor::has_work() const {
  return meta_.leads() && !std::ranges::all_of(shared_.get()->all, &Quota::is_of_keyspace);
}

void QuotaMonitor::update() {
  if (const auto setting = settings_.local(kQuotasSetting);
      setting && setting->revision != published_) {
    published_ = setting->revision;
    shared_.publish(decode_quotas(setting->value).value_or(Quotas()));
    std::erase_if(evicted_keys_,
                  [this](const auto& each) { return !shared_.get()->of_prefix(each.first); });
  }
  if (keyspace_fibers_.live() == 0 && has_keyspaces())
    keyspace_fibers_.spawn("keyspace quotas", [this](Suspend s) { watch_keyspaces(s); });
  if (fibers_.live() > 0 || !has_work()) return;
  fibers_.spawn("quotas", [this](Suspend s) {
    while (has_work()) {
      const Duration pause = service_.view().is_open() ? measure(s) : kMeasureInterval;
      s.sleep_until(clock_.now() + pause);
    }
    planner_ = {};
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

Duration QuotaMonitor::measure(Suspend s) {
  const NodeView& view = service_.view();
  const Revision revision = published_;
  const std::shared_ptr<const Quotas> before = shared_.get();
  const size_t partitions = view.map()->size();
  // The timeline stands still while nobody writes.
  const auto now_ms = std::max<int64_t>(static_cast<int64_t>(txn::millis_of(view.marks().version)),
                                        view.agreed_clock().wall().nanos() / 1'000'000);
  PrefixPoll::Answers answers =
      poll_.run(s, planner_.next_query(*before, partitions, static_cast<uint64_t>(now_ms)));
  if (published_ != revision || !meta_.leads()) return kCountingPause;

  Quotas after = *before;
  for (Quota& quota : after.all) quota.is_behind = false;
  if (answers.is_complete) set_used_bytes(after, answers.pages);
  EvictionPlanner::Plan plan = planner_.plan(after, answers.pages, answers.is_complete);
  const std::optional<uint64_t> room = scarce_room_();
  if (room && answers.is_complete) mark_large_histories(after, answers.pages, *room);
  const bool is_relaxed =
      answers.is_complete && !room && std::ranges::all_of(after.all, has_ample_room);
  evict(s, after, plan, answers);
  record(s, revision, *before, std::move(after));

  if (plan.needs_more && !plan.victims.empty()) return kEvictingPause;
  if (plan.needs_more || answers.is_counting) return kCountingPause;
  return std::max(kMeasureInterval, kIntervalPerPartition * static_cast<int64_t>(partitions)) +
         (is_relaxed ? kAmpleRoomPause : Duration());
}

void QuotaMonitor::evict(Suspend s, const Quotas& quotas, EvictionPlanner::Plan& plan,
                         PrefixPoll::Answers& answers) {
  std::vector<Request> requests;
  const auto add = [&](size_t index, std::vector<partition::Victim> victims) {
    partition::UsagePage& page = answers.pages[index];
    const partition::Eviction eviction{std::move(victims),
                                       LogTime(page.log_time.value() + kOfferValidMs),
                                       std::exchange(page.reads, {})};
    requests.push_back({.command = {.kind = partition::kEvict, .body = encode(eviction)},
                        .partition = answers.partitions[index],
                        .own = true,
                        .regroups = true});
  };
  for (auto& [place, victims] : plan.victims) add(place.second, std::move(victims));
  for (size_t i = 0; i < answers.pages.size(); ++i)
    if (!answers.pages[i].reads.empty()) add(i, {});
  const auto responses = router_.call_all(s, std::move(requests), clock_.now() + kEvictionTimeout);
  auto next = responses.begin();
  for (const auto& [place, victims] : plan.victims) {
    const Response& response = *next++;
    const Quota& quota = quotas.all[place.first];
    if (!response.ok() || !shared_.get()->of_prefix(quota.name)) continue;
    uint64_t& total = evicted_keys_[quota.name];
    total = std::max(total, quota.evicted_keys) + static_cast<uint64_t>(response.revision.value());
  }
}

void QuotaMonitor::record(Suspend s, Revision revision, const Quotas& before, Quotas after) {
  for (Quota& quota : after.all)
    if (const auto found = evicted_keys_.find(quota.name);
        found != evicted_keys_.end() && !quota.is_of_keyspace)
      quota.evicted_keys = std::max(quota.evicted_keys, found->second);
  const auto marks = [](const Quota& each) { return std::pair(each.is_full, each.is_behind); };
  if (std::ranges::equal(before.all, after.all, {}, marks, marks)) {
    if (clock_.now() < next_figures_ || before.all == after.all) return;
  } else {
    SOMETIMES(quota_changes_its_mark);
  }
  (void)settings_.replace(s, kQuotasWithPoliciesSetting, revision, encode(after),
                          clock_.now() + kMeasureTimeout);
  next_figures_ = clock_.now() + kFiguresInterval;
}

}  // namespace kahuna::node
