#include "kahuna/node/transactions/txn_locks.h"

#include <gtest/gtest.h>

#include <map>
#include <optional>

#include "kahuna/node/transactions/write_locks.h"
#include "tests/node/manual_host.h"
#include "tests/partition/replica.h"
#include "tests/partition/txn_commands.h"

namespace kahuna::node {
namespace {

using namespace literals;
using partition::position_of;

constexpr PartitionId kHere{1}, kThere{2};

class TxnLocksTest : public testing::Test {
 protected:
  struct LockSpec {
    uint64_t client = 0;  // its transaction began in this order
    std::string key;
    bool exclusive = true, firm = false;
    uint64_t lasts_ms = 0;
    Duration timeout = 5_s;
  };
  Request request(partition::CommandKind kind, const LockSpec& spec) {
    Request request;
    request.command = {.kind = kind,
                       .operation = {.client = spec.client, .sequence = ++sequence_},
                       .key = spec.key};
    request.command.body = make_body([&](auto& builder) {
      const auto from = partition::txn_body::bytes(builder, position_of(spec.key));
      return txn::CreateLock(builder, sessions_[spec.client], spec.client, from, 0, spec.exclusive,
                             spec.firm, spec.lasts_ms);
    });
    request.deadline = {host_.now(), spec.timeout};
    return request;
  }
  // Its answer is in answers_ under that name, once there is one.
  void ask(const std::string& name, partition::CommandKind kind, const LockSpec& spec) {
    locks_.serve(request(kind, spec), [this, name, client = spec.client](Response&& response) {
      EXPECT_FALSE(answers_.contains(name)) << "answered twice";
      if (const auto locked = Body<txn::Locked>::read(response.body))
        sessions_[client] = (*locked)->session();
      answers_.emplace(name, std::move(response));
    });
  }
  void lock(const std::string& name, const LockSpec& spec) { ask(name, partition::kTxnLock, spec); }
  void unlock(uint64_t client, const std::string& key) {
    ask("unlock " + std::to_string(++sequence_), partition::kTxnUnlock, {client, key});
  }
  bool has(const std::string& name) const {
    const auto found = answers_.find(name);
    return found != answers_.end() && found->second.ok() && found->second.answer == Answer::kDone;
  }
  ErrorCode error(const std::string& name) const {
    const auto found = answers_.find(name);
    return found == answers_.end() ? ErrorCode::kOk : found->second.error.code;
  }
  partition::Command commit(uint64_t client, const std::string& key) {
    return partition::commit_command(
        {.client = client, .sequence = ++sequence_}, key,
        {.writes = {{key, "v"}}, .age = Timestamp(client), .session = sessions_[client]});
  }

  bool passes(PartitionId id, const partition::Command& command) {
    return !locks_.is_locked(id, lock_request_of(command, /*ephemeral=*/false));
  }
  // Its end is appended to ends_.
  void write(const partition::Command& command) {
    LockRequest wanted = lock_request_of(command, /*ephemeral=*/false);
    if (!wanted.terms.age) wanted.terms.age = locks_.new_age();
    if (const LockTable* table = locks_.table(kHere)) wanted.terms.rank = table->rank_of(wanted);
    last_write_ = wanted;
    acquire(std::move(wanted));
  }
  void read(uint64_t age, const std::string& key) {
    acquire({{.kind = LockKind::kAutomatic,
              .owner = automatic_owner(Timestamp(age)),
              .age = Timestamp(age),
              .lasts = kShortLock,
              .is_speculative = true},
             {{position_of(key)}}});
  }
  void acquire(LockRequest wanted) {
    locks_.acquire(kHere, std::move(wanted),
                   [this](const TxnLocks::Outcome& outcome) { ends_.push_back(outcome.end); });
  }

