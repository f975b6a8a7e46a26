// Commands on HyperLogLogs, which are strings.
#include "kahuna/collections/hyperloglog.h"
#include "kahuna/gateway/redis/commands/values.h"
#include "kahuna/gateway/redis/types/access.h"
#include "kahuna/gateway/redis/types/rows.h"

namespace kahuna::gateway::redis::types {
namespace {

using collections::HyperLogLog;

// One pass over the registers.
constexpr Duration kRegistersWork = Duration::micros(20);

// Empty: the key is absent.
Result<std::string> text_of_log(Database& db, std::string_view key) {
  ASSIGN_OR_RETURN(Text found, lookup_text(db, key));
  if (found.refusal) return refuse(*found.refusal);
  if (found.seen.exists && !HyperLogLog::has_header(found.seen.value))
    return refuse(Reply::error("WRONGTYPE Key is not a valid HyperLogLog string value."));
  return std::move(found.seen.value);
}

Result<> merge_text(Database& db, std::string_view text, HyperLogLog& into) {
  if (text.empty()) return {};
  RETURN_IF_ERROR(db.spend(kRegistersWork));
  const std::optional<HyperLogLog> log = HyperLogLog::read(text);
  if (!log) return refuse(Reply::error("INVALIDOBJ Corrupted HLL object detected"));
  into.merge(*log);
  return {};
}

Result<HyperLogLog> union_of(Database& db, Args keys) {
  HyperLogLog all;
  for (const std::string_view key : keys) {
    ASSIGN_OR_RETURN(const std::string text, text_of_log(db, key));
    RETURN_IF_ERROR(merge_text(db, text, all));
  }
  return all;
}

Result<Reply> pfadd(Args args, Database& db) {
  ASSIGN_OR_RETURN(const std::string text, text_of_log(db, args[1]));
  HyperLogLog log;
  RETURN_IF_ERROR(merge_text(db, text, log));
  bool has_changed = text.empty();
  for (const std::string_view element : args.subspan(2)) {
    RETURN_IF_ERROR(db.spend(collections::work_of_bytes(element.size())));
    has_changed |= log.add(element);
  }
  if (has_changed) db.replace(args[1], log.text());
  return count_reply(has_changed ? 1 : 0);
}

// Unlike Redis it stores no count, so it needs no commit and no right to write.
Result<Reply> pfcount(Args args, Database& db) {
  if (args.size() > 2) {
    ASSIGN_OR_RETURN(const HyperLogLog all, union_of(db, args.subspan(1)));
    return count_reply(all.count());
  }
  ASSIGN_OR_RETURN(const std::string text, text_of_log(db, args[1]));
  if (const auto cached = text.empty() ? 0 : HyperLogLog::cached_count(text))
    return count_reply(*cached);
  HyperLogLog log;
  RETURN_IF_ERROR(merge_text(db, text, log));
  return count_reply(log.count());
}

Result<Reply> pfmerge(Args args, Database& db) {
  ASSIGN_OR_RETURN(const HyperLogLog all, union_of(db, args.subspan(1)));
  db.replace(args[1], all.text());
  return Reply::ok();
}

}  // namespace

std::span<const Row> hyperloglog_rows() {
  using enum Effect;
  static constexpr Row kRows[] = {
      {"pfadd", -2, kWrites, pfadd},
      {"pfcount", -2, kReads, pfcount, {1, -1}},
      {"pfmerge", -2, kWrites, pfmerge, {.first = 2, .last = -1, .has_destination = true}},
  };
  return kRows;
}

}  // namespace kahuna::gateway::redis::types
