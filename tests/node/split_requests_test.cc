// Requests about a bucket that is split, also while the node's map is behind.
#include <gtest/gtest.h>

#include <cstdlib>

#include "schemas/keys_generated.h"
#include "schemas/tables.h"
#include "tests/node/txn_node.h"

namespace kahuna::node_test {
namespace {

class SplitBucket : public testing::Test {
 protected:
  SplitBucket() {
    for (char name = '1'; name <= '6'; ++name)
      node_.write_now(std::string("b/") + name, {name}, false);
  }
  void split(std::initializer_list<const char*> keys) {
    for (const char* key : keys) {
      node_.split(key);
      node_.learn();
    }
  }
  Response await(const TxnNode::Told& reply) {
    node_.advance(500_ms);
    return reply->value_or(Response{.error = {ErrorCode::kTimeout, "no answer"}});
  }
  Response ask(CommandKind kind, const std::string& key, const std::string& body) {
    return await(node_.ask(
        {.command = {.kind = kind, .operation = TxnNode::next_id(), .key = key, .body = body}}));
  }
  // The map learns of splits only after the request has met them.
  Response await_behind(const TxnNode::Told& reply) {
    node_.advance(50_ms);
    node_.learn();
    return await(reply);
  }
  static std::string range(bool descending, uint8_t only = 0) {
    return make_body(
        [&](auto& builder) { return keys::CreateRange(builder, 0, 0, descending, only); });
  }
  // All values, with '|' between pages.
  std::string pages(CommandKind kind, uint32_t limit, bool descending = false) {
    Request request{.command = {.kind = kind, .key = "b", .body = range(descending)},
                    .limit = limit};
    for (std::string values;; values += '|') {
      const Response response = await(node_.ask(request));
      if (!response.page) return std::string(name_of(response.error.code));
      for (const auto& item : response.page->items) values += item.record.value;
      request.cursor = response.page->cursor;
      if (request.cursor.empty()) return values;
    }
  }
  // A firm lock on [from, to).
  Answer lock(uint64_t session, const std::string& from, const std::string& to,
              CommandKind kind = partition::kTxnLock) {
    const std::string body = make_body([&](auto& builder) {
      const auto first = bytes_in(builder, partition::position_in("b", from));
      const auto last = bytes_in(builder, partition::position_in("b", to));
      return txn::CreateLock(builder, session, 0, first, last, true, true);
    });
    return ask(kind, "b/", body).answer;
  }

