#include "kahuna/node/admission/fair_queue.h"

#include <algorithm>
#include <functional>

namespace kahuna::node {

void FairQueue::schedule(uint64_t user, uint64_t start) {
  order_.emplace_back(start, user);
  std::ranges::push_heap(order_, std::greater());
}

void FairQueue::push(CountedPtr<Flow> flow, uint32_t work_us) {
  User& user = users_[flow->user_hash];
  if (user.flows.empty()) {
    user.start = std::max(user.start, user_time_);
    schedule(flow->user_hash, user.start);
  }
  user.flows.push_back({user.flow_time + work_us, arrivals_++, work_us, std::move(flow)});
  std::ranges::push_heap(user.flows, std::less());
}

CountedPtr<Flow> FairQueue::pop() {
  for (;;) {
    std::ranges::pop_heap(order_, std::greater());
    const auto [start, hash] = order_.back();
    order_.pop_back();
    User& user = users_.at(hash);
    if (start < user.start) {
      schedule(hash, user.start);
      continue;
    }
    std::ranges::pop_heap(user.flows, std::less());
    Entry next = std::move(user.flows.back());
    user.flows.pop_back();
    user.flow_time = next.finish;
    user_time_ = start;
    user.start += next.work_us;
    if (!user.flows.empty()) schedule(hash, user.start);
    return std::move(next.flow);
  }
}

bool FairQueue::try_charge(uint64_t user, uint32_t work_us, uint64_t lead_us) {
  if (order_.empty() || (order_.size() == 1 && order_.front().second == user)) return true;
  uint64_t& start = users_[user].start;
  if (start > user_time_ + lead_us) return false;
  start = std::max(start, user_time_) + work_us;
  return true;
}

void FairQueue::forget_idle_users() {
  std::erase_if(users_, [this](const auto& each) {
    return each.second.flows.empty() && (each.second.start <= user_time_ || order_.empty());
  });
}

}  // namespace kahuna::node
