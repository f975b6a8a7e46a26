// The query behind `kahuna du`, `kahuna lease list` and quotas. Like a dump, it names a position and
// no partition, so a walk follows splits and merges. It reads the newest records. A walk first awaits
// the intents that it finds, since their commits may have been acknowledged.
//
// The bytes of a key are those of its name and its value, and of its pages if it is a collection.
#pragma once

#include <string>
#include <vector>

#include "kahuna/partition/format/eviction.h"
#include "kahuna/partition/state/kinds.h"

namespace kahuna::partition {

inline constexpr CommandKind kUsage = kind_of(RequestKind::Usage);
inline constexpr size_t kQuotasMax = 256;
// The rows of single keys in a page, and in the sum of all pages.
inline constexpr size_t kUsageKeysMax = 200;

struct UsageQuery {
  enum class What : uint8_t {
    // Groups the keys below prefixes[0] by their names up to the next '/' or ':'. Below the empty
    // prefix there are also rows for databases, keyspaces, locks, sequences and leases.
    kGroups,
    // One row for each prefix, for the whole partition (prefix_sizes.h). No rows: it is still counting.
    kPrefixes = 2,
    // One row for each lease, with the page's own keys that name it. Only the row from the lease's
    // own page has its times.
    kLeasedKeys
  };
  What what = What::kGroups;
  std::string from = {}, to = {};  // positions; `to` empty: no bound
  std::vector<std::string> prefixes = {};
  std::string after = {};  // kGroups: only later keys get rows of their own
  CacheQuery caches = {};  // kPrefixes

  bool lists_leases() const { return what == What::kLeasedKeys; }
};

struct UsageRow {
  // The numbers travel between versions.
  enum class Kind : uint8_t {
    kPrefix,
    kLooseKeys,  // all keys without a further separator
    kKey,        // one of those
    kDatabase,
    kKeyspace,  // its bytes include its history
    kLocks,
    kSequences,
    kLeases,
    kLease,
    kOtherPrefixes
  };
  Kind kind = Kind::kPrefix;
  std::string name = {};
  uint64_t keys = 0, bytes = 0;
  uint64_t granted_ms = 0, left_ms = 0;  // of a lease
  uint64_t history_bytes = 0;            // of the earlier values that are kept
};

struct UsagePage {
  std::string from = {}, next = {};  // the positions that it covers; `next` empty: all that follow
  std::vector<UsageRow> rows = {};
  // For caches, also while the partition still counts.
  std::vector<Offer> offers = {};
  std::vector<KeyRead> reads = {};
  LogTime log_time = {};
};

// The length of the group of `name` below a prefix of that length, with its separator. 0: it has none.
size_t group_bytes(std::string_view name, size_t prefix_bytes);

std::string encode(const UsageQuery& query);
std::optional<UsageQuery> decode_usage_query(std::string_view body);
Result<UsagePage> decode_usage_page(std::string_view body);

Result<Answer> read_usage(StateMachine& state, const Query& query);

}  // namespace kahuna::partition
