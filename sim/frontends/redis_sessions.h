// The part of the workload `redis` on private keys. A session owns six keys and sends one pipeline at
// a time, each through any node. redis_checker.h compares the replies with a model.
#pragma once

#include "sim/frontends/redis_client.h"
#include "sim/frontends/redis_transcript.h"

namespace kahuna::sim::redis {

class Sessions {
 public:
  Sessions(Issuer& issuer, Pool& pool) : issuer_(issuer), pool_(pool) {}

  void send_pipeline(Suspend s, uint64_t arrival, RandomStream& random);
  // Sends a transaction at once on a new connection to that host.
  void send_transaction(Suspend s, const std::string& host, RandomStream& random);
  // Reads a private key through the native protocol.
  void read(std::string_view key, Issuer::Done done);

 private:
  Transcript& transcript() const;
  size_t take_session();
  void run(Suspend s, size_t session, uint64_t arrival, std::vector<Command> commands,
           std::unique_ptr<Connection> connection);
  void end(const Pipeline& pipeline);
  Duration now() const;
  int64_t wall_ms() const;

  Issuer& issuer_;
  Pool& pool_;
  std::vector<size_t> idle_;  // sessions without a pipeline in flight
};

}  // namespace kahuna::sim::redis
