#include "kahuna/partition/state/usage.h"

#include <algorithm>
#include <map>

#include "kahuna/keyspace/layout.h"
#include "kahuna/partition/commands/commands.h"
#include "kahuna/partition/format/hidden_keys.h"
#include "kahuna/partition/format/lease.h"
#include "kahuna/partition/indexes/caches.h"
#include "kahuna/partition/state/kept_history.h"
#include "kahuna/partition/state/keyspaces.h"
#include "kahuna/partition/state/state.h"
#include "runtime/probe.h"
#include "schemas/body.h"
#include "schemas/tables.h"
#include "schemas/usage_generated.h"

namespace kahuna::partition {
namespace {

constexpr size_t kUsageRecords = 8192, kUsageReadBytes = size_t{4} << 20;
constexpr size_t kRecordsOfASeek = 8;
constexpr size_t kUsageNameBytes = size_t{256} << 10;

auto offer_in(flatbuffers::FlatBufferBuilder& builder, const Offer& offer) {
  std::vector<flatbuffers::Offset<usage::Victim>> victims;
  for (const Victim& each : offer.victims)
    victims.push_back(usage::CreateVictim(builder, bytes_in(builder, each.position),
                                          each.fingerprint, each.rank, each.bytes));
  return usage::CreateOfferDirect(builder, offer.bytes, offer.dropped_bytes, &victims,
                                  offer.next_rank, offer.has_more);
}

Offer offer_of(const usage::Offer& table) {
  Offer offer{table.bytes(), table.dropped_bytes(), {}, table.next_rank(), table.has_more()};
  for (const usage::Victim* each : all(table.victims()))
    offer.victims.push_back(
        {text_of(each->position()), each->fingerprint(), each->rank(), each->bytes()});
  return offer;
}

std::string encode_usage_page(const UsagePage& page) {
  return make_body([&](auto& builder) {
    std::vector<flatbuffers::Offset<usage::Row>> rows;
    rows.reserve(page.rows.size());
    for (const UsageRow& row : page.rows)
      rows.push_back(usage::CreateRow(builder, static_cast<uint8_t>(row.kind),
                                      bytes_in(builder, row.name), row.keys, row.bytes,
                                      row.granted_ms, row.left_ms, row.history_bytes));
    const auto list = builder.CreateVector(rows);
    const auto from = bytes_in(builder, page.from);
    const auto next = bytes_in(builder, page.next);
    std::vector<flatbuffers::Offset<usage::Offer>> offers;
    for (const Offer& offer : page.offers) offers.push_back(offer_in(builder, offer));
    const auto offer_list = builder.CreateVector(offers);
    std::vector<flatbuffers::Offset<usage::Read>> reads;
    for (const KeyRead& read : page.reads)
      reads.push_back(usage::CreateRead(builder, read.hash, read.at_ms));
    return usage::CreatePage(builder, from, next, list, offer_list, builder.CreateVector(reads),
                             page.log_time.value());
  });
}

// Adds up the live records of one page.
class UsageRows {
 public:
  UsageRows(const UsageQuery& query, LogTime now)
      : query_(query), prefix_(query.prefixes.empty() ? "" : query.prefixes[0]), now_(now) {}

  bool is_full() const { return name_bytes_ > kUsageNameBytes; }

  void add(std::string_view position, const Head& head) {
    if (head.fields.type == kLeaseType) return add_lease(position, head);
    if (query_.what == UsageQuery::What::kLeasedKeys && head.fields.lease != 0)
      ++row(Kind::kLease, lease_name(head.fields.lease)).keys;
    if (query_.lists_leases()) return;
    const std::string whole = key_of(position);
    const std::string_view owner = owner_of_page(whole);
    const std::string_view name = owner.empty() ? whole : owner;
    if (name.empty() || !name.starts_with(prefix_)) return;
    UsageRow* row = row_of(name, head);
    if (!row) return;
    const uint64_t bytes =
        head.value.size() + (owner.empty() ? split_database(name).key.size() : 0);
    row->keys += owner.empty() ? 1 : 0;
    row->bytes += bytes;
    if (row->kind == Kind::kLooseKeys && name > query_.after) add_key(name, owner.empty(), bytes);
  }

