// Scripts add to a persistent counter and to ephemeral ones, several at once and through faults. A
// script that fails does not end the test. Each result must show that every commit has written all
// its keys: an ephemeral counter keeps its distance from the persistent one until its store is lost.
#include <algorithm>
#include <map>
#include <set>

#include "runtime/probe.h"
#include "runtime/sync.h"
#include "sim/models/model_test.h"

namespace kahuna::sim {
namespace {

using client::ScriptOutcome;

class BothStores {
 public:
  explicit BothStores(ModelTest& test) : test_(test) {}

  void run_round(uint64_t writers, uint64_t readers) {
    // It outlives a fiber that is cancelled.
    struct Round {
      std::vector<std::pair<bool, ScriptOutcome>> outcomes;  // true: of a writer
      std::vector<std::string> errors;
      WaitGroup pending;
    };
    const auto round = std::make_shared<Round>();
    round->pending.add(writers + readers);
    for (uint64_t i = 0; i < writers + readers; ++i)
      client::run_script(test_.host(), test_.client(), {.text = text(i < writers)},
                         [round, writes = i < writers](Result<ScriptOutcome> outcome) {
                           if (!outcome) round->errors.push_back(outcome.error().text);
                           if (outcome) round->outcomes.emplace_back(writes, *std::move(outcome));
                           round->pending.done();
                         });
    const Time began = test_.now();
    round->pending.wait(test_.suspend());
    test_.log(fmt::format("{} writers and {} readers take {} ms", writers, readers,
                          (test_.now() - began).millis()));
    for (const std::string& error : round->errors) test_.log("a request fails: " + error);
    if (std::ranges::any_of(round->errors, names_a_lowered_limit)) return test_.abandon();
    bool are_done = round->errors.empty();
    for (const auto& [writes, outcome] : round->outcomes) {
      if (names_a_lowered_limit(outcome.reason)) return test_.abandon();
      are_done &= outcome.ok();
      if (!outcome.ok()) test_.log("a script fails: " + outcome.reason);
      if (outcome.ok())
        check(outcome, writes);
      else
        test_.expect(outcome.can_succeed, "a script over both stores runs", outcome.reason);
    }
    // With few stored replies, contended two-phase commits expire each other's request ids.
    // On distant nodes they cannot all end within a script's timeout.
    constexpr int64_t kStepsOfAScript = 20;
    const Duration needed = test_.state().workload.slowest_commit * kStepsOfAScript *
                            static_cast<int64_t>(writers + readers);
    if (!test_.limits().drops_operation_records && needed < client::Script().timeout)
      test_.expect_when_calm(are_done, "contended scripts over both stores succeed");
  }

 private:
  static constexpr size_t kEphemeralKeys = 2;
  static constexpr int kBitsBelowLosses = 32;

  // Returns the persistent counter, and the value and revision of each ephemeral one.
  std::string text(bool writes) {
    RandomStream& random = test_.random();
    const std::string& name = test_.name();
    std::string body = fmt::format("let p = get '{}' let out = [to_string(p)] ", name);
    if (random.chance(1, 4)) body += fmt::format("sleep {} ", random.below(20));
    for (size_t i = 0; i < kEphemeralKeys; ++i) {
      const std::string bucket = fmt::format("{}-{}", name, i);
      if (random.chance(1, 4)) body += fmt::format("let all = eget by bucket '{}' ", bucket);
      body += fmt::format(
          "let e = eget '{}/n' let out = append(out, to_string(e)) "
          "if e = null then let out = append(out, 0) else let out = append(out, revision(e)) end ",
          bucket);
      if (writes) body += fmt::format("eadd '{}/n' 1 ", bucket);
    }
    if (writes) body += fmt::format("add '{}' 1 ", name);
    return fmt::format("begin (autoCommit=true, locking={}) {} return out end",
                       random.chance(1, 6) ? "pessimistic" : "optimistic", body);
  }

  void check(const ScriptOutcome& outcome, bool writes) {
    test_.expect_equal(outcome.items.size(), 1 + (2 * kEphemeralKeys), "the count of results");
    if (!test_.going()) return;
    const auto number = [&](size_t place) {
      return std::stoll("0" + outcome.items[place].value.value_or(""));
    };
    const int64_t count = number(0);
    if (writes) test_.expect(counts_.insert(count).second, "no two writers read one count");
    for (size_t i = 0; i < kEphemeralKeys; ++i) {
      const int64_t value = number(1 + (2 * i)), losses = number(2 + (2 * i)) >> kBitsBelowLosses;
      if (value == 0) continue;  // an absent key does not name its store
      const auto [first, is_new] = distances_.try_emplace({i, losses}, count - value);
      if (!is_new) SOMETIMES(sim_both_stores_match);
      test_.expect_equal(count - value, first->second, "the distance between two counters");
    }
  }

  ModelTest& test_;
  std::set<int64_t> counts_;
  std::map<std::pair<size_t, int64_t>, int64_t> distances_;  // by key and lost stores
};

}  // namespace

void test_both_stores(ModelTest& test) {
  if (test.limits().evicts_ephemeral_keys) return;
  BothStores model(test);
  for (int round = 0; round < 4 && test.going(); ++round) {
    const uint64_t readers = test.random().below(2);
    model.run_round(test.random().between(1, 3), readers);
  }
  if (test.going()) model.run_round(0, 1);
}

}  // namespace kahuna::sim
