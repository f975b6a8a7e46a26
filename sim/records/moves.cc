#include "sim/records/moves.h"

#include <algorithm>

#include "kahuna/partition/format/position.h"

namespace kahuna::sim::records {
namespace {

std::vector<RoundLoss> losses_in(const Round& round, std::span<const Loss> losses) {
  std::vector<RoundLoss> found;
  for (const Loss& loss : losses) {
    RoundLoss its{loss.event};
    const auto covers = [&](const std::string& key) {
      return loss.range.contains(partition::position_of(key));
    };
    for (size_t key = kNames; key < kKeys; ++key) its.lost[key] = covers(round.name(key));
    its.lost[kEphemeralLock] = covers(std::string(partition::kLockPrefix) + round.service_name());
    if (its.lost.any()) found.push_back(its);
  }
  return found;
}

bool meets(const Call& call, const RoundLoss& loss) {
  return call.began <= loss.event && loss.event < call.ended && (parts_of(call) & loss.lost).any();
}

// The call's ephemeral part without its reply, which can take effect until `end`.
Call attempt_of(Call call, uint64_t end) {
  for (std::vector<Step>* steps : {&call.steps, &call.otherwise}) {
    std::erase_if(*steps, [](const Step& step) { return !is_ephemeral(step.key); });
    for (Step& step : *steps) {
      step.before = {};
      step.is_done = std::nullopt;
      step.result = std::nullopt;
      step.revision = step.version = std::nullopt;
    }
  }
  if (auto* lock = call.service ? std::get_if<LockStep>(&*call.service) : nullptr) {
    lock->is_done.reset();
    lock->holds.clear();
  }
  std::erase_if(call.guards, [](const Condition& guard) { return !is_ephemeral(guard.key); });
  call.guards_held.reset();
  call.protocol += " (attempt)";
  call.outcome = Call::Outcome::kUnknown;
  call.ended = end;
  call.follows.reset();
  return call;
}

// MOV1.
void add_required(Call call, std::vector<Call>& moves) {
  if (call.is_snapshot) {
    const std::optional<ServiceStep> service = std::exchange(call.service, {});
    for (const Step& step : std::exchange(call.steps, {})) moves.emplace_back(call).steps = {step};
    if (!service) return;
    call.service = service;
  }
  moves.push_back(call);
  auto* lease = call.service ? std::get_if<LeaseStep>(&*call.service) : nullptr;
  if (!lease || lease->verb != LeaseStep::Verb::kRevoke || lease->is_done != true) return;
  lease->verb = LeaseStep::Verb::kReportEnd;
  call.follows = call.operation;
  moves.push_back(std::move(call));
}

}  // namespace

Parts parts_of(const Call& call) {
  constexpr Parts kDurableKeys((1U << kNames) - 1);
  Parts parts;
  if (call.service && std::holds_alternative<LeaseStep>(*call.service)) return kDurableKeys;
  if (call.service && std::holds_alternative<SequenceStep>(*call.service)) parts.set(kSequence);
  if (call.service && parts.none()) parts.set(call.is_ephemeral ? kEphemeralLock : kLock);
  for (const Condition& guard : call.guards) parts.set(guard.kind == If::kHeld ? kLock : guard.key);
  for (const auto* steps : {&call.steps, &call.otherwise})
    for (const Step& step : *steps) {
      parts.set(step.key);
      if (step.has_target()) parts.set(step.to);
    }
  return parts;
}

Moves moves_of(const Round& round, std::span<const Loss> losses) {
  constexpr size_t kAttemptsMax = 2;  // of a call; each doubles the search
  Moves moves{.losses = losses_in(round, losses)};
  std::vector<Call> optional;
  for (Call call : round.calls) {
    size_t attempts = 0;
    for (const RoundLoss& loss : moves.losses)
      if (meets(call, loss) && attempts++ < kAttemptsMax && call.writes())
        optional.push_back(attempt_of(call, loss.event + 1));
    if (call.outcome == Call::Outcome::kRefused) continue;
    if (attempts > 0 && !call.is_ephemeral) {
      if (call.writes()) optional.push_back(attempt_of(call, call.ended));
      std::erase_if(call.steps, [](const Step& step) { return is_ephemeral(step.key); });
    }
    if (call.outcome == Call::Outcome::kDone)
      add_required(std::move(call), moves.calls);
    else if (call.writes())
      optional.push_back(std::move(call));
  }
  std::ranges::stable_sort(moves.calls, {}, &Call::ended);
  moves.required = moves.calls.size();
  std::ranges::move(optional, std::back_inserter(moves.calls));
  return moves;
}

}  // namespace kahuna::sim::records
