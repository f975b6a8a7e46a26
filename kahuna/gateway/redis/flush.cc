// FLUSHDB and FLUSHALL. In database 0 they leave the keys of other protocols.
//
//   FLU1 a flush ends with a transaction that deletes all keys at once. So no part of an earlier
//        write outlasts it;
//   FLU2 outside MULTI and scripts, keys that are too many for a transaction go in pages first.
#include <utility>

#include "kahuna/gateway/redis/cluster/txn_database.h"
#include "kahuna/gateway/redis/execution/context.h"
#include "kahuna/gateway/redis/execution/listing.h"
#include "kahuna/gateway/redis/protocol/text.h"
#include "runtime/probe.h"
#include "runtime/reason.h"

namespace kahuna::gateway::redis {
namespace {

constexpr int kFlushPassesMax = 16;  // FLU2; writers may fill the database meanwhile

Result<> flush_inside(Scope& scope, const std::string& prefix) {
  // Below that level, members list the keys of other protocols too.
  const bool checks_marks = prefix.empty() && !scope.context.cluster.has_level(kListingReadsLevel);
  std::vector<std::string> names;
  const auto take = [&](const std::string& name) {
    names.push_back(name);
    scope.txn->charge().add(kPerKeyBytes + (2 * name.size()));
    return names.size() <= kWrittenKeysMax;
  };
  RETURN_IF_ERROR(
      visit_names(scope, {prefix, /*of_redis=*/prefix.empty()}, take, [&] { names.clear(); }));
  if (names.size() > kWrittenKeysMax)
    return fail(ErrorCode::kTooLarge, "a transaction deletes " + std::to_string(kWrittenKeysMax) +
                                          " keys at most; flush outside MULTI and scripts");
  if (checks_marks)
    RETURN_IF_ERROR(scope.txn->fetch({names.begin(), names.end()}, /*keeps_values=*/false));
  for (const std::string& name : names) {
    if (checks_marks) RETURN_IF_ERROR(scope.txn->peek(name));
    if (!checks_marks || scope.txn->is_flushable(name)) scope.txn->remove(name);
  }
  return {};
}

Error after_some_deletions(const Error& error) {
  if (error.code == ErrorCode::kUnknown) return error;
  return {ErrorCode::kUnknown, "some keys may be left: " + error.text};
}

// Returns the number of keys that it has found.
Result<size_t> flush_in_pages(Scope& scope, const std::vector<std::string>& prefixes) {
  SOMETIMES(redis_flush_goes_in_pages);
  size_t count = 0;
  for (const std::string& prefix : prefixes) {
    const auto kind = prefix.empty() ? partition::kind_of(partition::RequestKind::RedisDelete)
                                     : partition::CommandKind::kDelete;
    const Result<size_t> found = delete_prefix(scope, {prefix, /*of_redis=*/prefix.empty()}, kind);
    if (!found) return fail(count > 0 ? after_some_deletions(found.error()) : found.error());
    count += *found;
  }
  return count;
}

Result<> flush_as_transaction(Args args, Scope& scope) {
  Unit unit;
  unit.jobs.push_back({scope.context.commands.find(args), args, scope.database});
  RETURN_IF_ERROR(submit(scope.s, scope.context, unit));
  return {};
}

bool is_beyond_a_transaction(const Error& error) {
  return error.code == ErrorCode::kTooLarge || error.code == ErrorCode::kNoSpace ||
         (error.reason == Reason::kNoMemory && did_it_happen(error.code) == Happened::kNo);
}

Result<> flush_outside(Args args, Scope& scope, const std::vector<std::string>& prefixes) {
  // It goes on after its client has gone.
  scope.s.charge()->set_abandoned_check({});
  const bool has_level = scope.context.cluster.has_level(kListingReadsLevel);
  for (int passes = 0; passes < kFlushPassesMax; ++passes) {
    const auto failed = [&](const Error& error) {
      return fail(passes > 0 ? after_some_deletions(error) : error);
    };
    if (has_level && (passes > 0 || !FAULT_POINT(redis_flush_seems_large))) {
      const Result<> flushed = flush_as_transaction(args, scope);
      if (flushed) return {};
      if (!is_beyond_a_transaction(flushed.error())) return failed(flushed.error());
    }
    const Result<size_t> found = flush_in_pages(scope, prefixes);
    if (!found) return failed(found.error());
    if (!has_level || (*found == 0 && passes > 0)) return {};
  }
  return fail(ErrorCode::kUnknown, "some keys may be left: clients create keys too quickly");
}

}  // namespace

void needs_to_flush(Args, const NeedRight& need) {
  need(access::Right::kWrite, "", true);
}

Result<Reply> flush(Args args, Scope& scope) {
  if (args.size() > 2 ||
      (args.size() == 2 && !is_keyword(args[1], "sync") && !is_keyword(args[1], "async")))
    return syntax_error();
  const std::vector<std::string> prefixes =
      is_keyword(args[0], "flushall") ? all_databases()
                                      : std::vector{partition::database_key(scope.database, "")};
  if (!scope.txn) RETURN_IF_ERROR(flush_outside(args, scope, prefixes));
  for (size_t i = 0; scope.txn && i < prefixes.size(); ++i)
    RETURN_IF_ERROR(flush_inside(scope, prefixes[i]));
  return Reply::ok();
}

}  // namespace kahuna::gateway::redis
