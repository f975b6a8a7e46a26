#include "sim/records/checker.h"

#include <fmt/core.h>

#include <algorithm>
#include <bitset>
#include <map>
#include <unordered_set>

#include "runtime/check.h"
#include "sim/records/model.h"
#include "sim/records/moves.h"

namespace kahuna::sim::records {
namespace {

// The search of Wing and Gong, which remembers the states that it has visited.
class Search {
 public:
  Search(const Round& round, Moves moves, size_t states_max)
      : round_(round), states_max_(states_max), moves_(std::move(moves)) {
    CHECK_LE(calls_.size(), kCallsMax);
    std::ranges::transform(calls_, std::back_inserter(parts_), parts_of);
  }

  Judgement run() {
    if (complete(State(round_), {})) return {.checked = calls_.size()};
    if (visited_.size() >= states_max_) return {.finding = Finding::kUndecided, .undecided = 1};
    return {Finding::kViolation, "record", report()};
  }

 private:
  // A call, or something that happens to a key or to the hold of an owner.
  struct Move {
    size_t call = 0;
    const char* event = nullptr;
    char subject = 0;
  };
  struct Prefix {
    std::vector<Move> moves;
    std::bitset<kCallsMax> placed;
  };
  // The next move lies between the latest beginning of a placed call and the end of `first`.
  struct Moment {
    size_t first = 0;  // all required calls before it are placed
    uint64_t after = 0;
    std::array<uint64_t, Parts().size()> used = {};  // `after`, of the calls of each part alone
  };

  Moment behind(size_t call, Moment now) const {
    now.after = std::max(now.after, calls_[call].began);
    for (size_t part = 0; part < now.used.size(); ++part)
      if (parts_[call][part]) now.used[part] = std::max(now.used[part], calls_[call].began);
    return now;
  }

  // The parts on which the next reply may depend. Whatever else may happen can wait, unless its
  // time ends before that reply.
  Parts next_parts(const Moment& now) const {
    Parts parts, before;
    do {
      before = parts;
      for (size_t i = now.first; i < calls_.size(); ++i)
        if (may_be_next(i, now) && (i < moves_.required || (parts & parts_[i]).any() ||
                                    calls_[i].ended <= calls_[now.first].ended))
          parts |= parts_[i];
    } while (parts != before);
    return parts;
  }

  // Whether order_ can be completed.
  bool complete(const State& state, Moment now) {
    while (now.first < moves_.required && order_.placed[now.first]) ++now.first;
    if (now.first == moves_.required) return true;
    const uint64_t hash = hash_of(state) ^ std::hash<std::bitset<kCallsMax>>()(order_.placed);
    if (visited_.size() >= states_max_ || !visited_.insert(hash).second) return false;
    keep_if_longest(state, now.first);
    const Parts parts = next_parts(now);
    for (size_t i = now.first; i < calls_.size(); ++i) {
      if (!may_be_next(i, now) || (i >= moves_.required && (parts & parts_[i]).none())) continue;
      State next = state;
      if (run_call(calls_[i], next)) continue;
      const bool is_unchanged = next == state;
      if (i >= moves_.required && is_unchanged) continue;
      if (complete_after({i}, next, behind(i, now))) return true;
      // No later place is better for a read that adds no knowledge, unless a move must precede it.
      if (is_unchanged && !calls_[i].writes() && !closes_a_window(calls_[i], now)) return false;
    }
    return complete_after_a_key_ends(state, now, parts) ||
           complete_after_a_hold_ends(state, now, parts);
  }

  bool complete_after_a_key_ends(const State& state, const Moment& now, Parts parts) {
    const int64_t now_ms = calls_[now.first].ended_ms;
    for (size_t key = 0; key < kKeys; ++key) {
      const Record& record = state.records[key];
      if (!record.exists() || !parts[key]) continue;
      const char* event = Lifetime{.due_ms = record.due_ms}.may_be_over(now_ms) ? "{} expires"
                          : may_be_lost(key, now)                               ? "{} is lost"
                          : is_ephemeral(key) && round_.may_evict               ? "{} is evicted"
                                                                                : nullptr;
      if (event) {
        State next = state;
        expire(next.records[key]);
        if (complete_after({0, event, letter_of(key)}, next, now)) return true;
      }
      if (record.lease == 0) continue;
      State next = state;
      drop_with_lease(next.records[key]);
      if (next.leases[record.lease].end_by(now_ms) &&
          complete_after({0, "{} goes with its lease", letter_of(key)}, next, now))
        return true;
    }
    return false;
  }

