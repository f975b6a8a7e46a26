#include "kahuna/node/admission/admission.h"

#include <gtest/gtest.h>

#include <deque>
#include <map>
#include <vector>

#include "kahuna/node/admission/connections.h"
#include "schemas/body.h"
#include "schemas/txn_generated.h"
#include "tests/node/manual_host.h"

namespace kahuna::node {
namespace {

using Type = Demand::Type;

constexpr Demand kSmallWrite{.type = Type::kWrite, .is_one_entry = true, .work_us = 10};
constexpr Demand kLargeWrite{.type = Type::kWrite, .work_us = 2'000, .bytes = 500'000};
// At first the window holds 100 us of work beside a sparse client, and 150 us without one. Sparse
// requests may have 100 us more.
constexpr AdmissionOptions kOptions{.delay = Duration::micros(400),
                                    .delay_beside_sparse = {},
                                    .idle_latency_max = {},
                                    .window_min = Duration::micros(100),
                                    .allowance = Duration::micros(30)};

class AdmissionTest : public testing::Test {
 protected:
  struct Begun {
    Flow* flow = nullptr;
    Admission::Permit permit = 0;
    Demand demand;
  };

  Flow& connect(const std::string& user = "", const std::string& host = "client") {
    const auto account = make_counted<MemoryAccount>(budget_, MemoryAccount::Kind::kSignedIn);
    listed_.push_back(connections_.open(account, "native", {host, 1}, [this] { ++closed_; }));
    signed_in_ = connections_.set_user(account.get(), user);
    return *Flow::of(account.get());
  }
  // True: it has begun at once.
  bool send(Flow& flow, Demand demand) {
    const Admission::Permit permit = admission_.open(flow, demand);
    const auto begin = [=, this, its = &flow] { running_.push_back({its, permit, demand}); };
    if (admission_.try_admit(permit)) {
      begin();
      return true;
    }
    admission_.enqueue(permit, begin);
    return false;
  }
  void send_many(Flow& flow, const Demand& demand, int count) {
    for (int i = 0; i < count; ++i) send(flow, demand);
  }
  Begun end_first() {
    const Begun ended = running_.front();
    running_.pop_front();
    admission_.close(ended.permit, /*is_ok=*/true, 0);
    host_.settle();
    return ended;
  }
  // Each request that ends is sent again. Returns the work of each user.
  std::map<std::string, uint64_t> run_closed_loops(int requests) {
    std::map<std::string, uint64_t> work;
    for (int i = 0; i < requests; ++i) {
      const Begun ended = end_first();
      work[ended.flow->user] += ended.demand.work_us;
      send(*ended.flow, ended.demand);
      host_.settle();
    }
    return work;
  }
  // Ends each request as soon as it begins, for that time.
  int count_for(Duration time) {
    int count = 0;
    for (int64_t ms = 0; ms < time.millis(); ++ms) {
      for (; !running_.empty(); ++count) end_first();
      host_.advance(Duration::millis(1));
    }
    return count;
  }

