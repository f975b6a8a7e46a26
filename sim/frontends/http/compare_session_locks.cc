// The locks of two sessions, against each other and against plain writes. A conflict is answered at
// once. Locks end with their leader, so a mismatch counts only if the same calls repeat it.
#include <algorithm>

#include "runtime/probe.h"
#include "sim/frontends/http/comparison.h"

namespace kahuna::sim::http {
namespace {

constexpr Method kLockBucket{"/KeyValuer/TryAcquireExclusivePrefixLock",
                             "/v1/kv/try-acquire-prefix-lock",
                             0,
                             {kLocked, kAlreadyLocked}};
constexpr Method kUnlockBucket{
    "/KeyValuer/TryReleaseExclusivePrefixLock", "/v1/kv/try-release-prefix-lock", 0, {kUnlocked}};
constexpr Method kUnlockKey{
    "/KeyValuer/TryReleaseExclusiveLock", "gRPC only: release a key's lock", 0, {kUnlocked}};
constexpr Method kSetLockedKey{kSetKey.rpc, kSetKey.route, kSetKey.batch_type, {kSet, kMustRetry}};

class SessionLockRound {
 public:
  SessionLockRound(Comparison& test, int number, RandomStream random)
      : test_(test),
        random_(random),
        bucket_(test.name + std::to_string(number)),
        durability_("Durability", random_.chance(1, 4) ? 0 : kPersistent),
        trusted_until_(test.elapsed() + kSessionTimeout - Duration::millis(10)),
        leaderless_(test.state().leaderless) {}

  // Returns the first expectation that has failed, or an empty text.
  std::string run() {
    for (Side& side : sides_) side = {begin_session(test_, {})};
    for (; step_ < 14 && failure_.empty() && test_.elapsed() < trusted_until_; ++step_) {
      if (random_.chance(1, 2)) std::swap(sides_[0], sides_[1]);
      take_step();
    }
    end(sides_[0]);
    if (failure_.empty() && random_.chance(1, 4))  // a node's clock runs at 80 % or more
      test_.arrival.s.sleep_until(test_.arrival.caller.now() + kSessionTimeout * 2);
    else
      end(sides_[1]);
    sides_ = {Side{begin_session(test_, {})}, Side()};
    lock(whole_bucket());
    end(sides_[0]);
    if (!failure_.empty() && test_.state().leaderless != leaderless_) test_.abandon();
    return failure_;
  }

 private:
  static constexpr uint64_t kKeys = 3;
  struct Lock {
    const Method *acquire = nullptr, *release = nullptr;
    Fields area;
    uint32_t slots = 0;  // keys and the gaps around them; bit 2n + 1 is key n
    bool is_shared = false;
  };
  struct Side {
    Fields id;
    std::vector<Lock> locks;

    bool blocks(const Lock& wanted) const {
      return std::ranges::any_of(locks, [&](const Lock& held) {
        return (held.slots & wanted.slots) != 0 && !(held.is_shared && wanted.is_shared);
      });
    }
  };

  static uint32_t slot_of(uint64_t number) { return 2U << (2 * number); }
  std::string key(uint64_t number) const { return fmt::format("{}/{}", bucket_, number); }

  Lock draw_key() {
    const uint64_t number = random_.below(kKeys);
    return {&kLockKey, &kUnlockKey, {{"Key", key(number)}, durability_}, slot_of(number)};
  }
  Lock whole_bucket() const {
    const char* field = test_.arrival.caller.is_grpc() ? "PrefixKey" : "Key";
    return {&kLockBucket, &kUnlockBucket, {{field, bucket_}, durability_}, slot_of(kKeys) - 1};
  }
  Lock draw_range() {
    const uint64_t first = random_.below(kKeys - 1), last = random_.between(first + 1, kKeys - 1);
    Fields area{{"Prefix", bucket_}, durability_};
    uint32_t from = 1, to = slot_of(kKeys);
    if (const int inclusive = random_.chance(2, 3) ? 1 : 0; random_.chance(3, 4)) {
      area = joined(area, {{"StartKey", key(first)}, {"StartInclusive", inclusive}});
      from = slot_of(first) << (1 - inclusive);
    }
    if (const int inclusive = random_.chance(1, 2) ? 1 : 0; random_.chance(3, 4)) {
      area = joined(area, {{"EndKey", key(last)}, {"EndInclusive", inclusive}});
      to = slot_of(last) << inclusive;
    }
    return {&kLockRange, &kUnlockRange, area, to - from, random_.chance(2, 3)};
  }