  using End = TxnLocks::End;
  node_test::ManualHost host_;
  Activity activity_;
  bool leads_here_ = true;
  TxnLocks locks_{host_.host(),
                  activity_,
                  {[](std::string_view position) {
                     return partition::key_of(position) == "there" ? kThere : kHere;
                   },
                   [this](PartitionId id) { return id != kHere || leads_here_; },
                   [] { return kTimelineBegins; }}};
  std::vector<End> ends_;
  LockRequest last_write_;
  std::map<std::string, Response> answers_;
  std::map<uint64_t, uint64_t> sessions_;
  uint64_t sequence_ = 0;
};

TEST_F(TxnLocksTest, AWaiterIsAnsweredWhenTheLockIsFree) {
  lock("first", {1, "k"});
  lock("second", {2, "k"});
  EXPECT_TRUE(has("first"));
  EXPECT_FALSE(answers_.contains("second"));
  unlock(1, "k");
  EXPECT_TRUE(has("second"));
}

TEST_F(TxnLocksTest, ATimedOutWaiterGetsTheReason) {
  lock("first", {1, "k"});
  lock("second", {.client = 2, .key = "k", .timeout = 3_s});
  host_.advance(2699_ms);
  EXPECT_FALSE(answers_.contains("second"));
  host_.advance(1_ms);
  EXPECT_EQ(error("second"), ErrorCode::kTimeout);
  EXPECT_TRUE(answers_.at("second").error.text.contains("'k'"));
  EXPECT_EQ(activity_.contention.timeouts, 1U);
  unlock(1, "k");
  lock("third", {3, "k"});
  EXPECT_TRUE(has("third")) << "nothing is left of it";
}

TEST_F(TxnLocksTest, AHolderThatIsSilentLosesItsLocks) {
  lock("first", {1, "k"});
  lock("second", {.client = 2, .key = "k", .timeout = 60_s});
  host_.advance(14_s);
  lock("sign of life", {1, "other"});
  host_.advance(14_s);
  EXPECT_FALSE(answers_.contains("second"));
  host_.advance(2_s);
  EXPECT_TRUE(has("second"));
}

TEST_F(TxnLocksTest, AFirmLockIsRefusedAtOnceAndLastsAsLongAsItWasToLast) {
  lock("first", {.client = 2, .key = "k", .firm = true, .lasts_ms = 1000});
  lock("second", {.client = 3, .key = "k", .firm = true});
  ASSERT_TRUE(answers_.contains("second"));
  EXPECT_EQ(answers_.at("second").answer, Answer::kNotSet);
  lock("older", {1, "k"});
  EXPECT_FALSE(answers_.contains("older"));
  host_.advance(1_s);
  EXPECT_TRUE(has("older"));
}

TEST_F(TxnLocksTest, WritesWaitForLocksOfOthers) {
  const partition::Command put = partition::set_command("k", "v", 1);
  EXPECT_TRUE(passes(kHere, put));
  lock("first", {1, "k"});
  EXPECT_FALSE(passes(kHere, put));
  EXPECT_FALSE(passes(kHere, commit(2, "k")));
  EXPECT_TRUE(passes(kHere, partition::set_command("other", "v", 1)));
  write(put);
  write(commit(2, "k"));
  EXPECT_TRUE(ends_.empty());
  unlock(1, "k");
  EXPECT_EQ(ends_, std::vector(2, End::kGranted));
  EXPECT_TRUE(passes(kHere, put));
}

TEST_F(TxnLocksTest, ACommitPassesItsOwnLocksAndEndsThem) {
  lock("first", {1, "k"});
  lock("also", {1, "other"});
  lock("second", {2, "k"});
  lock("third", {2, "other"});
  write(commit(1, "k"));
  EXPECT_EQ(ends_, std::vector{End::kGranted});
  EXPECT_TRUE(has("second"));
  EXPECT_TRUE(has("third"));
}

TEST_F(TxnLocksTest, AnOlderTransactionsCommitWaitsForNoYoungerLock) {
  lock("younger", {2, "k"});
  EXPECT_TRUE(passes(kHere, commit(1, "k")));
}

TEST_F(TxnLocksTest, NoRequestWaitsForAFormerLeader) {
  lock("first", {1, "k"});
  lock("elsewhere", {1, "there"});
  lock("second", {2, "k"});
  write(partition::set_command("k", "v", 1));
  leads_here_ = false;
  locks_.leader_changed();
  EXPECT_EQ(error("second"), ErrorCode::kNotLeader);
  EXPECT_EQ(ends_, std::vector{End::kNotLeader});
  leads_here_ = true;
  EXPECT_TRUE(passes(kHere, partition::set_command("k", "v", 1)));
  EXPECT_FALSE(passes(kThere, partition::set_command("there", "v", 1)));
}

TEST_F(TxnLocksTest, PausedHolderDelaysAWriteBriefly) {
  read(1, "k");
  EXPECT_TRUE(passes(kHere, partition::set_command("k", "v", 1))) << "it causes no refusal";
  write(partition::set_command("k", "v", 1));
  host_.advance(kShortLock - 1_ms);
  EXPECT_EQ(ends_.size(), 1U);
  host_.advance(1_ms);
  EXPECT_EQ(ends_, std::vector(2, End::kGranted));
  host_.advance(1_s);
  EXPECT_EQ(locks_.tables(), 0U);
}

TEST_F(TxnLocksTest, ReadersStopQueueingForAKeyWithoutWriters) {
  locks_.on_conflict("only read", {{position_of("k")}});
  EXPECT_FALSE(locks_.has_contended_keys());
  locks_.on_conflict("k", {{position_of("k")}});
  EXPECT_TRUE(locks_.is_contended(position_of("k")));
  for (uint64_t age = 1; age <= 20; ++age) read(age, "k");
  for (uint64_t age = 1; age <= 3; ++age) {
    host_.advance(20_ms);
    locks_.release(kHere, automatic_owner(Timestamp(age)), /*is_unused=*/true);
  }
  EXPECT_EQ(std::ranges::count(ends_, End::kSkipped), 17);
  EXPECT_FALSE(locks_.is_contended(position_of("k")));
}

TEST_F(TxnLocksTest, RenewedLockOutlastsItsTimeAndDelaysNoRead) {
  locks_.on_conflict("k", {{position_of("k")}});
  read(5, "k");
  read(6, "k");
  write(partition::set_command("k", "v", 1));
  for (int i = 0; i < 20; ++i) {
    host_.advance(100_ms);
    locks_.renew(kHere, Timestamp(5), {{position_of("k")}});
  }
  EXPECT_EQ(ends_, (std::vector{End::kGranted, End::kSkipped}));
  host_.advance(kShortLock);
  EXPECT_EQ(ends_.size(), 3U) << "its client has paused";
}

TEST_F(TxnLocksTest, TurnDelaysOtherWritesUntilAConditionalOneHolds) {
  const std::string position = position_of("k");
  EXPECT_FALSE(locks_.take_turn(position, 0));
  locks_.on_lost(kHere, {{.age = Timestamp(7)}, {{position}}});
  acquire({locks_.turn_terms(position, locks_.take_turn(position, 0).value_or(Loss()).age, 0),
           {{position}}});
  EXPECT_FALSE(locks_.has_turn(position, 0)) << "one loss earns one turn";
  partition::Command put = partition::set_command("k", "v", 1);
  write(put);
  EXPECT_EQ(ends_.size(), 1U);
  put.conditions.if_revision = Revision(1);
  write(put);
  EXPECT_EQ(ends_.size(), 2U);
  locks_.on_won(kHere, last_write_);
  EXPECT_EQ(ends_, std::vector(3, End::kGranted));
}

TEST_F(TxnLocksTest, TurnsGoOneByOneAndTheReadsOfOneLossTogether) {
  const std::string position = position_of("k");
  for (const uint64_t age : {5, 7, 7, 9})
    acquire({locks_.turn_terms(position, Timestamp(age), 0), {{position}}});
  EXPECT_EQ(ends_.size(), 1U);
  locks_.on_won(kHere, {{.rank = Timestamp(5)}, {{position}}});
  EXPECT_EQ(ends_.size(), 3U);
}

TEST_F(TxnLocksTest, AFailedWriteOfSeveralKeysEndsItsTurn) {
  const std::vector<LockRange> keys{{position_of("a")}, {position_of("k")}};
  acquire({locks_.turn_terms(keys[0].from, Timestamp(7), 1), keys});
  write(partition::set_command("k", "v", 1));
  locks_.on_lost(kHere, {{.age = Timestamp(8), .client = 2}, keys});
  EXPECT_EQ(ends_.size(), 1U);
  locks_.on_lost(kHere, {{.age = Timestamp(9), .client = 1}, keys});
  EXPECT_EQ(ends_.size(), 2U);
}

TEST_F(TxnLocksTest, ALaterRequestIsYoungerThanEveryLock) {
  const Timestamp ahead(locks_.new_age().value() + (uint64_t{1} << 20U));
  read(ahead.value(), "k");
  EXPECT_GT(locks_.new_age(), ahead);
}

TEST_F(TxnLocksTest, ConditionalWriteWaitsForTheTurnOfAnotherClient) {
  const std::string position = position_of("k");
  acquire({locks_.turn_terms(position, Timestamp(7), 1), {{position}}});
  partition::Command put = partition::set_command("k", "v", 1);
  put.conditions.if_revision = Revision(1);
  put.operation.client = 2;
  write(put);
  EXPECT_EQ(ends_.size(), 1U);
  put.operation.client = 1;
  write(put);
  EXPECT_EQ(ends_.size(), 2U);
}

TEST_F(TxnLocksTest, WriteWaitsForAReservationInTheSameQueue) {
  WideLock lock{.age = Timestamp(5), .until = host_.now() + 1_s};
  lock.positions.add(position_of("k"), {});
  locks_.hold_wide(kHere, automatic_owner(Timestamp(5)), lock);
  write(commit(4, "k"));
  write(partition::set_command("other", "v", 1));
  EXPECT_EQ(ends_.size(), 2U);
  write(commit(6, "k"));
  write(partition::set_command("k", "v", 1));
  EXPECT_EQ(activity_.contention.waits, 2U);
  host_.advance(1_s);
  EXPECT_EQ(ends_, std::vector(4, End::kGranted));
}

TEST_F(TxnLocksTest, LaterBarriersDoNotProlongTheWaitOfAWrite) {
  const auto raise = [this](uint64_t number) {
    WideLock lock{.kind = LockKind::kBarrier, .until = host_.now() + kBarrierLasts};
    lock.positions.add(position_of("k"), {});
    locks_.hold_wide(kHere, {1, number}, lock);
  };
  raise(1);
  write(partition::set_command("k", "v", 1));
  host_.advance(kBarrierLasts - 1_ms);
  raise(2);
  EXPECT_TRUE(ends_.empty());
  host_.advance(1_ms);
  EXPECT_EQ(ends_, std::vector{End::kGranted});
}

TEST_F(TxnLocksTest, RefusesABodyThatItDoesNotUnderstand) {
  Request strange = request(partition::kTxnLock, {1, "k"});
  strange.command.body = "garbage";
  std::optional<ErrorCode> reported;
  locks_.serve(std::move(strange), [&](Response&& response) { reported = response.error.code; });
  EXPECT_EQ(reported, ErrorCode::kInvalid);
}

}  // namespace
}  // namespace kahuna::node
