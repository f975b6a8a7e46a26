// Saving and flushing behind the turns' back, with an engine that takes a batch when it is told to.
#include "kahuna/node/replica/groups.h"

#include <gtest/gtest.h>

#include "kahuna/engine/memory_engine.h"
#include "kahuna/partition/format/map.h"
#include "kahuna/partition/format/position.h"
#include "kahuna/partition/format/hidden_keys.h"
#include "kahuna/partition/state/token_floor.h"
#include "runtime/check.h"
#include "tests/node/manual_host.h"

namespace kahuna::node {
namespace {

using node_test::ManualHost;

// Everything is durable in the next turn.
class QuickJournal final : public journal::Journal {
 public:
  explicit QuickJournal(Scheduler& scheduler) : scheduler_(scheduler) {}
  std::map<PartitionId, journal::RecoveredGroup> take_recovered() override { return {}; }
  Result<> append(PartitionId, const raft::Persist&, Callback<void()> done) override {
    is_paused_ ? waiting_.push_back(std::move(done)) : scheduler_.post(std::move(done));
    return {};
  }
  // The appends between these two calls become durable in one turn.
  void pause() { is_paused_ = true; }
  void resume() {
    is_paused_ = false;
    for (Callback<void()>& done : std::exchange(waiting_, {})) scheduler_.post(std::move(done));
  }
  void release(PartitionId, Index) override {}
  Result<> adopt(Suspend, std::map<PartitionId, journal::RecoveredGroup>) override { return {}; }
  bool has_room() override { return true; }
  const journal::Statistics& statistics() const override { return statistics_; }

 private:
  Scheduler& scheduler_;
  journal::Statistics statistics_;
  bool is_paused_ = false;
  std::vector<Callback<void()>> waiting_;
};

// Takes a batch at take() only.
class HeldEngine final : public engine::Engine {
 public:
  explicit HeldEngine(Scheduler& scheduler)
      : scheduler_(scheduler), inner_(engine::make_volatile_engine(scheduler)) {}
  bool holds() const { return batch_ != nullptr; }
  void take() {
    auto batch = std::exchange(batch_, nullptr);
    auto done = std::move(done_);
    done(inner_->write(*batch));
  }
  void refuse(ErrorCode code = ErrorCode::kOverloaded) {
    batch_.reset();
    auto done = std::move(done_);
    done(fail(code, "refused"));
  }
  void fill(bool full) { full_ = full; }  // whether a flush finds room
  void hold_next_flush() { holds_flush_ = true; }
  void end_flush() { std::exchange(flush_done_, nullptr)({}); }

  Result<> write(const engine::WriteBatch& batch) override { return inner_->write(batch); }
  void start_write(std::shared_ptr<const engine::WriteBatch> batch,
                   Callback<void(Result<>)> done) override {
    CHECK(!batch_);
    batch_ = std::move(batch);
    done_ = std::move(done);
  }
  Result<bool> get(std::string_view row, std::string& value) override {
    return inner_->get(row, value);
  }
  Result<> visit_rows(const Scan& scan, const engine::RowVisitor& visit) override {
    return inner_->visit_rows(scan, visit);
  }
  void keep(engine::Retention retention) override { inner_->keep(retention); }
  engine::Retention kept() const override { return inner_->kept(); }
  std::unique_ptr<engine::View> view(std::vector<engine::RowRange> ranges) override {
    return inner_->view(std::move(ranges));
  }
  const std::map<PartitionId, raft::LogPosition>& applied() const override {
    return inner_->applied();
  }
  const std::map<PartitionId, raft::LogPosition>& flushed() const override {
    return inner_->flushed();
  }
  size_t unflushed_bytes() const override { return inner_->unflushed_bytes(); }
  void flush(Callback<void(Result<>)> done) override {
    if (full_)
      return scheduler_.post(
          [done = std::move(done)]() mutable { done(fail(ErrorCode::kNoSpace, "full")); });
    if (std::exchange(holds_flush_, false))
      done = [this, held = std::move(done)](Result<>) mutable { flush_done_ = std::move(held); };
    inner_->flush(std::move(done));
  }

 private:
  Scheduler& scheduler_;
  std::unique_ptr<engine::Engine> inner_;
  std::shared_ptr<const engine::WriteBatch> batch_;
  Callback<void(Result<>)> done_, flush_done_;
  bool full_ = false, holds_flush_ = false;
};

class GroupsTest : public testing::Test, public Groups::Hooks {
 protected:
  GroupsTest() : journal_(turns_) {
    options_.save_entries = 1;
    start();
  }

  void start() {
    groups_.reset();
    held_ = std::make_unique<HeldEngine>(turns_);
    groups_ = std::make_unique<Groups>(turns_.host(), *this, journal_, *held_, NodeId(1), options_,
                                       nullptr);
    groups_->set_founders({{NodeId(1), 1}});
    CHECK(groups_->lifecycle().add(descriptor_, true, {}, {}).has_value());
    groups_->start();
    turns_.advance(Duration::millis(1));
    CHECK(held_->holds());  // the leader's first entry
    held_->take();
    turns_.settle();
    CHECK(!held_->holds());
  }

