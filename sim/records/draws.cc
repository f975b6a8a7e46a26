#include "sim/records/draws.h"

#include <bitset>

#include "sim/records/service_draws.h"

namespace kahuna::sim::records {
namespace {

const std::vector<Theme>& themes() {
  using enum Verb;
  constexpr Shape kOfLock = Shape::kLock, kOfLease = Shape::kLease, kOfSequence = Shape::kSequence;
  const auto times = [](size_t count, Shape shape) { return std::vector(count, shape); };
  static const std::vector<Theme> all{
      // Everything.
      {"",
       {kGet, kGet, kPut, kPut, kDelete, kExtend, kAdd, kAppend, kPush, kPop, kRename, kCopy},
       50,
       30,
       20,
       {kOfLock, kOfLock, kOfLease, kOfSequence}},
      // Compare-and-swap.
      {"ephemerals", {kGet, kPut, kPut, kPut, kAdd, kExtend}, 20},
      // Keys that come and go.
      {"ephemerals", {kGet, kPut, kPut, kDelete, kDelete, kRename}, 30, 70},
      // Writes under locks.
      {"ephemerals", {kGet, kPut, kPut, kAdd}, 0, 0, 0, times(6, kOfLock)},
      // Changes of the time to live.
      {"expiry", {kGet, kGet, kExtend, kExtend, kExtend, kExtend, kExtend, kCopy, kAdd}, 70},
      // Updates of keys that fall due.
      {"expiry", {kGet, kAdd, kAdd, kAdd, kAdd, kAppend, kExtend}, 100, 100},
      // Writes of all kinds to keys that fall due.
      {"expiry", {kGet, kPut, kExtend, kExtend, kAdd, kRename, kCopy}, 80, 70},
      // Keys that move between leases, and leases that end meanwhile.
      {"leases", {kGet, kPut, kPut, kExtend, kAdd, kAppend, kRename}, 40, 20, 80, {kOfLease}},
      {"leases", {kGet, kPut, kPut}, 0, 0, 80, times(4, kOfLease)},
      {"sequences", {kGet}, 0, 0, 0, times(10, kOfSequence)},
      // Changes of the type.
      {"",
       {kGet, kRange, kPush, kPush, kPush, kPop, kPut, kDelete, kExtend, kRename, kCopy},
       60,
       50}};
  return all;
}

// Plans share a commit only if they span partitions, and follow no read.
const Theme& blind_writes() {
  static const Theme theme{"", {Verb::kPut, Verb::kPut, Verb::kPut, Verb::kDelete}, 20};
  return theme;
}

template <class T>
const T& pick(RandomStream& random, const std::vector<T>& choices) {
  return choices[random.below(choices.size())];
}

const Protocol& protocol_named(std::string_view name) {
  const auto found = std::ranges::find(protocols(), name, &Protocol::name);
  CHECK(found != protocols().end());
  return **found;
}

class CallDraw {
 public:
  // All keys of the call are those that the protocol can reach together with a first one.
  CallDraw(Actor& actor, const Mix& mix, const Protocol& protocol)
      : actor_(actor),
        round_(actor.round),
        random_(actor.random),
        theme_(*mix.theme),
        is_crowd_(mix.is_crowd),
        protocol_(protocol),
        keys_(mix.keys) {
    const size_t first = pick(random_, keys_);
    is_ephemeral_ = protocol.reach == Reach::kOneStore && is_ephemeral(first);
    if (is_ephemeral_)
      std::erase_if(keys_, [&](size_t key) {
        return !is_ephemeral(key) || round_.bucket(key) != round_.bucket(first);
      });
    else if (protocol.reach != Reach::kAll)
      for (size_t& key : keys_) key %= kNames;
  }

  Call call() {
    const Protocol& protocol = protocol_;
    Call call{.is_ephemeral = is_ephemeral_};
    if (!protocol.accepts) return call;
    if (protocol.has_fences && !is_ephemeral_ && round_.token && random_.chance(1, 2))
      call.guards.push_back({.kind = If::kHeld, .number = *round_.token});
    call.steps = steps(protocol.shape == Shape::kOneStep ? 1 : random_.between(1, 4));
    if (protocol.shape == Shape::kReadsThenWrites) {
      for (const Step& step : std::vector(call.steps))
        if (step.writes() && std::ranges::count(call.steps, step.key, &Step::key) == 1 &&
            random_.chance(2, 3))
          call.steps.push_back({.key = step.key});
      std::ranges::stable_sort(call.steps, {}, &Step::writes);
    }
    if (protocol.shape != Shape::kPlan || &theme_ == &blind_writes() || random_.chance(1, 4))
      return call;
    call.otherwise = steps(random_.below(3));
    for (uint64_t left = random_.between(1, 2); left > 0; --left) {
      const If kind =
          pick<If>(random_, {If::kAbsent, If::kExists, If::kValue, If::kRevision, If::kVersion,
                             If::kVersion, If::kNewerVersion, If::kLease});
      aim(call.guards.emplace_back(kind, pick(random_, keys_)));
    }
    return call;
  }

