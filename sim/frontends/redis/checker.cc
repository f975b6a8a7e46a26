#include "sim/frontends/redis/checker.h"

#include <fmt/core.h>

#include <algorithm>
#include <functional>
#include <set>
#include <utility>

#include "sim/frontends/redis/model/model.h"

namespace kahuna::sim::redis {
namespace {

// RESP2 and RESP3 differ in whether they nest pairs.
std::vector<Value> unpaired(const Value& reply) {
  std::vector<Value> items;
  for (const Value& pair : reply.items) {
    if (pair.items.size() != 2) return reply.items;
    items.insert(items.end(), pair.items.begin(), pair.items.end());
  }
  return items;
}

bool matches(const Value& expected, const Value& reply) {
  if (expected.type != reply.type) return false;
  if (expected.is_error()) return reply.text.starts_with(expected.text);
  if (expected.form == Value::Form::kUnordered || expected.form == Value::Form::kPairs) {
    std::vector<Value> items = expected.form == Value::Form::kPairs ? unpaired(reply) : reply.items;
    if (expected.form == Value::Form::kUnordered) std::ranges::sort(items, {}, &Value::text);
    return std::ranges::equal(expected.items, items, matches);
  }
  return expected.text == reply.text && reply.number >= expected.number &&
         reply.number <= expected.number + expected.slack &&
         std::ranges::equal(expected.items, reply.items, matches);
}

bool is_refusal(const Value& reply) {
  return reply.is_error() && !reply.is_unknown() && !is_command_error(reply);
}

// An absent key may look changed in a run whose partitions forget deleted keys soon.
bool is_aborted_by_watch(const Store& store, Moment& moment, bool keeps_deletions) {
  bool may_abort = false;
  for (const auto& [key, watched] : store.watched) {
    const Entry* now = store.find(key);
    if (watched.is_written && (now || keeps_deletions)) return true;
    if (now ? watched.before != *now : watched.before.has_value()) return true;
    may_abort |= watched.is_touched || (!now && !keeps_deletions);
  }
  return may_abort && moment.guess();
}

Value apply_all(Store& store, const std::vector<Command>& commands, Moment& moment) {
  Value replies = Value::list({});
  for (const Command& command : commands) replies.items.push_back(apply(store, command, moment));
  return replies;
}

class SessionChecker {
 public:
  explicit SessionChecker(const Transcript& transcript)
      : has_right_clocks_(transcript.has_right_clocks),
        keeps_deletions_(transcript.keeps_deletions) {}

  // The first reply that no state explains, with the commands that led to it.
  std::optional<std::string> check(const Session& session) {
    for (const Pipeline& pipeline : session.pipelines)
      if (!check(pipeline)) return report(session, pipeline);
    for (const Pipeline& read : session.final_reads) {
      const std::set<State> before = states_;
      if (!check(read)) return report(session, read);
      states_ = before;
    }
    return std::nullopt;
  }
  uint64_t compared() const { return compared_; }

 private:
  using Action = std::function<Value(Store&, Moment&)>;
  struct State {
    Store store;
    uint32_t applied = 0;  // bit i: unknown_[i] has taken effect
    auto operator<=>(const State&) const = default;
  };
  struct UnknownWrite {
    std::vector<Command> commands;
    Moment moment;
  };
  struct Queue {
    std::vector<Command> commands;
    bool has_error = false;
  };

  bool check(const Pipeline& pipeline) {
    moment_ = {pipeline.sent, std::max(pipeline.answered, moment_.latest), pipeline.wall_ms};
    if (has_right_clocks_)
      moment_.wall = {
          pipeline.wall_ms - kWallErrorMs,
          pipeline.wall_ms + kWallErrorMs + (moment_.latest - moment_.earliest).millis()};
    queue_.reset();
    for (place_ = 0; place_ < pipeline.commands.size(); ++place_) {
      if (has_unknown_choice_ || unknown_.size() > kUnknownWritesMax) return true;
      const Command& command = pipeline.commands[place_];
      // EVALSHA follows its SCRIPT LOAD.
      if (command[0] == "EVALSHA" && pipeline.replies[place_ - 1].is_error() &&
          pipeline.replies[place_].text.starts_with("NOSCRIPT"))
        continue;
      if (!check(command, pipeline.replies[place_])) return false;
    }
    unwatch();
    return true;
  }

