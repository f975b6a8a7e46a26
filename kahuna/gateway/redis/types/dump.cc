// DUMP and RESTORE. Redis' MIGRATE sends RESTORE.
#include "kahuna/gateway/redis/commands/expiry.h"
#include "kahuna/gateway/redis/commands/values.h"
#include "kahuna/gateway/redis/protocol/text.h"
#include "kahuna/gateway/redis/types/rdb.h"
#include "kahuna/gateway/redis/types/types.h"

namespace kahuna::gateway::redis {
namespace types {
namespace {

struct RestoreOptions {
  bool replaces = false, is_moment = false;
};

// IDLETIME and FREQ are ignored: a restored key counts as just used.
Result<RestoreOptions> parse_restore_options(Args args) {
  RestoreOptions options;
  for (size_t i = 4; i < args.size(); ++i) {
    if (is_keyword(args[i], "replace")) {
      options.replaces = true;
    } else if (is_keyword(args[i], "absttl")) {
      options.is_moment = true;
    } else if (i + 1 < args.size() &&
               (is_keyword(args[i], "idletime") || is_keyword(args[i], "freq"))) {
      RETURN_IF_ERROR(parse_integer(args[++i]));
    } else {
      return refuse_syntax();
    }
  }
  return options;
}

Result<Reply> restore_value(Args args, Database& db, int64_t now_ms) {
  ASSIGN_OR_RETURN(const RestoreOptions options, parse_restore_options(args));
  ASSIGN_OR_RETURN(const Database::Seen seen, db.lookup(args[1]));
  if (seen.exists && !options.replaces)
    return Reply::error("BUSYKEY Target key name already exists.");
  ASSIGN_OR_RETURN(const int64_t ttl_ms, parse_integer(args[2]));
  if (ttl_ms < 0) return refuse("Invalid TTL value, must be >= 0");
  ASSIGN_OR_RETURN(const DumpedValue value, read_dump(args[3]));
  if (value.type == Type::kString) {
    const std::string& text = value.items[0].name;
    if (text.size() > collections::kStoredBytesMax) return string_too_long();
    if (auto refusal = refuse_text(text)) return *std::move(refusal);
    db.put(args[1], text, std::nullopt);
  } else {
    RETURN_IF_ERROR(store_new(db, args[1], value.type, value.items));
  }
  // Expiry bounds the time that is left until a moment.
  if (ttl_ms > 0)
    set_expiry(db, args[1], Expiry{ttl_ms, true}.left(options.is_moment ? now_ms : 0));
  return Reply::ok();
}

Result<Reply> dump_value(Args args, Database& db) {
  ASSIGN_OR_RETURN(Database::Seen seen, db.lookup(args[1]));
  if (!seen.exists) return Reply::nil();
  DumpedValue value{collections::type_of(seen.value), {}};
  if (value.type == Type::kString) {
    value.items.push_back({.name = std::move(seen.value)});
  } else {
    ASSIGN_OR_RETURN(Collection source, open_key(db, args[1], value.type));
    ASSIGN_OR_RETURN(value.items, all_items(db, source));
  }
  return Reply::bulk(write_dump(value));
}

}  // namespace
}  // namespace types

Result<Reply> dump(Args args, Database& db) {
  return with_refusal_as_reply(types::dump_value(args, db));
}

Result<Reply> restore(Args args, Database& db, int64_t now_ms) {
  return with_refusal_as_reply(types::restore_value(args, db, now_ms));
}

}  // namespace kahuna::gateway::redis
