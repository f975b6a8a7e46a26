// Lists, counts and deletes the keys of the cluster by prefix. The prefixes include that of a
// database (partition/format/hidden_keys.h).
//
//   LST1 inside a transaction a listing reads the attempt's snapshot, and shows its writes. The
//        commit validates the names of the whole prefix, from kListingReadsLevel on;
//   LST2 outside, visit_names() and count_databases() are read-only transactions of their own.
#pragma once

#include <functional>
#include <string>
#include <vector>

#include "kahuna/gateway/redis/execution/scope.h"
#include "kahuna/partition/format/hidden_keys.h"

namespace kahuna::gateway::redis {

// The prefixes of all keys.
inline std::vector<std::string> all_databases() {
  return {"", std::string(partition::kDatabasePrefix)};
}

struct NamePage {
  std::vector<std::string> keys;
  std::string next;    // the start of the next page; empty: complete
  Timestamp at;        // the snapshot, unless a transaction has it
  Timestamp due_mark;  // of a page at a given snapshot (txn/due_keys.h); its due keys are gone now
};
struct ListedNames {
  std::string prefix;
  bool of_redis = false;  // as in keys::List; members below kListingReadsLevel ignore it
};
Result<NamePage> list_page(Scope& scope, const ListedNames& names, const std::string& from,
                           uint32_t limit, Timestamp at = kLatest);
// Goes through all these keys, as they were at one moment, until `take` has had enough. It calls
// `forget` before it begins again.
Result<> visit_names(Scope& scope, const ListedNames& names,
                     const std::function<bool(const std::string& key)>& take,
                     const std::function<void()>& forget);

struct DatabaseCounts {
  int64_t keys = 0, expiring = 0;
  double ttl_sum_ms = 0;  // of the expiring ones
};
// By database. LST1 and LST2 hold for the `keys` below these prefixes.
Result<std::vector<DatabaseCounts>> count_databases(Scope& scope,
                                                    const std::vector<std::string>& prefixes);
// Sends a command of that kind for each key, a page at a time, and returns their number. kUnknown:
// some keys may be left.
Result<size_t> delete_prefix(Scope& scope, const ListedNames& names, partition::CommandKind kind);

}  // namespace kahuna::gateway::redis