  node_test::ManualHost host_;
  CountedPtr<MemoryBudget> budget_ = make_counted<MemoryBudget>(size_t{1} << 30U);
  Connections connections_{host_.host()};
  Admission admission_{host_.host(), kOptions, Duration::seconds(1)};
  std::vector<std::shared_ptr<void>> listed_;
  std::deque<Begun> running_;
  Result<> signed_in_;
  int closed_ = 0;
};

TEST_F(AdmissionTest, KeepsABacklogOutsideTheWindowAndInItsOrder) {
  Flow& bulk = connect();
  for (uint32_t i = 0; i < 100; ++i) send(bulk, {.type = Type::kWrite, .work_us = 10, .bytes = i});
  EXPECT_EQ(running_.size(), 3 + 15);  // its allowance, and the window
  EXPECT_EQ(admission_.figures().queued, 82);
  for (size_t i = 0; i < 50; ++i) EXPECT_EQ(end_first().demand.bytes, i);
  EXPECT_EQ(running_.size(), 40);  // the window has grown with the completed work
  for (size_t i = 50; i < 100; ++i) EXPECT_EQ(end_first().demand.bytes, i);
  EXPECT_EQ(admission_.open_permits(), 0);
}

TEST_F(AdmissionTest, ASparseClientPassesTheBacklogAndShrinksTheWindow) {
  Flow& bulk = connect();
  send_many(bulk, kSmallWrite, 200);
  run_closed_loops(100);
  EXPECT_EQ(running_.size(), 40);
  EXPECT_TRUE(send(connect(), kSmallWrite));
  run_closed_loops(200);
  EXPECT_EQ(running_.size(), 10 + 1);
}

class AdmissionOfPools : public AdmissionTest {
 protected:
  // Each connection sends its next request as soon as it has a response.
  void run_for(Duration time) {
    for (int64_t ms = 0; ms < time.millis(); ++ms) {
      host_.advance(Duration::millis(1));
      run_closed_loops(static_cast<int>(running_.size()));
    }
  }
  void start_pool(int size, const std::string& host) {
    for (int i = 0; i < size; ++i) send(connect("", host), {.type = Type::kWrite, .work_us = 10});
  }
  bool has_sparse_client() { return admission_.sparse_clients().is_active(host_.now()); }
};

TEST_F(AdmissionOfPools, BusyConnectionsOfOneHostAreOneBulkLoad) {
  start_pool(100, "pool");
  run_for(Duration::seconds(2));
  EXPECT_FALSE(has_sparse_client());
  EXPECT_EQ(running_.size(), 40);

  start_pool(1, "other");
  run_for(Duration::seconds(2));
  EXPECT_TRUE(has_sparse_client());
  EXPECT_EQ(running_.size(), 10 + 1);
}

TEST_F(AdmissionOfPools, AConnectionThatPausesPassesItsOwnPool) {
  start_pool(100, "pool");
  Flow& paced = connect("", "pool");
  for (int i = 0; i < 10; ++i) {
    run_for(Duration::millis(500));
    ASSERT_TRUE(send(paced, kSmallWrite));
    admission_.close(running_.back().permit, /*is_ok=*/true, 0);
    running_.pop_back();
  }
}

TEST_F(AdmissionOfPools, ABusyConnectionStaysSparseBesideThePipelinesOfItsHost) {
  constexpr Demand kWrite{.type = Type::kWrite, .work_us = 10};
  std::vector<Flow*> pipelines(20);
  for (Flow*& each : pipelines) each = &connect();
  Flow& busy = connect();
  for (int ms = 0; ms < 3'000; ++ms) {
    for (int depth = 0; depth < 5; ++depth)
      for (Flow* each : pipelines) send(*each, kWrite);
    if (ms >= 1'000) {
      ASSERT_TRUE(send(busy, kWrite)) << ms;
    }
    host_.advance(Duration::millis(1));
    while (!running_.empty()) end_first();
  }
}

TEST_F(AdmissionOfPools, ABusyConnectionIsSparseAgainSoonAfterOneLargeRequest) {
  Flow& busy = connect();
  send(busy, kLargeWrite);
  end_first();
  send(busy, kSmallWrite);
  send_many(connect("", "bulk"), kSmallWrite, 200);
  run_for(Duration::millis(900));
  EXPECT_FALSE(has_sparse_client());
  run_for(Duration::seconds(2));
  EXPECT_TRUE(has_sparse_client());
}

TEST_F(AdmissionOfPools, ASmallPoolStaysSparse) {
  start_pool(5, "pool");
  run_for(Duration::seconds(3));
  EXPECT_TRUE(has_sparse_client());
  EXPECT_EQ(admission_.figures().waits, 0);
}

TEST_F(AdmissionTest, ABulkLoadOfAnotherNodeIsNotSparseHere) {
  for (const bool is_bulk : {true, false}) {
    const auto permit = admission_.open({is_bulk ? 1U : 2U, 0, 10, is_bulk}, kSmallWrite);
    ASSERT_TRUE(admission_.try_admit(permit));
    admission_.close(permit, /*is_ok=*/true, 0);
    EXPECT_EQ(admission_.sparse_clients().is_active(host_.now()), !is_bulk);
  }
}

TEST_F(AdmissionTest, ARequestQueuesWhileTheRestOfItsTimeoutCoversItsWork) {
  const auto longest_wait_ms = [this](int64_t timeout_ms) {
    const Deadline deadline(host_.now(), Duration::millis(timeout_ms));
    return static_cast<double>((admission_.last_start(deadline) - host_.now()).millis());
  };
  EXPECT_EQ(longest_wait_ms(2'000), 1'800);
  Flow& client = connect();
  for (int i = 0; i < 300; ++i) {
    send(client, kSmallWrite);
    host_.advance(Duration::millis(100));
    end_first();
  }
  EXPECT_NEAR(longest_wait_ms(2'000), 1'600, 1);
  EXPECT_EQ(longest_wait_ms(200), 100);
  EXPECT_EQ(longest_wait_ms(10'000), 9'000);
  EXPECT_FALSE(admission_.can_end_by({host_.now(), Duration::millis(190)}));
  EXPECT_TRUE(admission_.can_end_by({host_.now(), Duration::millis(210)}));
}

TEST_F(AdmissionTest, OnlyASlowRenewalShrinksTheWindow) {
  for (const int64_t ms : {0, 300}) {
    send(connect(), {.type = Type::kRenewal, .work_us = 10});
    host_.advance(Duration::millis(ms));
    end_first();
    EXPECT_EQ(admission_.sparse_clients().is_active(host_.now()), ms == 300);
  }
}

TEST_F(AdmissionTest, ASlowRequestOfABulkLoadDoesNotShrinkTheWindow) {
  send(connect(), kLargeWrite);
  host_.advance(Duration::seconds(2));
  end_first();
  EXPECT_FALSE(admission_.sparse_clients().is_active(host_.now()));
}

TEST_F(AdmissionTest, ASmallRequestOvertakesTheLargeOnesOfOtherConnections) {
  for (int i = 0; i < 8; ++i) send(connect(), kLargeWrite);
  for (int i = 0; i < 10; ++i) EXPECT_TRUE(send(connect(), kSmallWrite));
  Flow& late = connect();
  EXPECT_FALSE(send(late, kSmallWrite));  // sparse requests have used up their room
  end_first();
  EXPECT_EQ(running_.at(10).flow, &late);
}

TEST_F(AdmissionTest, UsersGetEqualSharesWhateverTheirConnections) {
  for (int i = 0; i < 2; ++i) send_many(connect("few"), kSmallWrite, 100);
  for (int i = 0; i < 200; ++i) send(connect("many"), kSmallWrite);
  const auto work = run_closed_loops(20'000);
  EXPECT_NEAR(static_cast<double>(work.at("many")) / static_cast<double>(work.at("few")), 1, 0.05);
}

TEST_F(AdmissionTest, UsersShareWorkAndNotRequests) {
  send_many(connect("small"), kSmallWrite, 100);
  send_many(connect("large"), kLargeWrite, 100);
  const auto work = run_closed_loops(20'000);
  EXPECT_NEAR(static_cast<double>(work.at("large")) / static_cast<double>(work.at("small")), 1,
              0.05);
}

TEST_F(AdmissionTest, ARenewalOvertakesItsConnectionAndAReleaseWaitsForALock) {
  Flow& bulk = connect();
  send_many(bulk, kLargeWrite, 10);
  EXPECT_TRUE(send(bulk, {.type = Type::kRenewal, .work_us = 10}));
  EXPECT_TRUE(send(bulk, {.type = Type::kRelease, .work_us = 10}));
  EXPECT_FALSE(send(bulk, {.type = Type::kAcquire, .work_us = 10}));
  EXPECT_FALSE(send(bulk, {.type = Type::kRelease, .work_us = 10}));
  EXPECT_TRUE(send(bulk, {.type = Type::kRenewal, .work_us = 10}));
}

TEST(Demand, TheRevocationOfALeaseIsUrgent) {
  using enum partition::RequestKind;
  EXPECT_TRUE(is_urgent({.command = {.kind = partition::kind_of(LeaseRevoke)}}));
  EXPECT_FALSE(is_urgent({.command = {.kind = partition::kind_of(LeaseGrant)}}));
}

TEST(Demand, RenewalsAndReleasesOfATransactionsLocksAreUrgent) {
  const auto type_of = [](bool releases, bool renews) {
    Request request;
    request.command.kind = partition::kTxnClaim;
    request.command.body = make_body([&](auto& builder) {
      txn::ClaimsBuilder claims(builder);
      claims.add_releases(releases);
      claims.add_renews(renews);
      return claims.Finish();
    });
    return demand_of(request, 1).value_or(Demand()).type;
  };
  EXPECT_EQ(type_of(false, false), Type::kAcquire);
  EXPECT_EQ(type_of(true, false), Type::kRelease);
  EXPECT_EQ(type_of(false, true), Type::kRenewal);
}

TEST_F(AdmissionTest, TheReleasesOfAKeyspacePassTheQueueUpToTheirBound) {
  Request request;
  request.command.kind = partition::kind_of(partition::RequestKind::KeyspaceWrite);
  EXPECT_EQ(demand_of(request, 1).value_or(Demand()).type, Type::kWrite);
  request.is_release = true;
  const Demand release = demand_of(request, 1).value_or(Demand());
  send_many(connect(), kLargeWrite, 3);
  const size_t before = running_.size();
  send_many(connect(), release, 1'000);
  EXPECT_EQ(running_.size() - before, 256);
}

TEST_F(AdmissionTest, AConnectionWithShortTimeoutsGetsTheSmallWindow) {
  const auto shrinks = [this](Flow& flow, Duration timeout) {
    host_.advance(RecentFlag::kLasts);
    const Time now = host_.host().clock->now();
    admission_.note_deadline(flow, {now, timeout});
    return admission_.sparse_clients().is_active(now);
  };
  Flow &hurried = connect(), &patient = connect();
  EXPECT_TRUE(shrinks(hurried, Duration::millis(1)));
  EXPECT_TRUE(shrinks(hurried, Duration::millis(1)));
  EXPECT_FALSE(shrinks(patient, Duration::seconds(1)));
  EXPECT_FALSE(shrinks(patient, Duration::millis(1)));  // it has waited in its client
}

TEST_F(AdmissionTest, StepsAndRetriesGoAheadOfTheirConnectionsNewRequests) {
  Flow& client = connect();
  send(client, kLargeWrite);
  std::vector<uint64_t> order;
  for (const uint64_t sequence : {7, 8, 3, 9}) {
    Demand demand{.type = Type::kWrite, .is_step = sequence == 9, .work_us = 10};
    const Admission::Permit permit = admission_.open(client, demand);
    ASSERT_FALSE(admission_.try_admit(permit));
    admission_.enqueue(permit, [&order, sequence] { order.push_back(sequence); }, {1, sequence});
  }
  end_first();
  EXPECT_EQ(order, (std::vector<uint64_t>{3, 9, 7, 8}));
}

TEST_F(AdmissionTest, ALargeRequestIsFollowedByAPauseBesideASparseClient) {
  send_many(connect(), kLargeWrite, 3);
  host_.advance(Duration::millis(10));
  end_first();
  EXPECT_EQ(running_.size(), 1);
  admission_.sparse_clients().elsewhere.set(host_.now());
  host_.advance(Duration::millis(10));
  end_first();
  host_.advance(Duration::millis(19));
  EXPECT_TRUE(running_.empty());
  host_.advance(Duration::millis(2));
  EXPECT_EQ(running_.size(), 1);
}

TEST_F(AdmissionTest, OnlyABulkLoadPollsTheOtherNodes) {
  int polls = 0;
  admission_.poll_members = [&polls] { ++polls; };
  Flow& client = connect();
  send_many(client, kSmallWrite, 3 + 10);
  host_.settle();
  EXPECT_EQ(polls, 0);
  send_many(client, kSmallWrite, 100);
  host_.settle();
  EXPECT_EQ(polls, 1);
}

TEST_F(AdmissionTest, RequestsThatNeverEndBlockOthersOnlyBriefly) {
  Flow& client = connect();
  EXPECT_TRUE(send(client, kLargeWrite));
  EXPECT_FALSE(send(client, kLargeWrite));
  host_.advance(Duration::millis(51));
  EXPECT_EQ(running_.size(), 2);
}

TEST_F(AdmissionTest, ARequestThatWaitsForOtherClientsLeavesTheWindow) {
  Flow& client = connect();
  send_many(client, kLargeWrite, 2);
  admission_.note_wait(running_.front().permit, Wait::kOtherClients);
  host_.settle();
  EXPECT_EQ(running_.size(), 2);
}

TEST_F(AdmissionTest, AFollowerForwardsFourWindowsToTheQueueOfTheLeader) {
  Flow& client = connect();
  send_many(client, {.type = Type::kWrite, .work_us = 40}, 100);
  EXPECT_EQ(running_.size(), 4);
  for (size_t i = 0; i < running_.size(); ++i) {  // NOLINT(modernize-loop-convert): it grows
    admission_.pass_on(running_[i].permit);
    host_.settle();
  }
  EXPECT_EQ(running_.size(), 15);
}

TEST_F(AdmissionTest, AClosedRequestLeavesTheQueue) {
  Flow& client = connect();
  send(client, kLargeWrite);
  Demand demand = kLargeWrite;
  const Admission::Permit permit = admission_.open(client, demand);
  ASSERT_FALSE(admission_.try_admit(permit));
  admission_.enqueue(permit, [] { FAIL() << "a closed request has begun"; });
  send(client, kSmallWrite);
  admission_.close(permit, /*is_ok=*/false, 0);
  end_first();
  EXPECT_EQ(end_first().demand.work_us, kSmallWrite.work_us);
  EXPECT_EQ(admission_.figures().timeouts, 1);
}

TEST_F(AdmissionTest, PausesSpaceTheWritesOfABulkLoadAlone) {
  admission_.space_writes(Duration::millis(4), 300);  // 10 ms for a large write
  send_many(connect(), kLargeWrite, 1'000);
  EXPECT_NEAR(count_for(Duration::seconds(1)), 100, 4);
  EXPECT_TRUE(send(connect(), kSmallWrite));
  admission_.space_writes({}, 0);
  count_for(Duration::millis(11));
  EXPECT_EQ(admission_.open_permits(), 0);
}

TEST_F(AdmissionTest, LargeResponsesRaiseTheWorkOfTheNextReads) {
  Flow& reader = connect();
  send(reader, {.type = Type::kPointRead, .work_us = 3});
  admission_.close(running_.front().permit, /*is_ok=*/true, 500'000);
  running_.clear();
  send_many(reader, {.type = Type::kPointRead, .work_us = 3}, 10);
  EXPECT_EQ(running_.size(), 1);
}

TEST_F(AdmissionTest, ARateSlowsItsUserAloneAndEndsWithTheLimit) {
  connections_.users().publish({{"slow", {.requests_per_second = 100}}});
  Flow& flood = connect("slow");
  send_many(flood, kSmallWrite, 1'000);
  EXPECT_NEAR(count_for(Duration::seconds(2)), 25 + 200, 2);  // with its burst
  EXPECT_TRUE(send(connect("other"), kSmallWrite));
  EXPECT_TRUE(send(flood, {.type = Type::kRenewal, .work_us = 10}));

  Flow& sibling = connect("slow");
  send(sibling, kSmallWrite);
  count_for(Duration::millis(25));
  EXPECT_EQ(sibling.open, 0);
  EXPECT_GT(connections_.users().figures().at(0).throttled_requests, 200);

  connections_.users().publish({});
  count_for(Duration::millis(101));
  EXPECT_EQ(admission_.open_permits(), 0);
}

TEST_F(AdmissionTest, ALimitOfBytesSlowsLargeWrites) {
  connections_.users().publish({{"slow", {.bytes_per_second = 1'000'000}}});
  send_many(connect("slow"), kLargeWrite, 100);
  EXPECT_NEAR(count_for(Duration::seconds(5)), 11, 1);
}

TEST_F(AdmissionTest, AStopAdmitsTheWholeBacklog) {
  connections_.users().publish({{"slow", {.requests_per_second = 1}}});
  send_many(connect("slow"), kLargeWrite, 10);
  admission_.stop();
  host_.settle();
  EXPECT_EQ(running_.size(), 10);
}

TEST_F(AdmissionTest, AConnectionBeyondItsUsersLimitIsRefusedAndClosed) {
  connections_.users().publish({{"ada", {.connections = 2}}});
  connect("ada");
  connect("ada");
  EXPECT_TRUE(signed_in_);
  connect("ada");
  ASSERT_FALSE(signed_in_);
  EXPECT_EQ(signed_in_.error().code, ErrorCode::kOverloaded);
  host_.advance(Duration::seconds(2));
  EXPECT_EQ(closed_, 1);
  listed_.erase(listed_.begin());
  connect("ada");
  EXPECT_TRUE(signed_in_);
}

}  // namespace
}  // namespace kahuna::node
