// Decides whether the pipelines of a loop join the cluster's common queue (PIP4 in pipeline.h).
#pragma once

#include <algorithm>

#include "runtime/time.h"

namespace kahuna::gateway::redis {

class PipelineConflicts {
 public:
  // The common queue shows no conflicts, so the loop tries its own again after this time.
  static constexpr Duration kLasts = Duration::seconds(10);

  // For each commit of the loop's own queue. The score rises if over a third have a conflict.
  void on_commit(bool had_conflict, Time now) {
    score_ = std::clamp(score_ + (had_conflict ? 2 : -1), 0, kScoreMax);
    if (score_ == kScoreMax) until_ = now + kLasts;
  }
  bool are_frequent(Time now) const { return now < until_; }

 private:
  static constexpr int kScoreMax = 8;

  int score_ = 0;
  Time until_;
};

}  // namespace kahuna::gateway::redis
