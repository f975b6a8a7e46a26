#include "kahuna/gateway/redis/execution/listing.h"

#include <algorithm>
#include <utility>

#include "kahuna/gateway/redis/cluster/txn_database.h"
#include "kahuna/gateway/redis/execution/context.h"
#include "kahuna/txn/due_keys.h"
#include "runtime/probe.h"
#include "schemas/body.h"
#include "schemas/keys_generated.h"
#include "schemas/tables.h"

namespace kahuna::gateway::redis {
namespace {

Result<> add_own_writes(TxnDatabase& txn, const std::string& prefix, const std::string& from,
                        NamePage& page) {
  ASSIGN_OR_RETURN(const auto changed, txn.changed_names(prefix));
  if (changed.empty()) return {};
  std::erase_if(page.keys, [&](const std::string& key) { return changed.contains(key); });
  for (const auto& [key, exists] : changed)
    if (exists && key >= from && (page.next.empty() || key < page.next) &&
        partition::split_database(key).database == partition::split_database(prefix).database)
      page.keys.push_back(key);
  std::ranges::sort(page.keys);
  return {};
}

}  // namespace

Result<NamePage> list_page(Scope& scope, const std::string& prefix, const std::string& from,
                           uint32_t limit, Timestamp at) {
  node::Request request{.limit = limit, .at = at};
  request.command.kind = node::kListRequest;
  request.command.body = make_body([&](auto& builder) {
    const auto begin = bytes_in(builder, prefix);
    const auto first = bytes_in(builder, from);
    return keys::CreateList(builder, begin, first, /*folders=*/false, /*counts=*/false,
                            /*names_only=*/true, /*reports_due=*/true);
  });
  const std::shared_ptr<MemoryCharge>& charge = scope.s.charge();
  const size_t charged = charge ? charge->bytes() : 0;
  const node::Response response = call_beside(scope, std::move(request));
  if (charge) charge->set(charged);  // the caller charges for the keys that it keeps
  if (!response.ok()) return fail(response.error);
  const auto listing = Body<keys::Listing>::read(response.body);
  if (!listing) return fail(ErrorCode::kVersion, "a node's listing is malformed");
  NamePage page{.keys = {}, .next = text_of((*listing)->next()), .at = response.version};
  page.due_mark = txn::due_mark(response);
  for (const keys::Listed* item : all((*listing)->items()))
    page.keys.push_back(text_of(item->key()));
  if (scope.txn) RETURN_IF_ERROR(add_own_writes(*scope.txn, prefix, from, page));
  return page;
}

Result<> visit_names(Scope& scope, const std::string& prefix,
                     const std::function<bool(const std::string& key)>& take,
                     const std::function<void()>& forget) {
  Timestamp first_snapshot;
  for (int round = 1;; ++round, forget()) {
    NamePage page{.at = kLatest};
    bool has_due_keys = false;
    do {
      if (scope.txn) RETURN_IF_ERROR(scope.txn->spend({}));
      ASSIGN_OR_RETURN(page, list_page(scope, prefix, page.next, kPageMax, page.at));
      if (!first_snapshot) first_snapshot = page.at;
      has_due_keys |=
          round < txn::kDueRoundsMax && txn::was_due_before(page.due_mark, first_snapshot);
      if (!has_due_keys && !std::ranges::all_of(page.keys, take)) break;
    } while (!page.next.empty());
    if (!has_due_keys) return {};
  }
}

Result<std::vector<int64_t>> count_databases(Scope& scope) {
  std::vector<int64_t> counts(partition::kDatabases);
  // A partition cannot count at a time that too many changes have followed.
  constexpr int kCountAttempts = 3;
  for (int attempt = 0; attempt < kCountAttempts; ++attempt) {
    const std::string body = make_body(
        [](auto& builder) { return keys::CreateList(builder, 0, 0, false, /*counts=*/true); });
    const node::Response response =
        call_beside(scope, {.command = {.kind = node::kListRequest, .body = body}});
    if (!response.ok()) return fail(response.error);
    const auto listing = Body<keys::Listing>::read(response.body);
    if (!listing || (*listing)->count() < 0) continue;
    if (const auto* others = (*listing)->databases(); others && others->size() == counts.size())
      std::ranges::copy(*others, counts.begin());
    counts[0] = (*listing)->count();
    return counts;
  }
  SOMETIMES(redis_counts_by_listing);  // a node runs an older program
  Scope outside{.s = scope.s, .context = scope.context};
  for (const std::string_view prefix : {std::string_view(), partition::kDatabasePrefix}) {
    const auto count = [&](const std::string& key) {
      ++counts[partition::split_database(key).database];
      return true;
    };
    RETURN_IF_ERROR(visit_names(outside, std::string(prefix), count,
                                [&counts, before = counts] { counts = before; }));
  }
  return counts;
}

Result<> delete_prefix(Scope& scope, const std::string& prefix, partition::CommandKind kind) {
  Scope outside{.s = scope.s, .context = scope.context};
  const auto stopped = [](const Error& error) {
    return fail(ErrorCode::kUnknown, "some keys may be left: " + error.text);
  };
  std::string from;
  do {
    Result<NamePage> page = list_page(outside, prefix, from, kPageMax);
    if (!page) return from.empty() ? fail(page.error()) : stopped(page.error());
    std::vector<node::Request> requests;
    for (std::string& key : page->keys)
      requests.push_back({.command = {.kind = kind, .key = std::move(key)}});
    for (const node::Response& response :
         scope.context.cluster.call_all(scope.s, std::move(requests), /*drops_values=*/true))
      if (!response.ok()) return stopped(response.error);
    from = std::move(page->next);
  } while (!from.empty());
  return {};
}

}  // namespace kahuna::gateway::redis
