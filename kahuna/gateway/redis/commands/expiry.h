// Parses the times to live in the arguments of commands.
#pragma once

#include <cstdint>
#include <optional>
#include <string_view>

#include "kahuna/gateway/redis/commands/command.h"

namespace kahuna::gateway::redis {

enum class TimeUnit : uint8_t { kSeconds, kMillis, kSecondOfEpoch, kMillisOfEpoch };
// EX, PX, EXAT, PXAT.
std::optional<TimeUnit> unit_of(std::string_view arg);

struct Expiry {
  int64_t ms = 0;
  bool is_moment = false;  // since 1970, and not from now on

  // Zero or less: it is over. More than 100 years count as 100 years.
  int64_t left(int64_t now_ms) const;
};
// `command`: for the text of the refusal. `takes_past`: zero and less are allowed.
struct ExpiryRead {
  Expiry expiry;
  std::optional<Reply> refusal;
};
ExpiryRead read_expiry(std::string_view number, TimeUnit unit, std::string_view command,
                       bool takes_past);

// Gives the key that time, or removes it when the time is over.
void set_expiry(Database& db, std::string_view key, int64_t ttl_ms);

}  // namespace kahuna::gateway::redis
