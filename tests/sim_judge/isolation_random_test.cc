// The checker of transactions against stores that keep to a level, against stores with bugs, and
// against a search through all orders.
#include <gtest/gtest.h>
#include <rapidcheck.h>
#include <rapidcheck/gtest.h>
#include <rapidcheck/shrinkable/Operations.h>

#include <map>
#include <set>

#include "sim/checkers/isolation.h"
#include "tests/sim_judge/isolation_oracle.h"
#include "tests/sim_judge/transaction_store.h"

namespace kahuna::sim {
namespace {

constexpr Isolation kAllLevels[] = {Isolation::kStrictSerializable, Isolation::kSerializable,
                                    Isolation::kStrongSnapshot, Isolation::kSnapshot,
                                    Isolation::kReadCommitted};

// Whether a store of that level keeps to the other one as well.
bool implies(Isolation store, Isolation level) {
  if (store == level || store == Isolation::kStrictSerializable) return true;
  if (level == Isolation::kReadCommitted) return true;
  return level == Isolation::kSnapshot && store != Isolation::kReadCommitted;
}

std::vector<Move> moves_of(uint64_t seed) {
  RandomStream draw(seed, "shape");
  const size_t count = draw.between(5, 300);
  const uint64_t clients = draw.between(1, 12), keys = draw.between(1, 6);
  return TransactionStore::random_moves(draw.split("moves"), count, clients, keys,
                                        draw.chance(1, 2) ? 20 : 0);
}

TEST(RandomTransactions, OfCorrectStoresAreAccepted) {
  for (const Isolation store : kAllLevels) {
    for (uint64_t seed = 0; seed < 1000; ++seed) {
      const History history = TransactionStore(store).run(moves_of(seed));
      for (const Isolation level : kAllLevels) {
        if (!implies(store, level)) continue;
        const Judgement result = check_isolation(history, {.level = level});
        ASSERT_EQ(result.finding, Finding::kOk)
            << name_of(store) << " checked as " << name_of(level) << ", seed " << seed << "\n"
            << result.kind << ": " << result.text << "\n"
            << history.to_json_lines();
      }
    }
  }
}

struct Broken {
  const char* name;
  Isolation store;
  Bug bug;
  Isolation level;
  std::string kind;              // of many of its histories
  std::set<std::string> others;  // "any", or all that are allowed besides
};

TEST(RandomTransactions, OfBrokenStoresAreRefused) {
  constexpr auto kStrict = Isolation::kStrictSerializable, kSerial = Isolation::kSerializable,
                 kStrong = Isolation::kStrongSnapshot, kRead = Isolation::kReadCommitted;
  const std::vector<Broken> all = {
      {"overwrites", kStrong, Bug::kOverwrites, kStrong, "lost-update", {"any"}},
      {"no conflicts", kStrong, Bug::kNoConflicts, kStrong, "lost-update", {"any"}},
      {"dirty reads", kRead, Bug::kDirtyReads, kRead, "G1a", {"any"}},
      {"torn commits", kStrict, Bug::kTornCommits, kStrict, "G-single", {"any"}},
      {"lost commits", kStrict, Bug::kLostCommits, kStrict, "lost-append", {"any"}},
      {"stale snapshots", kStrong, Bug::kStale, kStrong, "G-single-realtime", {"lost-append"}},
      {"stale reads", kSerial, Bug::kNone, kStrict, "G-single-realtime", {"lost-append"}},
      {"write skew", kStrong, Bug::kNone, kSerial, "G2-item", {}},
      {"reads that do not repeat", kRead, Bug::kNone, kSerial, "G-single", {"any"}},
  };
  for (const Broken& broken : all) {
    std::map<std::string, int> kinds;
    for (uint64_t seed = 0; seed < 200; ++seed) {
      const History history = TransactionStore(broken.store, broken.bug).run(moves_of(seed));
      ++kinds[check_isolation(history, {.level = broken.level}).kind];
    }
    EXPECT_GE(kinds[broken.kind], 10) << broken.name;
    EXPECT_LE(kinds[""], 160) << broken.name;
    for (const auto& [kind, count] : kinds) {
      if (broken.others.contains("any") || kind.empty() || kind == broken.kind) continue;
      EXPECT_TRUE(broken.others.contains(kind)) << broken.name << ": " << kind << " " << count;
    }
  }
}

// The history with one read changed.
History with_lie(const History& history, RandomStream random) {
  std::string text = history.to_json_lines();
  std::vector<size_t> reads;
  for (size_t at = text.find("[\"r\","); at != text.npos; at = text.find("[\"r\",", at + 1)) {
    const size_t value = text.find(',', at + 5) + 1;
    if (text[value] == '[') reads.push_back(value + 1);
  }
  if (reads.empty()) return *History::from_json_lines(text);
  const size_t begin = reads[random.below(reads.size())], end = text.find(']', begin);
  std::string list = text.substr(begin, end - begin);
  const size_t comma = list.rfind(',');
  switch (random.below(4)) {
    case 0: list = comma == list.npos ? "" : list.substr(0, comma); break;
    case 1: list = comma == list.npos ? "" : list.substr(list.find(',') + 1); break;
    case 2: list += (list.empty() ? "" : ",") + std::to_string(random.between(1, 12)); break;
    default:
      if (comma != list.npos) list = list.substr(comma + 1) + "," + list.substr(0, comma);
  }
  return *History::from_json_lines(text.replace(begin, end - begin, list));
}

TEST(RandomTransactions, GetTheVerdictOfASearchThroughAllOrders) {
  int refused = 0, missed = 0;
  for (uint64_t seed = 0; seed < 1500; ++seed) {
    RandomStream draw(seed, "small");
    const Isolation store = kAllLevels[draw.below(std::size(kAllLevels))];
    const auto bug = static_cast<Bug>(draw.chance(1, 3) ? draw.below(7) : 0);
    History history =
        TransactionStore(store, bug)
            .run(TransactionStore::random_moves(draw.split("moves"), draw.between(4, 24),
                                                draw.between(2, 4), draw.between(1, 3), 10));
    if (draw.chance(1, 2)) history = with_lie(history, draw.split("lie"));
    for (const Isolation level : kAllLevels) {
      IsolationOracle oracle(history, level);
      if (level == Isolation::kReadCommitted || oracle.size() > 6) continue;
      const Judgement result = check_isolation(history, {.level = level});
      const bool accepted = result.finding == Finding::kOk, right = oracle.explains();
      refused += !accepted;
      // Snapshots: two that overlap may both have appended to a key that nobody reads.
      const bool may_miss = level == Isolation::kSnapshot || level == Isolation::kStrongSnapshot;
      if (accepted && !right && may_miss && ++missed < 5) continue;
      ASSERT_EQ(accepted, right) << name_of(level) << ", seed " << seed << "\n"
                                 << result.text << "\n"
                                 << history.to_json_lines();
    }
  }
  EXPECT_GT(refused, 500);
}

using PlainMove = std::tuple<uint64_t, int, uint64_t>;

TEST(RandomTransactions, ShrinkToTheTransactionsThatShowABug) {
  const auto moves = rc::gen::container<std::vector<PlainMove>>(rc::gen::tuple(
      rc::gen::inRange<uint64_t>(0, 4), rc::gen::inRange(0, 3), rc::gen::inRange<uint64_t>(0, 3)));
  const auto run = [](const std::vector<PlainMove>& plain) {
    std::vector<Move> moves;
    for (const auto& [client, action, key] : plain)
      moves.push_back({client, static_cast<Action>(action), key});
    return TransactionStore(Isolation::kStrongSnapshot, Bug::kNoConflicts).run(moves);
  };
  const auto is_refused = [&](const std::vector<PlainMove>& plain) {
    return check_isolation(run(plain)).finding == Finding::kViolation;
  };
  int found = 0;
  for (uint64_t seed = 0; seed < 20; ++seed) {
    const auto tried = moves(rc::Random(seed), 100);
    if (!is_refused(tried.value())) continue;
    ++found;
    const History least = run(rc::shrinkable::findLocalMin(tried, is_refused).first);
    EXPECT_LE(least.operations().size(), 3u) << least.to_json_lines();
  }
  EXPECT_GT(found, 10);
}

RC_GTEST_PROP(RandomTransactions, SurviveExportAndImport, ()) {
  const auto store =
      *rc::gen::elementOf(std::vector<Isolation>(std::begin(kAllLevels), std::end(kAllLevels)));
  const History history = TransactionStore(store).run(moves_of(*rc::gen::arbitrary<uint64_t>()));
  const std::string text = history.to_json_lines();
  const auto again = History::from_json_lines(text);
  RC_ASSERT(again.has_value());
  RC_ASSERT(again->to_json_lines() == text);
  for (const Isolation level : kAllLevels)
    RC_ASSERT(check_isolation(*again, {.level = level}).kind ==
              check_isolation(history, {.level = level}).kind);
}

}  // namespace
}  // namespace kahuna::sim
