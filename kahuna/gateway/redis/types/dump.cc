// DUMP and RESTORE. Redis' MIGRATE sends RESTORE.
#include "kahuna/rdb/dump.h"

#include "kahuna/gateway/redis/commands/expiry.h"
#include "kahuna/gateway/redis/protocol/limits.h"
#include "kahuna/gateway/redis/protocol/text.h"
#include "kahuna/gateway/redis/types/access.h"
#include "kahuna/gateway/redis/types/types.h"
#include "kahuna/rdb/builder.h"
#include "kahuna/rdb/file_reader.h"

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

// A payload can unpack to many times its size.
class ChargedBuilder final : public rdb::Builder {
 public:
  ChargedBuilder(Database& db, std::string_view key, rdb::BuildOptions options)
      : Builder(db, key, options), db_(db) {}

  Result<> reserve(size_t bytes) override {
    bytes_ += bytes;
    if (bytes_ <= kWrittenBytesMax) return db_.reserve(bytes);
    return refuse("the value is too large for RESTORE: it may have " +
                  std::to_string(kWrittenBytesMax) + " bytes; 'kahuna import' takes any size");
  }

 private:
  Database& db_;
  size_t bytes_ = 0;
};

// Writes the pages, and returns the value for the key.
Result<std::string> build_from_dump(Database& db, std::string_view key, std::string_view payload,
                                    rdb::BuildOptions options) {
  if (!rdb::has_valid_checksum(payload))
    return refuse("DUMP payload version or checksum are wrong");
  ChargedBuilder builder(db, key, options);
  if (const Result<> read = rdb::read_dump(payload, builder); !read) {
    if (read.error().code == ErrorCode::kDamaged) return refuse("Bad data format");
    if (read.error().code == ErrorCode::kVersion)
      return refuse("Bad data format: " + read.error().text);
    return fail(read.error());
  }
  Result<std::optional<std::string>> value = builder.finish();
  if (!value && !rdb::is_unsupported(value.error())) return fail(value.error());
  if (!value) return refuse("the value cannot be restored: " + value.error().text);
  if (!*value) return refuse("Bad data format");
  return **std::move(value);
}

Result<Reply> restore_value(Args args, Database& db, int64_t now_ms) {
  ASSIGN_OR_RETURN(const RestoreOptions options, parse_restore_options(args));
  ASSIGN_OR_RETURN(const Database::Seen seen, db.lookup(args[1]));
  if (seen.exists && !options.replaces)
    return Reply::error("BUSYKEY Target key name already exists.");
  ASSIGN_OR_RETURN(const int64_t ttl_ms, parse_integer(args[2]));
  if (ttl_ms < 0) return refuse("Invalid TTL value, must be >= 0");
  ASSIGN_OR_RETURN(const std::string value, build_from_dump(db, args[1], args[3], {db.now_ms()}));
  db.put(args[1], value, std::nullopt);
  // Expiry bounds the time that is left until a moment.
  if (ttl_ms > 0)
    set_expiry(db, args[1], Expiry{ttl_ms, true}.left(options.is_moment ? now_ms : 0));
  return Reply::ok();
}

Result<Reply> dump_value(Args args, Database& db) {
  ASSIGN_OR_RETURN(Database::Seen seen, db.lookup(args[1]));
  if (!seen.exists) return Reply::nil();
  const auto reserve = [&](size_t bytes) { return reserve_element(db, bytes); };
  ASSIGN_OR_RETURN(std::string payload, rdb::dump_of(db, args[1], std::move(seen.value), reserve));
  return Reply::bulk(std::move(payload));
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