  Call plain_put() {
    Step step = outline(Verb::kPut);
    step.condition = {};
    fill(step);
    return {.steps = {step}, .is_ephemeral = is_ephemeral_};
  }

  std::vector<Step> steps(size_t count) {
    const Protocol& protocol = protocol_;
    // Each step of a pipeline has its own place in the order, and a crowd has too many such orders.
    if (is_crowd_ && protocol.name == std::string_view("redis pipeline"))
      count = std::min<size_t>(count, 2);
    std::vector<Step> steps;
    std::bitset<kKeys> written;
    // Each theme has a verb that the protocol accepts.
    while (steps.size() < count) {
      Step step = outline(pick(random_, theme_.verbs));
      const bool may_follow_write =
          protocol.shape == Shape::kSteps
              ? step.condition.kind != If::kRevision
              : !step.writes() || (step.keeps_ttl && protocol.shape == Shape::kReadsThenWrites);
      if (!protocol.accepts(step)) continue;
      if (written[step.key] && !may_follow_write) {
        --count;
        continue;
      }
      if (step.writes()) written.set(step.key);
      fill(steps.emplace_back(std::move(step)));
    }
    return steps;
  }

 private:
  // Draws the parts of a step that decide which protocols accept it.
  Step outline(Verb verb) {
    const Theme& theme = theme_;
    Step step{.verb = verb, .key = pick(random_, keys_), .to = pick(random_, keys_)};
    if (step.to == step.key) step.to = (step.key + random_.between(1, kNames - 1)) % kNames;
    step.condition = {condition_for(verb), step.has_target() ? step.to : step.key};
    if (!is_any(verb, Verb::kPut, Verb::kExtend)) return step;
    if (verb == Verb::kPut && !is_ephemeral(step.key) && random_.chance(theme.lease_percent, 100))
      step.lease = lease();
    if (step.lease != 0) return step;
    if (!random_.chance(theme.ttl_percent, 100)) {
      const bool may_lose_lease = actor_.issuer.state().workload.may_lack(kKeptLeaseLevel) &&
                                  std::ranges::any_of(round_.leases, &Lease::id);
      step.keeps_ttl = verb == Verb::kPut && random_.chance(1, 2) && !may_lose_lease;
      return step;
    }
    // The model does not know the rest of a short time, so it could not compare two of them.
    const bool is_short = random_.chance(theme.short_ttl_percent, 100) &&
                          !is_any(step.condition.kind, If::kTtlBelow, If::kTtlAbove);
    step.ttl_ms = is_short ? actor_.short_ttl_ms() : kLongTtlMs;
    return step;
  }

  If condition_for(Verb verb) {
    using enum If;
    if (random_.chance(2, 5)) return kAlways;
    switch (verb) {
      case Verb::kPut: return pick<If>(random_, {kAlways, kAbsent, kExists, kValue, kRevision});
      case Verb::kDelete: return pick<If>(random_, {kAlways, kValue, kRevision});
      case Verb::kExtend: return pick<If>(random_, {kNoTtl, kHasTtl, kTtlBelow, kTtlAbove});
      case Verb::kRename:
      case Verb::kCopy: return pick<If>(random_, {kAlways, kAbsent});
      default: return kAlways;
    }
  }

  size_t lease() {
    const size_t number = random_.between(1, kLeases);
    return round_.leases[number].id != 0 ? number : 0;
  }

  // TRS2.
  void fill(Step& step) {
    // The longest time fits the 32 bits of the compat routes. Two long elements make a tree.
    constexpr int64_t kLongTtls = 97, kStride = 37, kValueGap = 10'000, kLongElementBytes = 400;
    const int64_t serial = ++round_.values;
    if (step.verb == Verb::kPut) step.value = std::to_string(serial * kValueGap);
    if (step.verb == Verb::kAdd) step.number = serial;
    if (is_any(step.verb, Verb::kAppend, Verb::kPush)) step.value = std::to_string(serial);
    if (step.verb == Verb::kPush && random_.chance(2, 3))
      step.value = redis::long_word(step.value, kLongElementBytes);
    if (step.ttl_ms == kLongTtlMs) {
      CHECK_LT(round_.long_ttls, kLongTtls);
      step.ttl_ms *= 1 + (++round_.long_ttls * kStride % kLongTtls);
    }
    step.condition.number = step.ttl_ms;
    aim(step.condition);
  }

