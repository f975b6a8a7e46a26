// One sequence: increments, bounds, cycles, reservations, idempotency keys, changes and deletion.
#include "kahuna/client/sequences.h"

#include <algorithm>
#include <array>
#include <limits>
#include <map>

#include "kahuna/partition/format/position.h"
#include "sim/models/model_test.h"

namespace kahuna::sim {
namespace {

using WideNumber = __int128;
constexpr int64_t kLeastNumber = std::numeric_limits<int64_t>::min();
constexpr int64_t kGreatestNumber = std::numeric_limits<int64_t>::max();
constexpr int64_t kBoundedSpan = 40;

class SequenceModel {
 public:
  explicit SequenceModel(ModelTest& test)
      : test_(test),
        name_(test.name() + "-seq"),
        kind_(test.random().chance(1, 4)   ? Kind::kBlocks
              : test.random().chance(1, 6) ? Kind::kGapless
                                           : Kind::kBounded),
        base_(std::array<int64_t, 4>{0, -20, kLeastNumber, kGreatestNumber - kBoundedSpan}.at(
            kind_ == Kind::kBounded ? test.random().below(4) : 1)) {}

  void step() {
    const uint64_t dice = state_ ? test_.random().below(20) : 11 + test_.random().below(18);
    if (dice < 2 && kind_ == Kind::kBlocks)
      take_at_once();
    else if (dice < 12)
      take();
    else if (dice < 15)
      alter();
    else if (dice < 17)
      show();
    else if (dice < 18)
      remove();
    else if (dice < 19)
      test_.random().chance(1, 2) ? list() : split_or_merge();
    else
      create();
  }

 private:
  // Only kBlocks may leave numbers out.
  enum class Kind : uint8_t { kBounded, kBlocks, kGapless };
  struct State {
    int64_t increment = 1, min = 0, max = 0;
    bool cycle = false, gapless = false;
    int64_t next = 0;  // the last number that was given out, if it is exhausted
    bool exhausted = false;
    bool has_block = false;
    std::map<std::string, client::Numbers> by_idempotency_key;

    bool contains(WideNumber number) const { return number >= min && number <= max; }
  };

  int64_t draw_between(int64_t low, int64_t high) {
    return low + static_cast<int64_t>(test_.random().below(static_cast<uint64_t>(high - low) + 1));
  }
  int64_t draw_increment(bool rises) { return draw_between(1, 4) * (rises ? 1 : -1); }
  int64_t draw_min() { return base_ + draw_between(0, 12); }
  int64_t draw_max() { return base_ + draw_between(20, kBoundedSpan); }

  void create() {
    RandomStream& random = test_.random();
    client::SequenceOptions options{.start = base_ + draw_between(12, 20),
                                    .increment = draw_increment(random.chance(1, 2)),
                                    .gapless = kind_ == Kind::kGapless};
    const bool rises = options.increment > 0;
    if (kind_ == Kind::kBounded) {
      if (!rises || random.chance(2, 3)) options.min = draw_min();
      if (rises || random.chance(2, 3)) options.max = draw_max();
      options.cycle = random.chance(1, 2);
      options.gapless = random.chance(1, 3);
    }
    const State state{.increment = options.increment,
                      .min = options.min.value_or(rises ? options.start : kLeastNumber),
                      .max = options.max.value_or(rises ? kGreatestNumber : options.start),
                      .cycle = options.cycle,
                      .gapless = options.gapless,
                      .next = options.start};
    const bool created = test_.call<bool>("create " + settings_text(state), [&](auto done) {
      client::create_sequence(test_.client(), name_, options, std::move(done));
    });
    test_.expect_equal(created, !state_, "whether a sequence is created");
    if (!state_) state_ = state;
  }

  static std::string settings_text(const State& state) {
    return fmt::format("next={} increment={} in [{}, {}] cycle={} gapless={} exhausted={}",
                       state.next, state.increment, state.min, state.max, state.cycle,
                       state.gapless, state.exhausted);
  }

  // The first of `count` numbers in a row; none: they do not fit.
  static std::optional<int64_t> first_of(const State& state, uint64_t count) {
    const WideNumber span = WideNumber{state.increment} * (count - 1);
    if (!state.exhausted && state.contains(state.next + span)) return state.next;
    const int64_t restart = state.increment > 0 ? state.min : state.max;
    return state.cycle && state.contains(restart + span) ? std::optional(restart) : std::nullopt;
  }

  void take() {
    RandomStream& random = test_.random();
    uint64_t count = random.chance(1, 2) ? 1 : random.between(2, 8);
    if (kind_ == Kind::kBlocks && random.chance(1, 3)) count = random.between(300, 1500);
    const std::string key = random.chance(1, 3) ? fmt::format("key{}", random.below(2)) : "";
    std::optional<client::Numbers> earlier;
    if (state_ && state_->by_idempotency_key.contains(key))
      earlier = state_->by_idempotency_key[key];
    if (earlier && random.chance(3, 4)) count = earlier->count;
    const auto reply = test_.attempt<std::optional<client::Numbers>>(
        fmt::format("next count={} idempotency-key={}", count, key), [&](auto done) {
          client::next_numbers(test_.client(), name_, count, key, std::move(done));
        });
    if (!state_) return test_.expect(reply && !*reply, "a missing sequence gives no number");
    std::optional<int64_t> first = first_of(*state_, count);
    if (earlier) first = count == earlier->count ? std::optional(earlier->first) : std::nullopt;
    test_.expect_equal(reply && *reply, first.has_value(), "whether a sequence gives numbers");
    if (!first || !reply || !*reply) return;
    const client::Numbers& numbers = **reply;
    test_.expect_equal(numbers.count, count, "the count of numbers");
    if (earlier)
      return test_.expect(numbers.first == earlier->first && numbers.last == earlier->last,
                          "an idempotency key gets the same numbers");
    expect_next(numbers.first, *first);
    test_.expect(numbers.last == numbers.first + WideNumber{state_->increment} * (count - 1),
                 "numbers come in steps of the increment");
    state_->exhausted = !state_->contains(WideNumber{numbers.last} + state_->increment);
    state_->next = state_->exhausted ? numbers.last : numbers.last + state_->increment;
    state_->has_block = true;
    if (!key.empty()) state_->by_idempotency_key[key] = numbers;
  }

