// Clients grant, renew and revoke leases, and write keys under them. No key may expire before its
// lease, or outlive a reply that reports its end. Renewals stop at the end of a run. All keys must expire then, however writes raced with the
// ends of leases.

#include "kahuna/client/leases.h"

#include <fmt/core.h>

#include <algorithm>
#include <map>
#include <vector>

#include "sim/workloads/anomaly.h"
#include "sim/workloads/native_families.h"
#include "sim/workloads/workload.h"

namespace kahuna::sim {
namespace {

constexpr uint64_t kLeasedKeys = 5;
constexpr uint64_t kTtlMsMin = 1'000, kTtlMsMax = 4'000;

// kExists grants or renews a lease for `argument` milliseconds, kDelete revokes it; their key is its
// name. kWrite writes a key under the lease in `argument`, kRead reads one.
class LeasesGenerator final : public Generator {
 public:
  using Generator::Generator;

  void issue(uint64_t arrival) override {
    RandomStream& draws = issuer_.draws();
    const std::string key = fmt::format("leased/{}", draws.below(kLeasedKeys));
    const uint64_t dice = draws.below(40);
    if (dice < 14) return begin_read(key, arrival, {});
    // Now and then a lease is used after its end.
    if (lease_ == 0 || (issuer_.state().now() >= lease_ends_ && draws.chance(4, 5)))
      return grant(key, arrival, draws.between(kTtlMsMin, kTtlMsMax));
    if (dice < 20) return renew(arrival, lease_);
    if (dice < 22) return revoke(arrival, lease_);
    put(key, arrival, lease_);
  }

  void stop() override { is_stopped_ = true; }

  void read(std::string_view key, Issuer::Done done) override {
    begin_read(std::string(key), kNoArrival, std::move(done));
  }

 private:
  // Puts the key under the new lease, which might end before the next arrival.
  void grant(const std::string& key, uint64_t arrival, uint64_t ttl_ms) {
    const auto lease = static_cast<uint64_t>(issuer_.fresh_value(arrival));
    const Time ends = issuer_.state().now() + Duration::millis(static_cast<int64_t>(ttl_ms));
    Operation op = operation(client::lease_name(lease), arrival, Function::kExists);
    op.argument = static_cast<int64_t>(ttl_ms);
    const OperationNumber number = issuer_.begin(op);
    client::grant_lease(issuer_.client(), lease, Duration::millis(op.argument), std::nullopt,
                        [this, number, key, arrival, lease, ends](Result<> granted) {
                          if (!granted) return issuer_.fail(number, granted.error());
                          issuer_.end(number, {.done = true});
                          lease_ = lease;
                          lease_ends_ = ends;
                          if (!is_stopped_) put(key, arrival, lease);
                        });
  }

  void renew(uint64_t arrival, uint64_t lease) {
    const auto ttl_ms = static_cast<int64_t>(issuer_.draws().between(kTtlMsMin, kTtlMsMax));
    Operation op = operation(client::lease_name(lease), arrival, Function::kExists);
    op.argument = ttl_ms;
    const OperationNumber number = issuer_.begin(op);
    if (const Time now = issuer_.state().now(); now < lease_ends_)
      lease_ends_ = now + Duration::millis(ttl_ms);
    client::renew_lease(issuer_.client(), lease, Duration::millis(ttl_ms), std::nullopt,
                        record(number, [](std::optional<Duration> left) {
                          return done_reply_of(left.has_value());
                        }));
  }

  void revoke(uint64_t arrival, uint64_t lease) {
    lease_ends_ = issuer_.state().now();
    const OperationNumber number =
        issuer_.begin(operation(client::lease_name(lease), arrival, Function::kDelete));
    client::revoke_lease(issuer_.client(), lease, std::nullopt, record(number, done_reply_of));
  }

  void put(const std::string& key, uint64_t arrival, uint64_t lease) {
    Operation op = operation(key, arrival, Function::kWrite);
    op.argument = static_cast<int64_t>(lease);
    op.value = issuer_.fresh_value(arrival);
    const OperationNumber number = issuer_.begin(op);
    client::put_under_lease(issuer_.client(), key, value_bytes(op.value, kValueBytesMin), lease, {},
                            record(number, [](const client::WriteReply& written) {
                              return Reply{.done = written.done,
                                           .revision = written.revision.value(),
                                           .version = version_of(written.version)};
                            }));
  }

  void begin_read(const std::string& key, uint64_t arrival, Issuer::Done done) {
    const OperationNumber number = issuer_.begin(operation(key, arrival, Function::kRead));
    client::read(
        issuer_.client(), key, {},
        [this, number, done = std::move(done)](Result<std::optional<client::Found>> found) mutable {
          if (!found) return issuer_.fail(number, found.error(), done);
          // The final read is repeated until the key has expired.
          if (done && *found)
            return issuer_.fail(number, {ErrorCode::kUnavailable, "it has not gone"}, done);
          issuer_.end(number, read_reply_of(*found), done);
        });
  }

