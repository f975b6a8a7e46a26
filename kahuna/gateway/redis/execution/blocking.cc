// A blocking command on the node of its client. It tries the command, waits at the leaders of its
// keys (waiters.h), and tries again when a key gives it a turn. That attempt includes all earlier
// keys, so it passes over no element. Only this node starts a pop, so a client that has gone is not
// served.
#include <algorithm>
#include <utility>

#include "kahuna/gateway/redis/execution/tasks.h"
#include "kahuna/gateway/redis/types/types.h"
#include "kahuna/node/auth/caller.h"
#include "runtime/probe.h"

namespace kahuna::gateway::redis {
namespace {

// Between attempts while a leader does not answer, or has no Redis port.
constexpr Duration kBlockedPause = Duration::millis(50);
// A pop without a turn leaves elements to their waiters for so long.
constexpr Duration kYieldMax = Duration::millis(100), kYieldPause = Duration::millis(5);

class BlockedCommand {
 public:
  BlockedCommand(Suspend s, ServerContext& context, Entry& entry, node::Caller* caller)
      : s_(s), context_(context), cluster_(context.cluster), entry_(entry), caller_(caller) {
    const OperationId id = cluster_.next_operation();
    ticket_ = {static_cast<uint64_t>(cluster_.service.view().agreed_clock().wall().nanos()),
               id.client ^ id.sequence};
    const Command& command = *entry.command;
    const Args args = entry.args();
    const int64_t ms =
        blocking_timeout_ms(command.timeout_at < 0 ? args.back() : args[command.timeout_at])
            .value_or(0);
    constexpr int64_t kForEverMs = int64_t{1} << 41;
    if (ms > 0 && ms < kForEverMs) until_ = now() + Duration::millis(ms);
    // The second key of a move is its destination.
    const bool moves = command.keys.last == 2;
    for (size_t i = command.keys.first; i < (moves ? 2 : end_of_keys(command, args)); ++i)
      state_->polls.try_emplace(key_at(i), Poll{.place = i});
    entry.on_leaving = [state = state_] { state->changed.all(); };
    if (caller)
      monitor_ = caller->monitor([this] {
        (void)authorize();
        state_->changed.all();
      });
  }

  // None: the time is over, or the client is leaving.
  std::optional<Reply> run() {
    std::optional<Reply> reply = try_once(entry_.args(), ticket_);
    while (!reply) {
      const std::optional<size_t> turn = await_turn();
      if (!turn) break;
      const size_t place = MUTANT(redis_pop_passes_earlier_keys) ? *turn : yield_to_waiters(*turn);
      state_->polls.at(key_at(place)).has_turn = false;
      reply = try_once(with_keys_through(place), ticket_, key_at(place));
    }
    // Other waiters have kept it from reading its keys. Nil must mean that all were empty.
    if (!reply && !refusal_ && !has_found_all_empty_ && !MUTANT(redis_pop_times_out_unread)) {
      yield_to_waiters(entry_.args().size());
      reply = try_once(entry_.args(), Ticket());
    }
    for (const auto& [key, poll] : state_->polls)
      if (poll.has_begun)
        cluster_.service.ask(request_for(key, Waiters::leave_request(ticket_)), [](auto&&) {});
    return reply ? reply : refusal_;
  }

 private:
  struct Poll {
    size_t place = 0;  // of the key among the arguments
    bool has_begun = false, is_open = false, has_turn = false;
    Time pauses_until;
  };
  struct State {
    std::map<std::string, Poll> polls;
    Notify changed;
  };

  Time now() const { return cluster_.host.clock->now(); }

  static node::Request request_for(const std::string& key, std::string value) {
    return {.command = {.kind = node::kRedisWaitRequest, .key = key, .value = std::move(value)},
            .timeout = kRequestTimeout};
  }

  // While the node cannot confirm its users, the client goes on waiting and pops nothing.
  Result<> authorize() {
    Result<> allowed = check_permission(*caller_, *entry_.command, entry_.args());
    if (!allowed && may_retry(allowed.error().code) == Retry::kNever)
      refusal_ = reply_of(allowed.error());
    return allowed;
  }

  std::string key_at(size_t place) const {
    return partition::database_key(entry_.database, entry_.args()[place]);
  }

  // The command without the keys behind that place. Valid until the next call.
  std::vector<std::string_view> with_keys_through(size_t place) {
    const Command& command = *entry_.command;
    const Args args = entry_.args();
    if (state_->polls.size() == 1) return {args.begin(), args.end()};
    const size_t first = MUTANT(redis_pop_passes_earlier_keys) ? place : command.keys.first;
    std::vector<std::string_view> kept(args.begin(), args.begin() + command.keys.first);
    key_count_ = std::to_string(place + 1 - first);
    if (command.keys.is_counted) kept.back() = key_count_;
    for (const Args part :
         {args.subspan(first, place + 1 - first), args.subspan(end_of_keys(command, args))})
      kept.insert(kept.end(), part.begin(), part.end());
    return kept;
  }

