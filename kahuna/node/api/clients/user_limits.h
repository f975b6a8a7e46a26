// The limits of users, as the setting "user-limits" holds them (operations/settings.h), and their
// state on one node. Each node enforces a limit on the clients that connect to it.
#pragma once

#include <atomic>
#include <cstdint>
#include <map>
#include <memory>
#include <mutex>
#include <string>
#include <string_view>
#include <vector>

#include "runtime/error.h"
#include "runtime/time.h"

namespace kahuna::node {

inline constexpr std::string_view kUserLimitsSetting = "user-limits";

// Zero means no limit.
struct UserLimit {
  uint64_t requests_per_second = 0, bytes_per_second = 0, connections = 0;
  friend bool operator==(const UserLimit&, const UserLimit&) = default;
};
using UserLimits = std::map<std::string, UserLimit, std::less<>>;  // by user

std::string encode(const UserLimits& limits);
// An empty text holds no limit.
Result<UserLimits> decode_user_limits(std::string_view text);

// One user on one node. All loops share it.
class UserState {
 public:
  // A user that was idle may send the requests of so long a time at once.
  static constexpr Duration kBurst = Duration::millis(250);

  struct Figures {
    std::string user;
    UserLimit limit;
    uint64_t connections = 0, refused_connections = 0;
    uint64_t throttled_requests = 0;
  };

  // A new limit forgives the debt of the old one.
  void set_limit(const UserLimit& limit);
  bool has_rate() const { return has_rate_.load(std::memory_order_relaxed); }
  // The time from which the next request may begin.
  Time ready_at() const;
  // May overdraw the rate, which delays later requests.
  void spend(Time now, uint64_t requests, uint64_t bytes);
  void count_throttled();

  // False: the user has all its connections already.
  bool add_connection();
  void remove_connection();

  // Without the user's name.
  Figures figures() const;

 private:
  mutable std::mutex mutex_;
  std::atomic<bool> has_rate_ = false;
  Figures figures_;
  Time requests_paid_until_, bytes_paid_until_;
};

// The users that have a limit or a connection on this node. All loops share it.
class UserStates {
 public:
  void publish(UserLimits limits);
  std::shared_ptr<UserState> of(const std::string& user);
  // Of the users that have a limit.
  std::vector<UserState::Figures> figures() const;

 private:
  mutable std::mutex mutex_;
  UserLimits limits_;
  std::map<std::string, std::shared_ptr<UserState>> states_;
};

}  // namespace kahuna::node
