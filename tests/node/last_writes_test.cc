#include "kahuna/node/ordering/last_writes.h"

#include <gtest/gtest.h>
#include <rapidcheck.h>

#include <algorithm>
#include <map>

#include "tests/partition/replica.h"
#include "tests/partition/txn_commands.h"

namespace kahuna::node {
namespace {

using partition::CommandKind;
using partition::Query;
using partition::Step;

constexpr OperationId kId{.client = 7, .sequence = 1};

Query get(std::string key) {
  return {.kind = CommandKind::kGet, .key = std::move(key)};
}
// What reads a key at a time.
Query read(std::string key) {
  return {.kind = CommandKind(20), .key = std::move(key)};
}

TEST(LastWritesTest, AReadWaitsForTheLastWriteOfItsKey) {
  LastWrites writes;
  EXPECT_EQ(writes.before(get("k"), Index(9)), Index());
  writes.proposed(partition::set_command("k", "v", 1), Index(5));
  writes.proposed(partition::delete_command("k", 2), Index(7));
  EXPECT_EQ(writes.before(get("k"), Index(9)), Index(7));
  EXPECT_EQ(writes.before(read("k"), Index(9)), Index(7));
  int wait = 0;
  for (int i = 0; i < 100; ++i)
    wait += writes.before(get("other" + std::to_string(i)), Index(9)) == Index() ? 0 : 1;
  EXPECT_LT(wait, 10) << "few keys share its place";
}

TEST(LastWritesTest, ATransactionWritesAllItsKeys) {
  LastWrites writes;
  writes.proposed(
      partition::commit_command(kId, "a",
                                {.writes = {{"a", "1"}, {"b", std::nullopt}},
                                 .then = {{Step::What::kPut, "c"}, {Step::What::kGet, "read"}},
                                 .otherwise = {{Step::What::kDelete, "d"}}}),
      Index(5));
  writes.proposed(partition::prepare_command(kId, {"a", {{"e", "1"}, {"f", "1"}}}), Index(6));
  for (const char* key : {"a", "b", "c", "d"})
    EXPECT_EQ(writes.before(get(key), Index(9)), Index(5));
  for (const char* key : {"e", "f"}) EXPECT_EQ(writes.before(get(key), Index(9)), Index(6));
}

// They name positions, and not their key.
TEST(LastWritesTest, AnExpiryMayWriteAnyKey) {
  LastWrites writes;
  writes.proposed({.kind = partition::kExpire, .body = partition::expiry_of({})}, Index(5));
  EXPECT_EQ(writes.before(get("k"), Index(9)), Index(5));
  writes.proposed(partition::set_command("k", "v", 1), Index(6));
  EXPECT_EQ(writes.before(get("k"), Index(9)), Index(6));
  EXPECT_EQ(
      writes.before(partition::check_query(kId, {partition::key_read("other", {})}, {}), Index(9)),
      Index(5));
}

TEST(LastWritesTest, AReadOfManyKeysWaitsForAllOfTheLog) {
  LastWrites writes;
  writes.proposed(partition::set_command("b/1", "v", 1), Index(5));
  EXPECT_EQ(writes.before({.kind = CommandKind::kScan, .key = "b"}, Index(9)), Index(9));
  EXPECT_EQ(writes.before({.kind = partition::kRange, .key = "b"}, Index(9)), Index(9));
  EXPECT_EQ(writes.before({.kind = partition::kListPart}, Index(9)), Index(9));
  EXPECT_EQ(
      writes.before(partition::check_query(kId, {partition::bucket_read("b", {})}, {}), Index(9)),
      Index(9));
}

// An entry that a new leader has overwritten is waited for by nobody.
TEST(LastWritesTest, NoReadWaitsBeyondTheEndOfTheLog) {
  LastWrites writes;
  writes.proposed(partition::set_command("k", "v", 1), Index(5));
  EXPECT_EQ(writes.before(get("k"), Index(3)), Index(3));
  EXPECT_EQ(
      writes.before(partition::check_query(kId, {partition::key_read("k", {})}, {}), Index(3)),
      Index(3));
}

TEST(LastWritesTest, NoReadComesBeforeAWriteOfItsKey) {
  ASSERT_TRUE(rc::check([] {
    LastWrites writes;
    std::map<std::string, Index> last;
    const auto any_key = [] { return "k" + std::to_string(*rc::gen::inRange(0, 3000)); };
    Index index(1);
    for (int i = *rc::gen::inRange(1, 50); i > 0; --i, index = index.next()) {
      const std::string one = any_key(), other = any_key();
      last[one] = last[other] = index;
      partition::TxnCommit both{.writes = {{one, "1"}, {other, "1"}}};
      writes.proposed(partition::commit_command(kId, one, both), index);
    }
    std::vector<partition::TxnRead> reads;
    Index latest;
    for (const auto& [key, at] : last) {
      RC_ASSERT(writes.before(get(key), index) >= at);
      if (*rc::gen::arbitrary<bool>()) continue;
      reads.push_back(partition::key_read(key, {}));
      latest = std::max(latest, at);
    }
    RC_ASSERT(writes.before(partition::check_query(kId, reads, {}), index) >= latest);
  }));
}

}  // namespace
}  // namespace kahuna::node
