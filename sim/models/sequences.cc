// One sequence with blocks. Without a failure it skips no number, whatever else ends a block.
#include "kahuna/client/sequences.h"

#include "kahuna/partition/format/position.h"
#include "runtime/levels.h"
#include "sim/models/model_test.h"

namespace kahuna::sim {
namespace {

class BlocksModel {
 public:
  explicit BlocksModel(ModelTest& test) : test_(test), name_(test.name() + "-numbers") {
    test.call<bool>("create " + name_, [&](auto done) {
      client::create_sequence(test.client(), name_, {}, std::move(done));
    });
  }

  // Each kind of step has an expectation of its own, so only a repeated cause is a mismatch.
  void step(uint64_t kind) {
    const std::string key = std::string(partition::kSequencePrefix) + name_;
    take(1, "", "the first number after a write");
    take(1, "", "the number of a block");
    if (kind == 0) take(1, fmt::format("key{}", next_), "the number of a call with a key");
    if (kind == 1) take(5'000, "", "the first number of a range beyond the block");
    if (kind == 2) alter();
    if (kind == 3 && !test_.limits().has_single_replicas && test_.move_leader_of(key))
      take(1, "", "the number after a move of the leader");
    if (kind == 4 && test_.split_or_merge(key)) take(1, "", "the number after a split");
    const auto shown = test_.call<std::optional<client::SequenceInfo>>("show it", [&](auto done) {
      client::show_sequence(test_.client(), name_, std::move(done));
    });
    test_.expect_equal(shown ? shown->next : 0, next_, "the next number that a sequence shows");
  }

 private:
  void take(uint64_t count, const std::string& key, std::string_view what) {
    const auto numbers = test_.call<std::optional<client::Numbers>>(
        fmt::format("take {} with the key '{}'", count, key), [&](auto done) {
          client::next_numbers(test_.client(), name_, count, key, std::move(done));
        });
    test_.expect_equal(numbers ? numbers->first : 0, next_, what);
    next_ += static_cast<int64_t>(count);
  }

  void alter() {
    const auto change = [&](const std::string& call, const client::SequenceChange& terms) {
      return test_.attempt<bool>(call, [&](auto done) {
        client::alter_sequence(test_.client(), name_, terms, std::move(done));
      });
    };
    test_.expect(change("lower its bound", {.max = next_ + 5}).has_value(),
                 "an alteration counts from the last number that was given out");
    take(1, "", "the number after an alteration");
    (void)change("raise its bound", {.max = INT64_MAX});
  }

  ModelTest& test_;
  const std::string name_;
  int64_t next_ = 1;
};

}  // namespace

void test_sequences(ModelTest& test) {
  // The lost reply of a fault skips numbers too.
  if (!test.is_healed() || test.state().workload.may_lack(kTakenNumbersLevel)) return;
  test.assume_calm();
  BlocksModel model(test);
  constexpr uint64_t kKinds = 5;
  const uint64_t first = test.random().below(kKinds);
  for (uint64_t step = 0; step < kKinds && test.going(); ++step)
    model.step((first + step) % kKinds);
}

}  // namespace kahuna::sim
