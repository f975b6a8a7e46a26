// One arrival uses a key or a lock of its own, and compares each reply with a model. It ends at the
// first error. Ephemeral requests for the same name come in between, and must change nothing.
#include <fmt/core.h>

#include "sim/frontends/http/operations.h"
#include "sim/workloads/workload.h"
#include "sim/world/world.h"

namespace kahuna::sim::http {
namespace {

constexpr int64_t kEphemeral = 0, kModelSteps = 8;
// Only /v1/keys has conditions on a deletion.
constexpr Method kDeleteKeyIf{
    kDeleteKey.rpc, kDeleteKey.route, 0, {kDeleted, kDoesNotExist, kNotSet}, "DELETE"};

class KeyModel {
 public:
  explicit KeyModel(Arrival& arrival)
      : arrival_(arrival), key_(fmt::format("http-own{}", arrival.fresh_value())) {}

  Result<> step() {
    switch (arrival_.random.below(6)) {
      case 0: return disturb();
      case 1: return remove();
      case 2: return read();
      default: return write();
    }
  }

  Result<> read() {
    const bool gets = arrival_.random.chance(2, 3);
    ASSIGN_OR_RETURN(const Message reply,
                     arrival_.call(gets ? kGetKey : kKeyExists, read_request(key_)));
    RETURN_IF_ERROR(expect((reply.type() != kDoesNotExist) == value_.has_value(), "its existence"));
    return expect(!value_ || (reply["Revision"].number == revision_ &&
                              (!gets || reply["Value"].text == *value_)),
                  "its value and revision");
  }

 private:
  // Returns whether the condition holds.
  bool add_revision(Fields& request) {
    const bool holds = arrival_.random.chance(1, 2);
    request.emplace_back("Flags", kIfRevision);
    request.emplace_back("CompareRevision", revision_ + (holds ? 0 : 1));
    return holds;
  }

  Result<> write() {
    const std::string value = std::to_string(arrival_.random.next());
    Fields request = write_request(key_, value);
    bool holds = true;
    if (value_ && arrival_.random.chance(1, 2)) {
      holds = add_revision(request);
    } else if (arrival_.random.chance(1, 2)) {
      request.emplace_back("Flags", kIfAbsent);
      holds = !value_;
    }
    ASSIGN_OR_RETURN(const Message reply, arrival_.call(kSetKey, request));
    RETURN_IF_ERROR(expect((reply.type() == kSet) == holds, "the condition of a write"));
    if (!holds) return {};
    value_ = value;
    const int64_t before = std::exchange(revision_, reply["Revision"].number);
    return expect(revision_ > before, "the revision of a write");
  }

  Result<> remove() {
    Fields request{{"Key", key_}, {"Durability", kPersistent}};
    const bool has_condition = value_ && arrival_.route.uses_keys;
    const bool holds = has_condition ? add_revision(request) : value_.has_value();
    ASSIGN_OR_RETURN(const Message reply,
                     arrival_.call(has_condition ? kDeleteKeyIf : kDeleteKey, request));
    if (holds) value_.reset();
    return expect((reply.type() == kDeleted) == holds, "the condition of a deletion");
  }

  Result<> disturb() {
    Route route = arrival_.route;
    route.uses_keys = false;
    const bool writes = arrival_.random.chance(1, 2);
    Fields request{{"Key", key_}, {"Durability", kEphemeral}};
    if (writes) request.insert(request.end(), {{"Value", "ephemeral"}, {"ExpiresMs", 1'000}});
    RETURN_IF_ERROR(
        arrival_.caller.call(arrival_.s, route, writes ? kSetKey : kDeleteKey, request));
    return {};
  }

  Result<> expect(bool holds, std::string_view subject) {
    if (holds) return {};
    arrival_.caller.report_violation(fmt::format("{} differs from its model in {}", key_, subject));
    return fail(ErrorCode::kInvalid, "a violation");
  }

  Arrival& arrival_;
  const std::string key_;
  std::optional<std::string> value_;
  int64_t revision_ = -1;  // of the last write
};

class LockModel {
 public:
  explicit LockModel(Arrival& arrival)
      : arrival_(arrival),
        name_(fmt::format("http-own{}", arrival.fresh_value())),
        trusted_until_(arrival.caller.now() + Duration::millis(kTtlMs / 2)) {}

  Result<> step() {
    const std::string owner = arrival_.random.chance(2, 3) ? "a" : "b";
    const uint64_t dice = arrival_.random.below(5);
    const Method& method = dice < 2 ? kTryLock : dice == 2 ? kExtendLock : kUnlock;
    const bool is_ephemeral = arrival_.random.chance(1, 5);
    Fields request{{"Resource", name_},
                   {"Owner", owner},
                   {"Durability", is_ephemeral ? kEphemeral : kPersistent}};
    if (&method != &kUnlock) request.emplace_back("ExpiresMs", kTtlMs);
    ASSIGN_OR_RETURN(const Message reply, arrival_.call(method, request));
    if (arrival_.caller.now() > trusted_until_ ||
        arrival_.caller.issuer().state().world->clocks_have_leapt())
      return fail(ErrorCode::kTimeout, "the lock may have expired");
    if (is_ephemeral) return {};
    const bool succeeds = holder_ == owner || (&method == &kTryLock && holder_.empty());
    if ((reply.type() == method.results[0]) != succeeds) {
      arrival_.caller.report_violation(
          fmt::format("{} of {} by '{}' answers {} while '{}' holds it", method.route, name_, owner,
                      reply.type(), holder_));
      return fail(ErrorCode::kInvalid, "a violation");
    }
    if (succeeds) holder_ = &method == &kUnlock ? "" : owner;
    return {};
  }

 private:
  static constexpr int64_t kTtlMs = 8'000;

  Arrival& arrival_;
  const std::string name_;
  const Time trusted_until_;
  std::string holder_;
};

}  // namespace

void run_model(Arrival& arrival) {
  run_counter(arrival);  // a plan keeps only the arrivals that have an operation
  KeyModel key(arrival);
  LockModel lock(arrival);
  const bool is_lock = arrival.random.chance(1, 2);
  for (int64_t step = 0; step < kModelSteps; ++step)
    if (!(is_lock ? lock.step() : key.step())) return;
  if (!is_lock) (void)key.read();
}

}  // namespace kahuna::sim::http
