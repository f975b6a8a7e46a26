// The keys as a Redis command sees them. All reads and writes through one Database are atomic.
#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "kahuna/collections/storage.h"
#include "runtime/error.h"

namespace kahuna::gateway::redis {

class Database : public collections::Storage {
 public:
  struct Seen {
    bool exists = false;
    std::string value;
    std::optional<int64_t> ttl_ms;  // the time that is left; none: the key does not expire
    bool is_held = false;           // (partition/format/held_keys.h), also if it reads as absent
    bool has_lease = false;
  };

  // Sees the earlier writes of this Database. Errors are the cluster's, and end the command.
  virtual Result<Seen> lookup(std::string_view key) = 0;
  // As lookup(), for a command with Command::ignores_values. The value may be missing.
  virtual Result<Seen> peek(std::string_view key) { return lookup(key); }
  // Reads those that are not empty together, so that lookup() need not wait for each.
  virtual Result<> prefetch(std::span<const std::string> /*keys*/) { return {}; }
  // A command calls it before it adds a value to its reply, if it may add the same one many times.
  virtual Result<> reserve(size_t /*bytes*/) { return {}; }
  // None: it does not expire.
  virtual void put(std::string_view key, std::string_view value, std::optional<int64_t> ttl_ms) = 0;
  // Its time to live and its lease stay as they are.
  virtual void replace(std::string_view key, std::string_view value) = 0;
  // Its value stays as it is.
  virtual void expire(std::string_view key, std::optional<int64_t> ttl_ms) = 0;
  virtual void remove(std::string_view key) = 0;
  // The commands are those of a followed Redis, so a time to live that is over removes no key.
  virtual bool holds_keys() const { return false; }
  // Of such commands: the stored names of the clients' keys that they took for absent, and have written.
  virtual std::vector<std::string> replaced_keys() const { return {}; }
  // Adds a keyspace notification to a write of the key, for events that events.h cannot derive.
  virtual void notify(std::string_view /*key*/, std::string_view /*event*/) {}

  // Its number, and the keys of all databases under their prefixes (partition/format/hidden_keys.h).
  virtual int number() const { return 0; }
  virtual Database& all() { return *this; }
};

}  // namespace kahuna::gateway::redis
