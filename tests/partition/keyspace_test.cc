#include <gtest/gtest.h>

#include <map>
#include <set>

#include "kahuna/keyspace/evaluation.h"
#include "kahuna/keyspace/pages.h"
#include "kahuna/keyspace/uploads.h"
#include "kahuna/partition/format/restored.h"
#include "kahuna/partition/format/rows.h"
#include "kahuna/partition/indexes/middle.h"
#include "kahuna/partition/state/keyspaces.h"
#include "runtime/random.h"
#include "tests/partition/replica.h"

namespace kahuna::keyspace {
namespace {

using enum Request::What;
const Keys kEveryKey{std::string(1, 0), std::string(1, 0)};

Step put(std::string key, std::string value = "v", int64_t lease = 0) {
  return {.what = Step::What::kPut,
          .keys = {std::move(key)},
          .value = std::move(value),
          .lease = lease,
          .wants_previous = true};
}
Step erase(Keys keys) {
  return {.what = Step::What::kDelete, .keys = std::move(keys)};
}
Step range(Keys keys, Selection selection = {}) {
  return {.keys = std::move(keys), .selection = selection};
}
Step txn(std::vector<Step> then, std::vector<Step> otherwise = {}) {
  return {.what = Step::What::kTxn, .then = std::move(then), .otherwise = std::move(otherwise)};
}

struct Keyspace : testing::Test {
  Keyspace() { ask({kCreate}); }

