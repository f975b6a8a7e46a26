#include "sim/records/burst.h"

#include "sim/records/audit.h"
#include "sim/records/service_draws.h"
#include "sim/records/settings.h"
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

Round& add_round(Transcript& transcript, const Workload& workload) {
  return transcript.rounds.emplace_back(
      Round{transcript.rounds.size(), workload.limits.evicts_ephemeral_keys});
}

Round& draw_round(Transcript& transcript, const Workload& workload, RandomStream& random) {
  constexpr size_t kContinuedCallsMax = 70;
  for (Round& round : transcript.rounds)
    if (!round.is_busy && !is_full(round, kContinuedCallsMax) && random.chance(1, 2)) return round;
  return add_round(transcript, workload);
}

}  // namespace

Burst::Burst(Issuer& issuer, const Family* family, uint64_t arrival, RandomStream random,
             std::function<void()> on_end)
    : issuer_(issuer),
      family_(family),
      arrival_(arrival),
      random_(random),
      on_end_(std::move(on_end)),
      http_(issuer, records::family(), /*is_grpc=*/random_.chance(1, 2)),
      fibers_(*issuer.host().clock, *issuer.host().scheduler) {}

void Burst::start_calls(Transcript& transcript) {
  const WorkloadState& state = issuer_.state();
  Round& round = *rounds_.emplace_back(&draw_round(transcript, state.workload, random_));
  round.is_busy = true;
  mix_ = draw_mix(random_, family_->name());
  if (!state.workload.limits.refuses_sessions) {
    client::Options options = issuer_.client_options();
    options.endpoints = issuer_.client().known_nodes();
    if (transcript.has_user) {
      options.tls = state.authority->context();
      options.credentials = {kLimitedUser, kLimitedUser};
    }
    other_client_ = client::Client::create(issuer_.host(), std::move(options));
    if (mix_.has_keys() && random_.chance(1, 5)) watch(round);
  }
  spawn(round, [this, &transcript](Actor& first) {
    if (mix_.theme->lease_percent > 0) grant_leases(first);
    for (uint64_t left = random_.between(1, 2); left > 0 && mix_.has_keys(); --left)
      perform_random_put(first, mix_);
    for (uint64_t left = mix_.is_crowd ? 6 : random_.between(1, 3); left > 0; --left)
      spawn(first.round, [this](Actor& actor) { make_calls(actor); });
    // Scenarios draw the presets too, and their settings must stay as they have made them.
    if (family_ == records::family() && random_.chance(1, issuer_.state().workload.secure ? 2 : 8))
      spawn(
          first.round, [&transcript](Actor& actor) { change_a_setting(actor, transcript); },
          /*is_operator=*/true);
    make_calls(first);
  });
}

void Burst::make_calls(Actor& actor) {
  constexpr size_t kDrawnCallsMax = 100;
  const auto call = [&](uint64_t most) {
    for (uint64_t left = actor.random.between(2, most); left > 0; --left)
      if (!is_full(actor.round, kDrawnCallsMax)) perform_random_call(actor, mix_);
  };
  ++calling_;
  call(mix_.is_crowd ? 3 : 6);
  if (--calling_ > 0 || !mix_.has_keys()) return;
  // Some short leases and holds pass their first deadline, which a renewal may have moved.
  if (!mix_.theme->services.empty() && actor.random.chance(1, 4)) {
    actor.sleep(int64_t(actor.random.between(300, 1'100)));
    call(4);
  }
  audit(actor);
  if (is_full(actor.round, kDrawnCallsMax) || mix_.theme->ttl_percent < 40 ||
      actor.random.chance(1, 2))
    return;
  const bool under_leases = mix_.theme->lease_percent > 0;
  // A get would expire a key that its leader has overlooked.
  actor.round.is_closed = !under_leases && actor.random.chance(2, 3);
  perform_update_of_all(actor, under_leases);
  if (!actor.round.is_closed) audit(actor);
}

void Burst::start_last_audits(Transcript& transcript) {
  constexpr size_t kAuditorsMax = 4, kHealedRounds = 3;
  // A new leader finds overlooked keys again, so some keys fall due after the last fault.
  const bool has_keys =
      std::ranges::any_of(transcript.rounds, [](const Round& each) { return each.used.any(); });
  for (size_t i = 0; has_keys && i < kHealedRounds; ++i)
    add_round(transcript, issuer_.state().workload);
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
      for (size_t key = 0; key < kNames; ++key)
        if (event.key == round.name(key))
          noted.push_back({key, seen, event.what == client::Event::What::kExpire});
    }
  };
  watch_.emplace(*other_client_, round.prefix(), client::WatchOptions{.prefix = true}, note,
                 [](const Error&) {});
}

void Burst::spawn(Round& round, std::function<void(Actor&)> body, bool is_operator) {
  ++running_;
  fibers_.spawn("records", [this, &round, is_operator, number = spawned_++,
                            body = std::move(body)](Suspend s) {
    client::Client& native =
        other_client_ && number % 2 == 1 && !is_operator ? *other_client_ : issuer_.client();
    Actor actor{s,     issuer_,  family_,
                round, native,   redis_,
                http_, arrival_, random_.split("actor", number)};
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
