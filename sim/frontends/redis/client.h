// The connections of one client host to the Redis ports of all nodes.
//
//   RCT1 a command is sent once, and never repeated;
//   RCT2 the client waits for a reply as long as the node runs and the connection passes bytes. So a
//       command that a node never answers stays open, and the check after healing reports it.
#pragma once

#include <functional>
#include <memory>
#include <span>

#include "runtime/fiber.h"
#include "sim/frontends/redis/protocol.h"
#include "sim/workloads/family.h"

namespace kahuna::sim::redis {

class Connection final : private StreamHandler {
 public:
  // `stopped_at` outlives it. It connects with its first call.
  Connection(Issuer& issuer, std::string host, bool wants_resp3,
             const std::optional<Time>& stopped_at);

  // Sends the commands as one pipeline, and returns a reply for each. A command that was not sent
  // gets an error. Notes the errors of the cluster in the history.
  std::vector<Value> call(Suspend s, std::span<const Command> commands, int database = 0);
  // The two parts of call(), for a command that should fail.
  std::vector<Value> send(Suspend s, std::span<const Command> commands, int database = 0);
  void note_failure(const Command& command, const Value& reply, Time began);
  // Sends a SUBSCRIBE or PSUBSCRIBE, and passes on all that arrives, also after Pool::stop(). Returns
  // when the connection has ended or `take` has returned false.
  void listen(Suspend s, const Command& command, const std::function<bool(const Value&)>& take);
  bool is_closed() const { return is_closed_; }

 private:
  void on_data(ByteView bytes) override;
  void on_writable() override;
  void on_closed(Error) override { close(); }

  void connect(Suspend s);
  std::vector<Value> exchange(Suspend s, std::span<const Command> commands);
  // Returns when `is_done` holds or the connection is closed.
  void wait(Suspend s, const std::function<bool()>& is_done);
  void wake();
  void close();

  Issuer& issuer_;
  const std::string host_;
  const std::optional<Time>& stopped_at_;
  bool is_resp3_, is_closed_ = false, is_listening_ = false;
  int database_ = 0;
  std::unique_ptr<Stream> stream_;
  std::function<bool()> is_live_;  // set with the stream
  std::string unsent_, unread_;
  std::vector<Value> replies_;
  Callback<void()> wake_;
  const std::shared_ptr<char> alive_ = std::make_shared<char>();
};

class Pool {
 public:
  explicit Pool(Issuer& issuer) : issuer_(issuer) {}

  // Usually an idle connection; otherwise a new one to a random node.
  std::unique_ptr<Connection> take(RandomStream& random);
  std::unique_ptr<Connection> open(std::string host, RandomStream& random);
  // A new connection to a random node.
  std::unique_ptr<Connection> open(RandomStream& random);
  // The connection has no open MULTI or WATCH.
  void give_back(std::unique_ptr<Connection> connection);
  void close_idle() { idle_.clear(); }
  // From now on no command is sent.
  void stop() {
    stopped_at_ = issuer_.host().clock->now();
    close_idle();
  }
  bool is_stopped() const { return stopped_at_.has_value(); }

 private:
  Issuer& issuer_;
  std::optional<Time> stopped_at_;
  std::vector<std::unique_ptr<Connection>> idle_;
};

}  // namespace kahuna::sim::redis
