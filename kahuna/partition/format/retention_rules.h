// The retention and the revisions of each prefix that has a quota. A node derives them from its
// replica of meta, and all its threads read them.
//
//   RUL1 the narrowest quota on a key decides, and can only shorten the node's own settings;
//   RUL2 a row that only a rule frees becomes a *marker*: a gap (versions.h) with one byte of value.
//        It shows that the key existed, and fails every read of the value. So replicas need not agree
//        on the rules, and no command depends on them;
//   RUL3 the usual horizon removes markers and tombstones.
#pragma once

#include <atomic>
#include <cstdint>
#include <deque>
#include <memory>
#include <mutex>
#include <string>
#include <vector>

#include "kahuna/partition/format/rows.h"
#include "kahuna/partition/format/versions.h"
#include "runtime/error.h"

namespace kahuna::partition {

inline constexpr SemanticLevel kPrefixRetentionLevel{12};

struct RetentionRule {
  std::string prefix;
  uint64_t retention_ms = 0;
  uint32_t revisions = 0;
  bool spares_other_clients = false;  // it applies only to the keys of Redis' clients

  friend bool operator==(const RetentionRule&, const RetentionRule&) = default;
};

class RetentionRules {
 public:
  // In `rules`, 0 stands for the setting of `usual`.
  RetentionRules(RetentionRule usual, std::vector<RetentionRule> rules);

  const RetentionRule& usual() const { return usual_; }
  // Narrow ones first. Empty: no rule shortens anything.
  const std::vector<RetentionRule>& all() const { return rules_; }
  // The rule of the record's key, if that shortens its history. Otherwise null.
  const RetentionRule* find(std::string_view position, const Fields& fields,
                            std::string_view value) const;
  // Likewise, whichever client has written the key.
  const RetentionRule* find(std::string_view position) const;

  // The bytes that writes have replaced under one of all(), since the last take_garbage().
  void add_garbage(const RetentionRule& rule, uint64_t bytes) const {
    garbage_[&rule - rules_.data()] += bytes;
  }
  uint64_t take_garbage(size_t rule) const { return garbage_[rule].exchange(0); }

 private:
  bool shortens(const RetentionRule& rule) const {
    return rule.retention_ms < usual_.retention_ms || rule.revisions < usual_.revisions;
  }

  RetentionRule usual_;
  std::vector<RetentionRule> rules_;
  mutable std::deque<std::atomic<uint64_t>> garbage_;
};

// Whether a flush of its Redis database would delete the key.
bool is_of_redis(const Fields& fields, std::string_view value);

// The rules for the engine. No hold is older than `present`.
std::shared_ptr<const engine::ShorterRetention> shorter_retention(
    std::shared_ptr<const RetentionRules> rules, Timestamp present);

inline bool is_marker(const Fields& fields, std::string_view value) {
  return is_history_gap(fields) && !value.empty();
}
// The error for a read of the gap or marker at that position.
std::unexpected<Error> refuse_gap(std::string_view position, Timestamp version, bool is_marker);

// The main loop publishes the rules.
class SharedRetention {
 public:
  explicit SharedRetention(RetentionRule usual)
      : rules_(std::make_shared<RetentionRules>(std::move(usual), std::vector<RetentionRule>())) {}

  void publish(std::shared_ptr<const RetentionRules> rules);
  std::shared_ptr<const RetentionRules> get() const;
  // Null: no rule shortens anything. Most writes pay only for this check.
  std::shared_ptr<const RetentionRules> get_if_any() const {
    return has_any_.load(std::memory_order_relaxed) ? get() : nullptr;
  }

  std::atomic<uint64_t> lowest_held = kLatest.value();

 private:
  mutable std::mutex mutex_;
  std::shared_ptr<const RetentionRules> rules_;
  std::atomic<bool> has_any_ = false;
};

}  // namespace kahuna::partition
