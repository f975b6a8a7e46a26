// Records the calls of one client host both in the History and in the Transcript.
#pragma once

#include "sim/frontends/redis/client.h"
#include "sim/frontends/redis/transcript.h"

namespace kahuna::sim::redis {

class Caller {
 public:
  Caller(Issuer& its_issuer, Pool& its_pool) : issuer(its_issuer), pool(its_pool) {}

  Transcript& transcript() const;
  // Generator::read() gets `key` after healing.
  Call begin(std::string_view key, uint64_t arrival, bool writes = true);
  // `reply` is that of the command, or of EXEC. Returns whether the call is done.
  bool end(Call& call, const Value& reply, Issuer::Done done = {});
  // Fails the run.
  void reject(const Call& call, const Command& command, const Value& reply) const;
  // Sends the commands on a connection of the pool, and returns the last reply.
  Value send(Suspend s, std::span<const Command> commands, RandomStream& random, int database = 0);
  // Sends a read to one node after another. None: none was available, which the checks of liveness
  // cover. Any other refusal that lasts fails the run.
  std::optional<Value> read_healed(Suspend s, const Command& command, int database = 0);

  Issuer& issuer;
  Pool& pool;

 private:
  uint64_t healed_reads_ = 0;
};

inline Judgement violation(std::string text) {
  return {Finding::kViolation, "redis", std::move(text)};
}

}  // namespace kahuna::sim::redis
