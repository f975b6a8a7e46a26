#include "sim/records/checker.h"

#include <fmt/core.h>

#include <algorithm>
#include <bitset>
#include <map>
#include <unordered_set>

#include "runtime/check.h"
#include "sim/records/model.h"

namespace kahuna::sim::records {
namespace {

// The search of Wing and Gong, which remembers the states that it has visited.
class Search {
 public:
  Search(const Round& round, size_t states_max) : round_(round), states_max_(states_max) {
    for (const Call& call : round.calls) {
      if (call.outcome != Call::Outcome::kDone) continue;
      if (call.is_snapshot)
        for (const Step& step : call.steps) calls_.emplace_back(call).steps = {step};
      else
        calls_.push_back(call);
    }
    std::ranges::stable_sort(calls_, {}, &Call::ended);
    done_ = calls_.size();
    for (const Call& call : round.calls)
      if (call.outcome != Call::Outcome::kDone && call.outcome != Call::Outcome::kRefused &&
          call.writes())
        calls_.push_back(call);
    CHECK_LE(calls_.size(), kCallsMax);
  }

  Judgement run() {
    if (complete({}, 0)) return {.checked = calls_.size()};
    if (visited_.size() >= states_max_) return {.finding = Finding::kUndecided, .undecided = 1};
    return {Finding::kViolation, "record", report()};
  }

 private:
  // A call's index, or kCallsMax plus a key that expires.
  using Move = size_t;
  struct Prefix {
    std::vector<Move> moves;
    std::bitset<kCallsMax> placed;
  };

  // Whether order_ can be completed. All calls before `first` are placed.
  bool complete(const Records& records, size_t first) {
    while (first < done_ && order_.placed[first]) ++first;
    if (first == done_) return true;
    const uint64_t state = hash_of(records) ^ std::hash<std::bitset<kCallsMax>>()(order_.placed);
    if (visited_.size() >= states_max_ || !visited_.insert(state).second) return false;
    keep_if_longest(records, first);
    for (size_t i = first; i < calls_.size(); ++i) {
      if (!may_be_next(i, first)) continue;
      Records next = records;
      if (run_call(calls_[i], next)) continue;
      const bool is_unchanged = next == records;
      if (i >= done_ && is_unchanged) continue;
      if (complete_after(i, next, first)) return true;
      // No later place is better for a read that adds no knowledge.
      if (is_unchanged && !calls_[i].writes()) return false;
    }
    for (size_t key = 0; key < kKeys; ++key) {
      const int64_t now_ms = calls_[first].ended_ms;
      Records expired = records, dropped = records;
      if (expire(expired[key], now_ms) && complete_after(kCallsMax + key, expired, first))
        return true;
      if (drop_with_lease(dropped[key], round_, now_ms) &&
          complete_after(kCallsMax + key, dropped, first))
        return true;
    }
    return false;
  }

  // The report shows the order that explains the most calls, and then the most of the next reply.
  void keep_if_longest(const Records& records, size_t first) {
    if (first < stuck_at_) return;
    Records next = records;
    const Mismatch mismatch = run_call(calls_[first], next).value_or(Mismatch{"place"});
    if (first == stuck_at_ && !mismatch_.part.empty() && mismatch.matches <= mismatch_.matches)
      return;
    stuck_at_ = first;
    mismatch_ = mismatch;
    longest_ = order_;
    last_records_ = records;
  }

  bool complete_after(Move move, const Records& records, size_t first) {
    order_.moves.push_back(move);
    if (move < kCallsMax) order_.placed.set(move);
    if (complete(records, first)) return true;
    if (move < kCallsMax) order_.placed.reset(move);
    order_.moves.pop_back();
    return false;
  }

  bool may_be_next(size_t index, size_t first) const {
    const Call& call = calls_[index];
    if (order_.placed[index] || call.began > calls_[first].ended) return false;
    for (size_t i = first; call.follows && i < done_; ++i)
      if (calls_[i].operation == call.follows) return order_.placed[i];
    return true;
  }

  std::string report() const {
    constexpr size_t kMovesShown = 14;
    const Call& stuck = calls_[stuck_at_];
    std::string text =
        fmt::format("key {}: no order explains the {} in #{}\n  {}\nthe longest order ends with:",
                    round_.name(mismatch_.key), mismatch_.part, stuck.operation, describe(stuck));
    const std::vector<Move>& moves = longest_.moves;
    for (size_t i = moves.size() - std::min(moves.size(), kMovesShown); i < moves.size(); ++i)
      text += moves[i] < kCallsMax ? "\n  " + describe(calls_[moves[i]])
                                   : fmt::format("\n  {} expires", letter_of(moves[i] - kCallsMax));
    text += "\nthe model then has:";
    for (size_t key = 0; key < kKeys; ++key)
      text += fmt::format("\n  {}{}", letter_of(key), describe(last_records_[key]));
    std::string others;
    for (size_t i = stuck_at_ + 1; i < calls_.size(); ++i)
      if (!longest_.placed[i] && calls_[i].began < stuck.ended)
        others += "\n  " + describe(calls_[i]);
    return others.empty() ? text : text + "\nconcurrent calls:" + others;
  }

  const Round& round_;
  const size_t states_max_;
  std::vector<Call> calls_;  // the done ones by their ends, and then the writes without an outcome
  size_t done_ = 0;
  Prefix order_, longest_;
  size_t stuck_at_ = 0;   // the first call that longest_ lacks
  Mismatch mismatch_;     // of that call
  Records last_records_;  // after longest_
  std::unordered_set<uint64_t> visited_;
};

// A watch skips no revision, and shows each one as the replies do.
std::optional<std::string> check_events(const Round& round, const std::vector<Event>& events) {
  std::array<std::map<int64_t, const Seen*>, kKeys> reported;
  for (const auto& [key, seen, is_expiry] : events) {
    auto& earlier = reported[key];
    if (!earlier.empty() && !earlier.contains(*seen.revision) &&
        (is_expiry || seen.revision != earlier.rbegin()->first + 1))
      return fmt::format("key {}: a watch reports{} after{}", round.name(key), describe(seen),
                         describe(*earlier.rbegin()->second));
    if (!is_expiry) earlier[*seen.revision] = &seen;
  }
  for (const Call& call : round.calls) {
    if (call.outcome != Call::Outcome::kDone || call.writes()) continue;
    for (const Step& step : call.steps) {
      const auto event = reported[step.key].find(step.before.revision.value_or(-1));
      if (event == reported[step.key].end()) continue;
      const Seen& seen = *event->second;
      if (seen.exists == false || (step.before.type && step.before.type != seen.type) ||
          (step.before.value && step.before.value != seen.value))
        return fmt::format("key {}: a watch reports{}, unlike a read\n  {}", round.name(step.key),
                           describe(seen), describe(call));
    }
  }
  return std::nullopt;
}

}  // namespace

Judgement check_round(const Round& round, size_t states_max) {
  for (const std::vector<Event>& events : round.events)
    if (auto text = check_events(round, events))
      return {Finding::kViolation, "record", *std::move(text)};
  return Search(round, states_max).run();
}

}  // namespace kahuna::sim::records
