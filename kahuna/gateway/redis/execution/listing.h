// Lists, counts and deletes the keys of the cluster by prefix. The prefixes include that of a
// database (partition/format/hidden_keys.h).
#pragma once

#include <functional>
#include <string>
#include <vector>

#include "kahuna/gateway/redis/execution/scope.h"

namespace kahuna::gateway::redis {

struct NamePage {
  std::vector<std::string> keys;
  std::string next;    // the start of the next page; empty: complete
  Timestamp at;        // the snapshot
  Timestamp due_mark;  // of a page at a given snapshot (txn/due_keys.h); its due keys are gone now
};
// Inside a transaction the page also shows that one's writes. The commit does not validate it.
Result<NamePage> list_page(Scope& scope, const std::string& prefix, const std::string& from,
                           uint32_t limit, Timestamp at = kLatest);
// Goes through all keys with that prefix, as they were at one moment, until `take` has had enough.
// After keys that were due it calls `forget`, and begins again.
Result<> visit_names(Scope& scope, const std::string& prefix,
                     const std::function<bool(const std::string& key)>& take,
                     const std::function<void()>& forget);
// The keys of each database, without the writes of a transaction.
Result<std::vector<int64_t>> count_databases(Scope& scope);
// Sends a command of that kind for each key, a page at a time. kUnknown: some keys may be left.
Result<> delete_prefix(Scope& scope, const std::string& prefix, partition::CommandKind kind);

}  // namespace kahuna::gateway::redis
