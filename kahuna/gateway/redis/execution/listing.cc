#include "kahuna/gateway/redis/execution/listing.h"

#include <algorithm>
#include <set>
#include <utility>

#include "kahuna/gateway/redis/cluster/txn_database.h"
#include "kahuna/gateway/redis/execution/context.h"
#include "kahuna/node/admission/fiber_permit.h"
#include "kahuna/node/client/router_sender.h"
#include "kahuna/txn/due_keys.h"
#include "runtime/probe.h"
#include "schemas/body.h"
#include "schemas/keys_generated.h"
#include "schemas/tables.h"

namespace kahuna::gateway::redis {

struct ListingAttempt {
  node::RouterSender& sender;
  txn::Attempt attempt;
};

namespace {

bool validates_listings(const Scope& scope) {
  return scope.context.cluster.has_level(kListingReadsLevel);
}

// Null: no commit validates the scope's listings. Each request of a listing calls it.
Result<txn::Attempt*> attempt_of(Scope& scope) {
  if (scope.txn) return validates_listings(scope) ? scope.txn->attempt_to_list() : nullptr;
  if (!scope.listing) return nullptr;
  Cluster& cluster = scope.context.cluster;
  node::FiberPermit(cluster.service.admission()).acquire(scope.s, {.requests = 1});
  scope.listing->sender.extend_deadline(cluster.deadline());
  return &scope.listing->attempt;
}

bool needs_own_transaction(const Scope& scope) {
  return !scope.txn && !scope.listing && validates_listings(scope);
}

// LST2. A second attempt needs no confirmation, unless a change of leader has ended its barrier.
Result<> in_own_transaction(Scope scope, const std::function<Result<>(Scope&)>& read) {
  constexpr int kAttemptsMax = 32;
  Cluster& cluster = scope.context.cluster;
  const OperationId id = cluster.next_operation();
  node::RouterSender sender(cluster.router, cluster.host.random("redis listing", id.sequence), id,
                            {}, {}, cluster.deadline(), /*ephemeral=*/false);
  sender.charge = scope.s.charge();
  txn::Restart restart;
  for (int attempts = 0; attempts < kAttemptsMax; ++attempts) {
    ListingAttempt own{sender, {sender, {.timeout = cluster.timeout()}, {}, std::move(restart)}};
    scope.listing = &own;
    if (Result<> done = read(scope); done) {
      sender.extend_deadline(cluster.deadline());
      ASSIGN_OR_RETURN(const auto committed, own.attempt.commit(scope.s));
      if (committed) return {};
    } else if (!own.attempt.is_overtaken()) {
      return done;
    }
    restart = own.attempt.restart();
  }
  return fail(ErrorCode::kOverloaded, "the keys have changed during each attempt to list them");
}

Result<Body<keys::Listing>> listing_in(std::string_view body) {
  auto listing = Body<keys::Listing>::read(body);
  if (!listing) return fail(ErrorCode::kVersion, "a node's listing is malformed");
  return *std::move(listing);
}

// Sets the page's times, and returns a keys::Listing.
Result<std::string> request_page(Scope& scope, const txn::Attempt::ListOptions& how,
                                 NamePage& page) {
  ASSIGN_OR_RETURN(txn::Attempt * attempt, attempt_of(scope));
  if (attempt) return attempt->list(scope.s, how);
  node::Request request{.limit = how.limit, .at = page.at};
  request.command.kind = node::kListRequest;
  request.command.body = make_body([&](auto& builder) {
    const auto begin = bytes_in(builder, how.prefix);
    const auto first = bytes_in(builder, how.from);
    return keys::CreateList(builder, begin, first, /*folders=*/false, /*counts=*/false,
                            how.names_only, /*reports_due=*/true, 0, how.of_redis);
  });
  node::Response response = call_beside(scope, std::move(request));
  if (!response.ok()) return fail(std::move(response.error));
  page.at = response.version;
  page.due_mark = txn::due_mark(response);
  return std::move(response.body);
}

Result<std::string> request_counts(Scope& scope, const std::vector<std::string>& prefixes) {
  ASSIGN_OR_RETURN(txn::Attempt * attempt, attempt_of(scope));
  if (attempt) return attempt->count(scope.s, prefixes);
  const std::string body = make_body(
      [](auto& builder) { return keys::CreateList(builder, 0, 0, false, /*counts=*/true); });
  node::Response response =
      call_beside(scope, {.command = {.kind = node::kListRequest, .body = body}});
  if (!response.ok()) return fail(std::move(response.error));
  return std::move(response.body);
}

Result<> add_own_writes(TxnDatabase& txn, const std::string& prefix, const std::string& from,
                        NamePage& page) {
  ASSIGN_OR_RETURN(const auto changes, txn.changes(prefix));
  if (changes.empty()) return {};
  std::set<std::string, std::less<>> keys(page.keys.begin(), page.keys.end());
  for (const TxnDatabase::Change& change : changes) {
    if (change.name < from || (!page.next.empty() && change.name >= page.next)) continue;
    if (change.is_created) keys.emplace(change.name);
    if (!change.exists) keys.erase(std::string(change.name));
  }
  page.keys.assign(keys.begin(), keys.end());
  return {};
}

Result<> count_own_writes(TxnDatabase& txn, const std::string& prefix,
                          std::vector<DatabaseCounts>& counts) {
  ASSIGN_OR_RETURN(const auto changes, txn.changes(prefix));
  for (const TxnDatabase::Change& change : changes) {
    DatabaseCounts& its = counts[partition::split_database(change.name).database];
    its.keys += int{change.exists} - int{change.existed};
    its.expiring += int{change.ttl_ms.has_value()} - int{change.ttl_before_ms.has_value()};
    its.ttl_sum_ms +=
        static_cast<double>(change.ttl_ms.value_or(0) - change.ttl_before_ms.value_or(0));
  }
  return {};
}

std::vector<DatabaseCounts> counts_in(const keys::Listing& listing) {
  const auto at = [](const auto* numbers, uint32_t i) {
    return numbers && i < numbers->size() ? numbers->Get(i) : 0;
  };
  std::vector<DatabaseCounts> counts;
  for (uint32_t i = 0; i < partition::kDatabases; ++i)
    counts.push_back({i == 0 ? listing.count() : at(listing.databases(), i),
                      at(listing.expiring(), i), at(listing.ttl_sums_ms(), i)});
  return counts;
}

// The listing shows the writes of a transaction too.
Result<> count_by_listing(Scope& scope, const std::vector<std::string>& prefixes,
                          std::vector<DatabaseCounts>& counts) {
  SOMETIMES(redis_counts_by_listing);
  for (DatabaseCounts& each : counts) each.keys = 0;
  const auto count = [&](const std::string& key) {
    ++counts[partition::split_database(key).database].keys;
    return true;
  };
  for (const std::string& prefix : prefixes)
    RETURN_IF_ERROR(
        visit_names(scope, {prefix}, count, [&counts, before = counts] { counts = before; }));
  return {};
}

}  // namespace

Result<NamePage> list_page(Scope& scope, const ListedNames& names, const std::string& from,
                           uint32_t limit, Timestamp at) {
  if (scope.txn) RETURN_IF_ERROR(scope.txn->spend({}));
  MemoryCharge* charge = scope.txn ? &scope.txn->charge() : scope.s.charge().get();
  const size_t charged = charge ? charge->bytes() : 0;
  NamePage page{.at = at};
  const Result<std::string> body =
      request_page(scope, {names.prefix, from, limit, /*names_only=*/true, names.of_redis}, page);
  if (charge) charge->set(charged);  // the caller charges for the keys that it keeps
  RETURN_IF_ERROR(body);
  ASSIGN_OR_RETURN(const auto listing, listing_in(*body));
  page.next = text_of(listing->next());
  for (const keys::Listed* item : all(listing->items())) page.keys.push_back(text_of(item->key()));
  if (scope.txn) RETURN_IF_ERROR(add_own_writes(*scope.txn, names.prefix, from, page));
  return page;
}

Result<> visit_names(Scope& scope, const ListedNames& names,
                     const std::function<bool(const std::string& key)>& take,
                     const std::function<void()>& forget) {
  if (needs_own_transaction(scope))
    return in_own_transaction(scope, [&](Scope& inside) {
      forget();
      return visit_names(inside, names, take, forget);
    });
  // An attempt reports no due keys, since it begins again by itself.
  Timestamp first_snapshot;
  for (int round = 1;; ++round, forget()) {
    NamePage page{.at = kLatest};
    bool has_due_keys = false;
    do {
      ASSIGN_OR_RETURN(page, list_page(scope, names, page.next, kPageMax, page.at));
      if (!first_snapshot) first_snapshot = page.at;
      has_due_keys |=
          round < txn::kDueRoundsMax && txn::was_due_before(page.due_mark, first_snapshot);
      if (!has_due_keys && !std::ranges::all_of(page.keys, take)) break;
    } while (!page.next.empty());
    if (!has_due_keys) return {};
  }
}

Result<std::vector<DatabaseCounts>> count_databases(Scope& scope,
                                                    const std::vector<std::string>& prefixes) {
  std::vector<DatabaseCounts> counts;
  if (!prefixes.empty() && needs_own_transaction(scope)) {
    RETURN_IF_ERROR(in_own_transaction(scope, [&](Scope& inside) -> Result<> {
      ASSIGN_OR_RETURN(counts, count_databases(inside, prefixes));
      return {};
    }));
    return counts;
  }
  // A partition cannot count at a time that too many changes have followed. Only a count outside
  // a transaction can choose a later one.
  constexpr int kCountAttempts = 3;
  for (int left = scope.txn || scope.listing ? 1 : kCountAttempts; left > 0; --left) {
    ASSIGN_OR_RETURN(const std::string body, request_counts(scope, prefixes));
    ASSIGN_OR_RETURN(const auto listing, listing_in(body));
    counts = counts_in(*listing);
    if (counts[0].keys >= 0) break;
  }
  const bool is_counted = counts[0].keys >= 0;
  for (size_t i = 0; scope.txn && i < prefixes.size(); ++i)
    RETURN_IF_ERROR(count_own_writes(*scope.txn, prefixes[i], counts));
  if (!is_counted)
    RETURN_IF_ERROR(count_by_listing(scope, prefixes.empty() ? all_databases() : prefixes, counts));
  return counts;
}

Result<size_t> delete_prefix(Scope& scope, const ListedNames& names, partition::CommandKind kind) {
  Scope outside{.s = scope.s, .context = scope.context};
  const auto stopped = [](const Error& error) {
    return fail(ErrorCode::kUnknown, "some keys may be left: " + error.text);
  };
  size_t count = 0;
  std::string from;
  do {
    Result<NamePage> page = list_page(outside, names, from, kPageMax);
    if (!page) return from.empty() ? fail(page.error()) : stopped(page.error());
    std::vector<node::Request> requests;
    for (std::string& key : page->keys)
      requests.push_back({.command = {.kind = kind, .key = std::move(key)}});
    count += requests.size();
    for (const node::Response& response :
         scope.context.cluster.call_all(scope.s, std::move(requests), /*drops_values=*/true))
      if (!response.ok()) return stopped(response.error);
    from = std::move(page->next);
  } while (!from.empty());
  return count;
}

}  // namespace kahuna::gateway::redis
