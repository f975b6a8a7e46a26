// Remembers the outcomes of password checks by their digests. The loops of a node share it.
// Wrong passwords never displace right ones.
#pragma once

#include <mutex>
#include <optional>
#include <set>
#include <string>

namespace kahuna::node {

class PasswordCache {
 public:
  static constexpr size_t kEntriesMax = 10'000;  // for each outcome

  std::optional<bool> find(const std::string& digest) const {
    const std::scoped_lock lock(mutex_);
    if (right_.contains(digest)) return true;
    return wrong_.contains(digest) ? std::optional(false) : std::nullopt;
  }
  void add(const std::string& digest, bool matches) {
    const std::scoped_lock lock(mutex_);
    std::set<std::string>& digests = matches ? right_ : wrong_;
    if (digests.size() >= kEntriesMax) digests.clear();
    digests.insert(digest);
  }

 private:
  mutable std::mutex mutex_;
  std::set<std::string> right_, wrong_;
};

}  // namespace kahuna::node
