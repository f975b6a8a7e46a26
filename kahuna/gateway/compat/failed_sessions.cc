#include "kahuna/gateway/compat/failed_sessions.h"

#include <iterator>
#include <utility>

namespace kahuna::gateway::compat {

void FailedSessions::add(std::string user, std::string first_key, Failed failed, Time now) {
  size_t bytes = first_key.size();
  for (const auto& [from, to] : failed.restart.certain) bytes += from.size() + to.size();
  for (const auto& [range, claim] : failed.restart.claims)
    bytes += range.first.size() + range.second.size();
  sessions_.push_front(
      {std::move(user), std::move(first_key), std::move(failed), bytes, now + kRemembered});
  bytes_ += bytes;
  trim(now);
}

txn::Restart FailedSessions::find_reader(const std::string& user, const std::string& first_key,
                                         Time now) {
  trim(now);
  for (const Remembered& each : sessions_)
    if (!each.is_writer() && each.first_key == first_key && each.user == user)
      return each.failed.restart;
  return {};
}

std::optional<FailedSessions::Failed> FailedSessions::take_writer(const std::string& user,
                                                                  const std::string& first_key,
                                                                  Time now) {
  trim(now);
  for (auto each = sessions_.rbegin(); each != sessions_.rend(); ++each) {
    if (!each->is_writer() || each->first_key != first_key || each->user != user) continue;
    Failed failed = std::move(each->failed);
    bytes_ -= each->bytes;
    sessions_.erase(std::next(each).base());
    return failed;
  }
  return std::nullopt;
}

void FailedSessions::trim(Time now) {
  while (!sessions_.empty() &&
         (sessions_.back().until < now || sessions_.size() > kSessionsMax || bytes_ > kBytesMax)) {
    bytes_ -= sessions_.back().bytes;
    sessions_.pop_back();
  }
}

}  // namespace kahuna::gateway::compat
