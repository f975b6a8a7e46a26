// Issues the cluster's timestamps, on the node that leads meta (txn/timeline.h).
//
//   C1 a question is answered after leadership was confirmed, by a read of meta that began after the
//      question had come;
//   C2 that read shows the end of the window on record. When another leader has written it, this node
//      begins above that end, and writes a window of its own before it issues anything;
//   C3 before a hand-over, the recorded end moves back to the last timestamp issued. During the
//      hand-over, a window holds only the questions that wait. So the successor begins with no lead.
//
// Lives on the home loop.
#pragma once

#include <functional>
#include <optional>
#include <string_view>
#include <vector>

#include "kahuna/node/api/meta.h"
#include "kahuna/node/api/operation_ids.h"
#include "kahuna/node/api/timeline_record.h"
#include "kahuna/txn/timeline.h"
#include "runtime/host.h"

namespace kahuna::node {

class Oracle {
 public:
  static constexpr size_t kReadsMax = 4;
  using Done = Callback<void(Result<Timestamp>)>;
  // The node's idea of the time of day.
  using Wall = std::function<WallTime()>;

  // All outlive it.
  Oracle(Host& host, Partitions& partitions, Meta& meta, Wall wall,
         std::function<bool()> is_handing_over)
      : host_(host),
        partitions_(partitions),
        meta_(meta),
        wall_(std::move(wall)),
        is_handing_over_(std::move(is_handing_over)),
        ids_(host, "timeline") {}

  // A timestamp above `above`. kNotLeader, and what else may end a read or write of meta.
  void issue(Timestamp above, Done done);
  // C3. Returns the write that records the new end, if one is needed. The caller leads meta, has
  // applied all entries of earlier terms, and proposes the write at once or never.
  std::optional<partition::Command> close_window();

 private:
  struct Question {
    Timestamp above;
    Done done;
  };
  void read();
  void on_read(const Result<ReadAnswer>& found, std::vector<Question>& asked);
  void take_confirmed(std::vector<Question>& asked);
  void answer(WallTime wall);
  partition::Command window_command(Timestamp end);
  void record_window(WallTime wall);
  // `wall`: the time of day for which a short window was made; none for a full window.
  void on_recorded(Timestamp end, std::optional<WallTime> wall,
                   const Result<partition::Reply>& reply);
  static void fail_all(std::vector<Question>& questions, const Error& error);

  Host& host_;
  Partitions& partitions_;
  Meta& meta_;
  const Wall wall_;
  const std::function<bool()> is_handing_over_;
  txn::Timeline timeline_;
  Revision revision_;  // of the record that the timeline goes by; -1: none
  OperationIds ids_;
  std::vector<Question> waiting_;    // for the next read
  std::vector<Question> confirmed_;  // for the window
  size_t reading_ = 0;               // reads under way
  bool recording_ = false;
  bool is_recording_void_ = false;  // close_window() has replaced the window that is being recorded
};

}  // namespace kahuna::node
