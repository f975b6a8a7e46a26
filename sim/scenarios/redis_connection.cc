#include "sim/scenarios/redis_connection.h"

#include <optional>
#include <utility>

namespace kahuna::sim {
namespace {

// Takes one reply from the front of `text`; none: it is not whole yet. Values have no line ends.
std::optional<std::string> take_redis_reply(std::string_view& text) {
  const size_t end = text.find("\r\n");
  if (end == std::string_view::npos) return std::nullopt;
  std::string line(text.substr(0, end));
  text.remove_prefix(end + 2);
  if (line == "$-1" || line == "*-1") return "nil";
  if (line[0] == '-') return line;
  if (line[0] == '+' || line[0] == ':') return line.substr(1);
  if (line[0] == '$') {
    const size_t size = std::stoul(line.substr(1));
    if (text.size() < size + 2) return std::nullopt;
    std::string value(text.substr(0, size));
    text.remove_prefix(size + 2);
    return value;
  }
  std::string items;
  for (size_t left = std::stoul(line.substr(1)); left > 0; --left) {
    const std::optional<std::string> item = take_redis_reply(text);
    if (!item) return std::nullopt;
    items += (items.empty() ? "" : " ") + *item;
  }
  return items;
}

}  // namespace

RedisConnection::RedisConnection(Stage& stage, size_t node, std::shared_ptr<const tls::Context> tls)
    : stage_(stage) {
  const auto has_ended = std::make_shared<bool>(false);
  stage.as_client([&](Host& host) {
    host.network->connect({stage.address(node).host, kRedisPort}, Duration::seconds(1),
                          [this, &host, tls, has_ended,
                           alive = std::weak_ptr(alive_)](Result<std::unique_ptr<Stream>> stream) {
                            *has_ended = true;
                            if (alive.expired() || !stream) return;
                            stream_ = std::move(*stream);
                            if (tls)
                              stream_ =
                                  tls::as_client(host, std::move(stream_), *tls, std::nullopt);
                            stream_->set_handler(this);
                          });
  });
  stage.happens([&] { return *has_ended; }, Duration::seconds(2));
}

RedisConnection::~RedisConnection() {
  stage_.as_client([this](Host&) { stream_.reset(); });
}

void RedisConnection::send(const std::vector<std::string>& commands,
                           std::function<void(Replies)> done) {
  if (!stream_) return done({});
  for (const std::string& command : commands) unsent_ += command + "\r\n";
  expected_ = commands.size();
  done_ = std::move(done);
  on_writable();
}

RedisConnection::Replies RedisConnection::call(const std::vector<std::string>& commands) {
  const auto replies = std::make_shared<std::optional<Replies>>();
  stage_.as_client(
      [&](Host&) { send(commands, [replies](Replies all) { *replies = std::move(all); }); });
  stage_.happens([&] { return replies->has_value(); }, Duration::seconds(30));
  return replies->value_or(Replies());
}

RedisConnection::Replies RedisConnection::call_and_half_close(
    const std::vector<std::string>& commands) {
  half_closes_ = true;
  return call(commands);
}

void RedisConnection::on_data(ByteView bytes) {
  unread_ += as_text(bytes);
  while (true) {
    std::string_view rest = unread_;
    std::optional<std::string> reply = take_redis_reply(rest);
    if (!reply) break;
    replies_.push_back(*std::move(reply));
    unread_.erase(0, unread_.size() - rest.size());
  }
  if (done_ && replies_.size() == expected_) std::exchange(done_, {})(std::exchange(replies_, {}));
}

void RedisConnection::on_writable() {
  unsent_.erase(0, stream_->write(as_bytes(unsent_)));
  if (half_closes_ && unsent_.empty()) stream_->end_writing();
}

void RedisConnection::on_closed(Error) {
  stream_.reset();
  if (done_) std::exchange(done_, {})({});
}

std::shared_ptr<RedisConnection::Replies> send_command(Stage& s, RedisConnection& client,
                                                       const std::string& command) {
  auto replies = std::make_shared<RedisConnection::Replies>();
  s.as_client([&](Host&) {
    client.send({command}, [replies](RedisConnection::Replies all) { *replies = std::move(all); });
  });
  s.run(Duration::millis(300));
  return replies;
}

void must_answer(Stage& s, RedisConnection& client, const std::vector<std::string>& commands,
                 const std::string& expected) {
  std::string replies;
  for (const std::string& reply : client.call(commands))
    replies += (replies.empty() ? "" : " | ") + reply;
  s.must("the pipeline of " + commands[0] + " answers " + expected + ", and not " + replies,
         replies == expected);
}

}  // namespace kahuna::sim
