// The sequences that a loop's scripts have found to be gapless, by the keys of their records.
//
// It is only a hint: each script reads the record. With the hint a script saves a request, and may share a commit.
#pragma once

#include <set>
#include <string>

namespace kahuna::node {

class GaplessSequences {
 public:
  bool has(const std::string& key) const { return keys_.contains(key); }

  void note(const std::string& key, bool is_gapless) {
    if (!is_gapless) keys_.erase(key);
    if (!is_gapless || has(key)) return;
    if (keys_.size() == kKeysMax) keys_.clear();
    keys_.insert(key);
  }

 private:
  static constexpr size_t kKeysMax = 1024;
  std::set<std::string> keys_;
};

}  // namespace kahuna::node