  // TRS3. Without a read, the condition gets a number that no key has.
  void aim(Condition& condition) {
    constexpr int64_t kNoSuchRevision = 1'000'000;
    if (condition.kind == If::kLease) condition.number = int64_t(lease());
    if (!is_any(condition.kind, If::kValue, If::kRevision, If::kVersion, If::kNewerVersion)) return;
    if (!std::exchange(has_read_, true) && random_.chance(2, 3)) perform_get(actor_, condition.key);
    const Seen& shown = round_.shown[condition.key];
    condition.value = shown.value.value_or("none");
    condition.number = condition.kind == If::kRevision ? shown.revision.value_or(kNoSuchRevision)
                                                       : shown.version.value_or(-1);
  }

  Actor& actor_;
  Round& round_;
  RandomStream& random_;
  const Theme& theme_;
  const bool is_crowd_;
  const Protocol& protocol_;
  std::vector<size_t> keys_;
  bool is_ephemeral_ = false, has_read_ = false;
};

// The native protocol of each shape serves all its steps.
template <class Kind>
Kind perform_service(Actor& actor, const Mix& mix, Shape shape, Kind step,
                     bool is_ephemeral = false) {
  Call call{.service = std::move(step), .is_ephemeral = is_ephemeral};
  std::vector<const Protocol*> fitting = mix.protocols;
  std::erase_if(fitting, [&](const Protocol* each) {
    return each->shape != shape || (each->serves && !each->serves(*call.service));
  });
  if (fitting.empty()) fitting = {*std::ranges::find(protocols(), shape, &Protocol::shape)};
  return std::get<Kind>(
      *perform(actor, pick(actor.random, fitting)->name, std::move(call)).service);
}

void perform_lock_call(Actor& actor, const Mix& mix) {
  const bool is_in_memory = is_ephemeral(pick(actor.random, mix.keys));
  const auto send = [&](const LockStep& step) {
    return perform_service(actor, mix, Shape::kLock, step, is_in_memory);
  };
  actor.round.used_locks.set(is_in_memory ? 1 : 0);
  const LockStep sent = send(draw_lock_step(actor, mix));
  if (!is_in_memory && sent.is_done == true && !sent.holds.empty())
    actor.round.token = sent.holds[0].token;
  if (!sent.hangs_up) return;
  // The waiter that has gone must not get the lock now.
  send({.verb = LockStep::Verb::kRelease, .owner = kAllOwners});
  send({.verb = LockStep::Verb::kShow});
}

void perform_lease_call(Actor& actor, const Mix& mix) {
  if (actor.round.leases[1].id == 0) return;
  const auto step = perform_service(actor, mix, Shape::kLease, draw_lease_step(actor));
  if (step.verb == LeaseStep::Verb::kRevoke && step.is_done)
    actor.round.leases[step.lease].must_end = true;
}

void perform_sequence_call(Actor& actor, const Mix& mix) {
  const auto step = perform_service(actor, mix, Shape::kSequence, draw_sequence_step(actor));
  if (step.answer)
    actor.round.has_sequence =
        step.verb == SequenceStep::Verb::kCreate ||
        (step.verb != SequenceStep::Verb::kDelete && step.answer != SequenceStep::Answer::kAbsent);
}

}  // namespace

std::span<const Protocol* const> protocols() {
  static const std::vector<const Protocol*> all = [] {
    std::vector<const Protocol*> each;
    for (const auto table :
         {native_protocols(), v1_protocols(), compat_protocols(), script_protocols(),
          redis_protocols(), lock_protocols(), lease_protocols(), sequence_protocols()})
      for (const Protocol& protocol : table) each.push_back(&protocol);
    return each;
  }();
  return all;
}

Mix draw_mix(RandomStream& random, std::string_view workload) {
  Mix mix{.waits = random.chance(1, 2), .is_crowd = random.chance(1, 6)};
  while (!mix.theme || (workload != "records" && mix.theme->preset != workload))
    mix.theme = &pick(random, themes());
  const uint64_t percent = random.chance(1, 2) ? 100 : 30;
  while (std::ranges::none_of(mix.protocols, &Protocol::is_of_keys))
    for (const Protocol* protocol : protocols())
      if (random.chance(percent, 100))
        mix.protocols.insert(mix.protocols.end(), protocol->weight, protocol);
  mix.keys = pick<std::vector<size_t>>(
      random, {{0}, {0, 1}, {0, 2}, {2, 3}, {0, 0, 0, 1, 2, 3}, {0, 1, 2, 3}});
  if (mix.is_crowd) {
    const Protocol* only = pick(random, mix.protocols);
    std::erase_if(mix.protocols,
                  [&](const Protocol* each) { return only->is_of_keys() && each != only; });
    // Two buckets may lie in two partitions.
    mix.keys = pick<std::vector<size_t>>(random, {{mix.keys[0]}, {0, 2}});
  }
  if (mix.is_crowd && workload == "records" && random.chance(1, 3)) {
    mix.theme = &blind_writes();
    mix.protocols = {&protocol_named("native plan"), &protocol_named("v1 plan")};
    mix.keys = {0, 2};
  }
  // The keys are all durable, all ephemeral, or of both kinds. The other presets stay durable, since
  // scenarios draw them, and a partition with ephemeral keys does not merge.
  const uint64_t stores = workload == "records"      ? random.between(0, 6)
                          : workload == "ephemerals" ? random.between(4, 6)
                                                     : 0;
  for (size_t i = 0, count = stores >= 4 ? mix.keys.size() : 0; i < count; ++i)
    (stores == 6 ? mix.keys[i] : mix.keys.emplace_back(size_t{mix.keys[i]})) += kNames;
  return mix;
}

const Call& perform(Actor& actor, std::string_view protocol, Call call) {
  const Protocol& named = protocol_named(protocol);
  call.protocol = protocol;
  call.way = named.name;
  call.is_snapshot = named.shape == Shape::kListing;
  if (!named.accepts && !call.service) prepend_scan(call, call.is_snapshot ? kNames : kBucketKeys);
  Call& begun = actor.begin(std::move(call));
  actor.is_ephemeral = begun.is_ephemeral;
  const Result<> outcome = named.send(actor, begun);
  actor.is_ephemeral = false;
  actor.end(begun, outcome);
  return begun;
}

const Call& perform_get(Actor& actor, size_t key) {
  return perform(actor, "native", {.steps = {{.key = key}}, .is_ephemeral = is_ephemeral(key)});
}

void perform_random_call(Actor& actor, const Mix& mix) {
  if (const size_t dice = actor.random.below(10); dice < mix.theme->services.size()) {
    const Shape shape = mix.theme->services[dice];
    return shape == Shape::kLock    ? perform_lock_call(actor, mix)
           : shape == Shape::kLease ? perform_lease_call(actor, mix)
                                    : perform_sequence_call(actor, mix);
  }
  const Protocol* protocol = pick(actor.random, mix.protocols);
  while (!protocol->is_of_keys()) protocol = pick(actor.random, mix.protocols);
  perform(actor, protocol->name, CallDraw(actor, mix, *protocol).call());
}

void perform_random_put(Actor& actor, const Mix& mix) {
  perform(actor, "native", CallDraw(actor, mix, protocol_named("native")).plain_put());
}

void perform_update_of_all(Actor& actor, bool under_leases) {
  using enum Verb;
  static const Theme due{"", {kAdd, kAdd, kAdd, kAppend, kExtend}, 100, 100},
      leased{"", {kPut}, 0, 0, 100}, updates{"", {kPut, kAdd, kAdd, kExtend, kExtend}, 40};
  const Protocol& protocol =
      protocol_named(pick<const char*>(actor.random, {"script", "redis MULTI", "redis EVAL"}));
  Call puts, update;
  for (size_t key = 0; key < kNames; ++key) {
    const Mix before{.theme = under_leases ? &leased : &due, .keys = {key}};
    puts.steps.push_back(CallDraw(actor, before, protocol).plain_put().steps[0]);
    const Mix mix{.theme = under_leases ? &updates : &due, .keys = {key}};
    for (Step& step : CallDraw(actor, mix, protocol).steps(under_leases ? 2 : 1))
      update.steps.push_back(std::move(step));
  }
  if (!under_leases) {
    if (perform(actor, "native plan", puts).outcome != Call::Outcome::kDone) return;
  } else {
    for (const Step& put : puts.steps)
      if (perform(actor, "native", {.steps = {put}}).outcome == Call::Outcome::kUnknown) return;
  }
  perform(actor, protocol.name, std::move(update));
}

}  // namespace kahuna::sim::records
