#include "kahuna/node/balancer/reporter.h"

#include "runtime/probe.h"

namespace kahuna::node {

void Reporter::report_to(NodeId leader, Term term) {
  if (leader == leader_ && term == term_) return;
  leader_ = leader;
  term_ = term;
  report_all();
}

void Reporter::report_all() {
  needs_full_report_ = true;
  hurry();
}

void Reporter::hurry() {
  is_hurried_ = true;
  // A collection visits every replica, and thousands may be elected in a row.
  const Duration pause =
      Duration::millis(1) + Duration::micros(20) * int64_t(parts_.map.map().size());
  if (leader_) alarm_.by(collected_at_ + pause);
}

void Reporter::on_slow_disk() {
  slow_until_ = parts_.host.clock->now() + parts_.options.placement.pace * kSlowPaces;
  hurry();
}

void Reporter::on_stopping() {
  is_stopping_ = true;
  hurry();
}

Condition Reporter::condition() const {
  return {.zone = parts_.options.zone,
          .takes_replicas =
              !is_stopping_ && parts_.shards.disk_health(parts_.identity->node()).rank() == 0,
          .takes_leaders = parts_.host.clock->now() >= slow_until_};
}

void Reporter::collect() {
  if (!leader_ || std::exchange(is_reporting_, true)) return;
  is_hurried_ = false;
  is_full_report_ = std::exchange(needs_full_report_, false);
  collected_at_ = parts_.host.clock->now();
  loops_awaited_ = parts_.shards.loops();
  gauge_.sample();
  parts_.shards.collect_shapes(is_full_report_, alarm_.guard([this](std::vector<Shape> shapes) {
    std::ranges::move(shapes, std::back_inserter(unsent_));
    if (--loops_awaited_ > 0) return;
    if (unsent_.empty() && !is_full_report_ && reported_ == condition() &&
        !gauge_.differs_from(reported_load_))
      return finish(/*was_idle=*/true);
    send_piece();
  }));
}

void Reporter::send_piece() {
  if (needs_full_report_) return finish(/*was_idle=*/false);  // the leader may have changed
  reported_ = condition();
  reported_load_ = gauge_.load();
  Report report{.node = parts_.identity->node(), .condition = reported_, .load = reported_load_};
  constexpr size_t kShapeBytes = 200;
  for (size_t bytes = 0; bytes < kPieceBytes && !unsent_.empty(); unsent_.pop_back()) {
    const partition::Descriptor& range =
        report.shapes.emplace_back(std::move(unsent_.back())).descriptor;
    bytes += kShapeBytes + range.start.size() + range.end.size();
  }
  report.completes = is_full_report_ && unsent_.empty();
  Request request{.command = {.kind = kReportRequest, .body = encode_report(report)},
                  .timeout = kTimeout,
                  .forwarded = true};
  auto sent = alarm_.guard([this](const Response& response) {
    if (!response.ok()) {
      SOMETIMES(report_is_lost);
      needs_full_report_ = true;
    }
    unsent_.empty() ? finish(/*was_idle=*/false) : send_piece();
  });
  if (leader_ == report.node) return parts_.service.ask(std::move(request), std::move(sent));
  parts_.service.send_via(leader_, std::move(request), std::move(sent));
}

void Reporter::finish(bool was_idle) {
  unsent_ = {};
  is_reporting_ = false;
  if (is_hurried_) return hurry();
  // An idle node visits about a thousand partitions a pace.
  const auto paces = int64_t(was_idle ? 1 + parts_.map.map().size() / 1024 : 1);
  alarm_.within(parts_.options.placement.pace * paces);
}

}  // namespace kahuna::node
