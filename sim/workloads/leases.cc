// Clients take leases, renew or revoke them, and write keys under them. No key may go before its lease
// has ended; and at the end of a run, when nobody renews any more, all of them must go, whatever writes
// and ends of leases have crossed each other.
#include "sim/workloads/leases.h"

#include <fmt/core.h>

#include <algorithm>
#include <map>
#include <vector>

#include "kahuna/client/keys.h"
#include "kahuna/client/leases.h"
#include "runtime/probe.h"
#include "sim/workloads/workload.h"

namespace kahuna::sim {
namespace {

constexpr uint64_t kLeasedKeys = 5;
constexpr uint64_t kTtlMsMin = 1'000, kTtlMsMax = 4'000;
constexpr int64_t kLeaseClockErrorPercent = 35;  // see mortals.cc

// kExists grants or renews a lease for `argument` milliseconds, kDelete revokes it; their key is its
// name. kWrite writes a key under the lease in `argument`, kRead reads one.
class LeasesPlayer final : public Player {
 public:
  explicit LeasesPlayer(Issuer& issuer) : issuer_(issuer) {}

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
  Operation operation(const std::string& key, uint64_t arrival, Function function) {
    Operation op;
    op.family = leases_family();
    op.arrival = arrival;
    op.function = function;
    op.writes = function != Function::kRead;
    op.key = issuer_.state().history.name(key);
    return op;
  }

  // Puts the key under the new lease, which might end before the next arrival.
  void grant(const std::string& key, uint64_t arrival, uint64_t ttl_ms) {
    const auto lease = static_cast<uint64_t>(issuer_.fresh_value(arrival));
    const Time ends = issuer_.state().now() + Duration::millis(static_cast<int64_t>(ttl_ms));
    Operation op = operation(client::lease_name(lease), arrival, Function::kExists);
    op.argument = static_cast<int64_t>(ttl_ms);
    const OperationNumber number = issuer_.begin(op);
    client::grant_lease(issuer_.client(), lease, Duration::millis(op.argument), std::nullopt,
                        [this, number, key, arrival, lease, ends](Result<> granted) {
                          Issuer::Done none;
                          if (!granted) return issuer_.fail(number, granted.error(), none);
                          issuer_.end(number, {.done = true}, none);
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
                        [this, number](Result<std::optional<Duration>> renewed) {
                          Issuer::Done none;
                          if (!renewed) return issuer_.fail(number, renewed.error(), none);
                          issuer_.end(number, {.done = renewed->has_value()}, none);
                        });
  }

  void revoke(uint64_t arrival, uint64_t lease) {
    lease_ends_ = issuer_.state().now();
    const OperationNumber number =
        issuer_.begin(operation(client::lease_name(lease), arrival, Function::kDelete));
    client::revoke_lease(issuer_.client(), lease, std::nullopt, [this, number](Result<bool> done) {
      Issuer::Done none;
      if (!done) return issuer_.fail(number, done.error(), none);
      issuer_.end(number, {.done = *done}, none);
    });
  }

  void put(const std::string& key, uint64_t arrival, uint64_t lease) {
    Operation op = operation(key, arrival, Function::kWrite);
    op.argument = static_cast<int64_t>(lease);
    op.value = issuer_.fresh_value(arrival);
    const OperationNumber number = issuer_.begin(op);
    client::put_under_lease(issuer_.client(), key, value_bytes(op.value, kValueBytesMin), lease, {},
                            [this, number](Result<client::WriteReply> written) {
                              Issuer::Done none;
                              if (!written) return issuer_.fail(number, written.error(), none);
                              issuer_.end(number,
                                          {.done = written->done,
                                           .revision = written->revision.value(),
                                           .version = version_of(written->version)},
                                          none);
                            });
  }

  void begin_read(const std::string& key, uint64_t arrival, Issuer::Done done) {
    const OperationNumber number = issuer_.begin(operation(key, arrival, Function::kRead));
    client::read(
        issuer_.client(), key, {},
        [this, number, done = std::move(done)](Result<std::optional<client::Found>> found) mutable {
          if (!found) return issuer_.fail(number, found.error(), done);
          // The last word on a key is waited for.
          if (done && *found)
            return issuer_.fail(number, {ErrorCode::kUnavailable, "it has not gone"}, done);
          Reply reply;
          reply.done = found->has_value();
          if (reply.done) {
            reply.value = value_of((*found)->value.value);
            reply.revision = (*found)->value.revision.value();
            reply.version = version_of((*found)->value.version);
          }
          issuer_.end(number, reply, done);
        });
  }

  Issuer& issuer_;
  uint64_t lease_ = 0;  // the newest of this client host
  Time lease_ends_;     // about
  bool is_stopped_ = false;
};

class Leases final : public Family {
 public:
  std::string_view name() const override { return "leases"; }
  uint32_t draw_share(Spec& spec) const override {
    return static_cast<uint32_t>(spec.pick(name(), {{0, 70}, {10, 20}, {60, 10}}));
  }
  std::unique_ptr<Player> play(Issuer& issuer) const override {
    return std::make_unique<LeasesPlayer>(issuer);
  }
  bool is_work(const Operation& operation) const override {
    return operation.function == Function::kWrite;
  }
  std::string_view function_of(const Operation& operation) const override {
    switch (operation.function) {
      case Function::kWrite: return "put-under-lease";
      case Function::kDelete: return "revoke";
      case Function::kExists: return "lease";
      default: return "see";
    }
  }
  bool has_function(std::string_view name, Operation& operation) const override {
    for (Function function :
         {Function::kWrite, Function::kDelete, Function::kExists, Function::kRead}) {
      operation.function = function;
      operation.writes = function != Function::kRead;
      if (function_of(operation) == name) return true;
    }
    operation = Operation();
    return false;
  }

