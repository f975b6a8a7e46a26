// Quotas of bytes, as the setting "quotas" holds them (operations/settings.h).
#pragma once

#include <atomic>
#include <memory>
#include <mutex>
#include <string>
#include <vector>

#include "runtime/error.h"

namespace kahuna::node {

inline constexpr std::string_view kQuotasSetting = "quotas";

struct Quota {
  // A prefix includes that of its database.
  bool is_of_keyspace = false;
  std::string name;
  uint64_t bytes_max = 0;
  bool is_full = false;  // the leader of meta sets it (operations/quota_monitor.h)

  // "the prefix 'a/' in database 3".
  std::string describe() const;
  friend bool operator==(const Quota&, const Quota&) = default;
};

struct Quotas {
  std::vector<Quota> all;

  // Fails with kTooLarge if the key lies below a full prefix.
  Result<> admit(std::string_view key) const;
  // 0: it has no quota.
  uint64_t of_keyspace(std::string_view name) const;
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
