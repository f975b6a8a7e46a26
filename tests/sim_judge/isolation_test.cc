// Each anomaly in a small history, checked at the levels that forbid it and at those that do not.
#include "sim/checkers/isolation.h"

#include <gtest/gtest.h>

#include "tests/sim_judge/history_builder.h"

namespace kahuna::sim {
namespace {

constexpr Isolation kLevels[] = {Isolation::kStrictSerializable, Isolation::kSerializable,
                                 Isolation::kStrongSnapshot, Isolation::kSnapshot,
                                 Isolation::kReadCommitted};

std::string found(const History& history, Isolation level) {
  const Judgement result = check_isolation(history, {.level = level});
  if (result.finding == Finding::kUndecided) return "undecided";
  EXPECT_EQ(result.finding == Finding::kViolation, !result.kind.empty());
  return result.kind;
}

// `kind` at these levels, and nothing at the others.
void expect(const History& history, const std::string& kind,
            std::initializer_list<Isolation> levels) {
  for (const Isolation level : kLevels) {
    const bool forbidden = std::find(levels.begin(), levels.end(), level) != levels.end();
    EXPECT_EQ(found(history, level), forbidden ? kind : "")
        << name_of(level) << "\n"
        << check_isolation(history, {.level = level}).text;
  }
}
void expect_everywhere(const History& history, const std::string& kind) {
  for (const Isolation level : kLevels) EXPECT_EQ(found(history, level), kind) << name_of(level);
}

constexpr auto kStrict = Isolation::kStrictSerializable;
constexpr auto kSerial = Isolation::kSerializable;
constexpr auto kStrong = Isolation::kStrongSnapshot;
constexpr auto kSnap = Isolation::kSnapshot;

TEST(Isolation, AcceptsTransactionsInOrder) {
  HistoryBuilder h;
  h.transact({});
  h.transact({h.see("x", {}), h.append("x", 1), h.see("x", {1}), h.append("y", 1)});
  h.transact({h.append("x", 2), h.append("x", 3), h.see("x", {1, 2, 3})});
  h.transact({h.see("x", {1, 2, 3}), h.see("y", {1}), h.see("z", {})});
  expect_everywhere(h.history, "");
}

TEST(Isolation, AcceptsOverlappingTransactionsInEitherOrder) {
  HistoryBuilder h;
  const auto first = h.begin({h.append("x", 1), h.see("y", {2})});
  const auto second = h.begin({h.append("y", 2), h.see("x", {})});
  const auto third = h.begin({h.see("x", {1}), h.see("y", {2})});
  h.commit(first);
  h.commit(third);
  h.commit(second);
  expect_everywhere(h.history, "");
}

TEST(Isolation, AcceptsAnyOrderOfUnreadAppends) {
  HistoryBuilder h;
  const auto first = h.begin({h.append("x", 1), h.append("y", 1)});
  const auto second = h.begin({h.append("y", 2), h.append("x", 2)});
  h.commit(second);
  h.commit(first);
  h.transact({h.append("x", 3), h.append("y", 3)});
  expect_everywhere(h.history, "");
}

TEST(Isolation, FindsValuesFromNowhere) {
  HistoryBuilder h;
  h.transact({h.append("x", 1)});
  h.transact({h.see("x", {1, 9})});
  expect_everywhere(h.history, "garbage");
}

TEST(Isolation, FindsBytesThatWereNeverWritten) {
  HistoryBuilder h;
  h.transact({h.see("x", {kGarbage})});
  expect_everywhere(h.history, "garbage");
}

TEST(Isolation, FindsValuesThatAreShownTwice) {
  HistoryBuilder h;
  h.transact({h.append("x", 1)});
  h.transact({h.append("x", 2)});
  h.transact({h.see("x", {1, 2, 1})});
  expect_everywhere(h.history, "duplicate");

  HistoryBuilder own;
  own.transact({own.append("x", 1), own.see("x", {1, 1})});
  expect_everywhere(own.history, "duplicate");
}

TEST(Isolation, FindsTransactionsThatDoNotSeeTheirOwnAppends) {
  HistoryBuilder h;
  h.transact({h.append("x", 1)});
  h.transact({h.append("x", 2), h.see("x", {1})});
  expect_everywhere(h.history, "internal");
}

TEST(Isolation, FindsTransactionsThatSeeTheirLaterAppends) {
  HistoryBuilder h;
  h.transact({h.see("x", {1}), h.append("x", 1)});
  expect_everywhere(h.history, "internal");
}

TEST(Isolation, FindsReadsThatNoOrderOfAppendsExplains) {
  HistoryBuilder h;
  h.transact({h.append("x", 1)});
  h.transact({h.append("x", 2)});
  h.transact({h.see("x", {1, 2})});
  h.transact({h.see("x", {2, 1})});
  expect_everywhere(h.history, "incompatible-order");
}

TEST(Isolation, FindsAppendsOfOneTransactionInTheWrongOrder) {
  HistoryBuilder h;
  h.transact({h.append("x", 1), h.append("x", 2)});
  h.transact({h.append("x", 3)});
  h.transact({h.see("x", {2, 1, 3})});
  expect_everywhere(h.history, "incompatible-order");

  HistoryBuilder half;
  half.transact({half.append("x", 1), half.append("x", 2)});
  half.transact({half.see("x", {2})});
  expect_everywhere(half.history, "incompatible-order");
}

TEST(Isolation, FindsReadsOfFailedTransactions) {
  HistoryBuilder h;
  h.failed(h.begin({h.append("x", 1)}));
  h.transact({h.see("x", {1})});
  expect_everywhere(h.history, "G1a");
}

TEST(Isolation, FindsIntermediateReads) {
  HistoryBuilder h;
  const auto writer = h.begin({h.append("x", 1), h.append("x", 2)});
  h.transact({h.see("x", {1})});
  h.commit(writer);
  h.transact({h.see("x", {1, 2})});
  expect_everywhere(h.history, "G1b");
}

TEST(Isolation, FindsDirtyWrites) {
  HistoryBuilder h;
  const auto first = h.begin({h.append("x", 1), h.append("y", 1)});
  h.transact({h.append("x", 2), h.append("y", 2)});
  h.commit(first);
  h.transact({h.see("x", {1, 2}), h.see("y", {2, 1})});
  expect_everywhere(h.history, "G0");
}

TEST(Isolation, FindsCircularInformation) {
  HistoryBuilder h;
  const auto first = h.begin({h.append("x", 1), h.see("y", {2})});
  h.transact({h.append("y", 2), h.see("x", {1})});
  h.commit(first);
  expect_everywhere(h.history, "G1c");
}

TEST(Isolation, FindsLostUpdates) {
  HistoryBuilder h;
  const auto first = h.begin({h.see("x", {}), h.append("x", 1)});
  h.transact({h.see("x", {}), h.append("x", 2)});
  h.commit(first);
  // Nobody has read x since, so that it is not known which of the two is lost.
  expect(h.history, "lost-update", {kStrict, kSerial, kStrong, kSnap});
  h.transact({h.see("x", {2, 1})});
  expect(h.history, "lost-update", {kStrict, kSerial, kStrong, kSnap});
}

TEST(Isolation, FindsLostUpdatesInListsThatWereOverwritten) {
  HistoryBuilder h;
  const auto first = h.begin({h.see("x", {}), h.append("x", 1)});
  const auto second = h.begin({h.see("x", {}), h.append("x", 2)});
  h.commit(first);
  h.transact({h.see("x", {1})});
  h.commit(second);
  h.transact({h.see("x", {2})});
  for (const Isolation level : {kStrict, kSerial, kStrong, kSnap})
    EXPECT_EQ(found(h.history, level), "lost-update");
  // The level permits it, and the order of the appends is unknown.
  EXPECT_EQ(found(h.history, Isolation::kReadCommitted), "undecided");
}

TEST(Isolation, FindsReadSkew) {
  HistoryBuilder h;
  const auto reader = h.begin({h.see("x", {}), h.see("y", {1})});
  h.transact({h.append("x", 1), h.append("y", 1)});
  h.commit(reader);
  expect(h.history, "G-single", {kStrict, kSerial, kStrong, kSnap});
}

TEST(Isolation, FindsReadsThatDoNotRepeat) {
  HistoryBuilder h;
  const auto reader = h.begin({h.see("x", {}), h.see("x", {1})});
  h.transact({h.append("x", 1)});
  h.commit(reader);
  expect(h.history, "G-single", {kStrict, kSerial, kStrong, kSnap});
}

TEST(Isolation, FindsWriteSkew) {
  HistoryBuilder h;
  const auto first = h.begin({h.see("y", {}), h.append("x", 1)});
  h.transact({h.see("x", {}), h.append("y", 1)});
  h.commit(first);
  expect(h.history, "G2-item", {kStrict, kSerial});
}

TEST(Isolation, FindsLongForks) {
  HistoryBuilder h;
  const auto x = h.begin({h.append("x", 1)});
  const auto y = h.begin({h.append("y", 1)});
  const auto first = h.begin({h.see("x", {1}), h.see("y", {})});
  h.transact({h.see("x", {}), h.see("y", {1})});
  h.commit(x);
  h.commit(y);
  h.commit(first);
  expect(h.history, "G-nonadjacent", {kStrict, kSerial, kStrong, kSnap});
}

TEST(Isolation, FindsStaleReads) {
  HistoryBuilder h;
  h.transact({h.append("x", 1)});
  h.transact({h.see("x", {})});
  h.transact({h.see("x", {1})});
  expect(h.history, "G-single-realtime", {kStrict, kStrong});
}

TEST(Isolation, FindsAcknowledgedAppendsThatNoReadShows) {
  HistoryBuilder h;
  for (ValueId value = 1; value <= 20; ++value) h.transact({h.append("x", value)});
  h.transact({h.see("x", {1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 13, 14, 15, 16, 17, 18, 20})});
  expect(h.history, "lost-append", {kStrict, kStrong});
}

TEST(Isolation, FindsAppendsOutOfRealTime) {
  HistoryBuilder h;
  h.transact({h.append("x", 1)});
  h.transact({h.append("x", 2)});
  h.transact({h.see("x", {2, 1})});
  expect(h.history, "G0-realtime", {kStrict, kStrong});
}

TEST(Isolation, FindsWriteSkewInRealTime) {
  HistoryBuilder h;
  // In any order but that of real time, the third comes before the first, and that before the
  // second.
  const auto first = h.begin({h.see("y", {}), h.append("z", 1)});
  h.transact({h.append("y", 1)});
  h.transact({h.see("z", {})});
  h.commit(first);
  expect(h.history, "G2-item-realtime", {kStrict});
}

TEST(Isolation, InfersUnknownOutcomesFromReads) {
  HistoryBuilder h;
  h.unknown(h.begin({h.append("x", 1), h.append("y", 1)}));
  h.unknown(h.begin({h.append("x", 2)}));
  h.begin({h.append("x", 3), h.see("z", {})});  // never answered
  h.transact({h.see("x", {3}), h.see("y", {})});
  expect_everywhere(h.history, "");
  h.transact({h.see("x", {3, 1}), h.see("y", {1})});
  expect_everywhere(h.history, "");
}

TEST(Isolation, FindsUnknownOutcomesThatTookEffectInPart) {
  HistoryBuilder h;
  h.unknown(h.begin({h.append("x", 1), h.append("y", 1)}));
  h.transact({h.see("x", {1}), h.see("y", {})});
  expect(h.history, "G-single", {kStrict, kSerial, kStrong, kSnap});
}

TEST(Isolation, BelievesReadsOfUnknownOutcomesOnlyIfTheyWereAnswered) {
  for (const bool answered : {false, true}) {
    HistoryBuilder h;
    h.transact({h.append("x", 1)});
    Step nothing = h.see("x", {});
    nothing.answered = answered;
    const auto unknown = h.begin({nothing, h.append("y", 1)});
    h.unknown(unknown);
    h.transact({h.see("x", {1}), h.see("y", {1})});
    expect(h.history, "G-single-realtime",
           answered ? std::initializer_list<Isolation>{kStrict, kStrong}
                    : std::initializer_list<Isolation>{});
  }
}

TEST(Isolation, CannotDistinguishValuesThatWereAppendedTwice) {
  HistoryBuilder h;
  h.transact({h.append("x", 1)});
  h.transact({h.append("x", 1)});
  expect_everywhere(h.history, "undecided");
}

TEST(Isolation, LetsAFailedTransactionBeTriedAgain) {
  HistoryBuilder h;
  h.failed(h.begin({h.append("x", 1)}));
  h.transact({h.append("x", 1)});
  h.failed(h.begin({h.append("x", 1)}));
  h.transact({h.see("x", {1})});
  expect_everywhere(h.history, "");
}

TEST(Isolation, LeavesOtherOperationsAlone) {
  HistoryBuilder h;
  h.set("x", 1, 0);
  h.transact({h.append("t", 1), h.see("t", {1})});
  h.read("x", 1, 0);
  expect_everywhere(h.history, "");
  EXPECT_EQ(check_isolation(h.history).checked, 1u);
  EXPECT_EQ(check_registers(h.history).finding, Finding::kOk);
  EXPECT_EQ(check_stamps(h.history).finding, Finding::kOk);
}

TEST(Isolation, DescribesTheCycle) {
  HistoryBuilder h;
  for (ValueId value = 1; value <= 20; ++value) h.transact({h.append("x", value)});
  std::vector<ValueId> seen;
  for (ValueId value = 1; value <= 20; ++value) seen.push_back(value);
  const auto reader = h.begin({h.see("x", seen), h.see("y", {1})});
  h.transact({h.append("x", 21), h.append("y", 1)});
  h.commit(reader);
  EXPECT_EQ(check_isolation(h.history).text,
            "read skew: these 2 transactions fit in no order\n"
            "  #20 p20 read x [… 19 20], read y [1]\n"
            "    comes before #21: #20 read x without the 21 of #21\n"
            "  #21 p21 append x 21, append y 1\n"
            "    comes before #20: #20 read the 1 of #21 in y");
}

TEST(Isolation, ShowsTheShortestCycleAndCountsTheOthers) {
  HistoryBuilder h;
  for (const char* name : {"a", "b", "c"}) {
    const std::string x = std::string(name) + "x", y = std::string(name) + "y";
    const auto reader = h.begin({h.see(x, {}), h.see(y, {1, 2, 3})});
    h.transact({h.append(x, 1), h.append(y, 1)});
    h.transact({h.append(x, 2), h.append(y, 2)});
    h.transact({h.append(x, 3), h.append(y, 3)});
    h.commit(reader);
    h.transact({h.see(x, {1, 2, 3}), h.see(y, {1, 2, 3})});
  }
  const std::string text = check_isolation(h.history).text;
  EXPECT_NE(text.find("these 2 transactions"), text.npos) << text;
  EXPECT_NE(text.find("and 2 more groups"), text.npos) << text;
}

TEST(Isolation, HasNames) {
  for (const Isolation level : kLevels) EXPECT_EQ(isolation_named(name_of(level)), level);
  EXPECT_EQ(isolation_named("sometimes"), std::nullopt);
}

}  // namespace
}  // namespace kahuna::sim
