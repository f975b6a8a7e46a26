#include "kahuna/node/clock/prefix_horizons.h"

#include <algorithm>
#include <utility>

#include "kahuna/node/api/hold_owner.h"
#include "kahuna/node/api/timeline_record.h"
#include "kahuna/node/clock/horizon.h"
#include "kahuna/txn/timeline.h"
#include "runtime/probe.h"

namespace kahuna::node {
namespace {

constexpr Duration kPrefixStep = Duration::millis(500);
// Less is not worth the timestamps of an idle cluster.
constexpr uint64_t kAwaitedBytesMin = uint64_t{1} << 20U;
constexpr size_t kReplacedStepsMax = 256;

}  // namespace

void PrefixHorizons::update(std::shared_ptr<const Quotas> quotas) {
  if (!engine_ || !meta_.state()) return;
  if (std::exchange(quotas_, quotas) != quotas) publish_rules();
  if (!timer_.is_pending()) timer_.start_after(kPrefixStep, [this] { step(); });
}

void PrefixHorizons::publish_rules() {
  std::vector<partition::RetentionRule> all;
  for (const Quota& quota : quotas_->all)
    if (!quota.is_of_keyspace) all.push_back(quota.retention_rule());
  const auto before = shared_.get();
  const auto rules = std::make_shared<partition::RetentionRules>(before->usual(), std::move(all));
  if (rules->all() == before->all()) return;
  shared_.publish(rules);
  replaced_.assign(rules->all().size(), {});
  // After the start, a new rule also frees the history so far, whose size nobody has counted.
  for (size_t i = 0; i < replaced_.size() && now_; ++i) {
    if (std::ranges::count(before->all(), rules->all()[i]) > 0) continue;
    const Quota& quota = *quotas_->of_prefix(rules->all()[i].prefix);
    const bool is_chosen = quota.retention_ms.value_or(0) + quota.revisions.value_or(0) > 0;
    const uint64_t bytes = is_chosen ? UINT64_MAX : quota.used_bytes * rules->usual().revisions;
    replaced_[i].push_back({std::min(bytes, engine_->stored_bytes()), highest_version_()});
  }
  engine_->keep_less(nullptr, 0);
}

std::optional<Timestamp> PrefixHorizons::read_time() {
  if (!meta_.state()) return std::nullopt;
  const auto window = meta_.read(kTimelineKey);
  const auto holds = window ? meta_.state()->reserved(kHoldPrefix) : fail(window.error());
  if (!holds || !*window) return std::nullopt;
  lowest_held_ = kLatest;
  for (const partition::ScanItem& hold : *holds)
    lowest_held_ = std::min(lowest_held_, HoldRecord::decode(hold.record.value).at);
  shared_.lowest_held = lowest_held_.value();
  const uint64_t end_ms = txn::millis_of(read_timestamp((*window)->value));
  return txn::timestamp_of(end_ms - std::min(end_ms, txn::Timeline::kWindowMillis));
}

void PrefixHorizons::step() {
  const std::optional<Timestamp> now = read_time();
  const auto rules = shared_.get();
  if (now) now_ = *now;
  if (rules->all().empty()) return;
  timer_.start_after(kPrefixStep, [this] { step(); });
  if (!now) return;

  const uint64_t present_ms = txn::millis_of(std::min(now_, lowest_held_));
  uint64_t freed = 0, awaited = 0;
  for (size_t i = 0; i < replaced_.size(); ++i) {
    std::deque<engine::Garbage>& steps = replaced_[i];
    if (const uint64_t bytes = rules->take_garbage(i); bytes > 0) {
      if (steps.size() < kReplacedStepsMax) steps.emplace_back();
      steps.back().add({bytes, std::max(now_, highest_version_())});
    }
    const uint64_t retention_ms = rules->all()[i].retention_ms;
    while (!steps.empty() && txn::millis_of(steps.front().version) + retention_ms < present_ms) {
      freed += steps.front().bytes;
      steps.pop_front();
    }
    for (const engine::Garbage& each : steps)
      if (each.version < lowest_held_) awaited += each.bytes;
  }
  if (freed > 0) SOMETIMES(retention_of_a_prefix_ends);
  engine_->keep_less(partition::shorter_retention(rules, std::min(now_, lowest_held_)), freed);
  if (awaited >= kAwaitedBytesMin) request_timestamp_(clock_.now() + kPrefixStep);
}

}  // namespace kahuna::node