  TxnNode node_;
};

TEST_F(SplitBucket, PagesAreThoseOfAWholeBucket) {
  const auto all_pages = [&] {
    std::vector<std::string> all;
    for (uint32_t limit = 1; limit <= 7; ++limit)
      all.insert(all.end(), {pages(CommandKind::kScan, limit), pages(partition::kRange, limit),
                             pages(partition::kRange, limit, true)});
    return all;
  };
  const auto whole = all_pages();
  split({"b/0", "b/3", "b/4a", "b/5", "b/9"});
  EXPECT_EQ(all_pages(), whole);
  EXPECT_EQ(pages(partition::kRange, 4, true), "6543|21");
  const Response counted = ask(partition::kRange, "b", range(false, 2));
  EXPECT_EQ(Body<keys::Counted>::read(counted.body).value()->count(), 6u);
}

TEST_F(SplitBucket, APageShowsOneMoment) {
  split({"b/3"});
  int reads = 0;
  node_.on_read = [&](const node::ReadRequest&) {
    if (++reads == 1) node_.write_now("b/6", "x", false);
  };
  EXPECT_EQ(pages(CommandKind::kScan, 10), "123456");
  EXPECT_EQ(pages(CommandKind::kScan, 10), "12345x");
}

TEST_F(SplitBucket, AParentRefusesToScanForItsChild) {
  node_.split("b/3");
  EXPECT_EQ(pages(CommandKind::kScan, 10), name_of(ErrorCode::kWrongPartition));
}

TEST_F(SplitBucket, AListingWaitsUntilTheMapHasTheChild) {
  node_.split("b/3");
  for (uint64_t id = 1; id <= 4; ++id) node_.write_now(node_.key_in(id), "", false);
  const std::string body =
      make_body([](auto& builder) { return keys::CreateList(builder, bytes_in(builder, "b/")); });
  const Response listed =
      await_behind(node_.ask({.command = {.kind = node::kListRequest, .body = body}}));
  ASSERT_TRUE(listed.ok()) << listed.error.text;
  EXPECT_EQ(Body<keys::Listing>::read(listed.body).value()->items()->size(), 6u);
}

TEST_F(SplitBucket, RefusedWritesArePreparedAtTheirNewOwner) {
  split({"b/3"});
  node_.split("b/5");
  const auto reply = node_.commit({.writes = {{"b/1", "x"}, {"b/4", "y"}, {"b/6", "z"}}});
  EXPECT_EQ(await_behind(reply).answer, Answer::kDone);
  EXPECT_TRUE(node_.is_tidy());
  EXPECT_EQ(pages(CommandKind::kScan, 10), "x23y5z");
}

TEST_F(SplitBucket, RefusedReadsAreCheckedAtTheirNewOwner) {
  split({"b/3"});
  const Timestamp at = node_.now();
  node_.write_now("b/6", "newer", false);
  node_.split("b/5");
  const auto reply =
      node_.commit({.reads = {partition::bucket_read("b", at)}, .writes = {{"b/1", "x", at}}});
  EXPECT_EQ(await_behind(reply).answer, Answer::kNotSet);
}

TEST_F(SplitBucket, TheAnchorRemembersUntilKeysThatWereSplitOffAreResolved) {
  split({"b/5"});
  node_.on_command = [&](const partition::Command& command) {
    if (command.kind == partition::kDecide) node_.split("b/3");
    return true;
  };
  EXPECT_EQ(await(node_.commit({.writes = {{"b/1", "x"}, {"b/4", "y"}, {"b/6", "z"}}})).answer,
            Answer::kDone);
  EXPECT_EQ(node_.state_of("b/1").transactions().records().size(), 1u);
  node_.learn();
  node_.advance(1_s);
  EXPECT_TRUE(node_.is_tidy());
  EXPECT_EQ(pages(CommandKind::kScan, 10), "x23y5z");
}

TEST_F(SplitBucket, TheSumOfABucketIsCheckedOverItsPartitions) {
  partition::TxnRead read = partition::bucket_read("b", kLatest);
  size_t rows = 100;
  read.sum = *node_.state_of("b/1").sum_of({read.from, read.to}, rows);
  split({"b/3", "b/5"});
  const std::string local_read = make_body([&](auto& builder) {
    return txn::CreateLocalRead(builder, partition::txn_body::reads(builder, {read}));
  });
  EXPECT_EQ(ask(partition::kTxnRead, "b/4", local_read).value, "4");
  EXPECT_EQ(await(node_.commit({.reads = {read}, .writes = {{"b/4", "x"}}})).answer, Answer::kDone);
  EXPECT_EQ(await(node_.commit({.reads = {read}, .writes = {{"b/1", "x"}}})).answer,
            Answer::kNotSet);
  const Response overtaken = ask(partition::kTxnRead, "b/4", local_read);
  EXPECT_FALSE(Body<txn::Checked>::read(overtaken.body).value()->holds());
}

// A script that was planned before the split commits so.
TEST_F(SplitBucket, AWrittenKeyMustStillHaveTheRevisionThatWasRead) {
  split({"b/3"});
  const partition::TxnCommit commit{.reads = {partition::key_read("b/1", kLatest, 0)},
                                    .writes = {{"b/1", "x"}, {"b/6", "x"}}};
  EXPECT_EQ(await(node_.commit(commit)).answer, Answer::kDone);
  EXPECT_EQ(await(node_.commit(commit)).answer, Answer::kNotSet);
}

TEST_F(SplitBucket, ARangeIsLockedInAllOfItsPartitionsOrInNone) {
  split({"b/3", "b/5"});
  EXPECT_EQ(lock(1, "b/4", "b/7"), Answer::kDone);
  EXPECT_EQ(lock(2, "b/6", "b/7"), Answer::kNotSet);
  EXPECT_EQ(lock(2, "b/1", "b/7"), Answer::kNotSet);
  EXPECT_EQ(lock(3, "b/1", "b/2"), Answer::kDone);
  lock(1, "b/4", "b/7", partition::kTxnUnlock);
  EXPECT_EQ(lock(2, "b/2", "b/7"), Answer::kDone);
}

TEST_F(SplitBucket, AWriteDoesNotWaitAtTheParentForALockOfTheChild) {
  ASSERT_EQ(lock(1, "b/4", "b/7"), Answer::kDone);
  const auto reply = node_.put("b/5", "x");
  node_.settle();
  EXPECT_FALSE(*reply);
  split({"b/3"});
  EXPECT_EQ(await(reply).error.code, ErrorCode::kWrongPartition);
}

TEST_F(SplitBucket, EphemeralKeysStayTogether) {
  split({"b/3"});
  const auto commit = partition::commit_command(TxnNode::next_id(), "b/6",
                                                {.writes = {{"b/6", "y"}, {"b/1", "x"}}});
  EXPECT_EQ(await(node_.ask({.command = commit, .ephemeral = true})).answer, Answer::kDone);
  const Response scanned =
      await(node_.ask({.command = {.kind = CommandKind::kScan, .key = "b"}, .ephemeral = true}));
  EXPECT_EQ(scanned.page.value().items.size(), 2u);
}

}  // namespace
}  // namespace kahuna::node_test
