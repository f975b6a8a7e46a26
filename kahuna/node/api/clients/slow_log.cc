#include "kahuna/node/api/clients/slow_log.h"

#include <utility>

namespace kahuna::node {

void SlowLog::add(SlowRequest request) {
  const std::scoped_lock lock(mutex_);
  request.number = next_++;
  requests_.push_front(std::move(request));
  if (requests_.size() > kRequestsMax) requests_.pop_back();
}

std::vector<SlowRequest> SlowLog::latest() const {
  const std::scoped_lock lock(mutex_);
  return {requests_.begin(), requests_.end()};
}

void SlowLog::clear(std::string_view protocol) {
  const std::scoped_lock lock(mutex_);
  std::erase_if(requests_,
                [protocol](const SlowRequest& each) { return each.protocol == protocol; });
}

void SlowLog::note_deleted_user(std::string_view user) {
  const std::scoped_lock lock(mutex_);
  for (SlowRequest& each : requests_) each.is_user_deleted |= each.user == user;
}

}  // namespace kahuna::node
