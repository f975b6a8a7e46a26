// Quotas of bytes, as the setting "quotas" holds them (operations/settings.h).
#pragma once

#include <atomic>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <vector>

#include "kahuna/partition/format/eviction.h"
#include "kahuna/partition/format/retention_rules.h"
#include "runtime/error.h"

namespace kahuna::node {

inline constexpr std::string_view kQuotasSetting = "quotas";
// The same record. A write under this name also sets the policies; one under the name above keeps
// the stored ones.
inline constexpr std::string_view kQuotasWithPoliciesSetting = "quotas-with-policies";

// The names are those of Redis' maxmemory-policy.
std::string_view policy_name(partition::EvictionPolicy policy);
std::optional<partition::EvictionPolicy> policy_named(std::string_view name);
std::string policy_names();

inline constexpr uint64_t kCacheRetentionMs = 3'000, kRetentionMsMin = 1'000;

struct Quota {
  // A prefix includes that of its database.
  bool is_of_keyspace = false;
  std::string name;
  uint64_t bytes_max = 0;  // 0: no limit, since CONFIG SET has chosen only a policy
  partition::EvictionPolicy policy = partition::EvictionPolicy::kNone;
  // The leader of meta sets these (operations/quota_monitor.h).
  bool is_full = false;
  bool is_behind = false;                     // writes wait for eviction
  uint64_t used_bytes = 0, evicted_keys = 0;  // of a prefix; about a second old
  // Of a prefix. None: the operator has not set it. 0: that of the nodes.
  std::optional<uint64_t> retention_ms = {}, revisions = {};
  // The leader of meta sets it, unless a release before 0.5.0 has created the cache.
  bool has_defaults_of_a_cache = false;

  partition::RetentionRule retention_rule() const;
  bool evicts() const { return policy != partition::EvictionPolicy::kNone; }
  uint64_t limit() const { return bytes_max == 0 ? UINT64_MAX : bytes_max; }
  // "the prefix 'a/' in database 3".
  std::string describe() const;
  friend bool operator==(const Quota&, const Quota&) = default;
};

struct Quotas {
  std::vector<Quota> all;

  // Fails with kTooLarge if the key lies below a full prefix.
  Result<> admit(std::string_view key) const;
  // Fails with kOverloaded if the key lies in a cache that is behind.
  Result<> throttle(std::string_view key) const;
  // Null: there is none with exactly this prefix.
  const Quota* of_prefix(std::string_view prefix) const;
  // 0: it has no quota.
  uint64_t of_keyspace(std::string_view name) const;
  uint64_t evicted_keys() const;
  // A cache that is behind counts too.
  bool has_full_prefix() const;
};
std::string encode(const Quotas& quotas);
// An empty text holds no quota.
Result<Quotas> decode_quotas(std::string_view text);

// The main loop publishes the quotas, and every loop reads them.
class SharedQuotas {
 public:
  void publish(Quotas quotas);
  // This is all that a write costs while no prefix is full.
  bool has_full_prefix() const { return has_full_prefix_.load(std::memory_order_relaxed); }
  bool has_any() const { return has_any_.load(std::memory_order_relaxed); }
  std::shared_ptr<const Quotas> get() const;

 private:
  mutable std::mutex mutex_;
  std::shared_ptr<const Quotas> quotas_ = std::make_shared<Quotas>();
  std::atomic<bool> has_full_prefix_ = false, has_any_ = false;
};

}  // namespace kahuna::node
