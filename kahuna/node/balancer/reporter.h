// Tells the leader of meta about the partitions that this node leads.
//
//   R1 a report holds only changes, so an idle node sends nothing. No report wakes meta's group;
//   R2 all is reported again after a failure, to a new leader, and on request;
//   R3 one piece of about kPieceBytes is on its way at a time.
//
// Lives on the home loop.
#pragma once

#include "kahuna/node/balancer/placing.h"
#include "kahuna/node/balancer/report.h"
#include "runtime/timer.h"

namespace kahuna::node {

class Reporter {
 public:
  static constexpr size_t kPieceBytes = size_t{32} << 10;
  static constexpr Duration kPatience = Duration::seconds(2);  // with a piece
  static constexpr int64_t kSlowPaces = 600;  // a slow disk repels leaders for so long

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
  void rest(bool was_idle);

  const Placing::Parts& parts_;
  NodeId leader_;
  Term term_;
  bool owes_all_ = true, is_hurried_ = false, is_stopping_ = false;
  Time slow_until_, collected_at_;
  Condition told_;
  // The report under way.
  bool is_reporting_ = false, is_of_all_ = false;
  size_t loops_awaited_ = 0;
  std::vector<Shape> unsent_;
  Alarm alarm_;
};

}  // namespace kahuna::node
