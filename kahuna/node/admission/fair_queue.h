// Orders the flows that have a backlog: users get equal shares of work, and so do the flows of each
// user. Users follow start-time fair queueing (Goyal, Vin and Cheng, 1996). A user's flows follow
// self-clocked fair queueing (Golestani, 1994), so a small request passes the large ones.
#pragma once

#include <cstdint>
#include <map>
#include <utility>
#include <vector>

#include "kahuna/node/admission/flow.h"

namespace kahuna::node {

class FairQueue {
 public:
  bool empty() const { return order_.empty(); }
  // `work_us` is that of the flow's next request. A flow is in the queue once at most.
  void push(CountedPtr<Flow> flow, uint32_t work_us);
  // Removes the next flow, and charges its user. The queue must not be empty.
  CountedPtr<Flow> pop();

  // Charges a user for a request that passes the queue. False, and without a charge: other users
  // wait, and this one is more than `lead_us` ahead of them.
  bool try_charge(uint64_t user, uint32_t work_us, uint64_t lead_us);
  // Forgets the users that have no flow here and no debt.
  void forget_idle_users();

 private:
  struct Entry {
    uint64_t finish = 0, arrival = 0;
    uint32_t work_us = 0;
    CountedPtr<Flow> flow;
    // Of a heap whose top is the earliest.
    bool operator<(const Entry& other) const {
      return std::pair(finish, arrival) > std::pair(other.finish, other.arrival);
    }
  };
  struct User {
    uint64_t start = 0;      // of its next request, in the virtual time of users
    uint64_t flow_time = 0;  // the virtual time of its flows
    std::vector<Entry> flows;
  };
  void schedule(uint64_t user, uint64_t start);

  std::map<uint64_t, User> users_;
  // A heap with the start and the hash of each user that has flows. A start here may be outdated.
  std::vector<std::pair<uint64_t, uint64_t>> order_;
  uint64_t user_time_ = 0, arrivals_ = 0;
};

}  // namespace kahuna::node