  // The requests wait for a block that is too small for all of them.
  void take_at_once() {
    constexpr size_t kRequests = 5;
    if (!test_.going()) return;
    const uint64_t count = test_.random().between(400, 3000);
    test_.log(fmt::format("next count={}, {} times at once", count, kRequests));
    const auto replies = std::make_shared<std::vector<client::Numbers>>();
    for (size_t i = 0; i < kRequests; ++i)
      client::next_numbers(test_.client(), name_, count, "", [replies](const auto& reply) {
        if (reply) replies->push_back(reply->value_or(client::Numbers()));
      });
    if (!test_.wait_for([&] { return replies->size() == kRequests; }, Duration::seconds(10)))
      return test_.abandon();
    const int64_t increment = state_->increment;
    std::ranges::sort(*replies, {}, [&](const auto& each) { return each.first * increment; });
    state_->has_block = true;
    for (const client::Numbers& numbers : *replies) {
      expect_next(numbers.first, state_->next);
      state_->next = numbers.first + (increment * static_cast<int64_t>(count));
      test_.expect_equal(numbers.last + increment, state_->next, "the end of a reservation");
    }
  }

  void expect_next(int64_t actual, int64_t expected) {
    if (kind_ != Kind::kBlocks || !state_)
      return test_.expect_equal(actual, expected, "the next number");
    const WideNumber skipped = WideNumber{actual} - expected;
    test_.expect(skipped / state_->increment >= 0 && skipped % state_->increment == 0,
                 "the next number is a later step", fmt::format("{} for {}", actual, expected));
    test_.expect_when_calm(state_->has_block || skipped == 0, "a sequence begins where it was set");
  }

  void alter() {
    RandomStream& random = test_.random();
    client::SequenceChange change;
    State state = state_.value_or(State());
    // A node's block hides the next number, so such a sequence gets a new one with each change.
    if (kind_ == Kind::kBlocks || random.chance(1, 3)) change.next = base_ + draw_between(10, 22);
    if (random.chance(1, 2)) change.increment = draw_increment(state.increment > 0);
    if (kind_ == Kind::kBounded) {
      if (random.chance(1, 3)) change.min = draw_min();
      if (random.chance(1, 2)) change.max = draw_max();
      if (random.chance(1, 3)) change.cycle = !state.cycle;
      if (random.chance(1, 4)) change.gapless = !state.gapless;
    }
    state.increment = change.increment.value_or(state.increment);
    state.min = change.min.value_or(state.min);
    state.max = change.max.value_or(state.max);
    state.cycle = change.cycle.value_or(state.cycle);
    state.gapless = change.gapless.value_or(state.gapless);
    if (change.next ||
        (state.exhausted && state.contains(WideNumber{state.next} + state.increment))) {
      state.next = change.next ? *change.next : state.next + state.increment;
      state.exhausted = state.has_block = false;
    }
    const auto reply = test_.attempt<bool>("alter to " + settings_text(state), [&](auto done) {
      client::alter_sequence(test_.client(), name_, change, std::move(done));
    });
    if (!state_) return test_.expect(reply && !*reply, "a missing sequence is not altered");
    const bool is_valid = state.contains(state.next);
    test_.expect_equal(reply && *reply, is_valid, "whether a sequence is altered");
    if (is_valid) state_ = state;
  }

  void show() {
    const auto info = test_.call<std::optional<client::SequenceInfo>>(
        "show", [&](auto done) { client::show_sequence(test_.client(), name_, std::move(done)); });
    test_.expect_equal(info.has_value(), state_.has_value(), "whether a sequence exists");
    if (!info || !state_) return;
    expect_next(info->next, state_->next);
    test_.expect_equal(settings_text({info->increment, info->min, info->max, info->cycle,
                                      info->gapless, state_->next, info->exhausted}),
                       settings_text(*state_), "the settings of a sequence");
  }

  void remove() {
    const bool removed = test_.call<bool>("delete", [&](auto done) {
      client::delete_sequence(test_.client(), name_, std::move(done));
    });
    test_.expect_equal(removed, state_.has_value(), "whether a sequence is deleted");
    state_.reset();
  }

  void list() {
    const auto listed = test_.call<client::SequenceNames>("list sequences", [&](auto done) {
      client::list_sequences(test_.client(), name_, "", std::move(done));
    });
    test_.expect(listed.names == std::vector<std::string>(state_ ? 1 : 0, name_),
                 "a listing shows each sequence once");
  }

  void split_or_merge() { test_.split_or_merge(std::string(partition::kSequencePrefix) + name_); }

  ModelTest& test_;
  const std::string name_;
  const Kind kind_;
  const int64_t base_;  // all bounds and starts lie in [base_, base_ + kBoundedSpan]
  std::optional<State> state_;
};

}  // namespace

void test_sequences(ModelTest& test) {
  SequenceModel model(test);
  for (int step = 0; step < 40 && test.going(); ++step) model.step();
}

}  // namespace kahuna::sim
