// The retention and the revisions of each prefix that has a quota. A node derives them from its
// replica of meta, and all its threads read them.
//
//   RUL1 the narrowest quota on a key decides, and can only shorten the node's own settings;
//   RUL2 a row that only a rule frees becomes a *marker*: a gap (versions.h) with one byte of value.
//        It shows that the key existed, and fails every read of the value. So replicas need not agree
//        on the rules, and no command depends on them;
//   RUL3 the usual horizon removes markers and tombstones;
//   RUL4 reads apply the retention themselves, so a value ends in time although its row stays until a
//        compaction. They go by the node's last timestamp and the holds that came with it. No command does.
#pragma once

#include <atomic>
#include <cstdint>
#include <deque>
#include <memory>
#include <mutex>
#include <string>
#include <utility>
#include <vector>

#include "kahuna/partition/format/rows.h"
#include "kahuna/partition/format/versions.h"
#include "runtime/error.h"
#include "runtime/time.h"

namespace kahuna::partition {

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
  uint64_t shortest_ms() const;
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

inline constexpr std::string_view kMarkerValue = "m";
inline bool is_marker(const Fields& fields, std::string_view value) {
  return is_history_gap(fields) && !value.empty();
}
// The error for a read of the gap or marker at that position.
std::unexpected<Error> refuse_gap(std::string_view position, Timestamp version, bool is_marker);

// The retention of every key at one time.
struct KeptValues {
  std::shared_ptr<const RetentionRules> rules;  // null: every value is kept
  uint64_t now_ms = 0;                          // on the timeline
  Timestamp lowest_held = kLatest;
  // The two at the times before an older hold came, which revives no value. The holds descend.
  std::vector<std::pair<uint64_t, Timestamp>> earlier = {};

  // Of an earlier record of the key at that position.
  engine::Retention of(std::string_view position, const Fields& fields,
                       std::string_view value) const;
  Timestamp horizon(uint64_t retention_ms) const;
  // No rule ends a value that was replaced above it.
  Timestamp newest_horizon() const { return rules ? horizon(rules->shortest_ms()) : Timestamp(); }
};

// The main loop publishes the rules. Every loop advances the time.
class SharedRetention {
 public:
  // Reads allow this much beyond the retention. Versions are dated early, and a hold takes time.
  static constexpr uint64_t kGraceMs = 2'000;
  // A read of the past goes by no older timestamp.
  static constexpr Duration kPresentLasts = Duration::seconds(1);

  explicit SharedRetention(RetentionRule usual)
      : rules_(std::make_shared<RetentionRules>(std::move(usual), std::vector<RetentionRule>())) {}

  void publish(std::shared_ptr<const RetentionRules> rules);
  std::shared_ptr<const RetentionRules> get() const;
  // Null: no rule shortens anything. Most writes pay only for this check.
  std::shared_ptr<const RetentionRules> get_if_any() const {
    return has_any_.load(std::memory_order_relaxed) ? get() : nullptr;
  }

  // RUL4. The timestamp `present` has arrived at `now`. The holds at its time keep the versions since `held`.
  void advance(Timestamp present, Timestamp held, Time now);
  KeptValues for_reads() const;
  // Of for_reads(), without a lock: the horizon of the usual retention, and its newest_horizon().
  Timestamp horizon() const { return Timestamp(horizon_); }
  Timestamp newest_horizon() const { return Timestamp(newest_horizon_); }
  // True: a new timestamp might refuse a read at `at`, so the read must wait for one.
  bool is_outdated(Timestamp at, Time now) const;

  std::atomic<uint64_t> lowest_held = kLatest.value();  // by this node's replica of meta

 private:
  void update_horizons();

  mutable std::mutex mutex_;
  std::shared_ptr<const RetentionRules> rules_;
  std::atomic<bool> has_any_ = false;
  uint64_t read_ms_ = 0;  // the last timestamp, less the grace
  Timestamp held_;
  std::atomic<uint64_t> horizon_ = 0, newest_horizon_ = 0;
  std::atomic<uint64_t> unheld_ms_ = 0;  // newest_horizon_ without holds; 0: no timestamp has come
  std::atomic<Time> advanced_at_ = Time();
  std::vector<std::pair<uint64_t, Timestamp>> earlier_;  // as in KeptValues
};

}  // namespace kahuna::partition
