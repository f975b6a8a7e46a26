// Parses the commands on the expiry of a hash's fields, with the errors of Redis 8.
#pragma once

#include "kahuna/gateway/redis/types/arguments.h"

namespace kahuna::gateway::redis::types {

struct FieldCommand {
  // On the present deadline for HEXPIRE, and on the fields' existence for HSETEX.
  enum class Condition : uint8_t { kNone, kIfAbsent, kIfPresent, kIfLater, kIfEarlier };
  enum class Expiry : uint8_t { kUnnamed, kAt, kPersist, kKeep };

  Args fields;  // of HSETEX: each with its value
  Condition condition = Condition::kNone;
  Expiry expiry = Expiry::kUnnamed;
  int64_t deadline_ms = 0;  // with kAt
};

// HEXPIRE, HPEXPIRE, HEXPIREAT and HPEXPIREAT.
Result<FieldCommand> parse_hexpire(Args args, int64_t now_ms);
// HGETEX and HSETEX.
Result<FieldCommand> parse_get_or_set(Args args, int64_t now_ms);
// "key FIELDS count field...", as in HTTL.
Result<Args> parse_fields(Args args);

}  // namespace kahuna::gateway::redis::types
