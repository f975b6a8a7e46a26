// Clients write keys in several partitions, request timestamps, and read the keys at those timestamps,
// at once and later. Versions order the writes, so the checker knows the result of each read.

#include <fmt/core.h>

#include <algorithm>
#include <map>
#include <vector>

#include "sim/workloads/anomaly.h"
#include "sim/workloads/native_families.h"
#include "sim/workloads/workload.h"

namespace kahuna::sim {
namespace {

constexpr uint64_t kSnapshotKeys = 6;
constexpr size_t kTimesKept = 8;
// The arguments of a request for a timestamp; 0 is now(). An open one tells no partition of itself.
constexpr int64_t kIsStrict = 1, kIsOpen = 2;

// kWrite and kDelete change a key. kExists requests a timestamp, and kRead reads
// at the time in its argument.
class SnapshotsGenerator final : public Generator {
 public:
  using Generator::Generator;

  void issue(uint64_t arrival) override {
    RandomStream& draws = issuer_.draws();
    const std::string key =
        fmt::format("snap{}/k", draws.chance(1, 2) ? 0 : draws.below(kSnapshotKeys));
    const uint64_t dice = draws.below(13);
    if (dice >= 10) return request_open_time(key, arrival);
    if (dice < 3) return write(key, arrival, draws.chance(1, 5));
    if (dice < 5) return request_time(key, arrival);
    const std::vector<Timestamp>& times = issuer_.state().times;
    // Writes are under way near the last one.
    const uint64_t back = draws.chance(1, 2) ? 1 : draws.between(1, kTimesKept);
    begin_read(key, arrival, back <= times.size() ? times[times.size() - back] : kLatest, {});
  }

  void read(std::string_view key, Issuer::Done done) override {
    begin_read(std::string(key), kNoArrival, kLatest, std::move(done));
  }

 private:
  void write(const std::string& key, uint64_t arrival, bool removes) {
    Operation op = operation(key, arrival, removes ? Function::kDelete : Function::kWrite);
    op.argument = removes ? kNothing : issuer_.fresh_value(arrival);
    auto done = record(issuer_.begin(op), reply_of);
    if (removes) return issuer_.client().remove(key, std::nullopt, std::move(done));
    issuer_.client().set(key, value_bytes(op.argument, kValueBytesMin), {}, std::move(done));
  }

  void request_time(const std::string& key, uint64_t arrival) {
    Operation op = operation(key, arrival, Function::kExists);
    const bool is_strict =
        !issuer_.state().workload.may_lack(kWriteBarrierLevel) && issuer_.draws().chance(1, 2);
    op.argument = is_strict ? kIsStrict : 0;
    const OperationNumber number = issuer_.begin(op);
    const auto request = is_strict ? client::strict_now : client::now;
    request(issuer_.client(), std::nullopt, [this, number](Result<Timestamp> now) {
      if (!now) return issuer_.fail(number, now.error());
      std::vector<Timestamp>& times = issuer_.state().times;
      times.push_back(*now);
      if (times.size() > kTimesKept) times.erase(times.begin());
      issuer_.end(number, {.done = true, .version = now->value()});
    });
  }

  // It proves that later writes begin after all lower timestamps were issued.
  void request_open_time(const std::string& key, uint64_t arrival) {
    Operation op = operation(key, arrival, Function::kExists);
    op.argument = kIsOpen;
    client::timestamp(issuer_.client(), std::nullopt, record(issuer_.begin(op), [](Timestamp now) {
                        return Reply{.done = true, .version = now.value()};
                      }));
  }

