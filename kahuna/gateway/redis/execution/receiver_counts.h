// Counts the subscribers that a script's PUBLISH will reach. The message leaves only after the
// commit, but the script needs the number at once. Each attempt has one, so its scripts share the
// round trips to the members.
#pragma once

#include <map>
#include <optional>
#include <string>
#include <string_view>

#include "kahuna/gateway/redis/execution/scope.h"

namespace kahuna::gateway::redis {

class ReceiverCounts {
 public:
  // `channel` is that of a Message. The scope has a transaction.
  Result<int64_t> count(Scope& scope, std::string_view channel);

 private:
  using Counts = std::map<std::string, int64_t, std::less<>>;
  struct Channels {
    Counts known;
    bool is_complete = false;  // a channel that it lacks has no subscriber
  };

  Channels plain_, shards_;
  std::optional<Counts> patterns_;
};

}  // namespace kahuna::gateway::redis
