#include "kahuna/node/routing/service.h"

#include <gtest/gtest.h>

#include <functional>
#include <thread>

#include "kahuna/node/admission/connections.h"
#include "kahuna/node/client/router.h"
#include "kahuna/node/transport/wire_requests.h"
#include "kahuna/partition/format/map.h"
#include "kahuna/partition/format/position.h"
#include "kahuna/txn/timeline.h"
#include "net/codec/frame.h"
#include "schemas/body.h"
#include "schemas/keys_generated.h"
#include "tests/node/manual_host.h"

namespace kahuna::node {
namespace {

using node_test::ManualHost;
using partition::CommandKind;

class ServiceTest : public testing::Test, protected Partitions, protected Forwarder, protected TimeSource, protected WriteBarrier {
 protected:
  class Client final : public Responder {
   public:
    explicit Client(ServiceTest& test) : test_(test) {}
    void answer(uint64_t, Response&& response) override { test_.error_ = response.error.code; }
    Result<> admit_answer(size_t) const override {
      return test_.takes_answers_ ? Result<>() : fail(ErrorCode::kOverloaded, "no room");
    }

   private:
    ServiceTest& test_;
  };
  ServiceTest() {
    service_.links() = {.peers = this, .time = this, .barrier = this};
    const auto issue = [](Call&& call) { call.done({.answer = Answer::kDone, .version = kIssued}); };
    service_.handlers().add(kTimestampRequest, {.permission = partition::Permission::kSignedIn, .runs_on = Place::kMetaLeader, .serve = issue});
    service_.handlers().add(kUsersRecordRequest, {.permission = partition::Permission::kAdmin, .runs_on = Place::kMetaLeader, .sender = Sender::kNode, .serve = issue});
    service_.hear(Watermark(1000));
    service_.open(map_, NodeId(1));
  }

  Request request(CommandKind kind, uint64_t birth = 0, uint64_t watermark = 0) {
    Request request;
    request.command.kind = kind;
    request.command.key = "k";
    request.command.operation = {7, ++id_, Watermark(birth)};
    request.command.watermark = Watermark(watermark);
    return request;
  }
  void set(uint64_t birth, uint64_t watermark) { ask(CommandKind::kSet, birth, watermark); }
  void ask(CommandKind kind, uint64_t birth, uint64_t watermark) {
    error_ = ErrorCode::kOk;
    service_.ask(request(kind, birth, watermark), make_counted<Client>(*this), 1);
  }

  // --- Partitions ---
  NodeId leader_of(PartitionId) const override { return leader_; }
  void wake(PartitionId) override {}
  raft::Confirmation confirmation(PartitionId id) const override { return {{NodeId(1), 0}, id, Term(4)}; }
  Result<> propose(PartitionId, partition::Command&& command, Written&& done) override {
    proposed_.push_back(std::move(command));
    written_ = std::move(done);
    return {};
  }
  Result<> read(ReadRequest&& request, Reader&& reader) override {
    read_term_ = request.confirmation.term;
    reads_.push_back(std::move(reader));
    return {};
  }
  Result<> transfer(PartitionId, NodeId, Moved) override { return {}; }

  // --- Service::Links ---
  Result<> forward(NodeId, Token token, const Request& request) override {
    forwarded_.push_back(token);
    forwarded_heard_ = request.command.heard;
    forwarded_term_ = request.confirmation.term;
    return {};
  }
  std::string address_of(NodeId) const override { return ""; }
  void send_frame(NodeId, ByteView) override {}
  void request(Callback<void(Timestamp)> done, Time) override { asks_time_ = std::move(done); }
  void request_after_election(Callback<void(Timestamp)> done) override {
    request(std::move(done), Time::max());
  }
  bool is_fresh() const override { return true; }
  void freshen(Callback<void()>) override {}
  void on_proposed() override {}
  bool is_locked(PartitionId, const partition::Command&, bool) override { return false; }
  bool concerns(PartitionId, const partition::Command&, bool) const override { return false; }
  void admit(WriteBarrier::Write&, Callback<void(std::optional<Response>)>) override {}
  bool await_intent(std::string_view, Timestamp, size_t, Callback<void()>) override { return true; }
  bool is_held(PartitionId, const std::string&) const override { return false; }
  bool is_in_progress(std::string_view) const override { return true; }

