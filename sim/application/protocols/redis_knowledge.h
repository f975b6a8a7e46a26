// The Redis connections of one run share a record of the scripts behind hashes, and the keys that
// expire. It only serves the labels of the timeline, and never asks the cluster.
#pragma once

#include <map>
#include <optional>
#include <string>

#include "sim/application/protocols/redis_command.h"
#include "sim/application/protocols/redis_replies.h"
#include "sim/application/protocols/redis_script.h"

namespace kahuna::sim {

class RedisKnowledge {
 public:
  struct Place {
    uint64_t database = 0;
    TrueTime sent;
  };

  // The script that the command runs or loads. Null: it has none, or an unknown hash.
  const RedisScript* script_of(const RedisCommand& command);
  // Whether the command prolongs an expiry, or came too late for that. `reply` may be null.
  bool is_renewal(const RedisCommand& command, Place place, const RedisReply* reply) const;
  // The command has taken effect.
  void record_write(const RedisCommand& command, Place place);

 private:
  std::map<std::string, RedisScript> scripts_;  // by SHA-1
  // By database and key, in seconds of true time. None: a script has set it.
  std::map<std::pair<uint64_t, std::string>, std::optional<double>> expiries_;
};

}  // namespace kahuna::sim
