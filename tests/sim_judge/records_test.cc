// The checker of the workload `records`. Most tests give it one history with the right reply, and
// one with a wrong reply.
#include <gtest/gtest.h>

#include "sim/records/checker.h"
#include "sim/records/draws.h"
#include "sim/run/runner.h"

namespace kahuna::sim::records {
namespace {

// Each call takes 10 ms, and begins after the one before it unless it is concurrent().
Round round_of(std::vector<Call> calls) {
  Round round;
  round.used.set(0);
  for (int64_t now = 0; Call& call : calls) {
    if (call.protocol != "concurrent") now += 20;
    if (call.outcome == Call::Outcome::kOpen) call.outcome = Call::Outcome::kDone;
    call.operation = round.calls.size();
    call.began = call.began_ms = now;
    if (call.outcome == Call::Outcome::kDone) call.ended = call.ended_ms = now + 10;
    round.calls.push_back(std::move(call));
  }
  return round;
}

bool passes(const Round& round, const std::vector<Loss>& losses = {}) {
  const Finding finding = check_round(round, losses).finding;
  EXPECT_NE(finding, Finding::kUndecided);
  return finding == Finding::kOk;
}
bool accepts(std::vector<Call> calls) {
  return passes(round_of(std::move(calls)));
}

Call call_of(Step step) {
  return {.steps = {std::move(step)}};
}
Call put(std::string value, int64_t ttl_ms = 0, size_t key = 0) {
  return call_of({.verb = Verb::kPut, .key = key, .value = std::move(value), .ttl_ms = ttl_ms});
}
Call get(Seen seen, size_t key = 0) {
  return call_of({.key = key, .before = std::move(seen)});
}
Call extend(int64_t ttl_ms, If kind = If::kAlways, bool is_done = true) {
  return call_of({.verb = Verb::kExtend,
                  .ttl_ms = ttl_ms,
                  .condition = {kind, 0, ttl_ms},
                  .is_done = is_done});
}
Call guard(If kind, int64_t number, bool held) {
  return {.guards = {{kind, 0, number}}, .guards_held = held};
}
Call concurrent(Call call) {
  call.protocol = "concurrent";
  return call;
}
Call both(Call call, const Call& other) {
  call.steps.push_back(other.steps[0]);
  return call;
}

TEST(RecordsChecker, RejectsAStaleReadAndExplainsIt) {
  EXPECT_TRUE(accepts({put("1"), put("2"), concurrent(get({.value = "1"}))}));
  const Judgement stale = check_round(round_of({put("1"), put("2"), get({.value = "1"})}));
  EXPECT_TRUE(stale.text.starts_with("key record0-0/a: no order explains the value in #2"));
  EXPECT_TRUE(stale.text.contains("the model then has:\n  a '2'")) << stale.text;
}

TEST(RecordsChecker, RejectsAShownVersionAfterAWrite) {
  const Call shown = get({.version = 7});
  for (const Call& write : {put("2"), extend(kLongTtlMs)}) {
    EXPECT_TRUE(
        accepts({put("1"), shown, write, guard(If::kVersion, 7, false), get({.version = 8})}));
    EXPECT_FALSE(accepts({put("1"), shown, write, guard(If::kVersion, 7, true)}));
    EXPECT_FALSE(accepts({put("1"), shown, write, shown}));
  }
  EXPECT_FALSE(accepts({put("1"), shown, guard(If::kVersion, 7, false)}));
}

TEST(RecordsChecker, RejectsTwoWinnersOfAFirstTimeToLive) {
  for (const bool wins : {false, true})
    EXPECT_NE(wins, accepts({put("1"), extend(kLongTtlMs, If::kNoTtl),
                             concurrent(extend(2 * kLongTtlMs, If::kNoTtl, wins))}));
}

TEST(RecordsChecker, RejectsARenameThatLosesAnExtension) {
  const Call rename = concurrent(call_of({.verb = Verb::kRename, .to = 2}));
  for (const int64_t times : {1, 2, 3})
    EXPECT_EQ(times == 2, accepts({put("1", kLongTtlMs), extend(2 * kLongTtlMs), rename,
                                   get({.ttl_ms = (times * kLongTtlMs) - 5}, 2)}));
}

TEST(RecordsChecker, RejectsAWatchThatMissesAChange) {
  const Call watch = call_of({.verb = Verb::kWatch}), exec = guard(If::kUnchanged, 0, true);
  EXPECT_TRUE(accepts({put("1"), watch, put("2", 0, 1), exec}));
  EXPECT_FALSE(accepts({put("1"), watch, extend(kLongTtlMs), exec}));
  EXPECT_FALSE(accepts({watch, put("1"), call_of({.verb = Verb::kDelete}), exec}));
}

TEST(RecordsChecker, RejectsAnEarlyExpiryAndAReturn) {
  EXPECT_TRUE(accepts({put("1", 25), get({.value = "1"}), get(kAbsent)}));
  EXPECT_FALSE(accepts({put("1", 100), get(kAbsent)}));
  EXPECT_FALSE(accepts({put("1", 25), extend(0), get(kAbsent)}));
  EXPECT_FALSE(accepts({put("1", 25), get(kAbsent), get({.value = "1"})}));
}

TEST(RecordsChecker, LetsOnlyAnEndedLeaseTakeItsOwnKey) {
  const Call leased = call_of({.verb = Verb::kPut, .value = "1", .lease = 1});
  Round kept = round_of({leased, call_of({.verb = Verb::kAdd, .number = 1}), get(kAbsent)});
  Round freed = round_of({leased, put("2"), get(kAbsent)});
  EXPECT_FALSE(passes(kept));
  kept.leases[1].due_ms = freed.leases[1].due_ms = 0;
  EXPECT_TRUE(passes(kept));
  EXPECT_FALSE(passes(freed));
}

TEST(RecordsChecker, RejectsWriteSkew) {
  const Call first = both(get(kAbsent, 1), put("1"));
  EXPECT_TRUE(accepts({first, concurrent(both(get({.value = "1"}), put("2", 0, 1)))}));
  EXPECT_FALSE(accepts({first, concurrent(both(get(kAbsent), put("2", 0, 1)))}));
}

TEST(RecordsChecker, AppliesAWriteWithoutAnOutcomeOnceOrNever) {
  Call lost = both(call_of({.verb = Verb::kAdd, .number = 1}), put("5", 0, 1));
  lost.outcome = Call::Outcome::kUnknown;
  EXPECT_TRUE(accepts({lost, get(kAbsent)}));
  EXPECT_TRUE(accepts({lost, get(kAbsent), get({.value = "1"})}));
  EXPECT_FALSE(accepts({lost, get({.value = "2"})}));
  EXPECT_FALSE(accepts({lost, get({.value = "1"}), get(kAbsent, 1)}));
  EXPECT_FALSE(accepts({get({.value = "1"}), lost}));
  lost.outcome = Call::Outcome::kRefused;
  EXPECT_FALSE(accepts({lost, get({.value = "1"})}));
}

TEST(RecordsChecker, CountsARevisionForEachCommit) {
  Call shared = put("2");
  shared.may_share_commit = true;
  for (const int64_t revision : {0, 1, 2, 3}) {
    const Call read = get({.revision = revision});
    EXPECT_EQ(revision == 1, accepts({put("1"), extend(0), both(put("2"), put("3")), read}));
    EXPECT_EQ(revision == 1 || revision == 2,
              accepts({put("1"), shared, concurrent(shared), read}));
  }
}

TEST(RecordsChecker, KeepsTheOrderOfAPipeline) {
  Call read = concurrent(get(kAbsent));
  EXPECT_TRUE(accepts({put("1"), read}));
  read.follows = 0;
  EXPECT_FALSE(accepts({put("1"), read}));
}

TEST(RecordsChecker, RejectsAMissingOrWrongEvent) {
  Round round = round_of({put("1"), put("2"), get(seen_of("2", 1))});
  Seen& second = round.events.emplace_back(2, Event{0, seen_of("1", 0)})[1].seen;
  second = seen_of("2", 1);
  EXPECT_TRUE(passes(round));
  second = seen_of("3", 2);
  EXPECT_FALSE(passes(round));
  second = seen_of("1", 1);
  EXPECT_FALSE(passes(round));
}

Call of(ServiceStep step) {
  return {.service = std::move(step)};
}
Call lock(char owner, std::optional<int64_t> token, int64_t ttl_ms = kLongTtlMs) {
  LockStep step{LockStep::Verb::kAcquire, owner, ttl_ms};
  step.is_done = token.has_value();
  if (token) step.holds = {{owner, token}};
  return of(step);
}

TEST(RecordsChecker, RejectsASecondHolderAndATokenThatDoesNotRise) {
  const Call unlock = of(LockStep{.verb = LockStep::Verb::kRelease, .is_done = true});
  EXPECT_TRUE(accepts({lock('a', 4), lock('b', {}), lock('a', 4), unlock, lock('b', 9)}));
  EXPECT_TRUE(accepts({lock('c', 4), lock('d', 5), lock('a', {})}));
  EXPECT_TRUE(accepts({lock('a', 4, 15), lock('b', 5)}));
  EXPECT_FALSE(accepts({lock('a', 4, 100), lock('b', 5)}));
  EXPECT_FALSE(accepts({lock('a', 4), lock('c', 5)}));
  EXPECT_FALSE(accepts({lock('a', 4), unlock, lock('b', 4)}));
  EXPECT_FALSE(accepts({lock('a', {})}));
  EXPECT_TRUE(
      accepts({lock('a', 4), guard(If::kHeld, 4, true), unlock, guard(If::kHeld, 4, false)}));
  EXPECT_FALSE(accepts({lock('a', 4), unlock, guard(If::kHeld, 4, true)}));
}

TEST(RecordsChecker, RejectsAGrantToAWaiterThatHasHungUp) {
  Call gone = of(LockStep{.verb = LockStep::Verb::kAcquire, .owner = 'b', .ttl_ms = kLongTtlMs});
  gone.outcome = Call::Outcome::kUnknown;
  Round round =
      round_of({lock('a', 4), gone, of(LockStep{.verb = LockStep::Verb::kRelease, .is_done = true}),
                of(LockStep{.holds = {{'b', 5}}})});
  EXPECT_TRUE(passes(round));
  round.calls[1].ended = round.calls[1].began + 10;
  EXPECT_FALSE(passes(round));
}

TEST(RecordsChecker, RejectsAKeyAfterTheReportedEndOfItsLease) {
  const Call leased = call_of({.verb = Verb::kPut, .value = "1", .lease = 1});
  const Call revoke = of(LeaseStep{.verb = LeaseStep::Verb::kRevoke, .is_done = true});
  EXPECT_TRUE(accepts({leased, revoke, concurrent(get({.value = "1"})), get(kAbsent)}));
  EXPECT_FALSE(accepts({leased, revoke, get({.value = "1"})}));
  EXPECT_FALSE(accepts({revoke, leased}));
  EXPECT_FALSE(accepts({revoke, revoke}));
  EXPECT_FALSE(accepts({of(LeaseStep{.is_done = false})}));
}

TEST(RecordsChecker, RejectsARepeatedNumberAndAGapWithoutBlocks) {
  using Kind = SequenceStep::Verb;
  const auto next = [](int64_t number, bool may_skip, size_t key = 0) {
    return of(SequenceStep{.verb = Kind::kNext,
                           .idempotency_key = key,
                           .may_skip = may_skip,
                           .answer = SequenceStep::Answer::kDone,
                           .first = number,
                           .last = number});
  };
  const Call create = of(SequenceStep{.verb = Kind::kCreate});
  for (const bool may_skip : {false, true}) {
    EXPECT_TRUE(accepts({create, next(1, may_skip, 1), next(2, may_skip), next(1, may_skip, 1)}));
    EXPECT_EQ(may_skip, accepts({create, next(1, may_skip), next(3, may_skip)}));
    EXPECT_FALSE(accepts({create, next(1, may_skip), next(1, may_skip)}));
    EXPECT_FALSE(accepts({create, next(1, may_skip, 1), next(2, may_skip, 1)}));
  }
}

TEST(RecordsChecker, LetsAnEphemeralKeyVanishOnlyAtALoss) {
  const auto loss_at = [](uint64_t event) {
    return std::vector{Loss{.event = event, .range = {}}};
  };
  const Round round =
      round_of({put("1", 0, kNames), get({.value = "1"}, kNames), get(kAbsent, kNames)});
  EXPECT_FALSE(passes(round));
  EXPECT_TRUE(passes(round, loss_at(55)));
  EXPECT_FALSE(passes(round, loss_at(35)));
  EXPECT_FALSE(passes(round, loss_at(75)));
  EXPECT_FALSE(passes(round_of({put("1"), get(kAbsent)}), loss_at(35)));
  // A late copy of the first put has run in the new store.
  EXPECT_FALSE(
      passes(round_of({put("1", 0, kNames), put("2", 0, kNames), get({.value = "1"}, kNames)}),
             loss_at(35)));
}

TEST(RecordsChecker, LeavesTheAttemptsOfAnotherKeyForLater) {
  std::vector<Call> calls;
  for (int i = 0; i < 8; ++i) {
    calls.push_back(put(std::to_string(i), 0, kNames));
    calls.back().outcome = Call::Outcome::kUnknown;
  }
  // The first order of these two puts is the wrong one.
  calls.insert(calls.end(), {put("1"), concurrent(put("2")), get({.value = "1"})});
  const std::vector losses{Loss{.event = 1'000, .range = {}}};
  EXPECT_EQ(check_round(round_of(calls), losses, /*states_max=*/100).finding, Finding::kOk);
}

TEST(RecordsChecker, ReportsASearchThatIsCutShort) {
  EXPECT_EQ(check_round(round_of({put("1"), put("2")}), {}, 1).finding, Finding::kUndecided);
}

// The checker ignores refused calls, so a protocol whose requests are malformed would pass.
TEST(RecordsWorkload, CompletesCallsOfEveryProtocol) {
  RunOptions options;
  options.faults = "off";
  options.workload = "records";
  options.pins = {{"time", "20s"}, {"rate", "4"}, {"engine", "memory"}, {"disk.kind", "fast"}};
  std::vector missing(protocols().begin(), protocols().end());
  for (options.seed = 1; options.seed <= 10 && !missing.empty(); ++options.seed) {
    const auto report = run_seed(options);
    ASSERT_TRUE(report) << report.error().text;
    EXPECT_EQ(report->verdict, Verdict::kPass) << report->reason << "\n" << report->details;
    for (const Round& round : report->history.records_transcript()->rounds)
      for (const Call& call : round.calls)
        std::erase_if(missing, [&](const Protocol* protocol) {
          return call.way == protocol->name && call.outcome == Call::Outcome::kDone;
        });
  }
  for (const Protocol* protocol : missing) ADD_FAILURE() << protocol->name;
}

}  // namespace
}  // namespace kahuna::sim::records