  bool check(const Command& command, const Value& reply) {
    const std::string& name = command[0];
    if (name == "EXEC" || name == "DISCARD") return end_transaction(name, reply);
    if (is_refusal(reply)) {
      has_failed_watch_ = has_failed_watch_ || (name == "WATCH" && !queue_);
      if (queue_) queue_->has_error = true;
      return true;
    }
    if (name == "MULTI") {
      queue_ = Queue();
      return expect(Value::status("OK"), reply);
    }
    if (queue_ && is_well_formed(command)) {
      queue_->commands.push_back(command);
      return expect(Value::status("QUEUED"), reply);
    }
    if (queue_) queue_->has_error = true;
    if (name == "UNWATCH") {
      unwatch();
      return expect(Value::status("OK"), reply);
    }
    if (reply.is_unknown()) {
      add_unknown({command});
      return true;
    }
    if (name == "WATCH") return watch(command, reply);
    if (is_open_listing(command)) return true;
    return advance(reply, [&](Store& store, Moment& moment) {
      moment.reply = &reply;
      return apply(store, command, moment);
    });
  }

  // An unknown write may take effect between two pages, or behind the snapshot of a listing.
  bool is_open_listing(const Command& command) const {
    const std::string& name = command[0];
    return (name == "SCAN" || name == "KEYS" || name == "DBSIZE") && !unknown_.empty();
  }

  bool watch(const Command& command, const Value& reply) {
    return advance(reply, [&](Store& store, Moment&) {
      for (const std::string& key : std::span(command).subspan(1)) {
        const Entry* entry = store.find(key);
        store.watched.try_emplace(key, entry ? std::optional(*entry) : std::nullopt);
      }
      return Value::status("OK");
    });
  }

  bool end_transaction(const std::string& name, const Value& reply) {
    const std::optional<Queue> queue = std::exchange(queue_, std::nullopt);
    const bool is_right = is_refusal(reply) || check_end(name, queue, reply);
    if (queue) unwatch();
    return is_right;
  }

  bool check_end(const std::string& name, const std::optional<Queue>& queue, const Value& reply) {
    if (!queue) return expect(Value::error("ERR " + name + " without MULTI"), reply);
    if (name == "DISCARD") return expect(Value::status("OK"), reply);
    if (has_failed_watch_ && reply.type == Value::Type::kNil) return true;
    if (queue->has_error || has_failed_watch_) return expect(Value::error("EXECABORT"), reply);
    if (reply.is_unknown()) {
      add_unknown(queue->commands);
      return true;
    }
    return advance(reply, [&](Store& store, Moment& moment) {
      if (is_aborted_by_watch(store, moment, keeps_deletions_)) return Value::nil();
      Value replies = Value::list({});
      for (const Command& command : queue->commands) {
        const size_t i = replies.items.size();
        const bool is_skipped = i < reply.items.size() && is_open_listing(command);
        moment.reply = &item_of(reply, i);
        replies.items.push_back(is_skipped ? reply.items[i] : apply(store, command, moment));
      }
      return replies;
    });
  }

  void add_unknown(std::vector<Command> commands) {
    if (std::ranges::none_of(commands, is_write)) return;
    has_unknown_choice_ |= std::ranges::any_of(commands, has_chosen_effect);
    unknown_.push_back({std::move(commands), moment_});
    unknown_.back().moment.wall.max_ms = TimeBounds::kEndMs;
  }

  void unwatch() {
    has_failed_watch_ = false;
    if (std::ranges::all_of(states_, [](const State& each) { return each.store.watched.empty(); }))
      return;
    std::set<State> states;
    for (State state : states_) {
      state.store.watched.clear();
      states.insert(std::move(state));
    }
    states_ = std::move(states);
  }