  // The row of a key or page that may have earlier values. Null: the query does not count them.
  UsageRow* row_for_history(std::string_view position, const Head& head) {
    if (query_.lists_leases() || !is_type_of_key(head.fields.type) ||
        (head.alive && head.revision.value() == 0))
      return nullptr;
    const std::string whole = key_of(position);
    const std::string_view owner = owner_of_page(whole);
    const std::string_view name = owner.empty() ? whole : owner;
    const bool is_counted =
        lies_below(name, prefix_) || (prefix_.empty() && split_database(name).database != 0);
    return !name.empty() && is_counted ? row_of(name, head) : nullptr;
  }

  std::vector<UsageRow> take() {
    std::vector<UsageRow> all;
    // Tombstones without history leave empty groups.
    for (auto& [id, row] : rows_)
      if (row.keys + row.bytes + row.history_bytes > 0 || row.kind > Kind::kDatabase)
        all.push_back(std::move(row));
    for (auto& [name, row] : keys_) all.push_back(std::move(row));
    return all;
  }

 private:
  using Kind = UsageRow::Kind;

  UsageRow& row(Kind kind, std::string_view name = {}) {
    const auto [found, is_new] = rows_.try_emplace({kind, std::string(name)});
    if (is_new) found->second = {kind, std::string(name)};
    if (is_new) name_bytes_ += name.size();
    return found->second;
  }

  // Null: the record needs no more counting.
  UsageRow* row_of(std::string_view name, const Head& head) {
    if (lies_below(name, prefix_)) {
      const size_t bytes = group_bytes(name, prefix_.size());
      return bytes == 0 ? &row(Kind::kLooseKeys) : &row(Kind::kPrefix, name.substr(0, bytes));
    }
    if (!prefix_.empty()) return nullptr;
    if (name.starts_with(kLockPrefix)) return &row(Kind::kLocks);
    if (name.starts_with(kSequencePrefix))
      return head.fields.deadline ? nullptr : &row(Kind::kSequences);
    if (const int database = split_database(name).database; database != 0)
      return &row(Kind::kDatabase, std::to_string(database));
    keyspace::Root root;
    if (head.fields.type != kKeyspaceType || head.value.size() < sizeof root) return nullptr;
    head.value.copy(reinterpret_cast<char*>(&root), sizeof root);
    name.remove_prefix(keyspace::kNamePrefix.size());
    if (root.is_destroyed != 0 || name.starts_with('.')) return nullptr;
    UsageRow& its = row(Kind::kKeyspace, name);
    its.keys = root.status.keys;
    its.bytes = root.status.bytes;
    return nullptr;
  }

  void add_key(std::string_view name, bool is_key, uint64_t bytes) {
    if (keys_.size() == kUsageKeysMax && name > keys_.rbegin()->first) return;
    const auto [found, is_new] =
        keys_.try_emplace(std::string(name), Kind::kKey, std::string(name));
    found->second.keys += is_key ? 1 : 0;
    found->second.bytes += bytes;
    if (is_new) name_bytes_ += name.size();
    if (keys_.size() <= kUsageKeysMax) return;
    name_bytes_ -= keys_.rbegin()->first.size();
    keys_.erase(std::prev(keys_.end()));
  }

  void add_lease(std::string_view position, const Head& head) {
    const std::optional<std::string> name = lease_at(position);
    if (!name || head.fields.deadline == kLeaseEnded) return;
    if (query_.lists_leases()) {
      const LeaseTerms terms = terms_of_lease(head.value);
      UsageRow& its = row(Kind::kLease, *name);
      its.granted_ms = terms.ttl_ms;
      its.left_ms = time_left(head.fields.deadline, now_);
    } else if (prefix_.empty()) {
      ++row(Kind::kLeases).keys;
    }
  }