  // One write is applied, and its batch is with the engine.
  void write(uint64_t sequence) {
    propose(sequence);
    turns_.settle();
    CHECK(held_->holds());
  }

  static partition::Command command(uint64_t sequence) {
    partition::Command command;
    command.operation = {.client = 7, .sequence = sequence};
    command.key = "k";
    command.value = "v";
    return command;
  }
  void propose(uint64_t sequence) {
    CHECK(groups_->propose(descriptor_.id, command(sequence), sequence).has_value());
    // The first write of a term waits for a timestamp.
    if (!questions_.empty())
      groups_->proposer().on_timestamp(std::exchange(questions_, {}).back(),
                                       Timestamp(kTimelineBegins.value() + 100));
  }

  void send(const raft::Message&) override {}
  void messages_sent() override {}
  void on_write(Token, Result<partition::Reply>&& reply) override { answered_ += reply.has_value(); }
  void on_read(Token, Result<>) override {}
  void on_transfer(Token, Result<>) override {}
  void publish(ReplicaEvent event) override {
    EXPECT_FALSE(std::holds_alternative<StorageFailed>(event));
    if (answers_at_an_election_ && std::holds_alternative<LeaderChanged>(event))
      groups_->proposer().on_timestamp(questions_.back(), Timestamp(kTimelineBegins.value() + 100));
  }
  void request_timestamp(uint64_t question, bool after_election) override {
    if (after_election) questions_.push_back(question);
  }