  // The first side acts.
  void take_step() {
    const uint64_t dice = random_.below(16);
    if (dice < 6) return lock(draw_range());
    if (dice < 8) return lock(draw_key());
    if (dice < 9) return lock(whole_bucket());
    dice < 12 ? write(/*in_session=*/dice < 11) : unlock();
  }

  void lock(const Lock& wanted) {
    Fields request = joined(wanted.area, sides_[0].id);
    request.emplace_back("ExpiresMs", 60'000);  // the session's timeout comes first
    if (wanted.is_shared) request.emplace_back("Mode", 1);
    const Message reply = test_.compat(*wanted.acquire, request);
    if (!sides_[1].blocks(wanted)) {
      sides_[0].locks.push_back(wanted);
      if (sides_[1].id.empty() || is_in_time())
        expect(reply.type() == kLocked, "a lock without a conflict is granted");
    } else if (is_in_time()) {
      expect(reply.type() == kAlreadyLocked, "a lock with a conflict is refused");
      for (const Message& part : sides_[1].id)
        if (part.name.starts_with("TransactionId"))
          expect(reply["Holder" + part.name].number == part.number, "a refusal names the holder");
    }
  }

  void unlock() {
    auto& [id, locks] = sides_[0];
    if (locks.empty()) return;
    const Lock held = locks[random_.below(locks.size())];
    if (held.release == &kUnlockKey && !test_.arrival.caller.is_grpc()) return;
    // A release names no coordinator key.
    test_.compat(*held.release, joined(held.area, {id.begin() + 1, id.end()}));
    std::erase_if(locks, [&](const Lock& each) { return each.slots == held.slots; });
  }

  // A session's write locks its key. A fault can refuse any write.
  void write(bool in_session) {
    const Lock wanted = draw_key();
    Fields request = joined(wanted.area, in_session ? sides_[0].id : Fields());
    request.emplace_back("Value", "v");
    const bool is_written = test_.compat(kSetLockedKey, request).type() == kSet;
    if (sides_[1].blocks(wanted) || (!in_session && sides_[0].blocks(wanted)))
      return expect(!is_written || !is_in_time(), "a write of a locked key is refused");
    if (!is_written) test_.abandon();
    if (in_session) sides_[0].locks.push_back(wanted);
  }

  void end(const Side& side) { test_.compat(random_.chance(1, 2) ? kCommit : kRollBack, side.id); }
  bool is_in_time() const { return test_.elapsed() < trusted_until_; }
  void expect(bool holds, std::string_view expectation) {
    if (!holds && failure_.empty()) failure_ = fmt::format("{}, in step {}", expectation, step_);
  }

  Comparison& test_;
  RandomStream random_;
  const std::string bucket_;
  const Message durability_;
  const Duration trusted_until_, leaderless_;
  std::array<Side, 2> sides_;
  int step_ = 0;
  std::string failure_;
};

}  // namespace

void compare_session_locks(Comparison& test) {
  constexpr int kRepeats = 3;
  // Another node may answer a rollback without reaching the session.
  test.keeps_route = true;
  const RandomStream random = test.arrival.random.split("session locks");
  const std::string failure = SessionLockRound(test, 0, random).run();
  if (failure.empty() && test.going()) SOMETIMES(sim_http_session_locks_match);
  for (int round = 1; round < kRepeats; ++round)
    if (failure.empty() || SessionLockRound(test, round, random).run() != failure) return;
  test.expect(false, failure);
}

}  // namespace kahuna::sim::http
