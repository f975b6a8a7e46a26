// The part of the workload `redis` on private keys. A session owns ten keys and sends one pipeline at
// a time, each through any node. checker.h compares the replies with a model.
#pragma once

#include "sim/frontends/redis/caller.h"
#include "sim/frontends/redis/draws.h"

namespace kahuna::sim::redis {

class Sessions {
 public:
  explicit Sessions(Caller& caller) : caller_(caller), issuer_(caller.issuer), pool_(caller.pool) {}

  // A few in succession.
  void send_pipelines(Suspend s, uint64_t arrival, RandomStream& random);
  // Sends a transaction at once on a new connection to that host.
  void send_transaction(Suspend s, const std::string& host, RandomStream& random);
  // Reads a private key through the native protocol, and before that all elements of a large
  // collection through the Redis port.
  void read(Suspend s, const std::string& stored_key, Issuer::Done done);

 private:
  Transcript& transcript() const;
  DrawOptions take_session(RandomStream& random);
  void run(Suspend s, size_t session, uint64_t arrival, std::vector<Command> commands,
           std::unique_ptr<Connection> connection);
  // Fills the first large key of a new session, and notes its tree.
  void fill(Suspend s, const DrawOptions& options, uint64_t arrival, RandomStream& random);
  void release(size_t session);
  void end(const Pipeline& pipeline);
  Duration now() const;
  int64_t wall_ms() const;

  Caller& caller_;
  Issuer& issuer_;
  Pool& pool_;
  std::vector<size_t> idle_;  // sessions without a pipeline in flight
};

}  // namespace kahuna::sim::redis
