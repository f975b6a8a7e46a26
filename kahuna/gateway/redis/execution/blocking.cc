// A blocking command on the node of its client. It tries the command, waits at the leaders of its
// keys (waiters.h), and tries again when a key gives it a turn. That attempt includes all earlier
// keys, so it passes over no element. Only this node starts a pop, so a client that has gone is not
// served.
#include <algorithm>
#include <utility>

#include "kahuna/gateway/redis/execution/tasks.h"
#include "kahuna/gateway/redis/streams/reads.h"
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
    entry.on_leaving = [state = state_] { state->changed.all(); };
    if (caller)
      monitor_ = caller->monitor([this] {
        (void)authorize();
        state_->changed.all();
      });
  }

  // None: the time is over, or the client is leaving.
  std::optional<Reply> pop() {
    const Command& command = *entry_.command;
    const Args args = entry_.args();
    // The second key of a move is its destination.
    wait_on(command.keys.first, command.keys.last == 2 ? 2 : end_of_keys(command, args),
            blocking_timeout_ms(command.timeout_at < 0 ? args.back() : args[command.timeout_at])
                .value_or(0));
    std::optional<Reply> reply = try_once(entry_.args(), ticket_);
    while (!reply) {
      const std::optional<size_t> turn = await_turn();
      if (!turn) break;
      const size_t place = yield_to_waiters(*turn);
      state_->polls.at(key_at(place)).has_turn = false;
      reply = try_once(with_keys_through(place), ticket_, key_at(place));
    }
    // Other waiters have kept it from reading its keys. Nil must mean that all were empty.
    if (!reply && !refusal_ && empty_attempts_ == 0) {
      yield_to_waiters(entry_.args().size());
      reply = try_once(entry_.args(), Ticket());
    }
    return leave(std::move(reply));
  }

  // Likewise for streams. Each attempt reads all of them.
  std::optional<Reply> read(const streams::Read& read) {
    read_ = &read;
    const size_t ids_at = entry_.args().size() - read.ids.size();
    wait_on(ids_at - read.keys.size(), ids_at, *read.block_ms);
    const Result<std::vector<std::string>> ids = fixed_ids();
    if (!ids) return reply_of(ids.error());
    std::vector<std::string_view> args(entry_.args().begin(), entry_.args().begin() + ids_at);
    args.insert(args.end(), ids->begin(), ids->end());
    std::optional<Reply> reply = try_once(args, Ticket());
    while (!reply && await_entries()) {
      std::vector<Poll*> turns;
      for (auto& [key, its] : state_->polls)
        if (std::exchange(its.has_turn, false)) turns.push_back(&its);
      const size_t before = empty_attempts_;
      reply = try_once(args, Ticket());
      for (Poll* its : turns) {
        if (empty_attempts_ > before)
          its->seen = its->offered;
        else
          its->pauses_until = now() + kBlockedPause;
      }
    }
    if (!reply && !refusal_ && empty_attempts_ == 0) reply = try_once(args, Ticket());
    return leave(std::move(reply));
  }

 private:
  struct Poll {
    size_t place = 0;  // of the key among the arguments
    bool has_begun = false, is_open = false, has_turn = false;
    Time pauses_until;
    std::string offered, seen;  // versions of a stream: of the last turn, and without entries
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

  // The keys are the arguments [first, end).
  void wait_on(size_t first, size_t end, int64_t timeout_ms) {
    constexpr int64_t kForEverMs = int64_t{1} << 41;
    if (timeout_ms > 0 && timeout_ms < kForEverMs) until_ = now() + Duration::millis(timeout_ms);
    for (size_t i = first; i < end; ++i) state_->polls.try_emplace(key_at(i), Poll{.place = i});
  }

  std::optional<Reply> leave(std::optional<Reply> reply) {
    for (const auto& [key, poll] : state_->polls)
      if (poll.has_begun)
        cluster_.service.ask(request_for(key, Waiters::leave_request(ticket_)), [](auto&&) {});
    return reply ? std::move(reply) : refusal_;
  }

  // The ids of the read, with the present end of a stream in place of "$".
  Result<std::vector<std::string>> fixed_ids() {
    std::vector<std::string> ids(read_->ids.begin(), read_->ids.end());
    std::vector<node::Request> requests;
    for (size_t i = 0; i < ids.size() && !read_->group; ++i)
      if (streams::is_relative_id(ids[i]))
        requests.push_back(
            {.command = {.kind = partition::CommandKind::kGet,
                         .key = partition::database_key(entry_.database, read_->keys[i])}});
    if (requests.empty()) return ids;
    std::vector<node::Response> responses = cluster_.router.call_all(
        s_, std::move(requests), cluster_.deadline(), entry_.until_leaving(entry_.make_charge()));
    for (auto next = responses.begin(); std::string& id : ids) {
      if (!streams::is_relative_id(id)) continue;
      if (!next->ok()) return fail(std::move(next->error));
      id = streams::fixed_id(id, next++->value);
    }
    return ids;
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
    const size_t first = command.keys.first;
    std::vector<std::string_view> kept(args.begin(), args.begin() + first);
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
      if (std::ranges::count(cluster_.router.call_all(s_, std::move(reads), until, s_.charge()),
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
    if (args.size() == entry_.args().size()) ++empty_attempts_;
    return std::nullopt;
  }

  void poll(const std::string& key, Poll& its) {
    its.has_begun = its.is_open = true;
    const auto type = entry_.command->name.starts_with("bz") ? collections::Type::kSortedSet
                                                             : collections::Type::kList;
    const Duration wait = until_ == Time::max() ? kRequestTimeout : until_ - now();
    cluster_.service.ask(
        request_for(key, read_ ? Waiters::read_request(ticket_, wait, its.seen, read_->group)
                               : Waiters::wait_request(ticket_, type, wait)),
        [state = state_, &its, &clock = *cluster_.host.clock](const node::Response& response) {
          its.is_open = false;
          its.offered = response.value;
          its.has_turn =
              response.answer == node::Answer::kDone || response.error.code == ErrorCode::kVersion;
          if (!response.ok()) its.pauses_until = clock.now() + kBlockedPause;
          state->changed.all();
        });
  }

  // No write announces that a pending entry has become idle, so a read with CLAIM also polls.
  bool await_entries() {
    if (!read_->claim_idle_ms) return await_turn().has_value();
    const Time next =
        now() + Duration::millis(std::clamp<int64_t>(*read_->claim_idle_ms / 4, 25, 1000));
    return await_turn(next) || (now() < until_ && !entry_.is_leaving() && !refusal_);
  }

  std::optional<size_t> await_turn(Time until = Time::max()) {
    SOMETIMES(redis_client_blocks);
    while (!entry_.is_leaving() && !refusal_ && now() < until) {
      Poll* first = nullptr;
      Time wake = std::min(until_, until);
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
  bool has_tried_ = false;
  size_t empty_attempts_ = 0;            // that found nothing in any key
  const streams::Read* read_ = nullptr;  // null: it pops
  const std::shared_ptr<State> state_ = std::make_shared<State>();
};

}  // namespace

void run_blocking(ServerContext& context, CountedPtr<Entry> entry,
                  std::shared_ptr<node::Caller> caller) {
  std::optional<streams::Read> read;
  if (entry->command->timeout_at == kTimeoutInOption) {
    read = streams::parse_read(entry->args()).value_or(streams::Read());
    if (!read->block_ms) return run_transaction(context, std::move(entry));
  }
  // Without keys a pop only checks its arguments.
  KeyRecorder no_keys;
  Result<Reply> nothing = read ? Reply::nil() : entry->command->run(entry->args(), no_keys);
  if (!nothing || !is_nil(*nothing))
    return entry->reply(nothing ? *nothing : reply_of(nothing.error()));
  context.cluster.spawn("redis blocking", [&context, read, entry = std::move(entry),
                                           caller = std::move(caller)](Suspend s) {
    serve_client(s, *entry);
    ++context.port->blocked;
    const auto blocked = [&] { return BlockedCommand(s, context, *entry, caller.get()); };
    const std::optional<Reply> reply = read ? blocked().read(*read) : blocked().pop();
    --context.port->blocked;
    entry->on_leaving = {};
    if (!reply && entry->is_leaving()) return entry->end_connection();
    reply ? entry->reply(s, *reply) : entry->reply({.kind = Reply::Kind::kNilList});
  });
}

}  // namespace kahuna::gateway::redis