  uint64_t lease_ = 0;  // the newest of this client host
  Time lease_ends_;     // about
  bool is_stopped_ = false;
};

std::optional<Anomaly> use_after_revocation(const History& history, const Operations& operations) {
  std::map<std::string, const Operation*> revocations;  // by lease
  for (const Operation* op : operations) {
    if (!op->writes || !op->is_ok() || !op->reply.done) continue;
    const std::string lease = op->function == Function::kWrite
                                  ? client::lease_name(static_cast<uint64_t>(op->argument))
                                  : history.text(op->key);
    const auto revoked = revocations.find(lease);
    if (revoked != revocations.end() && revoked->second->completed < op->invoked)
      return Anomaly{fmt::format("lease {}: takes a request after its revocation", lease),
                     revoked->second, op};
    if (op->function == Function::kDelete) revocations.emplace(lease, op);
  }
  return std::nullopt;
}

// A revocation reports the end with either answer, and a renewal by its refusal.
std::optional<Anomaly> key_after_reported_end(const History& history,
                                              const Operations& operations) {
  std::map<std::string, const Operation*> ends;  // by lease: the first report
  std::map<int64_t, std::string> leases;         // by value
  for (const Operation* op : operations) {
    if (op->function == Function::kWrite)
      leases[op->value] = client::lease_name(static_cast<uint64_t>(op->argument));
    if (!op->is_ok() || (op->function != Function::kDelete &&
                         (op->function != Function::kExists || op->reply.done)))
      continue;
    const Operation*& first = ends.try_emplace(history.text(op->key), op).first->second;
    if (op->completed < first->completed) first = op;
  }
  for (const Operation* read : operations) {
    if (read->function != Function::kRead || !read->is_ok() || !read->reply.done) continue;
    const auto end = ends.find(leases[read->reply.value]);
    if (end != ends.end() && end->second->completed < read->invoked)
      return Anomaly{fmt::format("lease {}: a key outlives the report of its end", end->first),
                     end->second, read};
  }
  return std::nullopt;
}

// Null: another write may have come in between.
const Operation* last_write(const Operations& writes, const Operation& read) {
  const Operation* last = nullptr;
  for (const Operation* write : writes) {
    if (write->invoked > read.completed || write->completion == Completion::kFail) continue;
    if (!write->is_ok() || write->completed > read.invoked) return nullptr;
    if (write->reply.done && (!last || write->reply.revision > last->reply.revision)) last = write;
  }
  return last;
}

// Whether a later one, which was answered before the read, decides about the lease's end.
bool is_followed(const Operation& op, const Operations& lease, const Operation& read) {
  return op.completed != 0 && std::any_of(lease.begin(), lease.end(), [&](const Operation* next) {
           return next->is_ok() && next->reply.done && next->invoked > op.completed &&
                  next->completed < read.invoked;
         });
}

// The lease cannot have ended when the read did.
bool lives(const Operations& lease, const Operation& read) {
  bool granted = false;
  for (const Operation* op : lease) {
    const bool happened = op->is_doubtful() || (op->is_ok() && op->reply.done);
    if (op->invoked > read.completed || !happened) continue;
    if (op->function == Function::kDelete) return false;
    if (earliest_expiry(*op) <= read.completed_at && !is_followed(*op, lease, read)) return false;
    granted = granted || (op->is_ok() && op->completed < read.invoked);
  }
  return granted;
}

// Finds a revoked lease that is used, and a key that is gone although its lease cannot have ended.
Judgement check_leases(const History& history, const Family* family) {
  const Operations all = operations_of(history, family);
  if (const auto anomaly = use_after_revocation(history, all))
    return check_result_of(history, all.size(), "lease", anomaly);
  if (const auto anomaly = key_after_reported_end(history, all))
    return check_result_of(history, all.size(), "lease", anomaly);
  std::map<std::string, Operations> leases;
  for (const Operation* op : all)
    if (op->function != Function::kWrite && op->function != Function::kRead)
      leases[history.text(op->key)].push_back(op);
  const auto check_key = [&](const Operations& operations) -> std::optional<Anomaly> {
    Operations writes = operations;
    std::erase_if(writes, [](const Operation* op) { return op->function != Function::kWrite; });
    for (const Operation* read : operations) {
      if (read->function != Function::kRead || !read->is_ok() || read->reply.done ||
          !history.clocks_are_sound())
        continue;
      const Operation* last = last_write(writes, *read);
      if (last && lives(leases[client::lease_name(static_cast<uint64_t>(last->argument))], *read))
        return Anomaly{"is gone before its lease", read, last};
    }
    return std::nullopt;
  };
  return check_each_key(history, family, "lease", "key", check_key);
}

}  // namespace

const Family* leases_family() {
  static const FamilyOf<LeasesGenerator> family(
      {.name = "leases",
       .functions = {{"put-under-lease", Function::kWrite, true},
                     {"revoke", Function::kDelete, true},
                     {"lease", Function::kExists, true},
                     {"see", Function::kRead}},
       .work = Function::kWrite,
       .keeps_versions = true},
      {{0, 70}, {10, 20}, {60, 10}}, check_leases);
  return &family;
}

}  // namespace kahuna::sim