  // Waits briefly while a key ahead of `place` has elements, since earlier clients may have the
  // turns for them. Returns the first place with a turn by then.
  size_t yield_to_waiters(size_t place) {
    for (const Time until = now() + kYieldMax; now() < until && !entry_.is_leaving();) {
      for (const auto& [key, its] : state_->polls)
        if (its.has_turn) place = std::min(place, its.place);
      std::vector<node::Request> reads;
      for (const auto& [key, its] : state_->polls)
        if (its.place < place)
          reads.push_back({.command = {.kind = partition::CommandKind::kExists, .key = key}});
      if (std::ranges::count(cluster_.router.call_all(s_, std::move(reads), until),
                             node::Answer::kFound, &node::Response::answer) == 0)
        break;
      state_->changed.wait(s_, now() + kYieldPause);
    }
    return place;
  }

  // A client that waits does not notice an election. `key` has given the turn.
  std::optional<Reply> try_once(Args args, Ticket ticket, std::string_view key = {}) {
    const bool has_waited = std::exchange(has_tried_, true);
    if (has_waited && monitor_) {
      caller_->prepare(s_);
      if (const Result<> allowed = authorize(); !allowed) {
        if (refusal_ || now() >= until_) return reply_of(allowed.error());
        s_.sleep_until(now() + kBlockedPause);
        return std::nullopt;
      }
    }
    if (has_waited && entry_.is_leaving()) return std::nullopt;
    const Unit unit{.jobs = {{entry_.command, args, entry_.database}}, .ticket = ticket};
    Result<Replies> replies = submit(s_, context_, unit, key);
    if (!replies) {
      const ErrorCode code = replies.error().code;
      if (may_retry(code) == Retry::kNever || code == ErrorCode::kUnknown || now() >= until_)
        return reply_of(replies.error());
      return std::nullopt;
    }
    if (!*replies) return std::nullopt;
    if (!is_nil((*replies)->front())) return std::move((*replies)->front());
    has_found_all_empty_ = has_found_all_empty_ || args.size() == entry_.args().size();
    return std::nullopt;
  }

  void poll(const std::string& key, Poll& its) {
    its.has_begun = its.is_open = true;
    const auto type = entry_.command->name.starts_with("bz") ? collections::Type::kSortedSet
                                                             : collections::Type::kList;
    const Duration wait = until_ == Time::max() ? kRequestTimeout : until_ - now();
    cluster_.service.ask(
        request_for(key, Waiters::wait_request(ticket_, type, wait)),
        [state = state_, &its, &clock = *cluster_.host.clock](const node::Response& response) {
          its.is_open = false;
          its.has_turn =
              response.answer == node::Answer::kDone || response.error.code == ErrorCode::kVersion;
          if (!response.ok()) its.pauses_until = clock.now() + kBlockedPause;
          state->changed.all();
        });
  }

  std::optional<size_t> await_turn() {
    SOMETIMES(redis_client_blocks);
    while (!entry_.is_leaving() && !refusal_) {
      Poll* first = nullptr;
      Time wake = until_;
      bool is_new = false;  // a first request is open, and may find an element at once
      for (auto& [key, its] : state_->polls) {
        const bool pauses = now() < its.pauses_until;
        if (!its.is_open && !its.has_turn && !pauses && (now() < until_ || !its.has_begun)) {
          is_new = is_new || !its.has_begun;
          poll(key, its);
        }
        if (now() < its.pauses_until)
          wake = std::min(wake, its.pauses_until);
        else if (its.has_turn && (!first || its.place < first->place))
          first = &its;
      }
      if (first) return first->place;
      if (is_new)
        wake = std::max(wake, now() + Duration::millis(5));
      else if (now() >= until_)
        break;
      state_->changed.wait(s_, wake);
    }
    return std::nullopt;
  }

  Suspend s_;
  ServerContext& context_;
  Cluster& cluster_;
  Entry& entry_;
  node::Caller* const caller_;
  node::Caller::Monitor monitor_;  // null: the node has no users
  std::optional<Reply> refusal_;   // the user has lost a right
  Ticket ticket_;
  Time until_ = Time::max();
  std::string key_count_;
  bool has_tried_ = false, has_found_all_empty_ = false;
  const std::shared_ptr<State> state_ = std::make_shared<State>();
};

}  // namespace

void run_blocking(ServerContext& context, CountedPtr<Entry> entry,
                  std::shared_ptr<node::Caller> caller) {
  // Without keys the command only checks its arguments.
  KeyRecorder no_keys;
  Result<Reply> nothing = entry->command->run(entry->args(), no_keys);
  if (const Result<> upgraded = context.cluster.is_upgraded(); !upgraded)
    return entry->reply(reply_of(upgraded.error()));
  if (!nothing || !is_nil(*nothing))
    return entry->reply(nothing ? *nothing : reply_of(nothing.error()));
  context.cluster.spawn("redis blocking", [&context, entry = std::move(entry),
                                           caller = std::move(caller)](Suspend s) {
    ++context.port->blocked;
    const std::optional<Reply> reply = BlockedCommand(s, context, *entry, caller.get()).run();
    --context.port->blocked;
    entry->on_leaving = {};
    if (!reply && entry->is_leaving()) return entry->end_connection();
    entry->reply(reply ? *reply : Reply{.kind = Reply::Kind::kNilList});
  });
}

}  // namespace kahuna::gateway::redis
