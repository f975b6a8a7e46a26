// Commands on whole keys of any type.
#include <utility>

#include "kahuna/collections/collection.h"
#include "kahuna/gateway/redis/commands/commands.h"
#include "kahuna/gateway/redis/protocol/text.h"
#include "kahuna/partition/format/hidden_keys.h"

namespace kahuna::gateway::redis {
namespace {

struct Transfer {
  std::string_view key, to_key;
  int64_t to_database = 0;
  bool replaces = false, removes = false;
};

// Answers `done`, or 0 if the source is absent, or the destination exists and is not to be replaced.
Result<Reply> transfer(Database& db, const Transfer& how, Reply done = Reply::integer(1)) {
  Database& all = db.all();
  const std::string from = partition::database_key(db.number(), how.key);
  const std::string to = partition::database_key(static_cast<int>(how.to_database), how.to_key);
  ASSIGN_OR_RETURN(const Database::Seen source, all.lookup(from));
  ASSIGN_OR_RETURN(const Database::Seen destination, all.lookup(to));
  if (!source.exists || (destination.exists && !how.replaces)) return Reply::integer(0);
  if (from == to) return done;
  if (source.has_lease)
    return Reply::error(
        "ERR the key belongs to a lease, and would never expire under another name; put the new "
        "key under the lease");
  ASSIGN_OR_RETURN(const std::string value, collections::copy(all, from, source.value, to));
  all.put(to, value, source.ttl_ms);
  if (how.removes) all.remove(from);
  return done;
}

Reply no_such_database() {
  return Reply::error("ERR DB index is out of range");
}

Result<Reply> transfer_to_another(Database& db, const Transfer& how) {
  if (how.to_database < 0 || how.to_database >= partition::kDatabases) return no_such_database();
  if (how.to_database == db.number() && how.key == how.to_key)
    return Reply::error("ERR source and destination objects are the same");
  return transfer(db, how);
}

// The names that Redis has for a value of that type and size.
std::string_view encoding_of(std::string_view value) {
  constexpr size_t kEmbeddedBytesMax = 44;
  const bool is_tree = partition::tree_of(value).has_value();
  switch (collections::type_of(value)) {
    case collections::Type::kString:
      if (read_integer(value)) return "int";
      return !is_tree && value.size() <= kEmbeddedBytesMax ? "embstr" : "raw";
    case collections::Type::kList: return is_tree ? "quicklist" : "listpack";
    case collections::Type::kSortedSet: return is_tree ? "skiplist" : "listpack";
    case collections::Type::kStream: return "stream";
    default: return is_tree ? "hashtable" : "listpack";
  }
}

}  // namespace

Result<Reply> rename(Args args, Database& db) {
  const bool replaces = is_keyword(args[0], "rename");
  ASSIGN_OR_RETURN(const Database::Seen source, db.lookup(args[1]));
  if (!source.exists) return Reply::error("ERR no such key");
  return transfer(db, {args[1], args[2], db.number(), replaces, /*removes=*/true},
                  replaces ? Reply::ok() : Reply::integer(1));
}

Result<Reply> move(Args args, Database& db) {
  const std::optional<int64_t> number = read_integer(args[2]);
  if (!number) return not_an_integer();
  return transfer_to_another(db, {args[1], args[1], *number, /*replaces=*/false, /*removes=*/true});
}

Result<Reply> copy(Args args, Database& db) {
  Transfer how{args[1], args[2], db.number()};
  for (size_t i = 3; i < args.size(); ++i) {
    if (is_keyword(args[i], "replace")) {
      how.replaces = true;
    } else if (is_keyword(args[i], "db") && i + 1 < args.size()) {
      const std::optional<int64_t> number = read_integer(args[++i]);
      if (!number) return not_an_integer();
      if (*number < 0 || *number >= partition::kDatabases) return no_such_database();
      how.to_database = *number;
    } else {
      return syntax_error();
    }
  }
  return transfer_to_another(db, how);
}

Result<Reply> object(Args args, Database& db) {
  const std::string verb = lower_case(args[1]);
  if (args.size() != 3 || (verb != "encoding" && verb != "refcount" && verb != "idletime"))
    return other_subcommand(args, {"ENCODING key", "IDLETIME key", "REFCOUNT key"});
  ASSIGN_OR_RETURN(const Database::Seen seen, db.lookup(args[2]));
  if (!seen.exists) return Reply::nil();
  if (verb == "encoding") return Reply::bulk(std::string(encoding_of(seen.value)));
  if (verb == "refcount") return Reply::integer(1);
  return Reply::error("ERR idle time not tracked");  // as in Redis with an LFU policy
}

Result<Reply> memory(Args args, Database& db) {
  if (!is_keyword(args[1], "usage") || args.size() < 3)
    return other_subcommand(args, {"USAGE key [SAMPLES count]"});
  if (args.size() != 3 && (args.size() != 5 || !is_keyword(args[3], "samples")))
    return syntax_error();
  ASSIGN_OR_RETURN(const Database::Seen seen, db.lookup(args[2]));
  if (!seen.exists) return Reply::nil();
  return Reply::integer(static_cast<int64_t>(args[2].size() + collections::bytes_of(seen.value)));
}

}  // namespace kahuna::gateway::redis