  bool expect(const Value& expected, const Value& reply) {
    expected_ = {describe(expected)};
    return reply.type == Value::Type::kNoReply || matches(expected, reply);
  }

  // Runs the action once for each way to decide its guesses.
  static void each_outcome(const State& state, Moment moment, const Action& action,
                           const std::function<void(State&&, const Value&)>& take) {
    for (uint32_t guesses = 0, ways = 1; guesses < ways; ++guesses) {
      State next = state;
      moment.guesses = guesses;
      moment.guesses_used = 0;
      const Value reply = action(next.store, moment);
      ways = std::max(ways, uint32_t{1} << moment.guesses_used);
      take(std::move(next), reply);
    }
  }

  // Keeps the states in which the action gives this reply.
  bool advance(const Value& reply, const Action& action) {
    add_silent_changes();
    ++compared_;
    expected_.clear();
    std::set<State> states;
    for (const State& state : states_)
      each_outcome(state, moment_, action, [&](State&& next, const Value& expected) {
        if (matches(expected, reply))
          states.insert(std::move(next));
        else
          expected_.insert(describe(expected));
      });
    states_ = std::move(states);
    return !states_.empty();
  }

  // RK1 and RK3.
  void add_silent_changes() {
    std::vector<const State*> unvisited;
    for (const State& state : states_) unvisited.push_back(&state);
    const auto add = [&](State&& state) {
      const auto [place, is_new] = states_.insert(std::move(state));
      if (is_new) unvisited.push_back(&*place);
    };
    while (!unvisited.empty()) {
      const State& state = *unvisited.back();
      unvisited.pop_back();
      for (const auto& [key, entry] : state.store.keys) {
        if (!entry.expiry || entry.expiry->least_left_ms(moment_.latest) > 0) continue;
        State next = state;
        next.store.erase(key);
        add(std::move(next));
      }
      for (size_t i = 0; i < unknown_.size(); ++i) {
        if ((state.applied >> i & 1) != 0) continue;
        Moment moment = unknown_[i].moment;
        moment.latest = moment_.latest;
        each_outcome(
            state, moment,
            [&](Store& store, Moment& its) { return apply_all(store, unknown_[i].commands, its); },
            [&](State&& next, const Value&) {
              next.applied |= 1U << i;
              add(std::move(next));
            });
      }
    }
  }

  std::string report(const Session& session, const Pipeline& failed) const {
    std::string expected;
    for (const std::string& each : expected_) expected += (expected.empty() ? "" : " or ") + each;
    std::string text =
        fmt::format("{} in #{} answers {}, and the model {}", describe(failed.commands[place_]),
                    failed.operation, describe(failed.replies[place_]), expected);
    for (const Pipeline& pipeline : session.pipelines) {
      text += fmt::format("\n  pipeline at {} ms:", pipeline.sent.millis());
      for (size_t i = 0; i < pipeline.commands.size(); ++i)
        text += fmt::format("\n    {} -> {}", describe(pipeline.commands[i]),
                            describe(pipeline.replies[i]));
      if (&pipeline == &failed) break;
    }
    return text;
  }

  const bool has_right_clocks_, keeps_deletions_;
  bool has_unknown_choice_ = false;
  std::set<State> states_{State()};
  std::vector<UnknownWrite> unknown_;
  Moment moment_;               // of the current pipeline
  size_t place_ = 0;            // of the current command in it
  std::optional<Queue> queue_;  // since MULTI
  bool has_failed_watch_ = false;
  std::set<std::string> expected_;
  uint64_t compared_ = 0;
};

}  // namespace

Judgement check_replies(const Transcript& transcript) {
  Judgement result;
  for (const Session& session : transcript.sessions) {
    SessionChecker checker(transcript);
    if (std::optional<std::string> text = checker.check(session))
      return {Finding::kViolation, "redis", *std::move(text)};
    result.checked += checker.compared();
  }
  return result;
}

}  // namespace kahuna::sim::redis
