#include "sim/records/burst.h"

#include "kahuna/client/leases.h"
#include "sim/records/audit.h"
#include "sim/records/workload.h"

namespace kahuna::sim::records {
namespace {

bool is_full(const Round& round, size_t calls_max) {
  constexpr int64_t kUnknownWritesMax = 3, kLongTtlsMax = 60;
  const auto is_unknown_write = [](const Call& call) {
    return call.outcome == Call::Outcome::kUnknown && call.writes();
  };
  // After leaps of the clocks, two long times to live might change their order.
  return round.is_closed || round.calls.size() >= calls_max || round.long_ttls >= kLongTtlsMax ||
         std::ranges::count_if(round.calls, is_unknown_write) >= kUnknownWritesMax ||
         (!round.calls.empty() &&
          round.calls.back().began_ms - round.calls.front().began_ms > kLongTtlMs / 4);
}

Round& draw_round(Transcript& transcript, RandomStream& random) {
  constexpr size_t kContinuedCallsMax = 70;
  for (Round& round : transcript.rounds)
    if (!round.is_busy && !is_full(round, kContinuedCallsMax) && random.chance(1, 2)) return round;
  return transcript.rounds.emplace_back(Round{.number = transcript.rounds.size()});
}

void grant_leases(Actor& actor) {
  constexpr uint64_t kFirstId = uint64_t{1} << 59, kIdBits = 40;
  for (Lease& lease : std::span(actor.round.leases).subspan(1)) {
    if (lease.id != 0) continue;
    const bool is_short = actor.random.chance(1, 3);
    const int64_t ttl_ms = is_short ? 1'000 : kLongTtlMs;
    const Lease drawn{
        kFirstId + (actor.round.number << kIdBits) + actor.random.below(uint64_t{1} << kIdBits),
        actor.now_ms() + ttl_ms, is_short};
    if (!actor.request<void>(client::grant_lease, drawn.id, Duration::millis(ttl_ms), std::nullopt))
      return;
    lease = drawn;
  }
}

void revoke_a_lease(Actor& actor) {
  Lease& lease = actor.round.leases[actor.random.between(1, kLeases)];
  if (lease.id == 0) return;
  lease.earliest_end_ms = std::min(lease.earliest_end_ms, actor.now_ms());
  if (actor.request<bool>(client::revoke_lease, lease.id, std::nullopt)) lease.must_end = true;
}

}  // namespace

Burst::Burst(Issuer& issuer, uint64_t arrival, RandomStream random, std::function<void()> on_end)
    : issuer_(issuer),
      arrival_(arrival),
      random_(random),
      on_end_(std::move(on_end)),
      http_(issuer, family(), /*is_grpc=*/random_.chance(1, 2)),
      fibers_(*issuer.host().clock, *issuer.host().scheduler) {}

void Burst::start_calls(Transcript& transcript) {
  Round& round = *rounds_.emplace_back(&draw_round(transcript, random_));
  round.is_busy = true;
  mix_ = draw_mix(random_);
  if (!issuer_.state().workload.limits.refuses_sessions) {
    client::Options options = issuer_.client_options();
    options.endpoints = issuer_.client().known_nodes();
    other_client_ = client::Client::create(issuer_.host(), std::move(options));
    if (random_.chance(1, 5)) watch(round);
  }
  spawn(round, [this](Actor& first) {
    if (mix_.theme->lease_percent > 0) grant_leases(first);
    for (uint64_t left = random_.between(1, 2); left > 0; --left) perform_random_put(first, mix_);
    for (uint64_t left = random_.between(1, 3); left > 0; --left)
      spawn(first.round, [this](Actor& actor) { make_calls(actor); });
    make_calls(first);
  });
}

void Burst::make_calls(Actor& actor) {
  constexpr size_t kDrawnCallsMax = 100;
  for (uint64_t left = actor.random.between(2, 6); left > 0; --left) {
    if (is_full(actor.round, kDrawnCallsMax)) break;
    if (actor.random.chance(1, 20)) revoke_a_lease(actor);
    perform_random_call(actor, mix_);
  }
  if (running_ > 1) return;
  audit(actor);
  if (is_full(actor.round, kDrawnCallsMax) || actor.random.chance(1, 2)) return;
  const bool under_leases = mix_.theme->lease_percent > 0;
  // A get would expire a key that its leader has overlooked.
  actor.round.is_closed = !under_leases && actor.random.chance(2, 3);
  perform_update_of_all(actor, under_leases);
  if (!actor.round.is_closed) audit(actor);
}

void Burst::start_last_audits(Transcript& transcript) {
  constexpr size_t kAuditorsMax = 4, kHealedRounds = 3;
  // A new leader finds overlooked keys again, so some keys fall due after the last fault.
  for (size_t i = 0; i < kHealedRounds; ++i)
    transcript.rounds.push_back({.number = transcript.rounds.size()});
  // The host of a busy round has crashed, so its open calls are not ours to end.
  for (Round& round : transcript.rounds)
    if (!round.is_busy) rounds_.push_back(&round);
  while (spawned_ < std::min(kAuditorsMax, rounds_.size())) audit_next_round();
}

void Burst::audit_next_round() {
  spawn(*rounds_[spawned_], [this](Actor& actor) {
    if (actor.round.calls.empty()) {
      // The put measures the latency, on which short times to live depend.
      perform(actor, "native", {.steps = {{.verb = Verb::kPut, .value = "1"}}});
      perform_update_of_all(actor, /*under_leases=*/false);
    }
    if (!audit_after_healing(actor)) return;
    if (spawned_ < rounds_.size()) return audit_next_round();
    if (running_ == 1) audit_key_count(actor);
  });
}

void Burst::watch(Round& round) {
  const auto note = [&round, &noted = round.events.emplace_back()](
                        const std::vector<client::Event>& events, const std::string&) {
    for (const client::Event& event : events) {
      Seen seen = event.what == client::Event::What::kPut ? seen_of(event.value) : kAbsent;
      if (event.is_value_omitted) seen = kUnreadList;
      seen.revision = event.revision.value();
      for (size_t key = 0; key < kKeys; ++key)
        if (event.key == round.name(key))
          noted.push_back({key, seen, event.what == client::Event::What::kExpire});
    }
  };
  watch_.emplace(*other_client_, round.prefix(), client::WatchOptions{.prefix = true}, note,
                 [](const Error&) {});
}

void Burst::spawn(Round& round, std::function<void(Actor&)> body) {
  ++running_;
  fibers_.spawn("records", [this, &round, number = spawned_++, body = std::move(body)](Suspend s) {
    client::Client& native = other_client_ && number % 2 == 1 ? *other_client_ : issuer_.client();
    Actor actor{s, issuer_, round, native, redis_, http_, arrival_, random_.split("actor", number)};
    body(actor);
    if (--running_ == 0) on_end_();
  });
}

void Burst::stop() {
  fibers_.cancel_all();
  http_.disconnect();
  for (Round* round : rounds_) {
    abandon_calls(issuer_, *round);
    round->is_busy = false;
  }
}

}  // namespace kahuna::sim::records
