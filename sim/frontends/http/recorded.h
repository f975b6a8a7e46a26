// Records a transaction over keys that hold lists of numbers, for the isolation checker.
//
// Each uses one table: two buckets with four lists each. Listings by prefix and later pages are only
// snapshots, which order no plain writes. So they read the table `s`, and plain writes go to `p`.
//
// The last list of a bucket has a marker key that exists while its length is odd. Only sessions
// append to it, and they set or delete the marker, so each scan also checks their deletions.
#pragma once

#include <fmt/core.h>

#include <algorithm>
#include <functional>
#include <map>

#include "sim/frontends/http/operations.h"
#include "sim/workloads/lists.h"
#include "sim/workloads/workload.h"

namespace kahuna::sim::http {

// Of all hosts together. Then other keys take their turn, so that lists stay short.
inline constexpr uint64_t kArrivalsPerTable = 600;
inline constexpr uint64_t kBuckets = 2, kLists = 4, kMarkedList = kLists - 1;

inline std::string marker_of(const std::string& key) {
  return key + "-odd";
}
inline bool has_marker(const std::string& key) {
  return key.ends_with(std::to_string(kMarkedList));
}

// The keys that a scan covers; both ends are included.
struct KeyRange {
  std::string first, last = "~";
  bool covers(const std::string& key) const { return first <= key && key <= last; }
};

// One transaction in the history.
class Recorded {
 public:
  Recorded(Arrival& arrival, char table, int64_t argument = 0)
      : arrival_(arrival),
        table_(fmt::format(
            "{}{}{}", arrival.caller.family()->name(),
            arrival.number * arrival.caller.issuer().state().workload.clients / kArrivalsPerTable,
            table)),
        number_(arrival.caller.issuer().begin_transaction(
            {.family = arrival.caller.family(), .argument = argument, .arrival = arrival.number})) {
  }

  const std::string& table() const { return table_; }
  std::string bucket(uint64_t i) const { return fmt::format("{}{}/", table_, i); }
  std::string draw_bucket() { return bucket(arrival_.random.below(kBuckets)); }
  std::string draw_key(uint64_t lists) {
    const std::string its = draw_bucket();
    return its + std::to_string(arrival_.random.below(lists));
  }

  void note_read(const std::string& key, std::string_view value) {
    values_[key] = value;
    add({.key = name(key), .seen = list_of(value), .answered = true});
  }
  // Nothing: it has not read the key.
  std::optional<std::string> value_of(const std::string& key) const {
    const auto found = values_.find(key);
    return found == values_.end() ? std::nullopt : std::optional(found->second);
  }
  std::string suffix() const { return text_of({arrival_.fresh_value()}); }
  void note_append(const std::string& key) {
    values_[key] += suffix();
    add({.appends = true, .key = name(key), .value = arrival_.fresh_value()});
  }

  // An attempt may read at several times until it commits. So a wrong marker is recorded as a read
  // of garbage, which counts only if the transaction takes effect.
  void note_scan(const Fields& items, const KeyRange& range) {
    std::map<std::string, std::string> found;
    for (const Message& item : items) {
      const std::string& key = item["Key"].text;
      if (!range.covers(key) || (!found.empty() && key <= found.rbegin()->first))
        arrival_.caller.report_violation("a scan shows " + key + " out of its range or order");
      found[key] = item["Value"].text;
    }
    for (uint64_t i = 0; i < kBuckets * kLists; ++i) {
      const std::string key = bucket(i / kLists) + std::to_string(i % kLists);
      if (!range.covers(key)) continue;
      note_read(key, found[key]);
      const bool is_odd = list_of(found[key]).size() % 2 == 1;
      if (has_marker(key) && range.covers(marker_of(key)) &&
          found.contains(marker_of(key)) != is_odd)
        note_read(marker_of(key), "wrong");
    }
  }

  // Draws the bounds and the limit of a request for a range, and notes the page that `call` returns.
  Result<> scan_range(const std::function<Result<Message>(Fields)>& call) {
    const std::string prefix = draw_bucket();
    const int64_t low = arrival_.draw(0, kLists - 1), high = arrival_.draw(low, kLists);
    const int64_t has_low = arrival_.draw(0, 1), has_high = arrival_.draw(0, 1);
    ASSIGN_OR_RETURN(const Message page, call({{"Prefix", prefix},
                                               {"StartKey", prefix + std::to_string(low)},
                                               {"StartInclusive", has_low},
                                               {"EndKey", prefix + std::to_string(high)},
                                               {"EndInclusive", has_high},
                                               {"Limit", arrival_.draw(1, kLists + 1)},
                                               {"Durability", kPersistent}}));
    KeyRange range{
        prefix + std::to_string(low) + (has_low != 0 ? "" : " "),
        prefix + (has_high != 0 ? std::to_string(high) : std::to_string(high - 1) + "~")};
    if (page["HasMore"].number != 0) range.last = std::min(range.last, page["Items"]["Key"].text);
    note_scan(page.all("Items"), range);
    return {};
  }

  void end(const Result<>& result) {
    Issuer& issuer = arrival_.caller.issuer();
    result ? issuer.end_transaction(number_) : issuer.give_up(number_, result.error());
  }
  void forget_steps() { steps_.clear(); }

 private:
  NameId name(const std::string& key) { return arrival_.caller.history().name(key); }
  void add(Step step) {
    steps_.push_back(std::move(step));
    arrival_.caller.history().set_steps(number_, steps_);
  }

  Arrival& arrival_;
  const std::string table_;
  const OperationNumber number_;
  std::vector<Step> steps_;
  std::map<std::string, std::string> values_;
};

}  // namespace kahuna::sim::http
