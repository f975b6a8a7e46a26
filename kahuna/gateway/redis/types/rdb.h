// The payload of DUMP and RESTORE: one value in Redis' RDB encoding, the encoding's version in 2
// bytes, and a CRC-64 in 8.
#pragma once

#include <string>
#include <string_view>

#include "kahuna/gateway/redis/types/access.h"

namespace kahuna::gateway::redis::types {

// A string is the name of the only item.
struct DumpedValue {
  Type type = Type::kString;
  Items items;
};

// Redis 5 and later read it.
std::string write_dump(const DumpedValue& value);
// Reads the payloads of Redis 3.2 and later. Fails with a refusal (arguments.h).
Result<DumpedValue> read_dump(std::string_view payload);

}  // namespace kahuna::gateway::redis::types