  const UsageQuery& query_;
  const std::string prefix_;
  const LogTime now_;
  std::map<std::pair<Kind, std::string>, UsageRow> rows_;
  std::map<std::string, UsageRow> keys_;  // the first by name
  size_t name_bytes_ = 0;
};

Result<UsagePage> walk_usage(engine::Engine& engine, const HeadCache& heads, std::string end,
                             const UsageQuery& query, LogTime now, const KeptHistory& history) {
  if (!query.to.empty() && (end.empty() || query.to < end)) end = query.to;
  UsagePage page{.from = query.from, .next = end};
  UsageRows rows(query, now);
  WalkBudget budget{FAULT_POINT(usage_page_is_short) ? 3 : kUsageRecords, kUsageReadBytes};
  std::vector<std::pair<std::string, UsageRow*>> rewritten;
  const auto take = [&](std::string_view position, const Head& head) {
    // The root of a keyspace has its sizes.
    const bool is_skipped = head.fields.type == kKeyspaceType && !is_keyspace_root(position);
    if (is_skipped || rows.is_full() || !budget.spend(head.value.size())) {
      page.next = is_skipped ? behind_keyspace(position) : std::string(position);
      return false;
    }
    if (head.alive) rows.add(position, head);
    if (UsageRow* row = rows.row_for_history(position, head)) {
      rewritten.emplace_back(position, row);
      budget.records -= std::min(budget.records, kRecordsOfASeek);
      budget.bytes -= std::min<size_t>(budget.bytes, history.estimate_at(position, head));
    }
    return true;
  };
  const RecordScan scan{.range = {query.from, end}, .skips_pages = query.lists_leases()};
  RETURN_IF_ERROR(visit_records(engine, heads, scan, take));
  for (const auto& [position, row] : rewritten) {
    ASSIGN_OR_RETURN(const uint64_t bytes, history.bytes_at(position));
    row->history_bytes += bytes;
  }
  page.rows = rows.take();
  return page;
}

Result<UsagePage> measure_prefixes(PrefixSizes& sizes, const Caches::Partition& partition,
                                   const UsageQuery& query) {
  UsagePage page{.from = partition.descriptor.start,
                 .next = partition.descriptor.end,
                 .log_time = partition.now};
  ASSIGN_OR_RETURN(const bool is_complete,
                   sizes.measure(partition.engine, partition.heads, partition.descriptor,
                                 query.prefixes, query.caches));
  if (is_complete)
    for (const PrefixSizes::Size& size : sizes.counted())
      page.rows.push_back({.keys = static_cast<uint64_t>(size.keys),
                           .bytes = static_cast<uint64_t>(size.bytes),
                           .history_bytes = sizes.history_bytes(page.rows.size(), partition.now)});
  if (!sizes.caches() || query.caches.now_ms == 0) return page;
  ASSIGN_OR_RETURN(page.offers, sizes.caches()->offer(partition, query.caches));
  for (size_t i = 0; i < page.offers.size(); ++i)
    page.offers[i].bytes = static_cast<uint64_t>(sizes.counted()[i].bytes);
  page.reads = sizes.caches()->take_reads();
  return page;
}

// The repeated query ignores later intents, so a stream of transactions cannot starve it.
std::unique_ptr<BlockedRead> block_on_intent(const Transactions& transactions,
                                             const PositionRange& page, Query query) {
  const auto* blocker = transactions.blocker_of(page, query.last_intent);
  if (!blocker) return nullptr;
  if (query.last_intent == kLatest) {
    query.last_intent = {};
    for (const auto& [position, intent] : transactions.intents())
      query.last_intent = std::max(query.last_intent, intent.version);
  }
  return std::make_unique<BlockedRead>(encode_intent_owner(blocker->first, blocker->second),
                                       std::move(query));
}

}  // namespace

size_t group_bytes(std::string_view name, size_t prefix_bytes) {
  // A separator at the very beginning, as in /registry/pods, ends no group.
  const size_t separator = name.find_first_of("/:", std::max<size_t>(prefix_bytes, 1));
  return separator == std::string_view::npos ? 0 : separator + 1;
}

std::string encode(const UsageQuery& query) {
  return make_body([&](auto& builder) {
    std::vector<flatbuffers::Offset<usage::Prefix>> prefixes;
    prefixes.reserve(query.prefixes.size());
    for (const std::string& prefix : query.prefixes)
      prefixes.push_back(usage::CreatePrefix(builder, bytes_in(builder, prefix)));
    const auto list = builder.CreateVector(prefixes);
    const auto from = bytes_in(builder, query.from);
    const auto to = bytes_in(builder, query.to);
    const auto after = bytes_in(builder, query.after);
    std::vector<flatbuffers::Offset<usage::Cache>> caches;
    for (const auto& [policy, victims] : query.caches.prefixes)
      caches.push_back(usage::CreateCache(builder, static_cast<uint8_t>(policy), victims));
    return usage::CreateQuery(builder, static_cast<uint8_t>(query.what), from, to, list, after,
                              builder.CreateVector(caches), query.caches.now_ms,
                              query.caches.partitions);
  });
}

std::optional<UsageQuery> decode_usage_query(std::string_view body) {
  const auto table = Body<usage::Query>::read(body);
  if (!table) return std::nullopt;
  const usage::Query& its = **table;
  UsageQuery query{UsageQuery::What{its.what()},
                   text_of(its.from()),
                   text_of(its.to()),
                   {},
                   text_of(its.after())};
  for (const usage::Prefix* prefix : all(its.prefixes())) {
    if (query.prefixes.size() == kQuotasMax || view_of(prefix->bytes()).size() > 2 * kKeyBytesMax)
      return std::nullopt;
    query.prefixes.push_back(text_of(prefix->bytes()));
  }
  query.caches = {.now_ms = its.now_ms(), .partitions = its.partitions()};
  for (const usage::Cache* cache : all(its.caches())) {
    const EvictionPolicy policy{cache->policy()};
    if (policy > EvictionPolicy::kVolatileTtl || its.caches()->size() != query.prefixes.size())
      return std::nullopt;
    query.caches.prefixes.push_back({policy, cache->victims()});
  }
  using enum UsageQuery::What;
  const bool is_sound =
      (query.what == kGroups || query.what == kPrefixes || query.lists_leases()) &&
      query.from >= user_positions() && query.from.size() <= 8 * kKeyBytesMax &&
      (query.to.empty() || query.from < query.to);
  return is_sound ? std::optional(std::move(query)) : std::nullopt;
}

Result<UsagePage> decode_usage_page(std::string_view body) {
  const auto table = Body<usage::Page>::read(body);
  if (!table) return fail(ErrorCode::kVersion, "a node's answer is malformed");
  UsagePage page{text_of((*table)->from()), text_of((*table)->next())};
  for (const usage::Row* row : all((*table)->rows()))
    page.rows.push_back({UsageRow::Kind{row->kind()}, text_of(row->name()), row->keys(),
                         row->bytes(), row->granted_ms(), row->left_ms(), row->history_bytes()});
  for (const usage::Offer* offer : all((*table)->offers())) page.offers.push_back(offer_of(*offer));
  for (const usage::Read* read : all((*table)->reads()))
    page.reads.push_back({read->hash(), read->at_ms()});
  page.log_time = LogTime((*table)->log_time());
  return page;
}

Result<Answer> read_usage(StateMachine& machine, const Query& query) {
  const std::optional<UsageQuery> usage = decode_usage_query(query.body);
  if (!usage) return fail(ErrorCode::kInvalid, "the request's body is malformed");
  auto& state = *machine.state_;
  const Descriptor& descriptor = state.descriptor;
  if (!descriptor.contains(usage->from))
    return fail(ErrorCode::kWrongPartition, "the position belongs to another partition");
  const LogTime now = std::max(query.now, state.log_time);
  UsagePage page;
  if (usage->what == UsageQuery::What::kPrefixes) {
    const Caches::Partition partition{state.engine,       state.heads, descriptor,
                                      state.transactions, now,         machine.key_time(now)};
    ASSIGN_OR_RETURN(page, measure_prefixes(state.prefix_sizes, partition, *usage));
  } else {
    const KeptHistory history(state.engine, state.heads, state.limits, usage->caches.now_ms);
    ASSIGN_OR_RETURN(page,
                     walk_usage(state.engine, state.heads, descriptor.end, *usage, now, history));
    if (auto blocked = block_on_intent(state.transactions, {page.from, page.next}, query))
      return Answer{.blocked_read = std::move(blocked)};
  }
  return Answer{.body = encode_usage_page(page)};
}

}  // namespace kahuna::partition