  bool answers_at_an_election_ = false;
  ManualHost turns_;
  QuickJournal journal_;
  std::unique_ptr<HeldEngine> held_;
  ReplicaOptions options_;
  partition::Descriptor descriptor_ = partition::founding_descriptors(1)[1];
  std::unique_ptr<Groups> groups_;
  size_t answered_ = 0;
  std::vector<uint64_t> questions_;
};

TEST_F(GroupsTest, AnswersBeforeTheEngineHasTheBatch) {
  write(1);
  EXPECT_EQ(answered_, 1u);
}

TEST_F(GroupsTest, ReportsTheEndOfAJointChangeOnlyAfterItsCommit) {
  const ReplicaId self{NodeId(1), 1}, leader{NodeId(2), 1}, added{NodeId(3), 1};
  const raft::Configuration joint{{self, leader, added}, {self, leader}, {}};
  raft::Message append;
  append.kind = raft::MessageKind::kAppend;
  append.group = descriptor_.id;
  append.from = leader;
  append.to = self;
  append.term = Term(9);
  append.prev = groups_->statuses()[0].raft.last;
  Index index = append.prev.index;
  for (const raft::Configuration& each : {joint, joint.left()}) {
    index = index.next();
    append.entries.push_back({.index = index,
                              .term = append.term,
                              .kind = raft::EntryKind::kConfiguration,
                              .payload = raft::encode(each)});
  }
  const auto reported_at = [&](Index commit) {
    append.commit = commit;
    groups_->receive(append);
    turns_.advance(Duration::millis(100));
    return *groups_->statuses()[0].raft.configuration;
  };
  EXPECT_EQ(reported_at(index.prev()), joint);
  EXPECT_EQ(reported_at(index), joint.left());
}

// The node may lead meta itself: then the answer comes in the turn of the question.
TEST_F(GroupsTest, APartitionSharesNoQuestionThatIsAnswered) {
  const auto questions_of_two_elections = [this] {
    const auto descriptors = partition::founding_descriptors(2);
    groups_.reset();
    questions_.clear();
    held_ = std::make_unique<HeldEngine>(turns_);
    groups_ = std::make_unique<Groups>(turns_.host(), *this, journal_, *held_, NodeId(1), options_,
                                       nullptr);
    groups_->set_founders({{NodeId(1), 1}});
    for (const PartitionId id : {PartitionId(1), PartitionId(2)})
      CHECK(groups_->lifecycle().add(descriptors[id.value()], true, {}, {}).has_value());
    journal_.pause();
    groups_->start();
    turns_.advance(Duration::millis(1));
    journal_.resume();
    turns_.settle();
    return questions_.size();
  };
  EXPECT_EQ(questions_of_two_elections(), 1U);
  answers_at_an_election_ = true;
  EXPECT_EQ(questions_of_two_elections(), 2U);
}

TEST_F(GroupsTest, ACommandOfALaterLevelIsNotProposedAndMayBeRetried) {
  write(1);
  const partition::Command later{
      .kind = partition::kTokenFloor,
      .body = partition::encode_floor_raise({descriptor_.start, 100})};
  const Result<> early = groups_->propose(PartitionId(1), partition::Command(later), 2);
  ASSERT_FALSE(early);
  EXPECT_EQ(early.error().code, ErrorCode::kVersion);
  groups_->set_level(kTokenFloorLevel);
  EXPECT_TRUE(groups_->propose(PartitionId(1), partition::Command(later), 2));
}

TEST_F(GroupsTest, AFlushAskedForWhileABatchIsTakenEnds) {
  write(1);
  bool flushed = false;
  groups_->flush([&] { flushed = true; });
  turns_.settle();
  EXPECT_FALSE(flushed);
  held_->take();
  turns_.settle();
  EXPECT_TRUE(flushed);
  EXPECT_EQ(held_->flushed().at(descriptor_.id).index, Index(3));
}

TEST_F(GroupsTest, AFlushCoversTheEntriesBehindTheLastBatchOfAnEarlierFlush) {
  write(1);
  write(2);
  groups_->flush([] {});
  held_->take();
  turns_.settle();
  ASSERT_TRUE(held_->holds());  // the last batch of that flush
  write(3);
  Index flushed;
  groups_->flush([&] { flushed = held_->flushed().at(descriptor_.id).index; });
  while (held_->holds()) {
    held_->take();
    turns_.settle();
  }
  EXPECT_EQ(flushed, Index(5));
}

TEST_F(GroupsTest, AFlushAskedForWhileABatchIsRefusedEnds) {
  write(1);
  held_->refuse();
  turns_.settle();
  bool flushed = false;
  groups_->flush([&] { flushed = true; });
  turns_.advance(Groups::kStallRetry);
  ASSERT_TRUE(held_->holds());
  EXPECT_FALSE(flushed);
  held_->take();
  turns_.settle();
  EXPECT_TRUE(flushed);
}

TEST_F(GroupsTest, AnIdleNodeFlushesWhatItSavedLast) {
  write(1);
  turns_.advance(options_.flush_interval * 2);  // the timer fires while the engine holds the batch
  held_->take();
  turns_.advance(options_.flush_interval * 2);
  EXPECT_EQ(held_->flushed().at(descriptor_.id).index, Index(3));
}

TEST_F(GroupsTest, AnIdleNodeFlushesWhatItSavedDuringALongFlush) {
  write(1);
  held_->take();
  held_->hold_next_flush();
  groups_->flush([] {});
  turns_.settle();
  write(2);
  held_->take();
  turns_.advance(Duration::seconds(30));  // the partition falls quiet
  held_->end_flush();
  turns_.advance(options_.flush_interval * 2);
  EXPECT_EQ(held_->flushed().at(descriptor_.id).index, Index(4));
}

// However much was committed meanwhile, in one piece or in many.
TEST_F(GroupsTest, AppliesNoMoreThanMayBeUnsaved) {
  write(1);
  const size_t most = options_.save_entries * options_.unsaved_factor;
  for (uint64_t sequence = 2; sequence < 100; ++sequence) propose(sequence);
  turns_.settle();
  EXPECT_EQ(answered_, 1 + most);
  held_->take();
  turns_.settle();
  EXPECT_EQ(answered_, 1 + 2 * most);
  for (; held_->holds(); turns_.settle()) held_->take();
  EXPECT_EQ(answered_, 99u);
}

TEST_F(GroupsTest, TakesNoMoreWritesWhenTooMuchIsUnapplied) {
  options_.raft.uncommitted_bytes_max = 2000;
  start();
  write(1);
  Result<> proposed;
  uint64_t sequence = 2;
  for (; sequence < 1000 && proposed; ++sequence) {
    proposed = groups_->propose(descriptor_.id, command(sequence), sequence);
    turns_.settle();
  }
  ASSERT_FALSE(proposed);
  EXPECT_EQ(proposed.error().code, ErrorCode::kOverloaded);
  for (; held_->holds(); turns_.settle()) held_->take();
  write(sequence);
}

// What it has committed and not applied it cannot read, and nobody knows for how long.
TEST_F(GroupsTest, RefusesReadsThatAFullDiskHoldsUp) {
  write(1);
  for (uint64_t sequence = 2; sequence < 100; ++sequence) propose(sequence);
  turns_.settle();
  EXPECT_TRUE(groups_->reads().read(descriptor_.id, 1)) << "they wait for a busy engine";
  held_->fill(true);
  held_->refuse(ErrorCode::kNoSpace);
  turns_.settle();
  const auto refused = groups_->reads().read(descriptor_.id, 2);
  ASSERT_FALSE(refused);
  EXPECT_EQ(refused.error().code, ErrorCode::kNoSpace);
  held_->fill(false);
  turns_.advance(Duration::seconds(1));
  for (; held_->holds(); turns_.settle()) held_->take();
  EXPECT_EQ(answered_, 99u);
  EXPECT_TRUE(groups_->reads().read(descriptor_.id, 3));
}

}  // namespace
}  // namespace kahuna::node
