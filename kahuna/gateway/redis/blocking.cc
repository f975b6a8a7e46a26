// A blocking command on the node of its client. It tries the command, waits at the leaders of its
// keys (waiters.h), and tries again with the key that has given it a turn. Only this node starts a
// pop, so a client that has gone is not served.
#include <algorithm>
#include <utility>

#include "kahuna/gateway/redis/tasks.h"
#include "kahuna/gateway/redis/types/types.h"
#include "runtime/probe.h"

namespace kahuna::gateway::redis {
namespace {

// Between attempts while a leader does not answer, or has no Redis port.
constexpr Duration kBlockedPause = Duration::millis(50);

class BlockedCommand {
 public:
  BlockedCommand(Suspend s, ServerContext& context, Entry& entry)
      : s_(s), context_(context), cluster_(context.cluster), entry_(entry) {
    const OperationId id = cluster_.next_operation();
    ticket_ = {static_cast<uint64_t>(cluster_.host.clock->wall().nanos()), id.client ^ id.sequence};
    const Command& command = *entry.command;
    const Args args = entry.args();
    const int64_t ms =
        blocking_timeout_ms(command.timeout_at < 0 ? args.back() : args[command.timeout_at])
            .value_or(0);
    constexpr int64_t kForEverMs = int64_t{1} << 41;
    if (ms > 0 && ms < kForEverMs) until_ = now() + Duration::millis(ms);
    // The second key of a move is its destination.
    const bool moves = command.keys.last == 2;
    for (size_t i = command.keys.first; i < (moves ? 2 : end_of_keys(command, args)); ++i) {
      const std::string key = partition::database_key(entry.database, args[i]);
      if (state_->polls.try_emplace(key, Poll{.place = i}).second) ++keys_;
    }
    entry.on_leaving = [state = state_] { state->changed.all(); };
  }

  // None: the time is over, or the client is leaving.
  std::optional<Reply> run() {
    std::optional<Reply> reply = try_once(entry_.args());
    while (!reply) {
      const std::optional<size_t> place = await_turn();
      if (!place) break;
      reply = keys_ > 1 ? try_once(with_one_key(*place)) : try_once(entry_.args());
    }
    for (const auto& [key, poll] : state_->polls)
      if (poll.has_begun)
        cluster_.service.ask(request_for(key, Waiters::leave_request(ticket_)), [](auto&&) {});
    return reply;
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

  std::vector<std::string_view> with_one_key(size_t place) const {
    const Command& command = *entry_.command;
    const Args args = entry_.args();
    std::vector<std::string_view> one(args.begin(), args.begin() + command.keys.first);
    if (command.keys.is_counted) one.back() = "1";
    one.push_back(args[place]);
    const Args rest = args.subspan(end_of_keys(command, args));
    one.insert(one.end(), rest.begin(), rest.end());
    return one;
  }

  // A client that waits does not notice an election.
  std::optional<Reply> try_once(Args args) {
    const Unit unit{.jobs = {{entry_.command, args, entry_.database}}, .ticket = ticket_};
    Result<Replies> replies = submit(s_, context_, unit);
    if (!replies) {
      const ErrorCode code = replies.error().code;
      if (may_retry(code) == Retry::kNever || code == ErrorCode::kUnknown || now() >= until_)
        return reply_of(replies.error());
      return std::nullopt;
    }
    if (!*replies || is_nil((*replies)->front())) return std::nullopt;
    return std::move((*replies)->front());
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
    while (!entry_.is_leaving()) {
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
      if (first) {
        first->has_turn = false;
        return first->place;
      }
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
  Ticket ticket_;
  Time until_ = Time::max();
  size_t keys_ = 0;
  const std::shared_ptr<State> state_ = std::make_shared<State>();
};

}  // namespace

void run_blocking(ServerContext& context, CountedPtr<Entry> entry) {
  // Without keys the command only checks its arguments.
  KeyRecorder no_keys;
  Result<Reply> nothing = entry->command->run(entry->args(), no_keys);
  if (const Result<> upgraded = context.cluster.is_upgraded(); !upgraded)
    return entry->reply(reply_of(upgraded.error()));
  if (!nothing || !is_nil(*nothing))
    return entry->reply(nothing ? *nothing : reply_of(nothing.error()));
  context.spawn("redis blocking", [&context, entry = std::move(entry)](Suspend s) {
    ++context.port->blocked;
    const std::optional<Reply> reply = BlockedCommand(s, context, *entry).run();
    --context.port->blocked;
    entry->on_leaving = {};
    if (!reply && entry->is_leaving()) return entry->end_connection();
    entry->reply(reply ? *reply : Reply{.kind = Reply::Kind::kNilList});
  });
}

}  // namespace kahuna::gateway::redis