  // Finds a revoked lease that is used, and a key that is gone although its lease cannot have ended.
  Judgement judge(const History& history) const override {
    struct Key {
      std::vector<const Operation*> writes, reads;
    };
    std::map<NameId, Key> keys;
    std::map<std::string, std::vector<const Operation*>> leases;
    Judgement judgement;
    for (const Operation& op : history.operations()) {
      if (op.family != this) continue;
      ++judgement.checked;
      if (op.function == Function::kWrite)
        keys[op.key].writes.push_back(&op);
      else if (op.function == Function::kRead)
        keys[op.key].reads.push_back(&op);
      else
        leases[history.text(op.key)].push_back(&op);
    }
    if (auto text = use_after_revocation(history))
      return {.finding = Finding::kViolation, .kind = "lease", .text = *std::move(text)};
    for (const auto& [name, key] : keys) {
      for (const Operation* read : key.reads) {
        if (!read->is_ok() || read->reply.done || !history.clocks_are_sound()) continue;
        const Operation* last = last_write(key.writes, *read);
        if (!last ||
            !lives(leases[client::lease_name(static_cast<uint64_t>(last->argument))], *read))
          continue;
        const auto number = [&](const Operation* op) {
          return static_cast<OperationNumber>(op - history.operations().data());
        };
        judgement.finding = Finding::kViolation;
        judgement.kind = "lease";
        judgement.text =
            fmt::format("key {}: is gone before its lease\n  {}\n  {}", history.text(name),
                        history.describe(number(read)), history.describe(number(last)));
        return judgement;
      }
    }
    return judgement;
  }

 private:
  std::optional<std::string> use_after_revocation(const History& history) const {
    std::map<std::string, OperationNumber> revocations;  // by lease
    for (OperationNumber number = 0; number < history.operations().size(); ++number) {
      const Operation& op = history.operations()[number];
      if (op.family != this || !op.writes || !op.is_ok() || !op.reply.done) continue;
      const std::string lease = op.function == Function::kWrite
                                    ? client::lease_name(static_cast<uint64_t>(op.argument))
                                    : history.text(op.key);
      const auto revoked = revocations.find(lease);
      if (revoked != revocations.end() &&
          history.operations()[revoked->second].completed < op.invoked)
        return fmt::format("lease {}: takes a request after its revocation\n  {}\n  {}", lease,
                           history.describe(revoked->second), history.describe(number));
      if (op.function == Function::kDelete) revocations.emplace(lease, number);
    }
    return std::nullopt;
  }

  // Null: another write may have come in between.
  static const Operation* last_write(const std::vector<const Operation*>& writes,
                                     const Operation& read) {
    const Operation* last = nullptr;
    for (const Operation* write : writes) {
      if (write->invoked > read.completed || write->completion == Completion::kFail) continue;
      if (!write->is_ok() || write->completed > read.invoked) return nullptr;
      if (write->reply.done && (!last || write->reply.revision > last->reply.revision))
        last = write;
    }
    return last;
  }
  // Whether a later one, which was answered before the read, decides about the lease's end.
  static bool is_followed(const Operation& op, const std::vector<const Operation*>& lease,
                          const Operation& read) {
    return op.completed != 0 && std::any_of(lease.begin(), lease.end(), [&](const Operation* next) {
             return next->is_ok() && next->reply.done && next->invoked > op.completed &&
                    next->completed < read.invoked;
           });
  }
  // The lease cannot have ended when the read did.
  static bool lives(const std::vector<const Operation*>& lease, const Operation& read) {
    bool granted = false;
    for (const Operation* op : lease) {
      const bool happened = op->is_doubtful() || (op->is_ok() && op->reply.done);
      if (op->invoked > read.completed || !happened) continue;
      if (op->function == Function::kDelete) return false;
      const Time end =
          op->invoked_at + Duration::micros(op->argument * 10 * (100 - kLeaseClockErrorPercent));
      if (end <= read.completed_at && !is_followed(*op, lease, read)) return false;
      granted = granted || (op->is_ok() && op->completed < read.invoked);
    }
    return granted;
  }
};

}  // namespace

const Family* leases_family() {
  static const Leases family;
  return &family;
}

}  // namespace kahuna::sim
