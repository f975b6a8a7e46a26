// The arguments of XREAD and XREADGROUP. The commands themselves never wait.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "kahuna/gateway/redis/commands/command.h"

namespace kahuna::gateway::redis::streams {

struct Read {
  Args keys, ids;  // the last arguments
  std::optional<std::string_view> group;
  std::string_view consumer;
  std::optional<int64_t> block_ms;       // 0: for ever
  std::optional<int64_t> claim_idle_ms;  // pending entries of this age come first
  uint64_t count = UINT64_MAX;
  bool is_acknowledged = false;
};
// Fails with a refusal (types/arguments.h). Does not check the ids.
Result<Read> parse_read(Args args);

// In XREAD these ids refer to the end of the stream, which moves while a client waits.
inline bool is_relative_id(std::string_view id) {
  return id == "$" || id == "+";
}
// The id that a waiting client uses in its place, if the key has that value at first.
std::string fixed_id(std::string_view id, std::string_view value);

}  // namespace kahuna::gateway::redis::streams
