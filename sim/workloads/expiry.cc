// Clients write keys with a time to live, extend or remove it, and read the keys. No key may expire
// early, by true time. At the end of a run each key must expire, or have no time to live.

#include <fmt/core.h>

#include <algorithm>
#include <map>
#include <vector>

#include "sim/workloads/anomaly.h"
#include "sim/workloads/native_families.h"
#include "sim/workloads/workload.h"

namespace kahuna::sim {
namespace {

constexpr uint64_t kExpiringKeys = 5;
constexpr int64_t kExpiryTtlMsMax = 4'000;

// kWrite writes a key that lives for `argument` milliseconds (0: for ever), kExists sets that time
// to live from now on; both change the key. kRead reads it.
class ExpiryGenerator final : public Generator {
 public:
  using Generator::Generator;

  void issue(uint64_t arrival) override {
    RandomStream& draws = issuer_.draws();
    const std::string key = fmt::format("mortal/{}", draws.below(kExpiringKeys));
    if (draws.chance(1, 2)) return begin_read(key, arrival, {});
    const bool writes = draws.chance(2, 3);
    Operation op = operation(key, arrival, writes ? Function::kWrite : Function::kExists);
    op.argument = draws.chance(1, 6) ? 0 : static_cast<int64_t>(draws.between(1, kExpiryTtlMsMax));
    op.value = issuer_.fresh_value(arrival);
    auto done = record(issuer_.begin(op), unstamped_reply_of);
    const auto ttl = op.argument > 0 ? std::optional(Duration::millis(op.argument)) : std::nullopt;
    if (writes)
      client::put(issuer_.client(), key, value_bytes(op.value, kValueBytesMin), {.ttl = ttl},
                  std::move(done));
    else
      client::extend(issuer_.client(), key, ttl, std::nullopt, std::move(done));
  }

  void read(std::string_view key, Issuer::Done done) override {
    begin_read(std::string(key), kNoArrival, std::move(done));
  }

 private:
  void begin_read(const std::string& key, uint64_t arrival, Issuer::Done done) {
    const OperationNumber number = issuer_.begin(operation(key, arrival, Function::kRead));
    client::read(
        issuer_.client(), key, {},
        [this, number, done = std::move(done)](Result<std::optional<client::Found>> found) mutable {
          if (!found) return issuer_.fail(number, found.error(), done);
          // The final read is repeated until the key has expired.
          if (done && *found && (*found)->ttl)
            return issuer_.fail(number, {ErrorCode::kUnavailable, "it has not gone"}, done);
          issuer_.end(number, read_reply_of(*found), done);
        });
  }
};

// The earliest time at which the key of this write may expire; max: never.
Time may_expire(const Operation* write) {
  return write->argument == 0 ? Time::max() : earliest_expiry(*write);
}

// Versions give the order of writes; a tie is as good as none.
std::pair<uint64_t, int64_t> write_order(const Operation* op) {
  return {op->reply.version, op->reply.revision};
}

// The last write before the read must have expired, or a write after that one.
std::optional<Anomaly> check_absent(const KeyOperations& key, const Operation& read,
                                    bool clocks_are_sound) {
  const Operation* last = nullptr;
  for (const Operation* write : key.writes)
    if (write->completed < read.invoked) last = write;
  if (!last || may_expire(last) <= read.completed_at) return std::nullopt;
  // A monotonic clock that leaps ends any time to live early.
  const auto may_have_leapt = [&](const Operation* op) {
    return op->argument != 0 && !clocks_are_sound;
  };
  if (may_have_leapt(last)) return std::nullopt;
  const auto may_have_expired = [&](const Operation* op) {
    return op->invoked < read.completed &&
           (may_expire(op) <= read.completed_at || may_have_leapt(op));
  };
  const auto later_has_expired = [&](const Operation* op) {
    return write_order(op) >= write_order(last) && op->completed > last->invoked &&
           may_have_expired(op);
  };
  if (std::ranges::any_of(key.writes, later_has_expired) ||
      std::ranges::any_of(key.doubtful, may_have_expired))
    return std::nullopt;
  return Anomaly{"is gone before its time", &read, last};
}

std::optional<Anomaly> check_found(const KeyOperations& key, const Operation& read) {
  for (const Operation* op : key.writes) {
    if (op->function != Function::kWrite) continue;
    if (op->reply.revision == read.reply.revision && op->value != read.reply.value)
      return Anomaly{"a revision has another value", &read, op};
    if (op->completed < read.invoked && op->reply.revision > read.reply.revision)
      return Anomaly{"a write is not seen", &read, op};
  }
  return std::nullopt;
}

Judgement check_expiry(const History& history, const Family* family) {
  const auto check_key = [&](const Operations& operations) -> std::optional<Anomaly> {
    KeyOperations key(operations);
    std::ranges::sort(key.writes, {}, write_order);
    for (const Operation* read : key.reads)
      if (auto anomaly = read->reply.done ? check_found(key, *read)
                                          : check_absent(key, *read, history.clocks_are_sound()))
        return anomaly;
    return std::nullopt;
  };
  return check_each_key(history, family, "expiry", "key", check_key);
}

}  // namespace

const Family* expiry_family() {
  // It does not keep versions, since an extension changes the version alone.
  static const FamilyOf<ExpiryGenerator> family({.name = "expiry",
                                                 .functions = {{"lend", Function::kWrite, true},
                                                               {"extend", Function::kExists, true},
                                                               {"find", Function::kRead}}},
                                                {{0, 60}, {10, 20}, {60, 15}, {400, 5}},
                                                check_expiry);
  return &family;
}

}  // namespace kahuna::sim
