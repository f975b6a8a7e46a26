#include "sim/records/service_draws.h"

#include "kahuna/client/leases.h"
#include "sim/frontends/http/v1_client.h"

namespace kahuna::sim::records {
namespace {

constexpr int64_t kLeaseTtlMsMin = 1'000;

int64_t draw_between(RandomStream& random, int64_t low, int64_t high) {
  return low + static_cast<int64_t>(random.below(static_cast<uint64_t>(high - low) + 1));
}

// Only kBlocks may leave numbers out. The round's number decides, so that all hosts agree.
enum class SequenceKind : uint8_t { kBlocks, kGapless, kBounded };
SequenceKind kind_of(const Round& round) {
  using enum SequenceKind;
  return std::array{kBlocks, kGapless, kBlocks, kBounded}[round.number % 4];
}

// The numbers of a bounded sequence lie in [base, base + 40], also at the ends of 64 bits.
Terms draw_terms(RandomStream& random, const Round& round, bool creates) {
  constexpr std::array<int64_t, 4> kBases{0, -20, INT64_MIN, INT64_MAX - 40};
  const SequenceKind kind = kind_of(round);
  const int64_t base = kind == SequenceKind::kBounded ? kBases[round.number / 4 % 4] : 0;
  const bool rises = round.number % 3 != 2;
  const bool gives_all = creates || random.chance(1, 3);
  const auto gives = [&] { return gives_all || random.chance(1, 2); };
  Terms terms;
  // A node's block hides the next number, so such a sequence gets a new one with each change.
  if (kind == SequenceKind::kBlocks || gives()) terms.next = base + draw_between(random, 10, 22);
  if (gives()) terms.increment = draw_between(random, 1, 4) * (rises ? 1 : -1);
  if (kind == SequenceKind::kBlocks) return terms;
  if (gives()) terms.max = base + draw_between(random, creates ? 22 : 20, 40);
  if (kind == SequenceKind::kGapless) {
    if (creates) terms.gapless = true;
    if (creates && rises) terms.min = *terms.next - *terms.increment;
    return terms;
  }
  if (gives()) terms.min = base + draw_between(random, 0, creates ? 10 : 12);
  if (gives()) terms.cycle = random.chance(1, 2);
  if (gives()) terms.gapless = random.chance(creates ? 1 : 2, 3);
  return terms;
}

Result<uint64_t> grant(Actor& actor, int64_t ttl_ms) {
  static constexpr http::Method kGrant = http::v1_method("/kahuna.v1.Leases/Grant");
  constexpr uint64_t kFirstId = uint64_t{1} << 59, kIdBits = 40;
  if (actor.random.chance(1, 4)) {
    http::Arrival arrival = actor.over_http({.operation = uint32_t(actor.random.below(1 << 24))});
    ASSIGN_OR_RETURN(const auto reply, write_v1(arrival, kGrant, {{"ttl_ms", ttl_ms}}));
    return client::lease_id(reply["lease"].text).value_or(0);
  }
  const uint64_t id =
      kFirstId + (actor.round.number << kIdBits) + actor.random.below(uint64_t{1} << kIdBits);
  RETURN_IF_ERROR(
      actor.request<void>(client::grant_lease, id, Duration::millis(ttl_ms), std::nullopt));
  return id;
}

}  // namespace

LockStep draw_lock_step(Actor& actor, const Mix& mix) {
  using enum LockStep::Verb;
  constexpr std::array kVerbs{kAcquire, kAcquire, kAcquire, kAcquire, kRenew, kRenew,
                              kRelease, kRelease, kRelease, kShow,    kShow};
  RandomStream& random = actor.random;
  LockStep step{kVerbs[random.below(kVerbs.size())], "aaabbcd"[random.below(7)]};
  if (step.verb == kRelease && random.chance(1, 5)) step.owner = kAllOwners;
  if (step.verb > kRenew) return step;
  step.ttl_ms =
      random.chance(1, 2) ? actor.short_ttl_ms() : kLongTtlMs * draw_between(random, 1, 9);
  if (step.verb != kAcquire || !mix.waits || random.chance(1, 3)) return step;
  step.hangs_up = random.chance(1, 6) && !actor.workload().limits.refuses_sessions;
  step.wait_ms = step.hangs_up ? 5'000 : actor.short_ttl_ms();
  return step;
}

LeaseStep draw_lease_step(Actor& actor) {
  using enum LeaseStep::Verb;
  constexpr std::array kVerbs{kRenew, kRenew, kRenew, kShow, kShow, kRevoke};
  LeaseStep step{kVerbs[actor.random.below(kVerbs.size())], actor.random.between(1, kLeases)};
  if (actor.round.leases[step.lease].id == 0) step.lease = 1;
  if (step.verb == kRenew && actor.random.chance(1, 2))
    step.ttl_ms =
        actor.round.leases[step.lease].ttl_ms + draw_between(actor.random, 0, kLeaseTtlMsMin);
  return step;
}

SequenceStep draw_sequence_step(Actor& actor) {
  using enum SequenceStep::Verb;
  constexpr std::array kRareVerbs{kCreate, kAlter, kAlter, kDelete, kShow, kShow};
  RandomStream& random = actor.random;
  const SequenceKind kind = kind_of(actor.round);
  SequenceStep step{
      .verb = random.chance(3, 4) ? kNext : kRareVerbs[random.below(kRareVerbs.size())],
      .may_skip = kind == SequenceKind::kBlocks,
      .is_gapless = kind == SequenceKind::kGapless};
  if (!actor.round.has_sequence && random.chance(3, 4)) step.verb = kCreate;
  if (step.verb == kCreate || step.verb == kAlter)
    step.terms = draw_terms(random, actor.round, step.verb == kCreate);
  if (step.verb != kNext) return step;
  if (random.chance(1, 3)) step.count = draw_between(random, 2, 8);
  if (step.may_skip && random.chance(1, 3))
    step.count = int64_t{1} << random.below(20);  // also beyond a block
  if (random.chance(1, 6)) step.idempotency_key = random.between(1, kIdempotencyKeys);
  if (step.idempotency_key != 0 && random.chance(7, 8)) step.count = int64_t(step.idempotency_key);
  return step;
}

bool has_blocks(const Round& round) {
  return kind_of(round) == SequenceKind::kBlocks;
}

void grant_leases(Actor& actor) {
  for (Lease& lease : std::span(actor.round.leases).subspan(1)) {
    if (lease.id != 0) continue;
    const bool is_short = actor.random.chance(1, 2);
    const int64_t ttl_ms = is_short ? kLeaseTtlMsMin : kLongTtlMs, due_ms = actor.now_ms() + ttl_ms;
    const Result<uint64_t> id = grant(actor, ttl_ms);
    if (!id) return;
    lease = {*id, ttl_ms, due_ms, is_short};
  }
}

}  // namespace kahuna::sim::records
