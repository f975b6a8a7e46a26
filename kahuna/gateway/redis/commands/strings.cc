// Commands on string values.
#include <algorithm>
#include <utility>

#include "kahuna/collections/collection.h"
#include "kahuna/collections/key_expiry.h"
#include "kahuna/gateway/redis/commands/commands.h"
#include "kahuna/gateway/redis/commands/expiry.h"
#include "kahuna/gateway/redis/commands/values.h"
#include "kahuna/gateway/redis/protocol/limits.h"
#include "kahuna/gateway/redis/protocol/text.h"
#include "kahuna/partition/state/kinds.h"
#include "runtime/bytes.h"
#include "runtime/hash.h"
#include "schemas/body.h"
#include "schemas/keys_generated.h"

namespace kahuna::gateway::redis {
namespace {

constexpr size_t kDigestDigits = 16;

std::string digest_of(std::string_view value) {
  return hex_digits(hash64(as_bytes(value)), kDigestDigits);
}

// IFEQ, IFNE, IFDEQ or IFDNE, with its argument.
struct Comparison {
  std::string_view with;
  bool wants_same = true, is_of_digest = false;

  static std::optional<Comparison> read(std::string_view option, std::string_view with) {
    const bool is_of_digest = is_keyword(option, "ifdeq") || is_keyword(option, "ifdne");
    if (!is_of_digest && !is_keyword(option, "ifeq") && !is_keyword(option, "ifne"))
      return std::nullopt;
    return Comparison{with, is_keyword(option.substr(option.size() - 2), "eq"), is_of_digest};
  }
  std::optional<Reply> refusal() const {
    if (!is_of_digest || with.size() == kDigestDigits) return std::nullopt;
    return Reply::error("ERR must be exactly 16 hexadecimal characters");
  }
  bool holds(std::string_view value) const {
    return (is_of_digest ? digest_of(value) == lower_case(with) : value == with) == wants_same;
  }
};

// The options of SET and its like.
struct SetOptions {
  bool if_absent = false, if_exists = false, gets = false, keeps_expiry = false;
  std::optional<Comparison> comparison;
  std::optional<TimeUnit> unit;  // of the expiry
  std::optional<Expiry> expiry;