  Reply page(const Request& request) {
    const auto kind = partition::CommandKind(kind_of(request));
    if (kind != partition::kKeyspaceWrite)
      return *decode_reply(
          partition::read(replica.machine(), {.kind = kind, .key = key, .body = encode(request)})
              .value()
              .body);
    return *decode_reply(
        stage({.kind = kind, .operation = {7, ++sequence}, .key = key, .body = encode(request)})
            .body);
  }
  partition::Reply stage(const partition::Command& command) {
    return replica.stage(command, LogTime(now_ms), level);
  }
  Reply ask(Request request) {
    for (Pages pages(std::move(request));;)
      if (auto whole = pages.add(page(pages.request()))) return *whole;
  }
  Reply run(Step step) { return ask({.step = std::move(step)}); }
  // Does a leader's part in expiry.
  void pass(uint64_t millis) {
    for (now_ms += millis;; ++now_ms) {
      replica.write();
      const auto mortals = replica.machine().first_mortal({}, 500).value();
      std::vector<std::string> due;
      for (const auto& mortal : mortals)
        if (mortal.deadline.value() < now_ms) due.push_back(mortal.position);
      if (due.empty()) return;
      stage({.kind = partition::kExpire, .body = partition::expiry_of(due, kLatest)});
    }
  }
  void fill(size_t keys, int64_t lease = 0) {
    for (size_t i = 0; i < keys; ++i) run(put(std::to_string(100'000 + i), "v", lease));
  }
  // Rewrites the root as a restore does. Returns the new revision.
  int64_t restore(Timestamp now) {
    replica.write();
    const std::string position = partition::position_of(key);
    const partition::Record root = *replica.machine().record_at(position).value();
    const std::string restored =
        partition::restored_keyspace_root(root.value, root.version, now).value();
    std::string row, value;
    partition::make_record_row(position, root.version, replica.next_index().prev(), 1, row);
    partition::make_record_value({.revision = root.revision,
                                  .version = root.version,
                                  .fields = root.fields,
                                  .created = root.created,
                                  .value = restored},
                                 value);
    engine::WriteBatch batch;
    batch.put(row, value);
    CHECK(replica.engine().write(batch).has_value());
    replica.reopen();
    return ask({kStatus}).status.revision;
  }
  size_t records() {
    size_t count = 0;
    CHECK(replica.machine().visit({}, [&](auto, const auto&) { return ++count > 0; }).has_value());
    return count;
  }

  partition::TestReplica replica;
  std::string key = std::string(kNamePrefix) + "one";
  uint64_t sequence = 0, now_ms = 10;
  SemanticLevel level = kKeyspaceLevel;
};

TEST_F(Keyspace, ALongTransactionIsOneRevisionFromItsLevelOn) {
  std::vector<Step> steps;
  for (size_t i = 0; i < kTxnStepsMax; ++i) steps.push_back(put(std::to_string(i)));
  level = SemanticLevel(10);
  EXPECT_EQ(run(txn(steps)).refusal, Refusal::kTooManySteps);
  level = kLargeTransactionsLevel;
  const Status status = run(txn(steps)).status;
  EXPECT_EQ(status.revision, 2);
  EXPECT_EQ(status.keys, std::ssize(steps));
  steps.front() = erase({"9998", "9999"});
  EXPECT_EQ(run(txn(steps)).refusal, Refusal::kDuplicateKey);
  steps.push_back(put("more"));
  EXPECT_EQ(run(txn(steps)).refusal, Refusal::kTooManySteps);
}

struct KeyspaceUpload : Keyspace {
  KeyspaceUpload() { level = kLargeTransactionsLevel; }
  // Returns the request that executes it.
  Request upload(std::vector<Step> steps) {
    const std::string body = encode(Request{.step = txn(std::move(steps))});
    Request next{.what = kStage, .revision = int64_t(sequence)};
    for (size_t at = 0; at < body.size(); at += kUploadPieceBytes, ++next.seconds) {
      next.step.value = body.substr(at, kUploadPieceBytes);
      EXPECT_EQ(ask(next).refusal, Refusal::kNone);
    }
    return {.what = kRunUpload, .revision = next.revision, .seconds = next.seconds};
  }
};

TEST_F(KeyspaceUpload, DescendingKeysFitIntoOneRevision) {
  std::vector<Step> steps;
  for (size_t i = 0; i < kUploadListMax; ++i) steps.push_back(put(std::to_string(999'999 - i)));
  EXPECT_EQ(ask(upload(std::move(steps))).step.replies.size(), kUploadListMax);
  const std::vector<Event> events = ask({.what = kEvents, .revision = 2}).events;
  ASSERT_EQ(events.size(), kUploadListMax);
  EXPECT_EQ(events.back().pair.modified, 2);
}

TEST_F(KeyspaceUpload, ARepeatGetsItsReplyWhileThePiecesLast) {
  const std::string value(kRequestBytesMax - 1, 'v');
  const Request last = upload({put("a", value), put("b", value)});
  EXPECT_EQ(ask(last).status.revision, 2);
  --sequence;
  EXPECT_EQ(ask(last).step.replies.size(), 2U);
  pass(kUploadKeptMs + 10);
  --sequence;
  EXPECT_EQ(ask(last).refusal, Refusal::kReplyLost);
  EXPECT_EQ(ask({kStatus}).status.revision, 2);
}

TEST_F(KeyspaceUpload, ARefusedOrAbandonedOneLeavesNothing) {
  const size_t before = records();
  EXPECT_EQ(ask(upload({put("a"), put("a")})).refusal, Refusal::kDuplicateKey);
  EXPECT_EQ(ask(upload({put("a", std::string(kRequestBytesMax, 'v'))})).refusal,
            Refusal::kTooLarge);
  const Request late = upload({put("a")});
  pass(kUploadKeptMs + 10);
  EXPECT_EQ(ask(late).refusal, Refusal::kUploadLost);
  EXPECT_EQ(records(), before);
  EXPECT_EQ(check({kStage}, SemanticLevel(10)), Refusal::kUploadLost);
}

TEST_F(Keyspace, SkipsTheRevisionsOfEachRestoreAndKeepsItsHistory) {
  const auto at = [](uint64_t millis) { return Timestamp((1'800'000'000'000 + millis) << 16); };
  const auto revisions_from = [&](int64_t first) {
    std::vector<int64_t> revisions;
    for (const Event& event : ask({.what = kEvents, .revision = first}).events)
      revisions.push_back(event.pair.modified);
    return revisions;
  };
  using Revisions = std::vector<int64_t>;
  run(put("k", "2"));
  run(put("k", "3"));
  const int64_t first = restore(at(0));
  EXPECT_EQ(first, partition::revision_floor_at(at(0)) + 3);
  EXPECT_EQ(run(put("k", "first")).status.revision, first + 1);
  const int64_t second = restore(at(1'000)), third = restore(at(2'000));
  EXPECT_GE(second, first + 128'000);
  EXPECT_EQ(run(put("k", "third")).status.revision, third + 1);

  EXPECT_EQ(revisions_from(1), (Revisions{2, 3, first + 1, third + 1}));
  EXPECT_EQ(revisions_from(second), Revisions{third + 1});
  EXPECT_EQ(run(range({"k"}, {2})).step.pairs.at(0).value, "2");
  EXPECT_EQ(run(range({"k"}, {first})).step.pairs.at(0).value, "3");
  for (const int64_t skipped : {int64_t{4}, first - 1, first + 2, third - 1}) {
    EXPECT_EQ(run(range({"k"}, {skipped})).refusal, Refusal::kCompacted);
    const Reply watched = ask({.what = kEvents, .revision = skipped});
    EXPECT_EQ(watched.refusal, Refusal::kCompacted);
    EXPECT_EQ(watched.restored, third);
  }
  const int64_t bytes = ask({kStatus}).status.bytes;
  for (const int64_t revision : {int64_t{100}, first, second + 5, third + 1}) {
    EXPECT_EQ(ask({.what = kCompact, .revision = revision}).refusal, Refusal::kNone);
    pass(10);
    EXPECT_EQ(revisions_from(third), revision > third ? Revisions() : Revisions{third + 1});
  }
  EXPECT_LT(ask({kStatus}).status.bytes, bytes);
  EXPECT_EQ(run(range({"k"})).step.pairs.at(0).value, "third");
}

TEST_F(Keyspace, ShowsEveryKeptRevisionAndItsEventsAcrossCompactionsAndRestarts) {
  using State = std::map<std::string, Pair>;
  const std::vector<std::string> names{{"\0", 1}, "a",    {"a\0", 2}, {"a\0\2", 3},
                                       "a/b",     "\xff", "\xff\xff"};
  std::vector<State> states(2);  // by revision
  RandomStream random(1, "keyspace");
  int64_t oldest = 1;
  for (int round = 0; round < 1500; ++round) {
    State next = states.back();
    const int64_t revision = std::ssize(states);
    const Keys keys{names[random.below(names.size())], names[random.below(names.size())]};
    if (random.chance(1, 5)) {
      EXPECT_EQ(run(erase(keys)).step.count, int64_t(std::erase_if(next, [&](const auto& each) {
                  return keys.contains(each.first);
                })));
    } else {
      Pair& pair = next[keys.key];
      pair = {keys.key, std::to_string(round), pair.version ? pair.created : revision, revision,
              pair.version + 1};
      ASSERT_EQ(run(put(pair.key, pair.value)).status.revision, revision);
    }
    if (next != states.back()) states.push_back(next);
    const auto then = int64_t(random.between(oldest, states.size() - 1));
    if (random.chance(1, 40)) ask({.what = kCompact, .revision = oldest = then});
    if (random.chance(1, 20)) pass(400'000), replica.reopen();
    State found;
    for (const Pair& pair : run(range(kEveryKey, {then})).step.pairs) found[pair.key] = pair;
    ASSERT_TRUE(found == states[then]) << round;
    for (const Event& event : ask({kEvents, {.wants_previous = true}, then + 1}).events) {
      ASSERT_TRUE(event.previous.value_or(Pair()) ==
                  std::exchange(found[event.pair.key], event.pair));
      if (event.pair.version == 0) found.erase(event.pair.key);
    }
    ASSERT_TRUE(found == next) << round;
  }
  EXPECT_EQ(run(range(kEveryKey, {oldest - 1})).refusal, Refusal::kCompacted);
}

TEST_F(Keyspace, FindsFewLivingKeysAmongManyDeletedOnes) {
  RandomStream random(2, "holders");
  const auto draw = [&] { return std::to_string(random.below(5000)); };
  std::deque<std::string> living;
  for (int round = 0; round < 2000; ++round) {
    run(put(living.emplace_back(draw())));
    if (living.size() > 3) {
      const std::string oldest = living.front();
      run(erase({oldest}));
      std::erase(living, oldest);
    }
    if (round % 50 == 0) replica.write();
    const Keys keys = round % 3 == 0 ? kEveryKey : Keys{draw(), draw()};
    std::set<std::string> expected(living.begin(), living.end());
    std::erase_if(expected, [&](const std::string& each) { return !keys.contains(each); });
    ASSERT_EQ(run(range(keys)).step.count, std::ssize(expected)) << round;
  }
}

TEST_F(Keyspace, AdvancesTheWatchOfAQuietKeyInOnePage) {
  run(put("quiet"));
  fill(kPageRecords + 9);
  const Reply reply = page({kEvents, range({"quiet"}), 3});
  EXPECT_EQ(reply.through, reply.status.revision);
  EXPECT_EQ(page({kEvents, range({"quiet"}), 2}).events.size(), 1u);
}

TEST_F(Keyspace, FindsOldValuesOfAHotKey) {
  for (int revision = 2; revision < 9000; ++revision) run(put("k", std::to_string(revision)));
  for (int revision = 2; revision < 9000; revision += 63)
    ASSERT_EQ(run(range({"k"}, {revision})).step.pairs.at(0).value, std::to_string(revision));
}

TEST_F(Keyspace, AnswersARepeatedCommandAsAtFirst) {
  run(put("k", "first"));
  const Step step = txn({put("k", "second"), range(kEveryKey)});
  const uint64_t id = sequence;
  run(step);
  run(put("k", "third"));
  sequence = id;
  const Reply again = run(step);
  EXPECT_EQ(again.status.revision, 3);
  EXPECT_EQ(again.step.replies.at(0).pairs.at(0).value, "first");
  EXPECT_EQ(again.step.replies.at(1).pairs.at(0).value, "second");
  sequence = 100;
  EXPECT_EQ(ask({.what = kCompact, .revision = 4}).status.revision, 4);
  sequence = id;
  EXPECT_EQ(run(step).refusal, Refusal::kReplyLost);
}

TEST_F(Keyspace, RefusesATransactionWhole) {
  EXPECT_EQ(run(txn({put("a"), put("b", "v", 5)})).refusal, Refusal::kLeaseNotFound);
  EXPECT_EQ(run(txn({}, {put("a"), txn({erase(kEveryKey)})})).refusal, Refusal::kDuplicateKey);
  EXPECT_EQ(run(put(std::string(kKeyBytesMax + 1, 'k'))).refusal, Refusal::kTooLarge);
  EXPECT_EQ(run(txn({txn({put("a")}, {put("a")})})).status.revision, 2);
}

TEST_F(Keyspace, JoinsPagesOfOneRevision) {
  fill(2 * kPageRecords + 1);
  const StepReply youngest =
      run(range(kEveryKey, {.limit = 1, .order = Field::kCreated, .descending = true})).step;
  EXPECT_EQ(youngest.pairs.at(0).created, youngest.revision);
  Pages pages({.step = range(kEveryKey, {.limit = kPageRecords + 1})});
  ASSERT_FALSE(pages.add(page(pages.request())));
  const int64_t deleted_at = run(erase(kEveryKey)).status.revision;
  ASSERT_FALSE(pages.add(page(pages.request())));
  const StepReply whole = pages.add(page(pages.request())).value().step;
  EXPECT_EQ(whole.pairs.size(), kPageRecords + 1);
  EXPECT_EQ(whole.count, int64_t(2 * kPageRecords + 1));
  EXPECT_TRUE(whole.more);
  EXPECT_EQ(ask({.what = kEvents, .revision = deleted_at}).events.size(), 2 * kPageRecords + 1);
}

TEST_F(Keyspace, KeepsTheRevisionsOfLeasesThatEndInOneEntry) {
  for (const int64_t lease : {1, -1, 2}) {
    ask({.what = kGrant, .leases = {lease}, .seconds = 5});
    run(put(std::to_string(lease), "v", lease));
  }
  pass(5000);
  EXPECT_EQ(ask({.what = kRenew, .leases = {2}}).status.keys, 3);
  pass(1);
  replica.reopen();
  EXPECT_EQ(ask({kStatus}).status.revision, 6);
  EXPECT_EQ(ask({kListLeases}).leases.size(), 1u);
}

TEST_F(Keyspace, OnlyLivingLeasesHaveUrgentDeadlines) {
  const auto urgent = [&] {
    replica.write();
    return replica.machine().first_mortal({}, 500, partition::DeadlineSet::kUrgent).value().size();
  };
  for (const int64_t lease : {1, -1}) ask({.what = kGrant, .leases = {lease}, .seconds = 5});
  run(put("key", "v", 1));
  EXPECT_EQ(urgent(), 2U);
  pass(3000);
  ask({.what = kRenew, .leases = {1}});
  EXPECT_EQ(urgent(), 2U);
  pass(3000);
  EXPECT_EQ(urgent(), 1U);
  ask({.what = kRevoke, .leases = {1}});
  EXPECT_EQ(urgent(), 0U);
}

TEST_F(Keyspace, EndsAHugeLeaseInSeveralRevisions) {
  ask({.what = kGrant, .leases = {1}, .seconds = 5});
  fill(kChangesMax + 1, 1);
  replica.write();
  EXPECT_EQ(ask({.what = kLeaseKeys, .leases = {1}}).step.pairs.size(), kChangesMax + 1);
  EXPECT_EQ(run(erase(kEveryKey)).refusal, Refusal::kTooLarge);
  EXPECT_EQ(ask({.what = kRevoke, .leases = {1}}).status.keys, 1);
  EXPECT_EQ(run(put("late", "v", 1)).refusal, Refusal::kLeaseNotFound);
  pass(1);
  EXPECT_EQ(ask({kStatus}).status.keys, 0);
}

// The keys are written below the level of large steps, as the previous release wrote them.
struct LargeKeyspace : Keyspace {
  static constexpr int64_t kKeys = 70'000;
  static std::string name(int64_t number) { return std::to_string(100'000 + number); }
  LargeKeyspace() {
    for (int64_t first = 0; first < kKeys; first += 100) {
      std::vector<Step> puts;
      for (int64_t i = first; i < first + 100; ++i) puts.push_back(put(name(i), value + name(i)));
      filled = run(txn(std::move(puts))).status.revision;
    }
    replica.write();
  }
  const std::string value = std::string(30, 'v');
  int64_t filled = 0;
};

TEST_F(LargeKeyspace, ReadsAndComparesLongRangesInATransaction) {
  Step step = txn({put(name(kKeys), "own"), erase({name(0)}), range(kEveryKey, {.limit = 1}),
                   range(kEveryKey, {.limit = 2, .descending = true}),
                   range(kEveryKey, {.limit = 1, .order = Field::kCreated})});
  EXPECT_EQ(run(step).refusal, Refusal::kTooLarge);
  level = kLargeStepLevel;
  step.compares = {{kEveryKey, Field::kModified, Compare::Relation::kLess, filled}};
  EXPECT_FALSE(run(step).step.succeeded);  // only the last keys fail it
  ++step.compares[0].number;
  const std::vector<StepReply> replies = run(step).step.replies;
  EXPECT_EQ(replies.at(2).count, kKeys);
  EXPECT_TRUE(replies.at(2).more);
  EXPECT_EQ(replies.at(2).pairs.at(0).value, value + name(1));
  EXPECT_EQ(replies.at(3).pairs.at(0).value, "own");
  EXPECT_EQ(replies.at(3).pairs.at(1).value, value + name(kKeys - 1));
  EXPECT_EQ(replies.at(4).pairs.at(0).value, value + name(1));
}

TEST_F(LargeKeyspace, KeepsTheOrderAndTheHistoryOfALargeRevisionUntilItsCompaction) {
  level = kLargeStepLevel;
  const Step step = txn({erase({name(30'000), name(kKeys)}), put("z", "z"), put("a", "a"),
                         erase({name(0), name(30'000)}), range(kEveryKey)});
  const Reply done = run(step);
  ASSERT_EQ(done.status.revision, filled + 1);
  EXPECT_EQ(done.step.replies.at(4).pairs.at(0), (Pair{"a", "a", filled + 1, filled + 1, 1}));
  --sequence;
  EXPECT_EQ(run(step).step.replies.at(3).count, 30'000);
  run(txn({put(name(5), "again"), put("z", "again")}));
  replica.write();
  replica.reopen();

  std::vector<std::string> expected, found;
  for (int64_t i = 0; i < kKeys; ++i) expected.push_back(name((i + 30'000) % kKeys));
  expected.insert(expected.end() - 30'000, {"z", "a"});
  for (const Event& event : ask({kEvents, {.wants_previous = true}, filled + 1}).events) {
    found.push_back(event.pair.key);
    ASSERT_EQ(event.pair.modified, filled + 1);
    ASSERT_EQ(event.previous.value_or(Pair()).value,
              event.pair.version == 0 ? value + event.pair.key : "");
  }
  EXPECT_TRUE(found == expected);
  EXPECT_EQ(run(range(kEveryKey, {.revision = filled, .count_only = true})).step.count, kKeys);
  EXPECT_EQ(run(range({name(5)}, {filled})).step.pairs.at(0).value, value + name(5));
  EXPECT_EQ(run(range({"z"}, {filled + 1})).step.pairs.at(0).value, "z");

  ask({.what = kCompact, .revision = run(put("last")).status.revision});
  pass(1);
  EXPECT_EQ(records(), 9u);  // the root, and four keys with a change each
  EXPECT_LT(ask({kStatus}).status.bytes, 400);
}

TEST_F(LargeKeyspace, WritesALargeDeletionInStepsAndShowsNoPartOfIt) {
  level = kSteppedRevisionsLevel;
  ask({.what = kGrant, .leases = {5}, .seconds = 60});
  const Reply done = run(txn({erase({name(0), name(kKeys)}), put("z", "z")}));
  EXPECT_EQ(done.status.revision, filled + 1);
  EXPECT_EQ(done.step.replies.at(0).count, kKeys);
  EXPECT_LT(replica.machine().changed().size(), 100U);
  replica.write();
  replica.reopen();

  const std::string read = encode(Request{.step = range({"z"})});
  const auto refused = partition::read(
      replica.machine(), {.kind = partition::kKeyspaceRead, .key = key, .body = read});
  EXPECT_TRUE(!refused && refused.error().code == ErrorCode::kOverloaded);
  EXPECT_EQ(stage({.kind = partition::kKeyspaceWrite,
                   .operation = {7, ++sequence},
                   .key = key,
                   .body = encode(Request{.step = put("y")})})
                .outcome,
            partition::Outcome::kBusy);
  EXPECT_EQ(ask({.what = kRenew, .leases = {5}}).leases.at(0).granted_seconds, 60);

  pass(1);
  EXPECT_EQ(ask({kStatus}).status.keys, 1);
  EXPECT_EQ(run(range(kEveryKey)).step.pairs.at(0), (Pair{"z", "z", filled + 1, filled + 1, 1}));
  EXPECT_EQ(std::ssize(ask({kEvents, {}, filled + 1}).events), kKeys + 1);
  EXPECT_EQ(run(range(kEveryKey, {.revision = filled, .count_only = true})).step.count, kKeys);
  ask({.what = kCompact, .revision = run(put("last")).status.revision});
  ask({.what = kRevoke, .leases = {5}});
  pass(1);
  EXPECT_EQ(records(), 6u);  // the root, the compacted place, and two keys with a change each
}

// Each scan walks the unsaved records, and a watch scans once for 256 events.
TEST_F(LargeKeyspace, CountsALargeDeletionAsManyUnsavedEntries) {
  level = kLargeStepLevel;
  run(erase(kEveryKey));
  EXPECT_GT(replica.machine().unsaved_entries(), size_t{kKeys / 2});
}

TEST_F(LargeKeyspace, ReturnsMorePreviousPairsThanOneReplyHolds) {
  Step step = erase(kEveryKey);
  step.wants_previous = true;
  EXPECT_EQ(run(step).refusal, Refusal::kTooLarge);
  level = kLargeStepLevel;
  const Reply done = run(step);
  EXPECT_EQ(done.status.revision, filled + 1);
  EXPECT_EQ(done.step.count, kKeys);
  ASSERT_EQ(std::ssize(done.step.pairs), kKeys);
  EXPECT_EQ(done.step.pairs.back().value, value + name(kKeys - 1));
}

TEST_F(Keyspace, FreesOldHistoryByItself) {
  fill(700);
  run(erase(kEveryKey));
  run(put("k"));
  ask({.what = kSetHistory, .seconds = 4});
  for (int tick = 0; tick < 4; ++tick, pass(2001)) EXPECT_EQ(ask({kStatus}).status.compacted, -1);
  EXPECT_EQ(records(), 4u);  // the root, the ticks, the key and its change
  EXPECT_LT(ask({kStatus}).status.bytes, 100);
}

TEST_F(Keyspace, ShrinksOnceByACompactionAtItsNewestRevision) {
  for (const SemanticLevel each : {SemanticLevel(7), kCurrentSemanticLevel}) {
    level = each;
    key += "2";
    ask({kCreate});
    fill(700);
    const int64_t deleted = run(erase(kEveryKey)).status.revision;
    ask({.what = kCompact, .revision = deleted});
    pass(1);
    EXPECT_EQ(ask({kStatus}).status.bytes, 700 * (level.value() == 7 ? 78 + 79 : 78));
    EXPECT_EQ(ask({kEvents, {.wants_previous = true}, deleted}).events.at(0).previous->value, "v");
    ask({.what = kCompact, .revision = run(put("k")).status.revision});
    pass(1);
    EXPECT_EQ(ask({kStatus}).status.bytes, 74);
  }
}

// Replicas of older versions apply the same log.
TEST_F(Keyspace, KeepsItsHistoryWithoutAMarginBelowLevel7) {
  level = SemanticLevel(6);
  run(put("k"));
  ask({.what = kSetHistory, .seconds = 4});
  for (int tick = 0; tick < 4; ++tick, pass(1001)) EXPECT_EQ(ask({kStatus}).status.compacted, -1);
  EXPECT_EQ(ask({kStatus}).status.compacted, 2);
}

TEST_F(Keyspace, LeavesNothingAndSparesItsNeighbourWhenDestroyed) {
  const std::string first = std::exchange(key, key + "2");
  ask({kCreate});
  ask({.what = kGrant, .leases = {1}, .seconds = 5});
  fill(700, 1);
  const uint64_t id = ask({kDestroy}).status.id;
  EXPECT_EQ(run(put("k")).refusal, Refusal::kNoKeyspace);
  EXPECT_EQ(ask({kCreate}).refusal, Refusal::kBeingDestroyed);
  pass(1);
  EXPECT_EQ(records(), 1u);
  EXPECT_NE(ask({kCreate}).status.id, id);
  key = first;
  EXPECT_EQ(run(put("k")).status.revision, 2);
}

TEST_F(Keyspace, HasNoBoundaryInside) {
  fill(100);
  replica.write();
  EXPECT_EQ(partition::middle_of_bytes(replica.engine(), partition::whole_space()).value(), "");
}

}  // namespace
}  // namespace kahuna::keyspace
