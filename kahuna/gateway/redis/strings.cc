// Commands on string values.
#include <utility>

#include "kahuna/gateway/redis/commands.h"
#include "kahuna/gateway/redis/expiry.h"
#include "kahuna/gateway/redis/text.h"
#include "kahuna/gateway/redis/values.h"
#include "kahuna/partition/kinds.h"
#include "runtime/probe.h"
#include "schemas/body.h"
#include "schemas/keys_generated.h"

namespace kahuna::gateway::redis {
namespace {

// The options of SET, behind its value.
struct SetOptions {
  bool if_absent = false, if_exists = false, gets = false, keeps_expiry = false;
  std::optional<std::string_view> if_value, unless_value;
  std::optional<Unit> unit;  // of the expiry
  std::optional<Expiry> expiry;

  bool has_condition() const { return if_absent || if_exists || if_value || unless_value; }
  bool allow(const Database::Seen& found) const {
    if (if_absent) return !found.exists;
    if (if_exists) return found.exists;
    if (if_value) return found.exists && found.value == *if_value;
    return !unless_value || !found.exists || found.value != *unless_value;
  }
};

// NX, XX, IFEQ and IFNE, of which there may be one. False: there is none at `i`.
bool read_condition(Args args, size_t& i, SetOptions& options) {
  const std::string_view arg = args[i];
  const bool has_next = i + 1 < args.size();
  if (options.has_condition()) return false;
  if (is_keyword(arg, "nx"))
    options.if_absent = true;
  else if (is_keyword(arg, "xx"))
    options.if_exists = true;
  else if (is_keyword(arg, "ifeq") && has_next)
    options.if_value = args[++i];
  else if (is_keyword(arg, "ifne") && has_next)
    options.unless_value = args[++i];
  return options.has_condition();
}

// Returns the error if the options are invalid.
std::optional<Reply> read_options(Args args, SetOptions& options) {
  std::string_view expires;
  for (size_t i = 3; i < args.size(); ++i) {
    const std::string_view arg = args[i];
    const bool has_next = i + 1 < args.size();
    const auto unit = unit_of(arg);
    if (unit && has_next && !options.keeps_expiry && options.unit.value_or(*unit) == *unit) {
      options.unit = unit;
      expires = args[++i];
    } else if (is_keyword(arg, "keepttl") && !options.unit) {
      options.keeps_expiry = true;
    } else if (is_keyword(arg, "get")) {
      options.gets = true;
    } else if (!read_condition(args, i, options)) {
      return syntax_error();
    }
  }
  if (!options.unit) return std::nullopt;
  const ExpiryRead read = read_expiry(expires, *options.unit, "set", /*takes_past=*/false);
  options.expiry = read.expiry;
  return read.refusal;
}

Reply value_or_nil(Database::Seen&& seen) {
  return seen.exists ? Reply::bulk(std::move(seen.value)) : Reply::nil();
}

void put_until(Database& db, std::string_view key, std::string_view value,
               std::optional<int64_t> ttl_ms) {
  if (ttl_ms && *ttl_ms <= 0) return db.remove(key);
  db.put(key, value, ttl_ms);
}

// --- as one request ---

bool encode_get(Args args, partition::Command& command) {
  command.kind = partition::CommandKind::kGet;
  command.key = args[1];
  return true;
}

std::optional<Reply> decode_get(Args, node::Response& response) {
  if (response.answer != node::Answer::kFound) return Reply::nil();
  return is_hash(response.value) ? wrong_type() : Reply::bulk(std::move(response.value));
}

// False: a transaction reports the error.
bool write_text(std::string_view key, std::string_view value, partition::Command& command,
                int64_t ttl_ms = 0, bool keeps_expiry = false) {
  if (refuse_text(value)) return false;
  command.kind = partition::CommandKind::kSet;
  command.key = key;
  command.value = value;
  if (ttl_ms == 0 && !keeps_expiry) return true;
  command.kind = partition::kPut;
  command.body = make_body([&](auto& builder) {
    return keys::CreatePut(builder, static_cast<uint64_t>(ttl_ms), keeps_expiry);
  });
  return true;
}

bool encode_set(Args args, partition::Command& command) {
  SetOptions options;
  if (args.size() > 3 && read_options(args, options)) return false;
  if (options.gets || options.unless_value || (options.expiry && options.expiry->is_moment) ||
      (options.if_value && is_hash(*options.if_value)))
    return false;
  command.conditions.if_absent = options.if_absent;
  // An empty value is that of an absent key, too.
  command.conditions.if_exists = options.if_exists || options.if_value;
  if (options.if_value) command.conditions.if_value = *options.if_value;
  return write_text(args[1], args[2], command, options.expiry ? options.expiry->ms : 0,
                    options.keeps_expiry);
}

std::optional<Reply> decode_set(Args args, node::Response& response) {
  if (response.answer == node::Answer::kDone) return Reply::ok();
  SetOptions options;
  (void)read_options(args, options);
  // There may be a hash, which is an error.
  if (options.if_value) return std::nullopt;
  return Reply::nil();
}

bool encode_setnx(Args args, partition::Command& command) {
  command.conditions.if_absent = true;
  return write_text(args[1], args[2], command);
}

std::optional<Reply> decode_setnx(Args, node::Response& response) {
  return Reply::integer(response.answer == node::Answer::kDone ? 1 : 0);
}

Unit unit_of_setex(std::string_view name) {
  return is_keyword(name, "psetex") ? Unit::kMillis : Unit::kSeconds;
}

bool encode_setex(Args args, partition::Command& command) {
  const ExpiryRead read = read_expiry(args[2], unit_of_setex(args[0]), "", /*takes_past=*/false);
  return !read.refusal && write_text(args[1], args[3], command, read.expiry.ms);
}

std::optional<Reply> decode_setex(Args, node::Response&) {
  return Reply::ok();
}

bool encode_del(Args args, partition::Command& command) {
  command.kind = partition::CommandKind::kDelete;
  command.key = args[1];
  return args.size() == 2;
}

std::optional<Reply> decode_del(Args, node::Response& response) {
  return Reply::integer(response.answer == node::Answer::kDone ? 1 : 0);
}

bool encode_delex(Args args, partition::Command& command) {
  command.kind = partition::CommandKind::kDelete;
  command.key = args[1];
  if (args.size() == 2) return true;
  if (args.size() != 4 || !is_keyword(args[2], "ifeq") || is_hash(args[3])) return false;
  command.conditions.if_value = args[3];
  return true;
}

std::optional<Reply> decode_delex(Args args, node::Response& response) {
  if (response.answer == node::Answer::kNotSet) return std::nullopt;
  return decode_del(args, response);
}

}  // namespace

const FastPath kFastGet{encode_get, decode_get}, kFastSet{encode_set, decode_set},
    kFastSetnx{encode_setnx, decode_setnx}, kFastSetex{encode_setex, decode_setex},
    kFastDel{encode_del, decode_del}, kFastDelex{encode_delex, decode_delex};

// --- reading ---

Result<Reply> get(Args args, Database& db) {
  ASSIGN_OR_RETURN(Text found, lookup_text(db, args[1]));
  return found.refusal ? *std::move(found.refusal) : value_or_nil(std::move(found.seen));
}

Result<Reply> strlen(Args args, Database& db) {
  ASSIGN_OR_RETURN(Text found, lookup_text(db, args[1]));
  if (found.refusal) return *std::move(found.refusal);
  return Reply::integer(static_cast<int64_t>(found.seen.value.size()));
}

Result<Reply> type(Args args, Database& db) {
  ASSIGN_OR_RETURN(const Database::Seen seen, db.lookup(args[1]));
  return Reply::simple(!seen.exists ? "none" : is_hash(seen.value) ? "hash" : "string");
}

Result<Reply> exists(Args args, Database& db) {
  int64_t count = 0;
  for (const std::string_view key : args.subspan(1)) {
    ASSIGN_OR_RETURN(const Database::Seen seen, db.lookup(key));
    count += seen.exists ? 1 : 0;
  }
  return Reply::integer(count);
}

Result<Reply> mget(Args args, Database& db) {
  std::vector<Reply> values;
  for (const std::string_view key : args.subspan(1)) {
    ASSIGN_OR_RETURN(Database::Seen seen, db.lookup(key));
    RETURN_IF_ERROR(db.reserve(seen.value.size()));
    values.push_back(is_hash(seen.value) ? Reply::nil() : value_or_nil(std::move(seen)));
  }
  return Reply::list(std::move(values));
}

// --- writing ---

Result<Reply> set(Args args, Database& db, Now now) {
  SetOptions options;
  if (auto refusal = read_options(args, options)) return *std::move(refusal);
  if (auto refusal = refuse_text(args[2])) return *std::move(refusal);
  const std::string_view key = args[1];
  Database::Seen seen;
  if (options.has_condition() || options.gets) {
    ASSIGN_OR_RETURN(seen, db.lookup(key));
  }
  const bool reads_text = options.gets || options.if_value || options.unless_value;
  if (reads_text && is_hash(seen.value)) return wrong_type();
  const bool is_allowed = options.allow(seen);
  if (is_allowed && options.keeps_expiry)
    db.replace(key, args[2]);
  else if (is_allowed)
    put_until(db, key, args[2],
              options.expiry ? std::optional(options.expiry->left(now)) : std::nullopt);
  if (options.gets) return value_or_nil(std::move(seen));
  return is_allowed ? Reply::ok() : Reply::nil();
}

Result<Reply> setnx(Args args, Database& db) {
  if (auto refusal = refuse_text(args[2])) return *std::move(refusal);
  ASSIGN_OR_RETURN(const Database::Seen seen, db.lookup(args[1]));
  if (!seen.exists) db.put(args[1], args[2], std::nullopt);
  return Reply::integer(seen.exists ? 0 : 1);
}

Result<Reply> setex(Args args, Database& db) {
  const ExpiryRead read = read_expiry(args[2], unit_of_setex(args[0]), lower_case(args[0]),
                                      /*takes_past=*/false);
  if (read.refusal) return *read.refusal;
  if (auto refusal = refuse_text(args[3])) return *std::move(refusal);
  db.put(args[1], args[3], read.expiry.ms);
  return Reply::ok();
}

Result<Reply> getset(Args args, Database& db) {
  if (auto refusal = refuse_text(args[2])) return *std::move(refusal);
  ASSIGN_OR_RETURN(Text found, lookup_text(db, args[1]));
  if (found.refusal) return *std::move(found.refusal);
  db.put(args[1], args[2], std::nullopt);
  return value_or_nil(std::move(found.seen));
}

Result<Reply> getdel(Args args, Database& db) {
  ASSIGN_OR_RETURN(Text found, lookup_text(db, args[1]));
  if (found.refusal) return *std::move(found.refusal);
  if (found.seen.exists) db.remove(args[1]);
  return value_or_nil(std::move(found.seen));
}

Result<Reply> getex(Args args, Database& db, Now now) {
  std::optional<int64_t> ttl_ms;
  const bool persists = args.size() == 3 && is_keyword(args[2], "persist");
  if (args.size() > 2 && !persists) {
    const auto unit = unit_of(args[2]);
    if (!unit || args.size() != 4) return syntax_error();
    const ExpiryRead read = read_expiry(args[3], *unit, "getex", /*takes_past=*/false);
    if (read.refusal) return *read.refusal;
    ttl_ms = read.expiry.left(now);
  }
  ASSIGN_OR_RETURN(Text found, lookup_text(db, args[1]));
  if (found.refusal) return *std::move(found.refusal);
  if (found.seen.exists && ttl_ms) set_expiry(db, args[1], *ttl_ms);
  if (found.seen.ttl_ms && persists) db.expire(args[1], std::nullopt);
  return value_or_nil(std::move(found.seen));
}

Result<Reply> mset(Args args, Database& db) {
  if (args.size() % 2 == 0) return wrong_arity("mset");
  for (size_t i = 2; i < args.size(); i += 2)
    if (auto refusal = refuse_text(args[i])) return *std::move(refusal);
  for (size_t i = 1; i < args.size(); i += 2) db.put(args[i], args[i + 1], std::nullopt);
  return Reply::ok();
}

Result<Reply> msetnx(Args args, Database& db) {
  if (args.size() % 2 == 0) return wrong_arity("msetnx");
  for (size_t i = 1; i < args.size(); i += 2) {
    if (auto refusal = refuse_text(args[i + 1])) return *std::move(refusal);
    ASSIGN_OR_RETURN(const Database::Seen seen, db.lookup(args[i]));
    if (seen.exists) return Reply::integer(0);
  }
  for (size_t i = 1; i < args.size(); i += 2) db.put(args[i], args[i + 1], std::nullopt);
  return Reply::integer(1);
}

Result<Reply> del(Args args, Database& db) {
  int64_t count = 0;
  for (const std::string_view key : args.subspan(1)) {
    ASSIGN_OR_RETURN(const Database::Seen seen, db.lookup(key));
    if (!seen.exists) continue;
    db.remove(key);
    ++count;
  }
  return Reply::integer(count);
}

Result<Reply> delex(Args args, Database& db) {
  if (args.size() == 2) return del(args, db);
  if (args.size() != 4) return wrong_arity("delex");
  const bool if_same = is_keyword(args[2], "ifeq");
  if (!if_same && !is_keyword(args[2], "ifne")) return syntax_error();
  ASSIGN_OR_RETURN(const Text found, lookup_text(db, args[1]));
  if (found.refusal) return *found.refusal;
  const bool is_allowed = found.seen.exists && (found.seen.value == args[3]) == if_same;
  if (is_allowed) db.remove(args[1]);
  return Reply::integer(is_allowed ? 1 : 0);
}

Result<Reply> append(Args args, Database& db) {
  ASSIGN_OR_RETURN(Text found, lookup_text(db, args[1]));
  if (found.refusal) return *std::move(found.refusal);
  std::string& value = found.seen.value;
  value += args[2];
  if (auto refusal = refuse_text(value)) return *std::move(refusal);
  db.replace(args[1], value);
  if (MUTANT(redis_append_ends_expiry)) db.expire(args[1], std::nullopt);
  return Reply::integer(static_cast<int64_t>(value.size()));
}

}  // namespace kahuna::gateway::redis
