#include "sim/records/service_models.h"

#include <fmt/core.h>

#include <algorithm>

namespace kahuna::sim::records {
namespace {

using Answer = SequenceStep::Answer;
using Wide = __int128;

// --- locks ---

// Returns whether the step takes effect.
bool change_lock(LockModel& lock, const LockStep& step, const Call& call) {
  using enum LockStep::Verb;
  const auto is_held = [](const auto& hold) { return hold.has_value(); };
  const bool is_free = std::ranges::none_of(lock.holds, is_held);
  if (step.owner == kAllOwners) {
    lock.holds = {};
    return !is_free;
  }
  std::optional<LockModel::Hold>& own = lock.holds.at(step.owner - 'a');
  const Lifetime life{step.ttl_ms, call.began_ms + step.ttl_ms};
  if (step.verb == kRelease) return std::exchange(own, {}).has_value();
  if (own && step.verb == kAcquire)  // entering again shortens nothing
    own->life = {std::max(own->life.ttl_ms, life.ttl_ms), std::max(own->life.due_ms, life.due_ms)};
  else if (own)
    own->life = life;
  else if (step.verb == kAcquire &&
           (is_free || (shares(step.owner) && !lock.holds[0] && !lock.holds[1])))
    own = {.life = life, .token = lock.next_token++};
  return own.has_value();
}

std::string_view compare_hold(LockModel& lock, const SeenHold& seen, const Call& call) {
  const auto place = static_cast<size_t>(seen.owner - 'a');
  if (place >= kOwners) return "holder";
  std::optional<LockModel::Hold>& hold = lock.holds[place];
  if (!hold) return "holder";
  if (seen.left_ms && !hold->life.may_leave(*seen.left_ms, call)) return "time to live";
  if (!seen.token) return {};
  if (hold->is_shown ? seen.token != hold->token : seen.token < hold->token) return "token";
  hold->token = *seen.token;
  hold->is_shown = true;
  lock.next_token = std::max(lock.next_token, *seen.token + 1);
  return {};
}

// --- sequences ---

bool contains(const SequenceModel& sequence, Wide number) {
  return number >= sequence.min && number <= sequence.max;
}

// SVM4.
bool may_be_next(const SequenceModel& sequence, int64_t number, bool may_skip) {
  const Wide skipped = Wide{number} - sequence.next;
  return skipped == 0 ||
         (may_skip && skipped / sequence.increment > 0 && skipped % sequence.increment == 0);
}

Answer set_terms(SequenceModel& sequence, const Terms& terms) {
  SequenceModel changed = sequence;
  changed.increment = terms.increment.value_or(sequence.increment);
  changed.min = terms.min.value_or(sequence.min);
  changed.max = terms.max.value_or(sequence.max);
  changed.cycle = terms.cycle.value_or(sequence.cycle);
  changed.gapless = terms.gapless.value_or(sequence.gapless);
  // A wider bound lets an exhausted sequence go on.
  if (terms.next ||
      (sequence.exhausted && contains(changed, Wide{sequence.next} + changed.increment))) {
    changed.next = terms.next ? *terms.next : sequence.next + changed.increment;
    changed.exhausted = false;
  }
  if (!contains(changed, changed.next)) return Answer::kUnfit;
  sequence = changed;
  return Answer::kDone;
}

Answer create(SequenceModel& sequence, const Terms& terms) {
  if (sequence.exists) return Answer::kAbsent;
  const int64_t start = terms.next.value_or(1), increment = terms.increment.value_or(1);
  sequence = {.exists = true,
              .next = start,
              .increment = increment,
              .min = increment > 0 ? start : INT64_MIN,
              .max = increment > 0 ? INT64_MAX : start};
  return set_terms(sequence, terms);
}

// None: they do not fit.
std::optional<SequenceModel::Kept> take(SequenceModel& sequence, const SequenceStep& step) {
  const Wide span = Wide{sequence.increment} * (step.count - 1);
  int64_t first = sequence.next;
  if (step.first && may_be_next(sequence, *step.first, step.may_skip)) first = *step.first;
  if (sequence.exhausted || !contains(sequence, first + span)) {
    first = sequence.increment > 0 ? sequence.min : sequence.max;
    if (!sequence.cycle || !contains(sequence, first + span)) return std::nullopt;
  }
  const auto last = static_cast<int64_t>(first + span);
  sequence.exhausted = !contains(sequence, Wide{last} + sequence.increment);
  sequence.next = sequence.exhausted ? last : last + sequence.increment;
  return {{first, last, step.count, 0, step.first.has_value() || !step.may_skip}};
}

std::string_view run_next(SequenceModel& sequence, const SequenceStep& step, const Call& call) {
  constexpr int64_t kKeptMs = 600'000;
  std::optional<SequenceModel::Kept> unkept;
  auto& kept = step.idempotency_key > 0 ? sequence.kept.at(step.idempotency_key - 1) : unkept;
  const auto is_replayed = [&](const SequenceModel::Kept& its) {
    return its.count == step.count ? step.first == its.first : step.answer == Answer::kUnfit;
  };
  if (kept && step.answer && kept->due_ms <= call.ended_ms && !is_replayed(*kept)) kept.reset();
  if (kept && kept->count != step.count) return step.answer == Answer::kDone ? "answer" : "";
  // The block of a request without an outcome has given it some later numbers.
  if (kept && !kept->is_shown && step.first && step.last) {
    if ((Wide{*step.first} - kept->first) * sequence.increment < 0) return "number";
    kept = {*step.first, *step.last, step.count, kept->due_ms, true};
  }
  if (!kept) {
    kept = take(sequence, step);
    if (kept) kept->due_ms = call.began_ms + kKeptMs;
  }
  if (step.answer && step.answer != (kept ? Answer::kDone : Answer::kUnfit)) return "answer";
  return kept && step.first && (step.first != kept->first || step.last != kept->last) ? "number"
                                                                                      : "";
}

bool shows(const SequenceModel& sequence, const SequenceStep& step) {
  const auto matches = [](const auto& seen, auto value) { return !seen || seen == value; };
  const Terms& terms = step.terms;
  return (!terms.next || may_be_next(sequence, *terms.next, step.may_skip)) &&
         matches(terms.increment, sequence.increment) && matches(terms.min, sequence.min) &&
         matches(terms.max, sequence.max) && matches(terms.cycle, sequence.cycle) &&
         matches(terms.gapless, sequence.gapless) && matches(terms.exhausted, sequence.exhausted);
}

}  // namespace

std::string_view LockModel::run(const LockStep& step, const Call& call) {
  if (step.may_be_last && step.is_done == false) return {};
  if (step.writes() && step.is_done == !change_lock(*this, step, call)) return "answer";
  const auto held = static_cast<size_t>(
      std::ranges::count_if(holds, [](const auto& hold) { return hold.has_value(); }));
  if (!step.writes() && step.holds.size() != (step.shows_one ? std::min<size_t>(held, 1) : held))
    return "holders";
  for (const SeenHold& seen : step.holds)
    if (const std::string_view part = compare_hold(*this, seen, call); !part.empty()) return part;
  return {};
}

bool LockModel::is_held_with(int64_t token) const {
  return std::ranges::any_of(
      holds, [&](const auto& hold) { return hold && hold->is_shown && hold->token == token; });
}

std::string_view LeaseModel::run(const LeaseStep& step, const Call& call, bool has_keys) {
  using enum LeaseStep::Verb;
  if (step.is_done == false || step.verb == kReportEnd) {
    if (!end_by(call.ended_ms)) return "end of the lease";
    phase = Phase::kEnded;
    return has_keys ? "end of a lease that still has keys" : "";
  }
  if (phase != Phase::kLive) return "life of the lease";
  if (step.verb == kRevoke) phase = Phase::kEnding;
  if (step.verb == kRenew) {
    if (step.ttl_ms > 0) life.ttl_ms = step.ttl_ms;
    life.due_ms = call.began_ms + life.ttl_ms;
  }
  const bool is_right = step.granted_ms.value_or(life.ttl_ms) == life.ttl_ms &&
                        (!step.left_ms || life.may_leave(*step.left_ms, call));
  return is_right ? "" : "time to live";
}

bool LeaseModel::end_by(int64_t now_ms) {
  if (phase == Phase::kLive && life.may_be_over(now_ms)) phase = Phase::kEnding;
  return phase != Phase::kLive;
}

std::string_view SequenceModel::run(const SequenceStep& step, const Call& call) {
  using enum SequenceStep::Verb;
  Answer answer = exists ? Answer::kDone : Answer::kAbsent;
  if (exists && step.verb == kNext) return run_next(*this, step, call);
  if (exists && step.verb == kShow && !shows(*this, step)) return "settings";
  if (exists && step.verb == kAlter) answer = set_terms(*this, step.terms);
  if (step.verb == kCreate) answer = create(*this, step.terms);
  if (step.verb == kDelete) *this = {};
  return step.answer.value_or(answer) == answer ? "" : "answer";
}

std::string describe(const LockModel& lock) {
  std::string text;
  for (char owner = 'a'; const auto& hold : lock.holds) {
    if (hold)
      text += fmt::format(" {} with token {}{} until {}ms;", owner, hold->is_shown ? "" : "from ",
                          hold->token, hold->life.due_ms);
    ++owner;
  }
  return fmt::format("{} next token from {}", text.empty() ? " free;" : text, lock.next_token);
}

std::string describe(const LeaseModel& lease) {
  constexpr std::array kPhases{"live", "ending", "ended"};
  return fmt::format(" {}, due at {}ms", kPhases.at(size_t(lease.phase)), lease.life.due_ms);
}

std::string describe(const SequenceModel& sequence) {
  if (!sequence.exists) return " absent";
  return fmt::format(" next={} increment={} in [{}, {}] cycle={} gapless={} exhausted={}",
                     sequence.next, sequence.increment, sequence.min, sequence.max, sequence.cycle,
                     sequence.gapless, sequence.exhausted);
}

}  // namespace kahuna::sim::records
