// A scenario's own connection to the Redis port of one node (protocol=redis).
//
// It stays with that node and repeats nothing, so the scenario sees the node's own replies.
#pragma once

#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "net/codec/tls.h"
#include "sim/scenarios/scenario.h"

namespace kahuna::sim {

class RedisConnection final : private StreamHandler {
 public:
  // Each reply as a text: "OK", "QUEUED", a value, a number, "nil", or an error with its "-". The
  // items of a list stand in one text, with blanks between them. Empty: the connection is lost.
  using Replies = std::vector<std::string>;

  // Runs the world until the node has accepted or refused the connection. `tls` is for secure=on.
  RedisConnection(Stage& stage, size_t node, std::shared_ptr<const tls::Context> tls = nullptr);
  ~RedisConnection() override;

  // Sends the commands at once, such as {"SET a 1", "GET a"}. Called in the client's turn, after the
  // last call's `done` has begun.
  void send(const std::vector<std::string>& commands, std::function<void(Replies)> done);
  // The same from the script: it runs the world until the replies are there.
  Replies call(const std::vector<std::string>& commands);
  // Likewise, and closes the sending side behind the commands.
  Replies call_and_half_close(const std::vector<std::string>& commands);
  // All that has arrived since the last call ended, such as the messages of a subscription.
  const Replies& unasked() const { return replies_; }
  bool is_connected() const { return stream_ != nullptr; }

 private:
  void on_data(ByteView bytes) override;
  void on_writable() override;
  void on_closed(Error reason) override;

  Stage& stage_;
  std::unique_ptr<Stream> stream_;  // null: not connected
  std::string unsent_, unread_;
  size_t expected_ = 0;
  bool half_closes_ = false;
  Replies replies_;
  std::function<void(Replies)> done_;
  std::shared_ptr<char> alive_ = std::make_shared<char>();
};

// Sends a command without waiting for its reply.
std::shared_ptr<RedisConnection::Replies> send_command(Stage& s, RedisConnection& client,
                                                       const std::string& command);
// The expected replies have " | " between them.
void must_answer(Stage& s, RedisConnection& client, const std::vector<std::string>& commands,
                 const std::string& expected);

}  // namespace kahuna::sim
