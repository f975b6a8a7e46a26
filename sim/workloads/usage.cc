// Clients put and delete keys of known sizes below a prefix, change its quota, and ask for the bytes
// that it uses. Each report must lie between the least and the most that the writes allow. Now and
// then they also set or remove a schedule of backups, so that the scheduler meets the faults.
// Further keys lie in caches. A read may miss only a key that its cache was allowed to evict.
// Others have a short retention. A read of an earlier version finds its value, or is refused.

#include <fmt/core.h>

#include <algorithm>
#include <array>
#include <map>

#include "kahuna/client/leases.h"
#include "kahuna/client/transactions.h"
#include "kahuna/node/api/backup_schedule.h"
#include "kahuna/node/api/quotas.h"
#include "kahuna/text/reader.h"
#include "kahuna/text/writer.h"
#include "runtime/reason.h"
#include "schemas/kinds_generated.h"
#include "sim/workloads/anomaly.h"
#include "sim/workloads/native_families.h"
#include "sim/workloads/workload.h"

namespace kahuna::sim {
namespace {

constexpr std::string_view kUsedPrefix = "used-", kUsedSetting = "usage-setting";
constexpr uint64_t kUsedKeys = 6, kUsedValueBytesMax = 100;
// Operation::value of a write in a transaction, and of a report that need not count its intents.
constexpr ValueId kLeavesIntents = 1, kIgnoresIntents = 1;
// Of a write to a cache, and of a read whose reply has the bytes of the value.
constexpr ValueId kMayBeEvicted = 2, kReadsBytes = 2;
// Of a read at the version of a write, whose bytes are its argument. A refusal has these bytes.
constexpr ValueId kReadsPast = 3;
constexpr int64_t kNotKept = -1;
constexpr std::string_view kBriefPrefix = "brief-";

struct CachedKeys {
  std::string_view prefix;
  bool needs_ttl = false, is_kept = false, has_lease = false;
};
constexpr std::array kCachedKeys{
    CachedKeys{.prefix = "cache-all-"}, CachedKeys{.prefix = "cache-all-kept-", .is_kept = true},
    CachedKeys{.prefix = "cache-all-leased-", .is_kept = true, .has_lease = true},
    CachedKeys{.prefix = "cache-ttl-", .needs_ttl = true},
    CachedKeys{.prefix = "roomy-", .is_kept = true}};
// The ids of this workload's leases begin here. They outlast every run.
constexpr uint64_t kUsageLeases = uint64_t{7} << 60;
constexpr Duration kUsageLeaseTtl = Duration::seconds(int64_t{50} * 365 * 86'400);

// The first is that of kUsedPrefix.
node::Quotas draw_quotas(RandomStream& draws, bool has_retention) {
  using enum partition::EvictionPolicy;
  if (draws.chance(1, 5)) return {};
  node::Quotas quotas;
  const auto add = [&](std::string_view prefix, partition::EvictionPolicy policy, bool is_tight) {
    quotas.all.push_back(
        {.name = std::string(prefix),
         .bytes_max = is_tight ? draws.between(1, kUsedKeys * kUsedValueBytesMax) : 10'000,
         .policy = policy});
  };
  add(kUsedPrefix, kNone, true);
  if (has_retention)
    quotas.all.push_back(
        {.name = std::string(kBriefPrefix), .retention_ms = node::kRetentionMsMin, .revisions = 1});
  if (draws.chance(1, 4)) return quotas;
  add("cache-all-", kAllKeysLru, true);
  add("cache-all-kept-", kNone, false);
  add("cache-ttl-", draws.chance(1, 2) ? kVolatileLru : kVolatileTtl, true);
  add("cache-", kAllKeysLru, draws.chance(1, 2));
  add("roomy-", kAllKeysLru, false);
  return quotas;
}

// Half of the keys lie directly below the prefix.
std::string used_key(uint64_t i) {
  return fmt::format("{}{}{}", kUsedPrefix, i % kUsedKeys, i % 2 == 0 ? "/k" : "");
}

// The argument of a write is the bytes of its key and value. kExists is a report, whose reply has
// the bytes as its value, and is not done if the node knew no quota.
class UsageGenerator final : public Generator {
 public:
  using Generator::Generator;

  void issue(uint64_t arrival) override {
    RandomStream& draws = issuer_.draws();
    const std::string key = used_key(draws.below(kUsedKeys));
    const uint64_t kind = draws.below(36);
    if (kind >= 30 && has_retention()) return use_brief_key(arrival);
    if (kind >= 20) return use_cache(arrival);
    if (kind < 5) return put(key, arrival, draws.between(1, kUsedValueBytesMax));
    if (kind < 8) return transact(arrival);
    if (kind < 11) return remove(key, arrival);
    if (kind < 18) return measure(arrival, draws.chance(1, 2));
    if (kind < 19) {
      issuer_.state().has_set_quotas = true;
      return set(arrival, node::kQuotasWithPoliciesSetting,
                 encode(draw_quotas(draws, has_retention())));
    }
    set(arrival, node::kBackupScheduleSetting,
        encode(node::BackupSchedule{
            .target = draws.chance(1, 3) ? "" : "/b", .every_seconds = 2, .kept = 1}));
  }

  void stop() override { is_stopped_ = true; }

 private:
  bool has_retention() const {
    return issuer_.state().workload.limits.retention.millis() >= int64_t{node::kRetentionMsMin};
  }

  void use_brief_key(uint64_t arrival) {
    RandomStream& draws = issuer_.draws();
    if (!written_.empty() && draws.chance(1, 2))
      return read_past(written_[draws.below(written_.size())], arrival);
    const std::string key = fmt::format("{}{}", kBriefPrefix, draws.below(2));
    const auto bytes = static_cast<int64_t>(draws.between(1, kUsedValueBytesMax));
    const auto note = [this, key, bytes](const client::WriteReply& reply) {
      written_.push_back({key, reply.version, bytes});
      return unstamped_reply_of(reply);
    };
    client::put(issuer_.client(), key, std::string(bytes, 'b'), {},
                record(issuer_.begin(operation(key, arrival, Function::kWrite)), note));
  }

  struct Written {
    std::string key;
    Timestamp version;
    int64_t bytes = 0;
  };
  void read_past(const Written& written, uint64_t arrival) {
    if (partition::is_unusable_version(written.version)) return;
    Operation read = operation(written.key, arrival, Function::kRead);
    read.value = kReadsPast;
    read.argument = written.bytes;
    client::read(issuer_.client(), written.key, {.at = written.version},
                 [this, number = issuer_.begin(read)](Result<std::optional<client::Found>> found) {
                   if (!found && found.error().reason != Reason::kVersionsNotKept)
                     return issuer_.fail(number, found.error());
                   const int64_t bytes = found && *found ? std::ssize((*found)->value.value) : 0;
                   issuer_.end(number, {.done = true, .value = found ? bytes : kNotKept});
                 });
  }

  void use_cache(uint64_t arrival) {
    RandomStream& draws = issuer_.draws();
    const CachedKeys& keys = kCachedKeys[draws.below(kCachedKeys.size())];
    const std::string key = fmt::format("{}{}", keys.prefix, draws.below(keys.is_kept ? 1 : 4));
    if (draws.chance(1, 2)) {
      const auto bytes_of = [](const std::optional<client::Value>& found) {
        return Reply{.done = true, .value = found ? std::ssize(found->value) : 0};
      };
      Operation read = operation(key, arrival, Function::kRead);
      read.value = kReadsBytes;
      return issuer_.client().get(key, std::nullopt, record(issuer_.begin(read), bytes_of));
    }
    client::PutOptions options;
    if (!keys.is_kept && draws.chance(1, 2)) options.ttl = Duration::seconds(10);
    const std::string value(draws.between(1, kUsedValueBytesMax), 'c');
    Operation op = operation(key, arrival, Function::kWrite);
    op.argument = std::ssize(value);
    if (!keys.is_kept && (options.ttl || !keys.needs_ttl)) op.value = kMayBeEvicted;
    if (keys.has_lease) return put_with_lease(op, key, value);
    client::put(issuer_.client(), key, value, options,
                record(issuer_.begin(op), unstamped_reply_of));
  }

  // The first arrivals only grant the lease.
  void put_with_lease(const Operation& put, const std::string& key, const std::string& value) {
    if (lease_ != 0)
      return client::put_under_lease(issuer_.client(), key, value, lease_, {},
                                     record(issuer_.begin(put), unstamped_reply_of));
    const uint64_t lease = kUsageLeases + static_cast<uint64_t>(issuer_.fresh_value(put.arrival));
    const OperationNumber number =
        issuer_.begin(operation(kUsedSetting, put.arrival, Function::kScan));
    client::grant_lease(issuer_.client(), lease, kUsageLeaseTtl, std::nullopt,
                        [this, number, lease](Result<> granted) {
                          if (!granted) return issuer_.fail(number, granted.error());
                          lease_ = lease;
                          issuer_.end(number, {.done = true});
                        });
  }

  // Puts or deletes three keys. `du` follows at once, while some intents are still unresolved.
  void transact(uint64_t arrival) {
    RandomStream& draws = issuer_.draws();
    const bool deletes = draws.chance(1, 4);
    client::Plan plan;
    std::vector<OperationNumber> numbers;
    for (uint64_t i = draws.below(kUsedKeys); numbers.size() < 3; ++i) {
      const client::Step& step = plan.then.emplace_back(
          deletes ? client::Step::What::kDelete : client::Step::What::kPut, used_key(i),
          std::string(deletes ? 0 : draws.between(1, kUsedValueBytesMax), 'u'));
      Operation op = operation(step.key, arrival, deletes ? Function::kDelete : Function::kWrite);
      op.argument = deletes ? 0 : static_cast<int64_t>(step.key.size() + step.value.size());
      op.value = kLeavesIntents;
      numbers.push_back(issuer_.begin(op));
    }
    client::carry_out(
        issuer_.host(), issuer_.client(), std::move(plan), issuer_.client_options().timeout,
        [this, numbers, arrival](const Result<client::PlanReply>& reply) {
          for (const OperationNumber number : numbers)
            reply ? issuer_.end(number, Reply{.done = true}) : issuer_.fail(number, reply.error());
          if (reply && !is_stopped_) measure(arrival, /*walks=*/true);
        });
  }

  void put(const std::string& key, uint64_t arrival, size_t value_bytes) {
    Operation op = operation(key, arrival, Function::kWrite);
    op.argument = static_cast<int64_t>(key.size() + value_bytes);
    client::put(issuer_.client(), key, std::string(value_bytes, 'u'), {},
                record(issuer_.begin(op), unstamped_reply_of));
  }

  void remove(const std::string& key, uint64_t arrival) {
    issuer_.client().remove(
        key, std::nullopt,
        record(issuer_.begin(operation(key, arrival, Function::kDelete)), unstamped_reply_of));
  }

  // `du` walks the records. The report of quotas has the counts that writes keep.
  void measure(uint64_t arrival, bool walks) {
    const auto bytes_of = [walks](const client::Reply& reply) {
      const text::Reader report = text::Reader::parse(reply.body).value();
      const auto rows = walks ? std::vector{report} : report.objects("quotas").value();
      return Reply{.done = !rows.empty(),
                   .value = rows.empty() ? 0 : rows[0].long_integer("bytes")};
    };
    Operation op = operation(kUsedPrefix, arrival, Function::kExists);
    if (!walks) op.value = kIgnoresIntents;
    issuer_.client().ask({.kind = static_cast<uint8_t>(wire::RequestKind::Reports),
                          .key = walks ? "du" : "quotas",
                          .body = text::Object().bytes("prefix", std::string(kUsedPrefix)).take()},
                         record(issuer_.begin(op), bytes_of));
  }

  void set(uint64_t arrival, std::string_view setting, std::string value) {
    issuer_.client().ask(
        {.kind = static_cast<uint8_t>(wire::RequestKind::Setting),
         .writes = true,
         .key = std::string(setting),
         .body = std::move(value)},
        record(issuer_.begin(operation(kUsedSetting, arrival, Function::kScan)),
               [](const client::Reply& reply) { return done_reply_of(reply.done); }));
  }

  std::vector<Written> written_;
  bool is_stopped_ = false;
  uint64_t lease_ = 0;  // 0: none is granted yet
};

// The least and the most bytes that a key with these writes may have had during `report`.
std::pair<int64_t, int64_t> possible_bytes(const Operations& writes, const Operation& report) {
  EventNumber newest = 0;  // the latest invocation of a write that had ended before
  for (const Operation* op : writes)
    if (op->is_ok() && op->completed < report.invoked &&
        (op->value != kLeavesIntents || report.value != kIgnoresIntents))
      newest = std::max(newest, op->invoked);
  int64_t least = newest == 0 ? 0 : INT64_MAX;
  int64_t most = 0;
  for (const Operation* op : writes) {
    if (op->invoked > report.completed || (op->is_ok() && op->completed < newest)) continue;
    least = std::min(least, op->value == kMayBeEvicted ? 0 : op->argument);
    most = std::max(most, op->argument);
  }
  return {least, most};
}

Judgement check_usage(const History& history, const Family* family) {
  const Operations all = operations_of(history, family);
  const auto failed = [&](std::string text, const Operation* op) {
    return check_result_of(history, all.size(), "usage", Anomaly{std::move(text), op});
  };
  std::map<NameId, Operations> writes;
  for (const Operation* op : all) {
    if (op->function == Function::kDelete && op->error == ErrorCode::kTooLarge)
      return failed("a quota refuses a deletion", op);
    if (op->function == Function::kRead && op->value == kReadsPast && op->is_ok() &&
        op->reply.value != op->argument && op->reply.value != kNotKept)
      return failed(
          fmt::format("an earlier version has {} bytes, not {}", op->reply.value, op->argument),
          op);
    if (op->function <= Function::kDelete && op->completion != Completion::kFail)
      writes[op->key].push_back(op);
  }
  for (const Operation* op : all) {
    if (op->function != Function::kRead || op->value != kReadsBytes || !op->is_ok()) continue;
    const auto [least, most] = possible_bytes(writes[op->key], *op);
    if (const auto bytes = op->reply.value; bytes < least || bytes > most)
      return failed(fmt::format("a key of a cache has {} bytes, not {} to {}", bytes, least, most),
                    op);
  }
  std::erase_if(
      writes, [&](const auto& each) { return !history.text(each.first).starts_with(kUsedPrefix); });
  for (const Operation* op : all) {
    if (op->function != Function::kExists || !op->is_ok() || !op->reply.done) continue;
    int64_t least = 0;
    int64_t most = 0;
    for (const auto& [key, its] : writes) {
      const auto [low, high] = possible_bytes(its, *op);
      least += low;
      most += high;
    }
    if (const auto bytes = op->reply.value; bytes < least || bytes > most)
      return failed(fmt::format("a report has {} bytes, not {} to {}", bytes, least, most), op);
  }
  return {.checked = all.size()};
}

}  // namespace

const Family* usage_family() {
  static const FamilyOf<UsageGenerator> family(
      {.name = "usage",
       .functions = {{"put-used", Function::kWrite, true},
                     {"delete-used", Function::kDelete, true},
                     {"read-used", Function::kRead},
                     {"measure", Function::kExists},
                     {"configure", Function::kScan, true}}},
      {{0, 88}, {10, 12}}, check_usage);
  return &family;
}

}  // namespace kahuna::sim
