// The way of another loop's appends to the main loop's journal, with a journal that refuses on demand.
#include "kahuna/node/loops/journal_hub.h"

#include <gtest/gtest.h>

#include "kahuna/node/loops/shard_journal.h"
#include "tests/node/manual_host.h"

namespace kahuna::node {
namespace {

using Calls = std::vector<std::string>;

class RecordingJournal final : public journal::Journal {
 public:
  std::map<PartitionId, journal::RecoveredGroup> take_recovered() override { return {}; }
  Result<> append(PartitionId group, const raft::Persist& persist, Callback<void()> done) override {
    if (refusal) return fail(*refusal, "refused");
    note("append", group, persist.entries.front().index);
    payloads.push_back(persist.entries.front().payload.data());
    unsynced.push_back(std::move(done));
    return {};
  }
  void release(PartitionId group, Index index) override { note("release", group, index); }
  void restate(PartitionId group, const raft::Entry& entry) override {
    note("restate", group, entry.index);
  }
  Result<> adopt(Suspend /*suspend*/,
                 std::map<PartitionId, journal::RecoveredGroup> /*groups*/) override {
    return {};
  }
  bool has_room() override { return !refusal; }
  const journal::Statistics& statistics() const override { return statistics_; }
  void set_fetch(journal::Fetch its) override { fetch = std::move(its); }

  std::optional<ErrorCode> refusal;
  Calls calls;
  std::vector<const std::byte*> payloads;
  std::vector<Callback<void()>> unsynced;
  journal::Fetch fetch;

 private:
  void note(const std::string& call, PartitionId group, Index index) {
    calls.push_back(call + " " + std::to_string(group.value()) + ":" +
                    std::to_string(index.value()));
  }
  journal::Statistics statistics_;
};

// Loop 1 of 2 has the odd partitions.
class JournalHubTest : public testing::Test {
 protected:
  JournalHubTest() {
    shard_.set_memory([](PartitionId, Index index) {
      return std::optional(raft::Entry{.index = index, .payload = Payload("held")});
    });
  }

  Result<> append(uint64_t group, uint64_t index, size_t bytes = 10) {
    raft::Persist persist;
    last_payload_ = Payload(std::string(bytes, 'x'));
    persist.entries.push_back({.index = Index(index), .payload = last_payload_});
    return shard_.append(PartitionId(group), persist,
                         [this, index] { completed_.push_back(index); });
  }
  void exchange() {
    hub_.receive(1, std::exchange(requests_, {}));
    shard_.receive(std::exchange(report_, {}));
  }
  void sync() {
    for (auto& done : std::exchange(journal_.unsynced, {})) done();
    exchange();
  }
  void retry() {
    turns_.advance(JournalHub::kRetry);
    exchange();
  }
  void fetch(uint64_t group, uint64_t first, uint64_t last, size_t bytes_max = 1000) {
    journal_.fetch({{PartitionId(group), Index(first), Index(last)}}, bytes_max,
                   [this] { ++fetches_ended_; });
  }

  node_test::ManualHost turns_;
  RecordingJournal journal_;
  std::vector<JournalRequest> requests_;
  JournalReport report_;
  std::vector<ErrorCode> refusals_;
  std::vector<uint64_t> completed_;
  Payload last_payload_;
  int fetches_ended_ = 0;
  JournalHub hub_{*turns_.host().clock, journal_, Layout{.loops = 2},
                  [this](size_t) -> JournalReport& { return report_; }};
  ShardJournal shard_{{.batch_bytes_max = 1000, .pending_bytes_max = 1000},
                      [this](JournalRequest request) { requests_.push_back(std::move(request)); },
                      [this](const Error& error) { refusals_.push_back(error.code); }};
};

TEST_F(JournalHubTest, AppendsCompleteInOrderAndOnlyAfterTheirSync) {
  ASSERT_TRUE(append(1, 5));
  ASSERT_TRUE(append(3, 9));
  exchange();
  EXPECT_EQ(journal_.calls, (Calls{"append 1:5", "append 3:9"}));
  EXPECT_NE(journal_.payloads.back(), last_payload_.data());
  EXPECT_TRUE(completed_.empty());
  sync();
  EXPECT_EQ(completed_, (std::vector<uint64_t>{5, 9}));
}

TEST_F(JournalHubTest, ALoopRefusesMoreThanItsShareOfUnsyncedBytes) {
  ASSERT_TRUE(append(1, 5, 5000));
  EXPECT_EQ(append(1, 6).error().code, ErrorCode::kOverloaded);
  exchange();
  sync();
  EXPECT_TRUE(append(1, 6));
}

TEST_F(JournalHubTest, AnAcceptedAppendOutlastsAFullDisk) {
  journal_.refusal = ErrorCode::kNoSpace;
  ASSERT_TRUE(append(1, 5));
  ASSERT_TRUE(append(3, 9));
  exchange();
  retry();
  EXPECT_EQ(refusals_, std::vector{ErrorCode::kNoSpace});
  EXPECT_FALSE(shard_.has_room());
  EXPECT_EQ(append(1, 6).error().code, ErrorCode::kNoSpace);

  journal_.refusal.reset();
  retry();
  EXPECT_TRUE(shard_.has_room());
  ASSERT_TRUE(append(1, 6));
  exchange();
  sync();
  EXPECT_EQ(completed_, (std::vector<uint64_t>{5, 9, 6}));
}

TEST_F(JournalHubTest, AReleaseOvertakesWaitingAppendsUpToTheirFirstEntry) {
  journal_.refusal = ErrorCode::kOverloaded;
  ASSERT_TRUE(append(1, 5));
  shard_.release(PartitionId(1), Index(4));
  ASSERT_TRUE(append(3, 9));
  shard_.release(PartitionId(3), Index(9));
  shard_.release(PartitionId(5), Index(100));
  exchange();
  EXPECT_EQ(journal_.calls, (Calls{"release 1:4", "release 3:8", "release 5:100"}));
  EXPECT_TRUE(refusals_.empty());

  journal_.refusal.reset();
  journal_.calls.clear();
  retry();
  EXPECT_EQ(journal_.calls, (Calls{"append 1:5", "append 3:9", "release 3:9"}));
}

TEST_F(JournalHubTest, AFetchBringsEntriesUpToItsLimit) {
  fetch(1, 5, 1000, 90);
  exchange();
  EXPECT_EQ(fetches_ended_, 0);
  exchange();
  EXPECT_EQ(journal_.calls, (Calls{"restate 1:5", "restate 1:6"}));
  EXPECT_EQ(fetches_ended_, 1);
}

TEST_F(JournalHubTest, AFetchOfTheMainLoopsEntriesEndsAtOnce) {
  fetch(2, 5, 6);
  EXPECT_EQ(fetches_ended_, 1);
  EXPECT_TRUE(report_.fetches.empty());
}

// The journal would take the entry for a copy of the one that the waiting append replaces.
TEST_F(JournalHubTest, FetchedEntriesDoNotOvertakeAWaitingAppend) {
  journal_.refusal = ErrorCode::kOverloaded;
  ASSERT_TRUE(append(1, 5));
  fetch(1, 5, 5);
  exchange();
  exchange();
  EXPECT_TRUE(journal_.calls.empty());
  EXPECT_EQ(fetches_ended_, 1);
}

}  // namespace
}  // namespace kahuna::node
