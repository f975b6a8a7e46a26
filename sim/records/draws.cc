#include "sim/records/draws.h"

#include <bitset>

namespace kahuna::sim::records {
namespace {

const std::vector<Theme>& themes() {
  using enum Verb;
  static const std::vector<Theme> all{
      // Everything.
      {{kGet, kGet, kPut, kPut, kDelete, kExtend, kAdd, kAppend, kPush, kPop, kRename, kCopy},
       50,
       30,
       20},
      // Compare-and-swap.
      {{kGet, kPut, kPut, kPut, kAdd, kExtend}, 20, 0, 0},
      // Keys that come and go.
      {{kGet, kPut, kPut, kDelete, kDelete, kRename}, 30, 70, 0},
      // Changes of the time to live.
      {{kGet, kGet, kExtend, kExtend, kExtend, kExtend, kExtend, kCopy, kAdd}, 70, 0, 0},
      // Updates of keys that fall due.
      {{kGet, kAdd, kAdd, kAdd, kAdd, kAppend, kExtend}, 100, 100, 0},
      // Writes of all kinds to keys that fall due.
      {{kGet, kPut, kExtend, kExtend, kAdd, kRename, kCopy, kPush}, 80, 70, 0},
      // Leases.
      {{kGet, kPut, kPut, kExtend, kAdd, kAppend, kRename}, 40, 20, 80},
      // Changes of the type.
      {{kGet, kRange, kPush, kPush, kPush, kPop, kPut, kDelete, kExtend, kRename, kCopy},
       60,
       50,
       0}};
  return all;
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
  CallDraw(Actor& actor, const Mix& mix)
      : actor_(actor), round_(actor.round), random_(actor.random), mix_(mix) {}

  Call call(const Protocol& protocol) {
    Call call;
    if (!protocol.accepts) return call;
    call.steps = steps(protocol, protocol.shape == Shape::kOneStep ? 1 : random_.between(1, 4));
    if (protocol.shape == Shape::kReadsThenWrites) {
      for (const Step& step : std::vector(call.steps))
        if (step.writes() && std::ranges::count(call.steps, step.key, &Step::key) == 1 &&
            random_.chance(2, 3))
          call.steps.push_back({.key = step.key});
      std::ranges::stable_sort(call.steps, {}, &Step::writes);
    }
    if (protocol.shape != Shape::kPlan) return call;
    call.otherwise = steps(protocol, random_.below(3));
    for (uint64_t left = random_.between(1, 2); left > 0; --left) {
      const If kind =
          pick<If>(random_, {If::kAbsent, If::kExists, If::kValue, If::kRevision, If::kVersion,
                             If::kVersion, If::kNewerVersion, If::kLease});
      aim(call.guards.emplace_back(kind, pick(random_, mix_.keys)));
    }
    return call;
  }

  Step plain_put() {
    Step step = outline(Verb::kPut);
    step.condition = {};
    fill(step);
    return step;
  }

  std::vector<Step> steps(const Protocol& protocol, size_t count) {
    std::vector<Step> steps;
    std::bitset<kKeys> written;
    // Each theme has a verb that the protocol accepts.
    while (steps.size() < count) {
      Step step = outline(pick(random_, mix_.theme->verbs));
      const bool may_follow_write =
          protocol.shape == Shape::kSteps ? step.condition.kind != If::kRevision : !step.writes();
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
    const Theme& theme = *mix_.theme;
    Step step{.verb = verb, .key = pick(random_, mix_.keys), .to = pick(random_, mix_.keys)};
    if (step.to == step.key) step.to = (step.key + random_.between(1, kKeys - 1)) % kKeys;
    step.condition = {condition_for(verb), step.has_target() ? step.to : step.key};
    if (!is_any(verb, Verb::kPut, Verb::kExtend)) return step;
    if (verb == Verb::kPut && random_.chance(theme.lease_percent, 100)) step.lease = lease();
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
    const int64_t short_max = std::min(round_.latency_ms << random_.between(1, 3), kShortTtlMsMax);
    step.ttl_ms = is_short ? int64_t(random_.between(1, short_max)) : kLongTtlMs;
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
    if (!std::exchange(has_read_, true) && random_.chance(2, 3))
      perform(actor_, "native", {.steps = {{.key = condition.key}}});
    const Seen& shown = round_.shown[condition.key];
    condition.value = shown.value.value_or("none");
    condition.number = condition.kind == If::kRevision ? shown.revision.value_or(kNoSuchRevision)
                                                       : shown.version.value_or(-1);
  }

  Actor& actor_;
  Round& round_;
  RandomStream& random_;
  const Mix& mix_;
  bool has_read_ = false;
};

}  // namespace

std::span<const Protocol* const> protocols() {
  static const std::vector<const Protocol*> all = [] {
    std::vector<const Protocol*> each;
    for (const auto table : {native_protocols(), v1_protocols(), compat_protocols(),
                             script_protocols(), redis_protocols()})
      for (const Protocol& protocol : table) each.push_back(&protocol);
    return each;
  }();
  return all;
}

Mix draw_mix(RandomStream& random) {
  Mix mix{.theme = &pick(random, themes())};
  const uint64_t percent = random.chance(1, 2) ? 100 : 30;
  while (mix.protocols.empty())
    for (const Protocol* protocol : protocols())
      if (random.chance(percent, 100))
        mix.protocols.insert(mix.protocols.end(), protocol->weight, protocol);
  mix.keys = pick<std::vector<size_t>>(
      random, {{0}, {0, 1}, {0, 2}, {2, 3}, {0, 0, 0, 1, 2, 3}, {0, 1, 2, 3}});
  return mix;
}

const Call& perform(Actor& actor, std::string_view protocol, Call call) {
  const Protocol& named = protocol_named(protocol);
  call.protocol = protocol;
  call.is_snapshot = named.shape == Shape::kListing;
  if (!named.accepts) prepend_scan(call, call.is_snapshot ? kKeys : kBucketKeys);
  Call& begun = actor.begin(std::move(call));
  actor.end(begun, named.send(actor, begun));
  return begun;
}

void perform_random_call(Actor& actor, const Mix& mix) {
  const Protocol& protocol = *pick(actor.random, mix.protocols);
  perform(actor, protocol.name, CallDraw(actor, mix).call(protocol));
}

void perform_random_put(Actor& actor, const Mix& mix) {
  perform(actor, "native", {.steps = {CallDraw(actor, mix).plain_put()}});
}

void perform_update_of_all(Actor& actor, bool under_leases) {
  using enum Verb;
  static const Theme due{{kAdd, kAdd, kAdd, kAppend, kExtend}, 100, 100, 0},
      leased{{kPut}, 0, 0, 100}, updates{{kPut, kAdd, kAdd, kExtend, kExtend}, 40, 0, 0};
  const Protocol& protocol =
      protocol_named(pick<const char*>(actor.random, {"script", "redis MULTI", "redis EVAL"}));
  Call puts, update;
  for (size_t key = 0; key < kKeys; ++key) {
    const Mix before{.theme = under_leases ? &leased : &due, .keys = {key}};
    puts.steps.push_back(CallDraw(actor, before).plain_put());
    const Mix mix{.theme = under_leases ? &updates : &due, .keys = {key}};
    for (Step& step : CallDraw(actor, mix).steps(protocol, under_leases ? 2 : 1))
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
