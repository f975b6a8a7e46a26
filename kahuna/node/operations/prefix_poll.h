// Sends the query of the quotas' prefixes to all partitions, again and again. A partition that has
// not answered is left out until it answers in the background, so it does not slow eviction elsewhere.
#pragma once

#include <set>

#include "kahuna/node/client/router.h"
#include "kahuna/partition/state/usage.h"

namespace kahuna::node {

class PrefixPoll {
 public:
  struct Answers {
    std::vector<partition::UsagePage> pages;  // of disjoint ranges
    std::vector<PartitionId> partitions;      // one for each page
    bool is_counting = false;                 // a page has no rows yet
    bool is_complete = false;                 // the rows cover all keys
  };

  // All outlive it.
  PrefixPoll(Clock& clock, const NodeView& view, Router& router)
      : clock_(clock), view_(view), router_(router) {}

  Answers run(Suspend s, const partition::UsageQuery& query);

 private:
  void await_return(const partition::Descriptor& range, partition::UsageQuery query);

  Clock& clock_;
  const NodeView& view_;
  Router& router_;
  // Late responses share it.
  const std::shared_ptr<std::set<PartitionId>> silent_ = std::make_shared<std::set<PartitionId>>();
};

}  // namespace kahuna::node
