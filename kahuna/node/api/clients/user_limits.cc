#include "kahuna/node/api/clients/user_limits.h"

#include <algorithm>
#include <utility>

#include "kahuna/text/reader.h"
#include "kahuna/text/writer.h"

namespace kahuna::node {
namespace {

// The generic cell rate algorithm: `paid_until` advances by the time that `amount` takes at `rate`.
void pay(Time& paid_until, Time now, uint64_t amount, uint64_t rate) {
  if (rate == 0) return;
  const double seconds = static_cast<double>(amount) / static_cast<double>(rate);
  const double seconds_max = 3'600;
  paid_until = std::max(paid_until, now - UserState::kBurst) +
               Duration::nanos(static_cast<int64_t>(std::min(seconds, seconds_max) * 1e9));
}

}  // namespace

std::string encode(const UserLimits& limits) {
  std::vector<std::string> rows;
  for (const auto& [user, limit] : limits)
    rows.push_back(text::Object()
                       .text("user", user)
                       .number("requests_per_second", limit.requests_per_second)
                       .number("bytes_per_second", limit.bytes_per_second)
                       .number("connections", limit.connections)
                       .take());
  return text::Object().list("limits", std::move(rows)).take();
}

Result<UserLimits> decode_user_limits(std::string_view text) {
  UserLimits limits;
  if (text.empty()) return limits;
  ASSIGN_OR_RETURN(const text::Reader in, text::Reader::parse(text));
  for (const text::Reader& row : in.objects("limits").value_or(std::vector<text::Reader>()))
    limits[row.text("user")] = {.requests_per_second = row.natural("requests_per_second"),
                                .bytes_per_second = row.natural("bytes_per_second"),
                                .connections = row.natural("connections")};
  if (!in.wrong().empty()) return fail(ErrorCode::kInvalid, "the limits of users: " + in.wrong());
  return limits;
}

void UserState::set_limit(const UserLimit& limit) {
  const std::scoped_lock lock(mutex_);
  if (std::exchange(figures_.limit, limit) == limit) return;
  requests_paid_until_ = bytes_paid_until_ = Time();
  has_rate_ = limit.requests_per_second > 0 || limit.bytes_per_second > 0;
}

Time UserState::ready_at() const {
  const std::scoped_lock lock(mutex_);
  return std::max(requests_paid_until_, bytes_paid_until_);
}

void UserState::spend(Time now, uint64_t requests, uint64_t bytes) {
  const std::scoped_lock lock(mutex_);
  pay(requests_paid_until_, now, requests, figures_.limit.requests_per_second);
  pay(bytes_paid_until_, now, bytes, figures_.limit.bytes_per_second);
}

void UserState::count_throttled() {
  const std::scoped_lock lock(mutex_);
  ++figures_.throttled_requests;
}

bool UserState::add_connection() {
  const std::scoped_lock lock(mutex_);
  const uint64_t limit = figures_.limit.connections;
  const bool has_room = limit == 0 || figures_.connections < limit;
  ++(has_room ? figures_.connections : figures_.refused_connections);
  return has_room;
}

void UserState::remove_connection() {
  const std::scoped_lock lock(mutex_);
  --figures_.connections;
}

UserState::Figures UserState::figures() const {
  const std::scoped_lock lock(mutex_);
  return figures_;
}

void UserStates::publish(UserLimits limits) {
  const std::scoped_lock lock(mutex_);
  limits_ = std::move(limits);
  std::erase_if(states_, [this](const auto& each) {
    return each.second.use_count() == 1 && !limits_.contains(each.first);
  });
  for (const auto& [user, limit] : limits_)
    if (!states_.contains(user)) states_[user] = std::make_shared<UserState>();
  for (const auto& [user, state] : states_)
    state->set_limit(limits_.contains(user) ? limits_.at(user) : UserLimit());
}

std::shared_ptr<UserState> UserStates::of(const std::string& user) {
  const std::scoped_lock lock(mutex_);
  std::shared_ptr<UserState>& state = states_[user];
  if (!state) state = std::make_shared<UserState>();
  return state;
}

std::vector<UserState::Figures> UserStates::figures() const {
  const std::scoped_lock lock(mutex_);
  std::vector<UserState::Figures> all;
  for (const auto& [user, limit] : limits_) {
    all.push_back(states_.at(user)->figures());
    all.back().user = user;
  }
  return all;
}

}  // namespace kahuna::node
