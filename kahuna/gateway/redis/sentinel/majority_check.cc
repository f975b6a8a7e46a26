#include "kahuna/gateway/redis/sentinel/majority_check.h"

#include "kahuna/node/loops/status.h"
#include "runtime/probe.h"

namespace kahuna::gateway::redis {
namespace {

constexpr Duration kMajorityInterval = Duration::seconds(1), kCutOffMin = Duration::seconds(3);

}  // namespace

MajorityCheck::MajorityCheck(Cluster& cluster, Notices& notices, std::atomic<bool>& is_cut_off)
    : cluster_(cluster), notices_(notices), is_cut_off_(is_cut_off) {
  if (cluster_.service.view().loop() == 0) check_later();
}

void MajorityCheck::check_later() {
  timer_.start_after(kMajorityInterval, [this] {
    const node::NodeView& view = cluster_.service.view();
    if (view.is_closed()) return;
    if (!view.is_open()) return check_later();
    cluster_.service.collect_status(lifetime_.guard([this](const node::NodeStatus& status) {
      on_status(status.health.reaches_majority);
      check_later();
    }));
  });
}

void MajorityCheck::on_status(bool reaches_majority) {
  const Time now = cluster_.host.clock->now();
  lost_at_ = reaches_majority ? std::nullopt : std::optional(lost_at_.value_or(now));
  const bool is_cut_off = lost_at_ && now - *lost_at_ >= std::max(kCutOffMin, cluster_.timeout());
  if (is_cut_off_.exchange(is_cut_off) == is_cut_off) return;
  SOMETIMES(redis_node_is_cut_off);
  notices_.send(cluster_.service.view().self(),
                make_notice(is_cut_off ? Notice::kCutOff : Notice::kMajorityIsBack).bytes,
                kRequestTimeout, [](auto&&) {});
}

}  // namespace kahuna::gateway::redis
