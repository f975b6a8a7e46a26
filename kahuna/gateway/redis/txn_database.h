// The Database (database.h) of one transaction attempt. It caches reads and buffers writes.
#pragma once

#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "kahuna/gateway/redis/database.h"
#include "kahuna/gateway/redis/reply.h"
#include "kahuna/txn/attempt.h"
#include "runtime/memory_budget.h"

namespace kahuna::gateway::redis {

// Differs after each change of a key. A deleted key differs from one that never existed.
struct KeyState {
  bool exists = false;
  Revision revision;
  Timestamp version;
  friend bool operator==(const KeyState&, const KeyState&) = default;
};

// The keys as the commands of one attempt see and change them. Their writes are sent at the end.
class TxnDatabase final : public Database {
 public:
  // Written values and replies are added to `charge`.
  TxnDatabase(Suspend s, txn::Attempt& attempt, MemoryCharge& charge)
      : s_(s), attempt_(attempt), charge_(charge) {}

  using Names = std::set<std::string, std::less<>>;
  // Reads them together, so that lookup() need not wait for each.
  Result<> fetch(const Names& keys);
  KeyState state_of(std::string_view key) const;  // of a key that was fetched

  Result<Seen> lookup(std::string_view key) override;
  Result<> reserve(size_t bytes) override;
  void put(std::string_view key, std::string_view value, std::optional<int64_t> ttl_ms) override;
  void replace(std::string_view key, std::string_view value) override;
  void expire(std::string_view key, std::optional<int64_t> ttl_ms) override;
  void remove(std::string_view key) override;

  // After each command. An error: the memory budget has no room for it.
  Result<> charge_for(const Reply& reply);
  // Passes the buffered writes to the attempt. kTooLarge: they exceed a limit.
  Result<> finish();

 private:
  struct Found {
    Seen seen;
    KeyState state;
  };
  struct Slot {
    std::optional<Found> found;        // the key as the cluster has it
    std::optional<std::string> value;  // written
    std::optional<int64_t> ttl_ms;     // likewise, if sets_expiry
    bool sets_expiry = false, removes = false;

    bool is_whole() const { return removes || (value && sets_expiry); }
  };
  Result<> fetch_at_once(const std::vector<std::string_view>& keys);
  static Found found_of(txn::Attempt::Seen&& seen);
  Slot& slot_of(std::string_view key);
  void set_value(Slot& slot, std::string_view value);

  Suspend s_;
  txn::Attempt& attempt_;
  MemoryCharge& charge_;
  size_t reserved_ = 0;  // by the command that runs
  std::map<std::string, Slot, std::less<>> slots_;
  size_t bytes_ = 0;  // read
};

// Records the keys that a command reads. Every key reads as absent.
class KeyRecorder final : public Database {
 public:
  Result<Seen> lookup(std::string_view key) override {
    keys.emplace(key);
    return Seen();
  }
  void put(std::string_view, std::string_view, std::optional<int64_t>) override {}
  void replace(std::string_view, std::string_view) override {}
  void expire(std::string_view, std::optional<int64_t>) override {}
  void remove(std::string_view) override {}

  TxnDatabase::Names keys;
};

}  // namespace kahuna::gateway::redis