  void begin_read(const std::string& key, uint64_t arrival, Timestamp at, Issuer::Done done) {
    Operation op = operation(key, arrival, Function::kRead);
    op.argument = at == kLatest ? 0 : static_cast<int64_t>(at.value());
    const OperationNumber number = issuer_.begin(op);
    client::read(issuer_.client(), key, {.at = at}, record(number, read_reply_of, std::move(done)));
  }
};

std::optional<Anomaly> check_snapshot_read(const KeyOperations& key, const Operation& read) {
  const bool is_latest = read.argument == 0;
  const uint64_t time = is_latest ? kNoStamp - 1 : static_cast<uint64_t>(read.argument);
  if (read.reply.done && read.reply.version != kNoStamp && read.reply.version > time)
    return Anomaly{"was written after the time of the read", &read};
  // The last write that must be seen. A read of the latest state sees all that ended before it began.
  const Operation* last = nullptr;
  for (const Operation* op : key.writes)
    if (is_latest ? op->completed < read.invoked : op->reply.version <= time) last = op;
  if (!read.reply.done) {
    const auto may_delete = [&](const Operation* op) {
      return op->function == Function::kDelete && op->invoked < read.completed;
    };
    const auto deletes_meanwhile = [&](const Operation* op) {
      return may_delete(op) && op->completed > read.invoked;
    };
    const bool gone = !last || last->function == Function::kDelete ||
                      std::ranges::any_of(key.doubtful, may_delete) ||
                      (is_latest && std::ranges::any_of(key.writes, deletes_meanwhile));
    if (gone) return std::nullopt;
    return Anomaly{"a write is not seen", &read, last};
  }
  if (last && read.reply.revision < last->reply.revision)
    return Anomaly{"a write is not seen", &read, last};
  for (const Operation* op : key.writes)
    if (op->reply.revision == read.reply.revision && op->argument != read.reply.value)
      return Anomaly{"a revision has another value", &read, op};
  return std::nullopt;
}

std::optional<Anomaly> check_snapshot_key(const Operations& operations) {
  const KeyOperations key(operations);
  std::map<int64_t, const Operation*> seen;  // by time: a read that found a value
  for (const Operation* read : key.reads) {
    if (auto anomaly = check_snapshot_read(key, *read)) return anomaly;
    if (!read->reply.done || read->argument == 0) continue;
    // Two reads at one time find the same.
    const Operation* first = seen.try_emplace(read->argument, read).first->second;
    if (first->reply.revision != read->reply.revision || first->reply.value != read->reply.value)
      return Anomaly{"the past has changed", read, first};
  }
  return std::nullopt;
}

// No write enters a strict snapshot after any client has got a version above it.
std::optional<Anomaly> check_strict_snapshots(
    const Operations& operations, const std::map<const Operation*, const Operation*>& before) {
  std::map<uint64_t, const Operation*> snapshots;
  for (const Operation* op : operations)
    if (op->function == Function::kExists && op->argument == kIsStrict)
      snapshots.emplace(op->reply.version, op);
  for (const Operation* write : operations) {
    const Operation* earlier = before.at(write);
    const auto snapshot = snapshots.lower_bound(write->reply.version);
    if (write->writes && earlier && snapshot != snapshots.end() &&
        snapshot->first < earlier->reply.version)
      return Anomaly{
          fmt::format("the strict snapshot {} has a write, and lacks an earlier operation",
                      snapshot->first),
          write, earlier};
  }
  return std::nullopt;
}

// A timestamp is above the versions of all writes that ended before its request, and below those
// of all writes that begin after its reply.
std::optional<Anomaly> check_timestamps(Operations operations) {
  std::erase_if(operations, [](const Operation* op) {
    const bool counts = op->function == Function::kExists || (op->writes && op->reply.done);
    return !op->is_ok() || !counts || op->reply.version == kNoStamp;
  });
  const Operation* highest = nullptr;  // of those that have ended
  std::map<const Operation*, const Operation*> before, closed_before;
  const Operation* closed = nullptr;  // the highest timestamp among them
  for (const auto& [at, op, ends] : boundaries_of(operations)) {
    if (!ends) {
      before[op] = highest;
      closed_before[op] = closed;
      continue;
    }
    if (op->function == Function::kExists && before[op] &&
        op->reply.version <= before[op]->reply.version)
      return Anomaly{"time goes back", op, before[op]};
    if (closed_before[op] && op->reply.version <= closed_before[op]->reply.version)
      return Anomaly{"a write has entered an earlier snapshot", op, closed_before[op]};
    if (op->function == Function::kExists && op->argument != kIsOpen &&
        (!closed || op->reply.version > closed->reply.version))
      closed = op;
    if (!highest || op->reply.version > highest->reply.version) highest = op;
  }
  return check_strict_snapshots(operations, before);
}

Judgement check_snapshots(const History& history, const Family* family) {
  const Operations all = operations_of(history, family);
  if (const auto anomaly = check_timestamps(all))
    return check_result_of(history, all.size(), "snapshot", anomaly);
  return check_each_key(history, family, "snapshot", "key", check_snapshot_key);
}

}  // namespace

const Family* snapshots_family() {
  static const FamilyOf<SnapshotsGenerator> family({.name = "snapshots",
                                                    .functions = {{"store", Function::kWrite, true},
                                                                  {"drop", Function::kDelete, true},
                                                                  {"ask-time", Function::kExists},
                                                                  {"look", Function::kRead}},
                                                    .work = Function::kRead,
                                                    .keeps_versions = true},
                                                   {{0, 60}, {10, 20}, {60, 15}, {400, 5}},
                                                   check_snapshots);
  return &family;
}

}  // namespace kahuna::sim
