// The settings `maxmemory` and `maxmemory-policy` of CONFIG. They are the size and the policy of the
// quota on the selected database.
#pragma once

#include <optional>

#include "kahuna/gateway/redis/execution/context.h"
#include "kahuna/node/api/quotas.h"

namespace kahuna::gateway::redis {

// The quota of a whole database. Without one, the result has no size and no policy.
node::Quota quota_of_database(const node::Quotas& quotas, int database);
// The same from the leader of meta, so it shows every earlier CONFIG SET.
Result<node::Quota> read_maxmemory(Scope& scope);

class MaxmemoryChange {
 public:
  static bool is_setting(std::string_view name);
  // Takes one such setting of CONFIG SET. Returns the reply to a wrong value.
  std::optional<Reply> add(std::string_view name, std::string_view value);
  Result<> apply(Scope& scope) const;

 private:
  std::optional<uint64_t> bytes_;
  std::optional<partition::EvictionPolicy> policy_;
};

}  // namespace kahuna::gateway::redis
