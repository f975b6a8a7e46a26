// The reporter sends this node's load reports (report.h) to the leader of meta. Lives on the main loop.
//
//   RPT1 a report holds only changes, so an idle node sends nothing. No report wakes meta's group;
//   RPT2 a full report is sent after a failure, to a new leader, and on request;
//   RPT3 one piece of about kPieceBytes is in flight at a time.
#pragma once

#include "kahuna/node/balancer/load_gauge.h"
#include "kahuna/node/balancer/placing.h"
#include "kahuna/node/balancer/report.h"
#include "runtime/timer.h"

namespace kahuna::node {

class Reporter {
 public:
  static constexpr size_t kPieceBytes = size_t{32} << 10;
  static constexpr Duration kTimeout = Duration::seconds(2);  // of a piece
  static constexpr int64_t kSlowPaces = 600;  // a node with a slow disk takes no leaders so long

  explicit Reporter(const Placing::Parts& parts)
      : parts_(parts), alarm_(*parts.host.clock, [this] { collect(); }) {}

  // No leader: reports pause.
  void report_to(NodeId leader, Term term);
  void report_all();
  // Changes are reported now, and not at the next pace.
  void hurry();
  void on_slow_disk();
  void on_stopping();

 private:
  Condition condition() const;
  void collect();
  void send_piece();
  void finish(bool was_idle);

  const Placing::Parts& parts_;
  NodeId leader_;
  Term term_;
  bool needs_full_report_ = true, is_hurried_ = false, is_stopping_ = false;
  Time slow_until_, collected_at_;
  Condition reported_;
  LoadGauge gauge_{parts_};
  placement::NodeLoad reported_load_;
  // The report under way.
  bool is_reporting_ = false, is_full_report_ = false;
  size_t loops_awaited_ = 0;
  std::vector<Shape> unsent_;
  Alarm alarm_;
};

}  // namespace kahuna::node