  bool complete_after_a_hold_ends(const State& state, const Moment& now, Parts parts) {
    for (size_t lock = 0; lock < state.locks.size(); ++lock)
      for (size_t owner = 0; owner < kOwners; ++owner) {
        const auto& hold = state.locks[lock].holds[owner];
        if (!hold || !parts[kLock + lock] ||
            !(hold->life.may_be_over(calls_[now.first].ended_ms) ||
              (lock == 1 && may_be_lost(kEphemeralLock, now))))
          continue;
        State next = state;
        next.locks[lock].holds[owner].reset();
        if (complete_after({0, "the hold of {} ends", char('a' + owner)}, next, now)) return true;
      }
    return false;
  }

  bool may_be_lost(size_t key, const Moment& now) const {
    return std::ranges::any_of(moves_.losses, [&](const RoundLoss& loss) {
      return loss.lost[key] && now.used[key] <= loss.event && loss.event < calls_[now.first].ended;
    });
  }

  // A loss, or an optional call with an end, can come only before `call`.
  bool closes_a_window(const Call& call, const Moment& now) const {
    const auto passes = [&](const RoundLoss& loss) {
      return loss.event < call.began && (loss.lost & parts_of(call)).any();
    };
    const auto is_passed = [&](uint64_t end) { return now.after < end && end <= call.began; };
    return std::ranges::any_of(moves_.losses, passes) ||
           std::ranges::any_of(std::span(calls_).subspan(moves_.required), is_passed, &Call::ended);
  }

  // The report shows the order that explains the most calls, and then the most of the next reply.
  void keep_if_longest(const State& state, size_t first) {
    if (first < stuck_at_) return;
    State next = state;
    const Mismatch mismatch = run_call(calls_[first], next).value_or(Mismatch{"place"});
    if (first == stuck_at_ && !mismatch_.part.empty() && mismatch.matches <= mismatch_.matches)
      return;
    stuck_at_ = first;
    mismatch_ = mismatch;
    longest_ = order_;
    last_state_ = state;
  }

  bool complete_after(Move move, const State& state, const Moment& now) {
    order_.moves.push_back(move);
    if (!move.event) order_.placed.set(move.call);
    if (complete(state, now)) return true;
    if (!move.event) order_.placed.reset(move.call);
    order_.moves.pop_back();
    return false;
  }

  bool may_be_next(size_t index, const Moment& now) const {
    const Call& call = calls_[index];
    if (order_.placed[index] || call.began > calls_[now.first].ended) return false;
    if (index >= moves_.required && call.ended <= now.after) return false;
    for (size_t i = now.first; call.follows && i < moves_.required; ++i)
      if (i != index && calls_[i].operation == call.follows) return order_.placed[i];
    return true;
  }

  std::string report() const {
    constexpr size_t kMovesShown = 14;
    const Call& stuck = calls_[stuck_at_];
    std::string text =
        fmt::format("{}: no order explains the {} in #{}\n  {}\nthe longest order ends with:",
                    stuck.service ? round_.service_name() : "key " + round_.name(mismatch_.key),
                    mismatch_.part, stuck.operation, describe(stuck));
    const std::vector<Move>& moves = longest_.moves;
    for (const Move& move : std::span(moves).last(std::min(moves.size(), kMovesShown)))
      text += "\n  " + (move.event ? fmt::format(fmt::runtime(move.event), move.subject)
                                   : describe(calls_[move.call]));
    text += "\nthe model then has:" + describe(last_state_, round_);
    std::string others;
    for (size_t i = stuck_at_ + 1; i < calls_.size(); ++i)
      if (!longest_.placed[i] && calls_[i].began < stuck.ended)
        others += "\n  " + describe(calls_[i]);
    return others.empty() ? text : text + "\nconcurrent calls:" + others;
  }

  const Round& round_;
  const size_t states_max_;
  const Moves moves_;
  const std::vector<Call>& calls_ = moves_.calls;
  std::vector<Parts> parts_;  // of each call
  Prefix order_, longest_;
  size_t stuck_at_ = 0;       // the first call that longest_ lacks
  Mismatch mismatch_;         // of that call
  State last_state_{round_};  // after longest_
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

Judgement check_round(const Round& round, std::span<const Loss> losses, size_t states_max) {
  for (const std::vector<Event>& events : round.events)
    if (auto text = check_events(round, events))
      return {Finding::kViolation, "record", *std::move(text)};
  return Search(round, moves_of(round, losses), states_max).run();
}

}  // namespace kahuna::sim::records
