// Remembers the keys that were contended in the last two seconds, each with a score.
#pragma once

#include <algorithm>
#include <map>
#include <string>
#include <string_view>

#include "runtime/time.h"

namespace kahuna::node {

class ContendedKeys {
 public:
  static constexpr Duration kLasts = Duration::seconds(2);
  static constexpr size_t kBytesMax = size_t{1} << 20;

  explicit ContendedKeys(int score_max) : score_max_(score_max) {}

  bool empty(Time now) const { return now >= until_; }
  // 0: it is not contended.
  int score(std::string_view key, Time now) const {
    const auto found = empty(now) ? keys_.end() : keys_.find(key);
    return found != keys_.end() && now < found->second.until ? found->second.score : 0;
  }
  void raise(std::string_view key, int by, Time now) {
    const int raised = std::min(score(key, now) + by, score_max_);
    // Hot keys come back with their next conflict.
    if (bytes_ > kBytesMax || empty(now)) {
      keys_.clear();
      bytes_ = 0;
    }
    until_ = now + kLasts;
    constexpr size_t kEntryBytes = 96;
    if (keys_.insert_or_assign(std::string(key), Mark{raised, until_}).second)
      bytes_ += kEntryBytes + key.size();
  }
  void lower(std::string_view key, int by) {
    if (const auto found = keys_.find(key); found != keys_.end())
      found->second.score = std::max(found->second.score - by, 0);
  }

 private:
  struct Mark {
    int score = 0;
    Time until;
  };
  const int score_max_;
  std::map<std::string, Mark, std::less<>> keys_;
  size_t bytes_ = 0;
  Time until_;
};

}  // namespace kahuna::node
