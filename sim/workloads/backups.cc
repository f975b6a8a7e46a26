// Clients write pairs of keys in transactions, and take chains of backups in small pages. The state
// that a chain gives for a moment must hold all pairs that were written by then, and no half of one.

#include <fmt/core.h>

#include <algorithm>
#include <charconv>
#include <map>

#include "kahuna/client/transactions.h"
#include "kahuna/partition/state/dump.h"
#include "sim/workloads/anomaly.h"
#include "sim/workloads/native_families.h"
#include "sim/workloads/workload.h"

namespace kahuna::sim {
namespace {

constexpr uint64_t kSavedPairs = 6;
constexpr std::string_view kSavedPrefix = "saved-";

// "saved-l3" and "saved-r3" are a pair. They often lie in different partitions.
std::string saved_twin(std::string key) {
  char& side = key[kSavedPrefix.size()];
  side = side == 'l' ? 'r' : 'l';
  return key;
}

// kWrite writes a key and its twin; kScan is a backup, and its page's `after` is the moment that it shows.
class BackupsGenerator final : public Generator {
 public:
  using Generator::Generator;

  void issue(uint64_t arrival) override {
    RandomStream& draws = issuer_.draws();
    const std::string key = fmt::format("{}l{}", kSavedPrefix, draws.below(kSavedPairs));
    if (!walking_.expired() || draws.chance(3, 4)) return write(key, arrival);
    const auto walk = std::make_shared<Walk>();
    walking_ = walk;
    if (draws.chance(3, 4)) {
      walk->request.since = saved_at_;
      walk->newest = walk->midway = saved_;
      walk->request.history = walk->has_history = draws.chance(1, 2);
    }
    walk->request.bytes = draws.chance(1, 3) ? 100 : 4000;
    walk->number = issuer_.begin(operation(key, arrival, Function::kScan));
    client::strict_now(issuer_.client(), std::nullopt, [this, walk](Result<Timestamp> now) {
      if (!now) return issuer_.fail(walk->number, now.error());
      walk->at = *now;
      next_page(walk);
    });
  }

 private:
  using Versions = std::map<std::string, Timestamp>;
  struct Walk {
    OperationNumber number = 0;
    partition::DumpRequest request;
    Timestamp at;
    size_t pages = 0;
    bool has_history = false;
    Versions newest, midway;
    Timestamp middle() const { return Timestamp((request.since.value() + at.value()) / 4 * 2); }
  };

  void write(const std::string& key, uint64_t arrival) {
    const OperationNumber number = issuer_.begin(operation(key, arrival, Function::kWrite));
    client::Plan plan;
    for (const std::string& each : {key, saved_twin(key)})
      plan.then.push_back({.what = client::Step::What::kPut, .key = each, .value = "here"});
    client::carry_out(issuer_.host(), issuer_.client(), std::move(plan), std::nullopt,
                      record(number, [](const client::PlanReply& reply) {
                        return Reply{.done = true, .version = version_of(reply.version)};
                      }));
  }

  void next_page(const std::shared_ptr<Walk>& walk) {
    issuer_.client().ask({.kind = uint8_t(partition::kDump),
                          .key = partition::dump_key(walk->request),
                          .body = partition::encode_dump_request(walk->request),
                          .at = walk->at},
                         [this, walk](Result<client::Reply> reply) {
                           if (!reply) return issuer_.fail(walk->number, reply.error());
                           take(*walk, partition::decode_dump_page(reply->body).value());
                           walk->request.from.empty() ? finish(*walk) : next_page(walk);
                         });
  }

  static void take(Walk& walk, const partition::DumpPage& page) {
    const partition::DumpPage::Records records = page.records().value();
    for (const auto& [position, record] : records) {
      const std::string key = partition::key_of(position);
      if (!key.starts_with(kSavedPrefix)) continue;
      walk.newest[key] = std::max(walk.newest[key], record.version);
      if (record.version <= walk.middle())
        walk.midway[key] = std::max(walk.midway[key], record.version);
    }
    walk.has_history = walk.has_history && page.has_history;
    walk.request.from = page.next;
    walk.request.below = page.below;
    // Hundreds of round trips between continents would outlast the deadline of an operation.
    constexpr size_t kSmallPagesMax = 50;
    if (++walk.pages == kSmallPagesMax) walk.request.bytes = partition::DumpRequest().bytes;
  }

  void finish(const Walk& walk) {
    saved_ = walk.newest;
    saved_at_ = walk.at;
    SeenPage seen{.after = std::to_string((walk.has_history ? walk.middle() : walk.at).value())};
    for (const auto& [key, version] : walk.has_history ? walk.midway : walk.newest)
      seen.items.push_back(
          {.key = issuer_.state().history.name(key), .version = version_of(version)});
    issuer_.end(walk.number, std::move(seen));
  }

  std::weak_ptr<Walk> walking_;
  Versions saved_;  // by the last backup
  Timestamp saved_at_;
};

// By key and version.
using SavedWrites = std::map<std::string, std::map<uint64_t, const Operation*>>;

// Empty: the backup is right.
std::string flaw_of_backup(const History& history, const SeenPage& page,
                           const SavedWrites& writes) {
  uint64_t moment = 0;
  std::from_chars(page.after.data(), page.after.data() + page.after.size(), moment);
  std::map<std::string, uint64_t> seen;
  for (const SeenItem& item : page.items) seen[history.text(item.key)] = item.version;
  for (const SeenItem& item : page.items) {
    const std::string& key = history.text(item.key);
    if (item.version > moment) return "holds a later write of " + key;
    if (key.size() <= kSavedPrefix.size() || seen[saved_twin(key)] != item.version)
      return "holds half of a transaction on " + key;
  }
  for (const auto& [key, versions] : writes)
    if (const auto missed = versions.upper_bound(seen[key]);
        missed != versions.end() && missed->first <= moment)
      return "lacks a write" + line_about(history, missed->second);
  return {};
}

Judgement check_backups(const History& history, const Family* family) {
  Operations answered = operations_of(history, family);
  std::erase_if(answered, [](const Operation* op) { return !op->is_ok(); });
  SavedWrites writes;
  for (const Operation* op : answered)
    if (op->writes && op->reply.version != kNoStamp)
      writes[history.text(op->key)][op->reply.version] = op;
  for (const Operation* op : answered) {
    if (op->function != Function::kScan || op->page >= history.pages().size()) continue;
    const std::string flaw = flaw_of_backup(history, history.pages()[op->page], writes);
    if (!flaw.empty())
      return check_result_of(history, answered.size(), "backup", Anomaly{"a backup " + flaw, op});
  }
  return {.checked = answered.size()};
}

}  // namespace

const Family* backups_family() {
  // A backup reads the keys of all families, so only runs with that focus have it (directed.h).
  static const FamilyOf<BackupsGenerator> family(
      {.name = "backups",
       .functions = {{"write-pair", Function::kWrite, true},
                     {"back-up", Function::kScan},
                     {"read-pair", Function::kRead}},
       .work = Function::kScan},
      {{0, 1}}, check_backups);
  return &family;
}

}  // namespace kahuna::sim
