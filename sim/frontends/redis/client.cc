#include "sim/frontends/redis/client.h"

#include <algorithm>
#include <array>
#include <utility>

#include "net/codec/tls.h"
#include "runtime/bytes.h"
#include "sim/frontends/redis/model/model.h"
#include "sim/frontends/redis/transcript.h"
#include "sim/workloads/workload.h"

namespace kahuna::sim::redis {

Connection::Connection(Issuer& issuer, std::string host, bool wants_resp3,
                       const std::optional<Time>& stopped_at)
    : issuer_(issuer), host_(std::move(host)), stopped_at_(stopped_at), is_resp3_(wants_resp3) {}

std::vector<Value> Connection::call(Suspend s, std::span<const Command> commands, int database) {
  const Time began = issuer_.state().now();
  std::vector<Value> replies = send(s, commands, database);
  // MOV4 of move/moves.h. Only these keys ever follow a Redis.
  const bool names_followed_key = std::ranges::any_of(commands, [](const Command& command) {
    return command.size() > 1 &&
           (command[1] == "sent" || command[1] == "owed" || command[1] == "log");
  });
  for (size_t i = 0; i < commands.size(); ++i)
    if (!names_followed_key || !replies[i].text.starts_with("READONLY"))
      note_failure(commands[i], replies[i], began);
  return replies;
}

void Connection::note_failure(const Command& command, const Value& reply, Time began) {
  for (const Value& item : reply.items) note_failure(command, item, began);
  if (!reply.is_unknown() && !reply.is_error()) return;
  if (is_command_error(reply) || reply.text.ends_with(" are reserved") ||
      reply.text.starts_with("ERR Can't execute"))
    return;
  issuer_.state().history.note_failure(
      {.api = Api::kRedis,
       .request = host_ + "> " + describe(command),
       .error = {reply.is_unknown() ? ErrorCode::kUnknown : ErrorCode::kUnavailable,
                 describe(reply)},
       .began = began,
       .ended = issuer_.state().now()});
}

std::vector<Value> Connection::send(Suspend s, std::span<const Command> commands, int database) {
  if (!stream_ && !is_closed_ && !stopped_at_) connect(s);
  if (is_closed_ || stopped_at_) {
    close();
    return {commands.size(), Value::error("NOTSENT the client has no connection")};
  }
  if (std::exchange(database_, database) == database) return exchange(s, commands);
  // Like ioredis, it does not wait for the reply to SELECT.
  std::vector<Command> all{{"SELECT", std::to_string(database)}};
  all.insert(all.end(), commands.begin(), commands.end());
  std::vector<Value> replies = exchange(s, all);
  const Value selected = replies[0];
  replies.erase(replies.begin());
  if (selected.text == "OK") return replies;
  close();
  const auto has_run = [](const Value& each) { return !each.is_error() && !each.is_unknown(); };
  if (selected.type == Value::Type::kMalformed || std::ranges::any_of(replies, has_run))
    issuer_.state().history.redis_transcript()->wrong_replies.push_back(
        "commands run behind a SELECT that answers " + describe(selected));
  return replies;
}

void Connection::listen(Suspend s, const Command& command,
                        const std::function<bool(const Value&)>& take) {
  if (!stopped_at_) connect(s);
  if (is_closed_ || stopped_at_) return close();
  is_listening_ = true;
  unsent_ += encode(command);
  on_writable();
  while (!is_closed_) {
    wait(s, [this] { return !replies_.empty(); });
    for (Value& frame : std::exchange(replies_, {})) {
      if (!frame.is_error() && (frame.form == Value::Form::kPush) != is_resp3_)
        frame = {Value::Type::kMalformed, "no push in RESP3: " + describe(frame)};
      if (!take(frame)) return close();
    }
  }
}

void Connection::connect(Suspend s) {
  auto connected = [this, alive = std::weak_ptr(alive_)](Result<std::unique_ptr<Stream>> stream) {
    if (alive.expired() || is_closed_) return;
    if (!stream) return close();
    stream_ = *std::move(stream);
    is_live_ = issuer_.state().monitor(*stream_);
    if (const auto& tls = issuer_.client_options().tls)
      stream_ = tls::as_client(issuer_.host(), std::move(stream_), *tls, host_);
    stream_->set_handler(this);
    wake();
  };
  issuer_.host().network->connect({host_, kRedisPort}, Duration::seconds(1), std::move(connected));
  wait(s, [this] { return stream_ != nullptr; });
  if (is_closed_ || !is_resp3_ || stopped_at_) return;
  if (exchange(s, std::array{command_of("HELLO 3")})[0].type != Value::Type::kList) close();
}

std::vector<Value> Connection::exchange(Suspend s, std::span<const Command> commands) {
  // The fiber may end before the replies come.
  const auto logged = std::make_shared<std::vector<Value>>(commands.size());
  issuer_.state().requests.add(
      [host = host_, sent = std::vector(commands.begin(), commands.end()), logged] {
        std::vector<std::string> lines;
        lines.reserve(sent.size());
        for (size_t i = 0; i < sent.size(); ++i)
          lines.push_back(host + "> " + describe(sent[i]) + " -> " + describe((*logged)[i]));
        return lines;
      });
  for (const Command& command : commands) {
    unsent_ += encode(command);
    if (!command.empty()) issuer_.state().requests.count(call_name(command[0]));
  }
  on_writable();
  wait(s, [&] { return replies_.size() >= commands.size(); });
  std::vector<Value> replies = std::exchange(replies_, {});
  if (replies.size() > commands.size())
    replies[0] = {Value::Type::kMalformed, "more replies than commands"};
  const bool is_refused = !replies.empty() && replies[0].text.starts_with("ERR max number of");
  replies.resize(commands.size(), is_refused ? Value(replies[0]) : Value());
  if (is_refused) close();
  return *logged = std::move(replies);
}

void Connection::wait(Suspend s, const std::function<bool()>& is_done) {
  Clock& clock = *issuer_.host().clock;
  Time check_at = clock.now() + issuer_.client_options().timeout;
  while (!is_closed_ && !is_done()) {
    if (clock.now() >= check_at) {
      if (!stream_ || !is_live_()) return close();
      check_at = clock.now() + Duration::seconds(1);
    }
    wake_ = s.waker();
    const TimerId timer = clock.call_at(check_at, s.waker());
    s.park();
    clock.cancel(timer);
  }
}

void Connection::on_data(ByteView bytes) {
  // Each command of a pipeline may take a timeout of its own. The run does not wait for all of them.
  constexpr Duration kDrainTimeout = Duration::seconds(8);
  unread_ += as_text(bytes);
  std::string_view rest = unread_;
  size_t taken = 0;
  while (std::optional<Value> reply = decode(rest, is_resp3_)) {
    replies_.push_back(*std::move(reply));
    taken = unread_.size() - rest.size();
  }
  unread_.erase(0, taken);
  if (stopped_at_ && !is_listening_ && issuer_.host().clock->now() > *stopped_at_ + kDrainTimeout)
    return close();
  wake();
}

void Connection::on_writable() {
  if (stream_ && !unsent_.empty()) unsent_.erase(0, stream_->write(as_bytes(unsent_)));
}

void Connection::wake() {
  if (wake_) std::exchange(wake_, {})();
}

void Connection::close() {
  is_closed_ = true;
  stream_.reset();
  wake();
}

std::unique_ptr<Connection> Pool::take(RandomStream& random) {
  std::erase_if(idle_, [](const auto& each) { return each->is_closed(); });
  if (idle_.empty() || random.chance(1, 8)) return open(random);
  std::swap(idle_[random.below(idle_.size())], idle_.back());
  std::unique_ptr<Connection> connection = std::move(idle_.back());
  idle_.pop_back();
  return connection;
}

std::unique_ptr<Connection> Pool::open(std::string host, RandomStream& random) {
  return std::make_unique<Connection>(issuer_, std::move(host), random.chance(1, 3), stopped_at_);
}

std::unique_ptr<Connection> Pool::open(RandomStream& random) {
  const std::vector<Address>& nodes = issuer_.endpoints();
  return open(nodes[random.below(nodes.size())].host, random);
}

void Pool::give_back(std::unique_ptr<Connection> connection) {
  constexpr size_t kIdleMax = 3;
  if (connection->is_closed() || is_stopped()) return;
  if (idle_.size() == kIdleMax) idle_.erase(idle_.begin());
  idle_.push_back(std::move(connection));
}

}  // namespace kahuna::sim::redis