  static constexpr Timestamp kIssued{kTimelineBegins.value() + 500};
  partition::Map map_{partition::founding_descriptors(1)};
  ManualHost turns_;
  RoutingOptions options_;
  HighWater high_water_;
  Service service_{turns_.host(), *this, high_water_, options_};
  std::vector<partition::Command> proposed_;
  Written written_;
  std::vector<Reader> reads_;
  std::vector<Token> forwarded_;
  Timestamp forwarded_heard_;
  Term forwarded_term_, read_term_;
  Callback<void(Timestamp)> asks_time_;
  NodeId leader_{1};
  ErrorCode error_ = ErrorCode::kOk;
  uint64_t id_ = 0;
  bool takes_answers_ = true;
};

TEST_F(ServiceTest, ABirthFromNowhereMovesNothing) {
  for (uint64_t far : {uint64_t{1} << 41, (uint64_t{1} << 62) - 1, UINT64_MAX}) {
    set(far, 0);
    EXPECT_EQ(error_, ErrorCode::kInvalid) << far;
    set(0, far);
    EXPECT_EQ(error_, ErrorCode::kInvalid) << far;
  }
  EXPECT_TRUE(proposed_.empty());
  EXPECT_EQ(service_.view().watermark(), Watermark(1000));
}

// A version from nowhere would hide all that is written until the clocks get there.
TEST_F(ServiceTest, AClientsVersionCountsOnceTheClusterHasConfirmedIt) {
  // A lower version lies below every future timestamp, and needs no confirmation.
  const Timestamp later = txn::last_version_after(kTimelineBegins).next();
  const auto ask_above = [&] {
    Request above = request(CommandKind::kSet);
    above.command.heard = later;
    error_ = ErrorCode::kOk;
    service_.ask(std::move(above), make_counted<Client>(*this), 1);
    EXPECT_TRUE(proposed_.empty());
    ASSERT_TRUE(static_cast<bool>(asks_time_));
  };
  ask_above();
  asks_time_(Timestamp());
  EXPECT_EQ(error_, ErrorCode::kInvalid);
  ask_above();
  service_.hear(HighWaterMarks{.version = later});
  asks_time_(later);
  EXPECT_EQ(error_, ErrorCode::kOk);
  ASSERT_EQ(proposed_.size(), 1u);
  EXPECT_EQ(proposed_[0].heard, later);
}

// A door reads all its requests into one object.
TEST_F(ServiceTest, EveryRequestOfADoorWaitsForTheLeaderOfANewPartition) {
  partition::Descriptor range_change = *map_.find(service_.view().partition_of("k"));
  ++range_change.generation;
  ASSERT_TRUE(map_.learn(range_change));
  service_.on_map();
  leader_ = {};
  Request reused;
  flatbuffers::FlatBufferBuilder builder;
  for (uint64_t id = 1; id <= 3; ++id) {
    const ByteView sent = encode(request(CommandKind::kSet), id, {}, {}, builder);
    read_request(*flatbuffers::GetRoot<wire::Request>(sent.data()), {}, reused);
    service_.ask(std::move(reused), make_counted<Client>(*this), id);
    EXPECT_EQ(error_, ErrorCode::kOk) << id;
  }
  EXPECT_EQ(service_.in_flight(), 3u);
}

// A change of users marks the door's object as a request of the node.
TEST_F(ServiceTest, AClientDoesNotInheritTheRightsOfTheNode) {
  Request reused{.own = true};
  flatbuffers::FlatBufferBuilder builder;
  const ByteView sent = encode(request(kUsersRecordRequest), 1, {}, {}, builder);
  read_request(*flatbuffers::GetRoot<wire::Request>(sent.data()), {}, reused);
  service_.ask(std::move(reused), make_counted<Client>(*this), 1);
  EXPECT_NE(error_, ErrorCode::kOk);
  EXPECT_EQ(service_.in_flight(), 0u);
}

TEST_F(ServiceTest, AWriteComesAfterATimeThatThisNodeHasIssued) {
  ask(kTimestampRequest, 0, 0);
  set(0, 0);
  EXPECT_EQ(proposed_.at(0).heard, kIssued);
}

TEST_F(ServiceTest, ARequestWaitsAMomentForTheFirstLeaderOfAChild) {
  const PartitionId child(2);
  map_.learn({child, 2, partition::boundary_before("k"), ""});
  leader_ = {};
  service_.on_map();
  set(0, 0);
  EXPECT_EQ(error_, ErrorCode::kOk);
  turns_.advance(Service::kHoldMax);
  EXPECT_EQ(error_, ErrorCode::kUnavailable);

  service_.on_map();
  set(0, 0);
  leader_ = NodeId(1);
  service_.on_leader(child);
  turns_.advance(Duration::micros(1));
  EXPECT_EQ(proposed_.size(), 1u);
}

TEST_F(ServiceTest, AClientMayKnowMoreThanThisNode) {
  set(5000, 6000);
  ASSERT_EQ(proposed_.size(), 1u);
  EXPECT_EQ(proposed_[0].operation.birth, Watermark(5000));
  EXPECT_EQ(service_.view().watermark(), Watermark(6000));
  set(6000 + Service::kLeadMax, 0);
  EXPECT_EQ(proposed_.size(), 2u);
}

TEST_F(ServiceTest, AWatermarkStaysCredibleWhileAnotherLoopPassesIt) {
  const std::jthread other_loop([this](const std::stop_token& stop) {
    while (!stop.stop_requested())
      high_water_.observe({.stamp = Watermark(high_water_.watermark().value() + 2)});
  });
  size_t refused = 0;
  while (high_water_.watermark() < Watermark(10'000'000))
    refused += !service_.credible(high_water_.watermark().next());
  EXPECT_EQ(refused, 0u);
}

// Front doors do not know what their clients have seen.
TEST_F(ServiceTest, ForwardsNoWriteBelowTheVersionOfItsReplies) {
  const Timestamp seen(kTimelineBegins.value() + 101);
  leader_ = NodeId(2);
  ask(CommandKind::kGet, 0, 0);
  service_.on_response(forwarded_.at(0), Watermark(1000),
                       {.answer = Answer::kFound, .version = seen});
  set(0, 0);
  EXPECT_EQ(forwarded_.size(), 2u);
  EXPECT_EQ(forwarded_heard_, seen);
}

// The holder of the lock may be queued for admission, behind the requests that wait for it.
TEST_F(ServiceTest, WaitsForLocksAtTheLeaderDoNotKeepRequestsInTheWindow) {
  struct Connection final : Responder {
    void answer(uint64_t, Response&&) override {}
    const MemoryAccount* account() const override { return its.get(); }
    CountedPtr<MemoryAccount> its = make_counted<MemoryAccount>(
        make_counted<MemoryBudget>(size_t{1} << 30), MemoryAccount::Kind::kSignedIn);
  };
  const auto connection = make_counted<Connection>();
  const auto listed = service_.connections().open(connection->its, "native", {"client", 1}, [] {});
  leader_ = NodeId(2);
  for (int i = 0; i < 50; ++i) {
    service_.ask(request(CommandKind::kSet), connection, 1);
    turns_.advance(Duration::millis(400));
    service_.on_response(forwarded_.at(i), Watermark(1000), {.answer = Answer::kDone, .waited = true});
  }
  for (int i = 0; i < 5'000; ++i) service_.ask(request(CommandKind::kSet), connection, 1);
  turns_.settle();
  const size_t admitted = forwarded_.size();
  ASSERT_LT(admitted, 5'000u);
  turns_.advance(Duration::millis(60));
  EXPECT_GT(forwarded_.size(), admitted);
}

TEST_F(ServiceTest, OnlyAForwardedReadCarriesTheFollowersTerm) {
  leader_ = NodeId(2);
  ask(CommandKind::kGet, 0, 0);
  EXPECT_EQ(forwarded_term_, Term(4));
  set(0, 0);
  EXPECT_EQ(forwarded_term_, Term());
}

TEST_F(ServiceTest, AConfirmationCoversOnlyASnapshotThatTheFollowerHasNamed) {
  const auto read_at = [&](Timestamp at) {
    Request read = request(partition::kind_of(partition::RequestKind::Read));
    read.command.body = make_body([](auto& builder) { return keys::CreateRead(builder); });
    read.forwarded = true;
    read.confirmation = confirmation(PartitionId(1));
    read.at = read.confirmed_at = at;
    service_.ask(std::move(read), make_counted<Client>(*this), 1);
  };
  read_at(kIssued);
  EXPECT_EQ(read_term_, Term(4));
  read_at(kFresh);
  asks_time_(kIssued);
  EXPECT_EQ(reads_.size(), 2u);
  EXPECT_EQ(read_term_, Term());
}

// A client that pushes on and on: true when those go on who know what it brought about.
bool push(uint64_t& stamp, const std::function<bool(uint64_t)>& ask) {
  for (uint64_t far = stamp; ask(far); far += Service::kLeadMax) stamp = far;
  return ask(stamp + 1);
}

TEST_F(ServiceTest, NobodyWalksTheWatermarkOutOfReach) {
  uint64_t stamp = (uint64_t{1} << 60) - 100 * Service::kLeadMax;
  service_.hear(Watermark(stamp));
  auto named = [&](uint64_t watermark) {
    set(watermark, watermark);
    return error_ == ErrorCode::kOk;
  };
  push(stamp, named);
  EXPECT_GT(stamp, Service::kNamedMax - Service::kLeadMax);
  EXPECT_LE(stamp, Service::kNamedMax);
  // What is written there comes later, and those who wrote it know a little more than this node.
  for (int i = 0; i < 10; ++i) {
    service_.hear(Watermark(stamp += 1000));
    EXPECT_TRUE(named(stamp + 100));
    EXPECT_FALSE(named(stamp + Service::kLeadMax));
  }
}

TEST_F(ServiceTest, RequestsThatHaveEndedAreForgottenBeforeTheirDeadlines) {
  for (int i = 0; i < 300'000; ++i) {
    ask(CommandKind::kGet, 0, 0);
    reads_.back().done(ReadAnswer());
    reads_.clear();
  }
  EXPECT_EQ(service_.in_flight(), 0u);
  EXPECT_LT(service_.deadlines(), 100'000u);
}

// Nothing is read for a client that does not take it, and what was read is not sent.
TEST_F(ServiceTest, ReadsEndForAClientThatDoesNotTakeThem) {
  ask(CommandKind::kGet, 0, 0);
  ask(CommandKind::kGet, 0, 0);
  ASSERT_EQ(reads_.size(), 2u);
  EXPECT_TRUE(reads_[0].admit());
  takes_answers_ = false;
  const Result<> refused = reads_[0].admit();
  ASSERT_FALSE(refused);
  EXPECT_EQ(refused.error().code, ErrorCode::kOverloaded);
  for (Reader& reader : reads_) {
    error_ = ErrorCode::kOk;
    reader.done(ReadAnswer());
    EXPECT_EQ(error_, ErrorCode::kOverloaded);
  }
  EXPECT_EQ(service_.in_flight(), 0u);
  set(1000, 1000);
  EXPECT_EQ(error_, ErrorCode::kOk) << "writes go on";
}

// --- the router ---

TEST_F(ServiceTest, TheRouterAsksAgainUntilSomebodyLeads) {
  Router router(turns_.host(), service_);
  std::optional<Response> response;
  leader_ = NodeId();
  router.send(request(CommandKind::kSet), turns_.now() + Duration::seconds(5),
             [&](Response&& r) { response = std::move(r); });
  turns_.advance(Duration::seconds(1));
  EXPECT_FALSE(response);
  EXPECT_TRUE(proposed_.empty());
  leader_ = NodeId(1);
  turns_.advance(Duration::seconds(1));
  ASSERT_EQ(proposed_.size(), 1u);
  // Leadership is lost before the outcome is known. The same operation is asked for again.
  std::exchange(written_, {})(fail(ErrorCode::kUnknown, "leadership was lost"));
  turns_.advance(Duration::seconds(1));
  ASSERT_EQ(proposed_.size(), 2u);
  EXPECT_EQ(proposed_[0].operation.sequence, proposed_[1].operation.sequence);
  written_(partition::Reply{.revision = Revision(4)});
  ASSERT_TRUE(response);
  EXPECT_TRUE(response->ok());
  EXPECT_EQ(response->revision, Revision(4));
}

TEST_F(ServiceTest, TheRouterRenewsATooOldBirthOnlyIfTheWriteHasNeverRun) {
  Router router(turns_.host(), service_);
  std::optional<Response> response;
  router.send(request(CommandKind::kSet), turns_.now() + Duration::seconds(5),
             [&](Response&& r) { response = std::move(r); });
  const auto answer = [&](Result<partition::Reply> reply) {
    std::exchange(written_, {})(std::move(reply));
    turns_.advance(Duration::seconds(1));
  };
  const partition::Reply too_old{.outcome = partition::Outcome::kTooOld, .stamp = Watermark(2000)};
  answer(too_old);
  ASSERT_EQ(proposed_.size(), 2u);
  EXPECT_EQ(proposed_[1].operation.birth, Watermark(2000));
  answer(fail(ErrorCode::kUnknown, "leadership was lost"));
  answer(too_old);
  EXPECT_EQ(response.value().error.code, ErrorCode::kUnknown);
}

TEST_F(ServiceTest, TheRouterDoesNotDenyWhatMayHaveHappened) {
  Router router(turns_.host(), service_);
  std::optional<Response> response;
  router.send(request(CommandKind::kSet), turns_.now() + Duration::seconds(2),
             [&](Response&& r) { response = std::move(r); });
  std::exchange(written_, {})(fail(ErrorCode::kUnknown, "leadership was lost"));
  leader_ = NodeId();
  turns_.advance(Duration::seconds(3));
  ASSERT_TRUE(response);
  EXPECT_EQ(response->error.code, ErrorCode::kUnknown);
}

// --- frames ---

TEST(WireRequests, AnAnswerThatIsTooLongIsSaidToBe) {
  TableWriter builder;
  const ByteView bytes =
      encode(Response{.status = std::string(9'000'000, 'x')}, 1, Watermark(), builder);
  const wire::Response* response = decode_response(bytes);
  ASSERT_NE(response, nullptr);
  EXPECT_EQ(to_response(*response).error.code, ErrorCode::kTooLarge);
}

TEST(WireRequests, ARequestComesBackAsItWas) {
  Request request;
  partition::Command& c = request.command;
  c.kind = CommandKind(16);
  c.operation = {1, 2, Watermark(3)};
  c.key = "key";
  c.value = std::string("a\0b", 3);
  c.body = "body";
  c.conditions = {.if_exists = true, .if_value = "old", .if_revision = Revision(9)};
  request.cursor = "cursor";
  request.limit = 5;
  const Time sent = Time() + Duration::seconds(4), received = Time() + Duration::seconds(70);
  request.deadline = {Time(), Duration::seconds(10)};
  request.forwarded = true;
  flatbuffers::FlatBufferBuilder builder;
  const wire::Request* stored = decode_request(encode(request, 77, Watermark(4), sent, builder));
  ASSERT_NE(stored, nullptr);
  EXPECT_EQ(stored->id(), 77u);
  Request back;
  read_request(*stored, received, back);
  EXPECT_EQ(back.command.kind, c.kind);
  EXPECT_EQ(back.command.operation.birth, Watermark(3));
  EXPECT_EQ(back.command.watermark, Watermark(4));
  EXPECT_EQ(back.command.value, c.value);
  EXPECT_EQ(back.command.body, c.body);
  EXPECT_TRUE(back.command.conditions.if_exists);
  EXPECT_FALSE(back.command.conditions.if_absent);
  EXPECT_EQ(back.command.conditions.if_value, "old");
  EXPECT_EQ(back.command.conditions.if_revision, Revision(9));
  EXPECT_EQ(back.cursor, "cursor");
  EXPECT_EQ(back.deadline.end(), received + Duration::seconds(6));
  EXPECT_EQ(back.deadline.end_of_wait(), received + Duration::seconds(5));
  EXPECT_TRUE(back.forwarded);
}

}  // namespace
}  // namespace kahuna::node
