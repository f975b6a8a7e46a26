#include "kahuna/node/ordering/shown_versions.h"

#include <gtest/gtest.h>
#include <rapidcheck/gtest.h>

#include "kahuna/node/ordering/last_writes.h"
#include "tests/partition/txn_commands.h"

namespace kahuna::node {
namespace {

// A leader's log of puts, with the steps of Proposer.
struct VersionedLog {
  void put(const std::string& key) {
    const partition::Command command{.key = key};
    if (shown.needs_new_version(command, drawn, applied)) drawn = drawn.next().next();
    entries.emplace_back(key, drawn);
    writes.proposed(command, last());
  }
  // False: the read waits.
  bool read(const std::string& key) {
    for (size_t i = applied.value(); i > 0; --i) {
      if (entries[i - 1].first != key) continue;
      if (shown.mark(key, entries[i - 1].second, writes.of(key)) > applied) return false;
      answers.push_back(i - 1);
      break;
    }
    return true;
  }
  Index last() const { return Index(entries.size()); }

  ShownVersions shown;
  LastWrites writes;
  Timestamp drawn{101};
  Index applied;
  std::vector<std::pair<std::string, Timestamp>> entries;
  std::vector<size_t> answers;  // the entries that reads have shown
};

RC_GTEST_PROP(ShownVersions, NoLaterWriteHasAShownVersion, (const std::vector<uint8_t>& steps)) {
  VersionedLog log;
  for (const uint8_t step : steps) {
    const std::string key = std::to_string(step / 8 % 3);
    if (step % 8 < 3)
      log.put(key);
    else if (step % 8 < 6)
      log.applied = std::min(log.applied.next(), log.last());
    else if (!log.read(key) && step % 8 == 7)
      log.shown.mark_all(log.last());
  }
  for (const size_t shown : log.answers)
    for (size_t later = shown + 1; later < log.entries.size(); ++later)
      RC_ASSERT_FALSE(log.entries[later] == log.entries[shown]);
}

TEST(ShownVersions, AReadOfAHotKeyWaitsOnce) {
  VersionedLog log;
  log.put("a");
  log.put("a");
  log.applied = Index(1);
  EXPECT_FALSE(log.read("a"));
  for (int i = 0; i < 3; ++i) log.put("a");
  log.applied = Index(3);
  EXPECT_TRUE(log.read("a"));
}

TEST(ShownVersions, WritesThatNoClientReadsShareAVersion) {
  VersionedLog log;
  log.put("a");
  log.applied = log.last();
  EXPECT_TRUE(log.read("a"));
  log.put("b");
  EXPECT_EQ(log.drawn, Timestamp(101));
  for (int i = 0; i < 3; ++i) log.put("a");
  EXPECT_EQ(log.drawn, Timestamp(103));
}

TEST(ShownVersions, APlanShowsTheKeysOfItsGetsAndOfItsConditionsOnAVersion) {
  using Of = partition::Condition::Of;
  const partition::TxnCommit plan{
      .conditions = {{.key = "absent", .of = Of::kVersion},
                     {.key = "compared", .of = Of::kVersion, .number = 101}},
      .then = {{.what = partition::Step::What::kPut, .key = "written"}},
      .otherwise = {{.key = "read"}}};
  EXPECT_EQ(keys_shown(partition::commit_command({}, "written", plan)),
            (std::vector<std::string>{"compared", "read"}));
}

}  // namespace
}  // namespace kahuna::node