  bool has_condition() const { return if_absent || if_exists || comparison; }
  // The stored time to live is not always the one that KEEPTTL keeps (collections/key_expiry.h).
  bool needs_key() const { return has_condition() || keeps_expiry; }
  bool allow(const Database::Seen& found) const {
    if (!found.exists) return !if_exists && (!comparison || !comparison->wants_same);
    return !if_absent && (!comparison || comparison->holds(found.value));
  }
};

// NX, XX or a comparison. False: there is none at `i`, or it contradicts an earlier one.
bool read_condition(Args args, size_t& i, SetOptions& options) {
  if (is_keyword(args[i], "nx")) return options.if_absent = !options.if_exists;
  if (is_keyword(args[i], "xx")) return options.if_exists = !options.if_absent;
  const auto comparison =
      i + 1 < args.size() ? Comparison::read(args[i], args[i + 1]) : std::nullopt;
  const std::optional<Comparison> earlier = std::exchange(options.comparison, comparison);
  ++i;
  return comparison && (!earlier || (earlier->wants_same == comparison->wants_same &&
                                     earlier->is_of_digest == comparison->is_of_digest));
}

// Returns the error if the options, which begin at `first`, are invalid.
std::optional<Reply> read_options(Args args, SetOptions& options, size_t first = 3) {
  std::string_view expires;
  for (size_t i = first; i < args.size(); ++i) {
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
  const ExpiryRead read =
      read_expiry(expires, *options.unit, lower_case(args[0]), /*takes_past=*/false);
  options.expiry = read.expiry;
  return read.refusal;
}

Reply value_or_nil(Database::Seen&& seen) {
  return seen.exists ? Reply::bulk(std::move(seen.value)) : Reply::nil();
}

void put_until(Database& db, std::string_view key, std::string_view value,
               std::optional<int64_t> ttl_ms) {
  if (ttl_ms && *ttl_ms <= 0 && !db.holds_keys()) return db.remove(key);
  db.put(key, StoredText(db, key, value), ttl_ms);
}

void put_as(Database& db, std::string_view key, std::string_view value, const SetOptions& options,
            Now now) {
  if (options.keeps_expiry) return db.replace(key, StoredText(db, key, value));
  put_until(db, key, value,
            options.expiry ? std::optional(options.expiry->left(now)) : std::nullopt);
}

// The position of MSETEX' options; 0: its number of keys is wrong.
size_t options_of_msetex(Args args) {
  const int64_t count = read_integer(args[1]).value_or(0);
  return count > 0 && count <= (std::ssize(args) - 2) / 2 ? 2 + 2 * count : 0;
}

// --- as one request ---

bool encode_get(Args args, partition::Command& command) {
  command.kind = partition::CommandKind::kGet;
  command.key = args[1];
  return true;
}

std::optional<Reply> decode_get(Args, node::Response& response) {
  if (response.answer != node::Answer::kFound) return Reply::nil();
  if (!is_marked(response.value)) return Reply::bulk(std::move(response.value));
  if (collections::has_field_deadlines(response.value)) return std::nullopt;  // all may be over
  return is_collection(response.value) ? std::optional(wrong_type()) : std::nullopt;
}

// Whether a request can store or compare the text as it is.
bool is_plain(std::string_view text) {
  return text.size() <= partition::kValueBytesMax && !is_marked(text);
}

// False: a transaction writes pages, or reports the error.
bool write_text(std::string_view key, std::string_view value, partition::Command& command,
                int64_t ttl_ms = 0, bool keeps_expiry = false) {
  if (!is_plain(value)) return false;
  const auto body_of = [](int64_t ms, bool keeps) {
    return make_body([&](auto& builder) {
      return keys::CreatePut(builder, static_cast<uint64_t>(ms), keeps, 0, 0, 0,
                             /*flushable=*/true);
    });
  };
  static const std::string kPlain = body_of(0, false);
  command.kind = partition::kPut;
  command.key = key;
  command.value = value;
  command.body = ttl_ms == 0 && !keeps_expiry ? kPlain : body_of(ttl_ms, keeps_expiry);
  return true;
}

bool encode_set(Args args, partition::Command& command) {
  SetOptions options;
  if (args.size() > 3 && read_options(args, options)) return false;
  const std::optional<Comparison>& comparison = options.comparison;
  if (options.gets || (options.expiry && options.expiry->is_moment) ||
      (comparison &&
       (!comparison->wants_same || comparison->is_of_digest || !is_plain(comparison->with) ||
        args[2].size() > partition::kValueBytesMax / 2)))
    return false;
  command.conditions.if_absent = options.if_absent;
  // An empty value is that of an absent key, too.
  command.conditions.if_exists = options.if_exists || comparison;
  if (comparison) command.conditions.if_value = comparison->with;
  return write_text(args[1], args[2], command, options.expiry ? options.expiry->ms : 0,
                    options.keeps_expiry);
}

std::optional<Reply> decode_set(Args args, node::Response& response) {
  if (response.answer == node::Answer::kDone) return Reply::ok();
  SetOptions options;
  (void)read_options(args, options);
  // There may be a collection, which is an error.
  if (options.comparison) return std::nullopt;
  return Reply::nil();
}

bool encode_setnx(Args args, partition::Command& command) {
  command.conditions.if_absent = true;
  return write_text(args[1], args[2], command);
}

std::optional<Reply> decode_setnx(Args, node::Response& response) {
  return Reply::integer(response.answer == node::Answer::kDone ? 1 : 0);
}

TimeUnit unit_of_setex(std::string_view name) {
  return is_keyword(name, "psetex") ? TimeUnit::kMillis : TimeUnit::kSeconds;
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
  if (args.size() != 4 || !is_keyword(args[2], "ifeq") || !is_plain(args[3])) return false;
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
  ASSIGN_OR_RETURN(const OpenText found, open_text(db, args[1]));
  return found.refusal ? *found.refusal : Reply::integer(std::ssize(found.text));
}

Result<Reply> type(Args args, Database& db) {
  ASSIGN_OR_RETURN(const Database::Seen seen, db.lookup(args[1]));
  return Reply::simple(
      std::string(seen.exists ? name_of(collections::type_of(seen.value)) : "none"));
}

Result<Reply> digest(Args args, Database& db) {
  ASSIGN_OR_RETURN(Text found, lookup_text(db, args[1]));
  if (found.refusal) return *std::move(found.refusal);
  return found.seen.exists ? Reply::bulk(digest_of(found.seen.value)) : Reply::nil();
}

Result<Reply> exists(Args args, Database& db) {
  int64_t count = 0;
  for (const std::string_view key : args.subspan(1)) {
    ASSIGN_OR_RETURN(const Database::Seen seen, db.peek(key));
    count += seen.exists ? 1 : 0;
  }
  return Reply::integer(count);
}

Result<Reply> mget(Args args, Database& db) {
  std::vector<Reply> values;
  for (const std::string_view key : args.subspan(1)) {
    ASSIGN_OR_RETURN(Text found, lookup_text(db, key));
    RETURN_IF_ERROR(db.reserve(found.seen.value.size()));
    values.push_back(found.refusal ? Reply::nil() : value_or_nil(std::move(found.seen)));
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
  if (options.gets || options.comparison) {
    ASSIGN_OR_RETURN(Text found, lookup_text(db, key));
    if (found.refusal) return *std::move(found.refusal);
    seen = std::move(found.seen);
  } else if (options.needs_key()) {
    ASSIGN_OR_RETURN(seen, db.lookup(key));
  }
  if (seen.exists && options.comparison)
    if (auto refusal = options.comparison->refusal()) return *std::move(refusal);
  const bool is_allowed = options.allow(seen);
  if (is_allowed) put_as(db, key, args[2], options, now);
  if (options.gets) return value_or_nil(std::move(seen));
  return is_allowed ? Reply::ok() : Reply::nil();
}

Result<Reply> setnx(Args args, Database& db) {
  if (auto refusal = refuse_text(args[2])) return *std::move(refusal);
  ASSIGN_OR_RETURN(const Database::Seen seen, db.lookup(args[1]));
  if (!seen.exists) put_until(db, args[1], args[2], std::nullopt);
  return Reply::integer(seen.exists ? 0 : 1);
}

Result<Reply> setex(Args args, Database& db) {
  const ExpiryRead read = read_expiry(args[2], unit_of_setex(args[0]), lower_case(args[0]),
                                      /*takes_past=*/false);
  if (read.refusal) return *read.refusal;
  if (auto refusal = refuse_text(args[3])) return *std::move(refusal);
  put_until(db, args[1], args[3], read.expiry.ms);
  return Reply::ok();
}

Result<Reply> getset(Args args, Database& db) {
  if (auto refusal = refuse_text(args[2])) return *std::move(refusal);
  ASSIGN_OR_RETURN(Text found, lookup_text(db, args[1]));
  if (found.refusal) return *std::move(found.refusal);
  put_until(db, args[1], args[2], std::nullopt);
  return value_or_nil(std::move(found.seen));
}

Result<Reply> getdel(Args args, Database& db) {
  ASSIGN_OR_RETURN(Text found, lookup_text(db, args[1]));
  if (found.refusal) return *std::move(found.refusal);
  if (found.seen.exists) db.remove(args[1]);
  return value_or_nil(std::move(found.seen));
}

Result<Reply> getex(Args args, Database& db, Now now) {
  bool persists = false;
  std::optional<TimeUnit> unit;
  std::string_view expires;
  for (size_t i = 2; i < args.size(); ++i) {
    const std::optional<TimeUnit> named = unit_of(args[i]);
    if (is_keyword(args[i], "persist") && !unit) {
      persists = true;
    } else if (named && !persists && unit.value_or(*named) == *named && i + 1 < args.size()) {
      unit = named;
      expires = args[++i];
    } else {
      return syntax_error();
    }
  }
  ASSIGN_OR_RETURN(Text found, lookup_text(db, args[1]));
  if (found.refusal) return *std::move(found.refusal);
  if (found.seen.exists && unit) {
    const ExpiryRead read = read_expiry(expires, *unit, "getex", /*takes_past=*/false);
    if (read.refusal) return *read.refusal;
    set_expiry(db, args[1], read.expiry.left(now));
  }
  if (found.seen.ttl_ms && persists) db.expire(args[1], std::nullopt);
  return value_or_nil(std::move(found.seen));
}

Result<Reply> mset(Args args, Database& db) {
  if (args.size() % 2 == 0) return wrong_arity("mset");
  for (size_t i = 2; i < args.size(); i += 2)
    if (auto refusal = refuse_text(args[i])) return *std::move(refusal);
  for (size_t i = 1; i < args.size(); i += 2) put_until(db, args[i], args[i + 1], std::nullopt);
  return Reply::ok();
}

Result<Reply> msetnx(Args args, Database& db) {
  if (args.size() % 2 == 0) return wrong_arity("msetnx");
  for (size_t i = 1; i < args.size(); i += 2) {
    if (auto refusal = refuse_text(args[i + 1])) return *std::move(refusal);
    ASSIGN_OR_RETURN(const Database::Seen seen, db.lookup(args[i]));
    if (seen.exists) return Reply::integer(0);
  }
  for (size_t i = 1; i < args.size(); i += 2) put_until(db, args[i], args[i + 1], std::nullopt);
  return Reply::integer(1);
}

Result<Reply> msetex(Args args, Database& db, Now now) {
  const size_t end = options_of_msetex(args);
  if (read_integer(args[1]).value_or(0) <= 0) return Reply::error("ERR invalid numkeys value");
  if (end == 0) return Reply::error("ERR wrong number of key-value pairs");
  SetOptions options;
  if (auto refusal = read_options(args, options, end)) return *std::move(refusal);
  if (options.gets || options.comparison) return syntax_error();
  for (size_t i = 2; i < end; i += 2) {
    if (auto refusal = refuse_text(args[i + 1])) return *std::move(refusal);
    if (!options.needs_key()) continue;
    ASSIGN_OR_RETURN(const Database::Seen seen, db.lookup(args[i]));
    if (!options.allow(seen)) return Reply::integer(0);
  }
  for (size_t i = 2; i < end; i += 2) put_as(db, args[i], args[i + 1], options, now);
  return Reply::integer(1);
}

Result<Reply> del(Args args, Database& db) {
  int64_t count = 0;
  for (const std::string_view key : args.subspan(1)) {
    ASSIGN_OR_RETURN(const Database::Seen seen, db.peek(key));
    if (!seen.exists) continue;
    db.remove(key);
    ++count;
  }
  return Reply::integer(count);
}

Result<Reply> delex(Args args, Database& db) {
  if (args.size() == 2) return del(args, db);
  if (args.size() != 4) return wrong_arity("delex");
  ASSIGN_OR_RETURN(const Text found, lookup_text(db, args[1]));
  if (!found.seen.exists) return Reply::integer(0);
  if (found.refusal)
    return Reply::error("ERR Key should be of string type if conditions are specified");
  const std::optional<Comparison> comparison = Comparison::read(args[2], args[3]);
  if (!comparison) return Reply::error("ERR Invalid condition. Use IFEQ, IFNE, IFDEQ, or IFDNE");
  if (auto refusal = comparison->refusal()) return *std::move(refusal);
  const bool is_allowed = comparison->holds(found.seen.value);
  if (is_allowed) db.remove(args[1]);
  return Reply::integer(is_allowed ? 1 : 0);
}

Result<Reply> append(Args args, Database& db) {
  ASSIGN_OR_RETURN(OpenText found, open_text(db, args[1]));
  if (found.refusal) return *std::move(found.refusal);
  if (found.text.size() + args[2].size() > kArgBytesMax) return string_too_long();
  RETURN_IF_ERROR(found.text.write(found.text.size(), args[2]));
  Result<Reply> reply = store_text(db, args[1], found.text, Reply::integer(std::ssize(found.text)));
  return reply;
}

}  // namespace kahuna::gateway::redis
