#include "kahuna/node/operations/reports.h"

#include <algorithm>
#include <array>
#include <tuple>

#include "kahuna/keyspace/prefixes.h"
#include "kahuna/node/api/reports.h"
#include "kahuna/node/auth/gate.h"
#include "kahuna/node/handlers/activity_report.h"
#include "kahuna/node/operations/eviction_plan.h"
#include "kahuna/partition/format/hidden_keys.h"
#include "kahuna/placement/survey.h"
#include "kahuna/text/reader.h"
#include "kahuna/text/writer.h"
#include "kahuna/txn/timeline.h"
#include "runtime/sync.h"

namespace kahuna::node {
namespace {

using partition::UsageRow;

constexpr size_t kReportsAtOnce = 8;
constexpr Duration kActivityTimeout = Duration::seconds(1), kCountingRetry = Duration::millis(20);
constexpr Duration kSettingTimeout = Duration::seconds(3);

// Whether the leader of meta holds other limits or policies than `known`.
bool is_outdated(Suspend s, Router& router, const Quotas& known, Time deadline) {
  const Response stored = router.call(
      s, {.command = {.kind = kSettingRequest, .key = std::string(kQuotasSetting)}}, deadline);
  const auto limit = [](const Quota& quota) {
    return std::tie(quota.is_of_keyspace, quota.name, quota.bytes_max, quota.policy,
                    quota.retention_ms, quota.revisions);
  };
  return stored.ok() && !std::ranges::equal(decode_quotas(stored.body).value_or(known).all,
                                            known.all, {}, limit, limit);
}

// "name", and where it lies: "database", "keyspace", or "kind" for a lock or a sequence.
text::Object named(std::string_view name) {
  text::Object out;
  for (const auto& [mark, kind] :
       {std::pair(partition::kLockPrefix, "lock"), {partition::kSequencePrefix, "sequence"}})
    if (name.starts_with(mark))
      return out.text_or_bytes("name", name.substr(mark.size())).text("kind", kind);
  if (const auto [space, key] = keyspace::split_grant(name); !space.empty())
    return out.text_or_bytes("name", key).text("keyspace", space);
  const auto [database, key] = partition::split_database(name);
  out.text_or_bytes("name", key);
  return database == 0 ? out : out.number("database", database);
}

text::Object with_rate(text::Object out, const ActivityReport::Rate& rate) {
  return out.fixed("reads_per_second", rate.reads, 1).fixed("writes_per_second", rate.writes, 1);
}

Result<std::string> sizes(Suspend s, const UsageWalk& walk, const text::Reader& parameters) {
  constexpr std::array<std::string_view, 10> kKinds{
      "prefix", "keys",      "key",    "database", "keyspace",
      "locks",  "sequences", "leases", "lease",    "other_prefixes"};
  const int database = parameters.integer("database");
  if (database < 0 || database >= partition::kDatabases)
    return fail(ErrorCode::kInvalid, "the databases of Redis are 0 to 15");
  const auto stored = [&](std::string_view field) {
    return partition::database_key(database, parameters.bytes(field).value_or(""));
  };
  const uint64_t now_ms =
      std::max<uint64_t>(txn::millis_of(walk.service.view().marks().version),
                         walk.service.agreed_clock().wall().nanos() / 1'000'000);
  ASSIGN_OR_RETURN(const auto rows, walk.rows(s, {.prefixes = {stored("prefix")},
                                                  .after = stored("after"),
                                                  .caches = {.now_ms = now_ms}}));
  std::vector<std::string> list;
  uint64_t keys = 0;
  uint64_t bytes = 0;
  uint64_t history_bytes = 0;
  for (const UsageRow& row : rows) {
    text::Object out = named(row.name);
    out.text("kind", kKinds.at(static_cast<size_t>(row.kind) % kKinds.size()));
    out.number("keys", row.keys).number("bytes", row.bytes);
    if (row.kind != UsageRow::Kind::kKey) out.number("history_bytes", row.history_bytes);
    list.push_back(out.take());
    const bool has_keys =
        row.kind < UsageRow::Kind::kLocks || row.kind == UsageRow::Kind::kOtherPrefixes;
    if (row.kind == UsageRow::Kind::kKey) continue;
    keys += has_keys ? row.keys : 0;
    bytes += row.bytes;
    history_bytes += row.history_bytes;
  }
  return text::Object()
      .number("keys", keys)
      .number("bytes", bytes)
      .number("history_bytes", history_bytes)
      .list("rows", std::move(list))
      .take();
}

Result<std::string> leases(Suspend s, const UsageWalk& walk, const text::Reader& parameters) {
  partition::UsageQuery query{.what = partition::UsageQuery::What::kLeasedKeys,
                              .after = parameters.text("after")};
  std::vector<UsageRow> rows;
  bool has_more = true;
  while (has_more && rows.empty()) {
    ASSIGN_OR_RETURN(rows, walk.rows(s, query));
    has_more = rows.size() == UsageWalk::kRowsMax;
    if (has_more) query.after = rows.back().name;
    // Keys name a lease for a moment after its end.
    std::erase_if(rows, [](const UsageRow& row) { return row.granted_ms == 0; });
  }
  std::vector<std::string> list;
  for (const UsageRow& row : rows) {
    text::Object out;
    out.text("lease", row.name).number("ttl_ms", row.granted_ms).number("left_ms", row.left_ms);
    list.push_back(out.number("keys", row.keys).take());
  }
  return text::Object().list("leases", std::move(list)).truth("more", has_more).take();
}

Result<std::string> partitions(Suspend s, const UsageWalk& walk) {
  placement::Survey survey;
  std::string cursor;
  do {
    Response page =
        walk.router.call(s, {.command = {.kind = kSurveyRequest}, .cursor = cursor}, walk.deadline);
    if (!page.ok()) return fail(std::move(page.error));
    ASSIGN_OR_RETURN(cursor, placement::add_page(page.body, survey));
  } while (!cursor.empty());
  std::vector<std::string> list;
  for (const placement::Survey::Partition& each : survey.partitions)
    list.push_back(text::tuple_of(each.id.value(), each.bytes, each.requests_per_second));
  return text::Object().list("partitions", std::move(list)).take();
}

Result<std::string> holds(Suspend s, const UsageWalk& walk) {
  // A timestamp advances the log time of an idle meta partition, by which the holds expire.
  (void)walk.router.call(s, {.command = {.kind = kTimestampRequest}}, walk.deadline);
  Response listed =
      walk.router.call(s, {.command = {.kind = kHoldRequest}, .limit = kListHolds}, walk.deadline);
  if (!listed.ok()) return fail(std::move(listed.error));
  return std::move(listed.body);
}

// Unlike the report of quotas, it waits for no partition.
std::string caches(const Quotas& quotas) {
  std::vector<std::string> list;
  for (const Quota& quota : quotas.all)
    if (quota.evicts() && quota.bytes_max > 0)
      list.push_back(named(quota.name)
                         .number("quota_bytes", quota.bytes_max)
                         .number("bytes", quota.used_bytes)
                         .take());
  return text::Object().list("caches", std::move(list)).take();
}

// Without users, a report is open to everybody, so it names no key of a protected keyspace.
void hide_keyspace_keys(Suspend s, Gate& gate, bool hides_all, bool has_prefix,
                        ActivityReport& report) {
  std::optional<Result<KeyspaceGuard::Protection>> protection;
  const auto is_hidden = [&](const auto& each) {
    const auto [space, key] = keyspace::split_grant(each.first);
    if (space.empty() || key.empty()) return false;
    if (hides_all || gate.has_users()) return hides_all;
    if (!protection)
      protection = await<Result<KeyspaceGuard::Protection>>(
          s, [&](auto done) { gate.keyspaces.read(std::move(done)); });
    return !*protection || !(**protection)->of_keyspace(std::string(space)).empty();
  };
  std::erase_if(report.prefixes, is_hidden);
  std::erase_if(report.contended, is_hidden);
  // The total of a prefix would show whether a hidden key begins with it.
  if (std::erase_if(report.keys, is_hidden) == 0 || !has_prefix) return;
  report.all = {};
  for (const auto& [name, rate] : report.keys) {
    report.all.reads += rate.reads;
    report.all.writes += rate.writes;
  }
}

}  // namespace

Reports::Reports(Host& host, Service& service, Router& router, const BackupScheduler& backups,
                 const History& history)
    : clock_(*host.clock),
      service_(service),
      router_(router),
      backups_(backups),
      history_(history),
      fibers_(*host.clock, *host.scheduler) {
  service.handlers().add(kReportsRequest,
                         {.name = "reports",
                          .permission = partition::Permission::kReadAll,
                          .runs_on = Place::kAnyNode,
                          .is_limited = true,
                          .is_long_poll = true,
                          .serve = [this](Call&& call) { serve(std::move(call)); }});
}

void Reports::serve(Call&& call) {
  if (fibers_.live() >= kReportsAtOnce)
    return call.done(
        {.error = {ErrorCode::kOverloaded, "this node is busy with too many reports"}});
  fibers_.spawn("report", [this, its = std::move(call)](Suspend s) mutable {
    Result<std::string> report = make(s, its.request);
    its.done(report ? Response{.answer = Answer::kDone, .body = *std::move(report)}
                    : Response{.error = std::move(report.error())});
  });
}

Result<std::string> Reports::make(Suspend s, const Request& request) {
  const std::string& name = request.argument();
  const std::string& body = request.command.body;
  if (body.size() > 8 * partition::kKeyBytesMax)
    return fail(ErrorCode::kTooLarge, "the prefix is longer than a key may be");
  ASSIGN_OR_RETURN(const text::Reader parameters, text::Reader::parse(body.empty() ? "{}" : body));
  const UsageWalk walk{service_, router_, request.deadline.end_of_wait()};
  if (name == "top") return top(s, parameters, request.command.value == kWithoutKeyspaces);
  if (name == "du") return sizes(s, walk, parameters);
  if (name == "leases") return leases(s, walk, parameters);
  if (name == "quotas") return quotas(s, walk);
  if (name == "caches") return caches(*service_.view().quotas().get());
  if (name == "partitions") return partitions(s, walk);
  if (name == "holds") return holds(s, walk);
  if (name == "history") return history_.json();
  if (name != "backups") return fail(ErrorCode::kVersion, "this server has no such report");
  text::Object out;
  out.raw("schedule", encode(backups_.schedule())).raw("last", encode(backups_.state()));
  return out.number("now_ms", service_.agreed_clock().wall().nanos() / 1'000'000).take();
}

Result<std::string> Reports::top(Suspend s, const text::Reader& parameters, bool hides_keyspaces) {
  constexpr std::array<std::string_view, 3> kEnds{"waiting", "granted", "gave up"};
  struct Collection {
    ActivityReport report;
    size_t silent = 0;
    WaitGroup pending;
  };
  const auto all = std::make_shared<Collection>();
  for (const NodeId member : service_.view().members()) {
    Request request{
        .command = {.kind = kActivityRequest, .body = parameters.bytes("prefix").value_or("")},
        .timeout = kActivityTimeout,
        .own = true};
    const auto add = [all](const Response& response) {
      all->report.add(response.body);
      all->silent += response.ok() ? 0 : 1;
      all->pending.done();
    };
    all->pending.add(1);
    request.forwarded = member != service_.view().self();
    request.forwarded ? service_.send_via(member, std::move(request), add)
                      : service_.ask(std::move(request), add);
  }
  all->pending.wait(s);

  ActivityReport& report = all->report;
  hide_keyspace_keys(s, service_.gate(), hides_keyspaces,
                     !parameters.bytes("prefix").value_or("").empty(), report);
  const auto count = static_cast<size_t>(parameters.integer("limit", 10));
  text::Object out = with_rate({}, report.all);
  for (const auto& [field, rates] : {std::pair("keys", &report.keys),
                                     {"prefixes", &report.prefixes},
                                     {"users", &report.users}}) {
    std::vector<std::string> rows;
    for (const auto& [name, rate] : ActivityReport::first(*rates, count))
      rows.push_back(with_rate(named(name), rate).take());
    out.list(field, std::move(rows));
  }
  std::vector<std::string> contended;
  for (const auto& [name, rate] : ActivityReport::first(report.contended, count))
    contended.push_back(named(name)
                            .fixed("conflicts_per_second", rate.writes, 1)
                            .fixed("waits_per_second", rate.reads, 1)
                            .take());
  out.list("contended_keys", std::move(contended));
  std::vector<std::string> waits;
  for (const LockWait& wait : report.longest_waits(count))
    waits.push_back(named(wait.lock)
                        .text("owner", wait.owner)
                        .number("waited_ms", wait.length().millis())
                        .text("state", kEnds.at(static_cast<size_t>(wait.end) % kEnds.size()))
                        .take());
  return out.list("lock_waits", std::move(waits)).number("silent_nodes", all->silent).take();
}

Result<std::string> Reports::quotas(Suspend s, const UsageWalk& walk) {
  std::shared_ptr<const Quotas> quotas;
  Result<std::vector<UsageRow>> sizes;
  const Time current_by = clock_.now() + kSettingTimeout;
  for (;; s.sleep_until(clock_.now() + kCountingRetry)) {
    // The monitor must not count other prefixes meanwhile.
    quotas = service_.view().quotas().get();
    if (clock_.now() < current_by && is_outdated(s, router_, *quotas, current_by)) continue;
    sizes = walk.try_prefixes(
        s, EvictionPlanner::counting_query(*quotas, service_.view().map()->size()));
    if (sizes) break;
    if (sizes.error().code != ErrorCode::kUnavailable || clock_.now() >= walk.deadline)
      return fail(sizes.error());
  }
  auto size = sizes->begin();
  std::vector<std::string> list;
  for (const Quota& quota : quotas->all) {
    UsageRow used;
    if (quota.is_of_keyspace) {
      ASSIGN_OR_RETURN(const keyspace::Status status, walk.keyspace_status(s, quota.name));
      used = {.keys = static_cast<uint64_t>(status.keys),
              .bytes = static_cast<uint64_t>(status.bytes)};
    } else {
      used = *size++;
    }
    text::Object out = named(quota.is_of_keyspace ? keyspace::grant_scope(quota.name) : quota.name);
    out.number("quota_bytes", quota.bytes_max)
        .number("bytes", used.bytes)
        .number("keys", used.keys);
    if (!quota.is_of_keyspace) out.number("history_bytes", used.history_bytes);
    const partition::RetentionRule rule = quota.retention_rule();
    if (rule.retention_ms > 0) out.number("retention_ms", rule.retention_ms);
    if (rule.revisions > 0) out.number("revisions", rule.revisions);
    if (quota.evicts())
      out.text("policy", policy_name(quota.policy)).number("evicted_keys", quota.evicted_keys);
    if (quota.evicts() || quota.is_behind) out.truth("behind", quota.is_behind);
    list.push_back(
        out.truth("full", quota.is_of_keyspace ? used.bytes >= quota.bytes_max : quota.is_full)
            .take());
  }
  return text::Object().list("quotas", std::move(list)).take();
}

}  // namespace kahuna::node
