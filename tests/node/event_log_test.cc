// What replicas tell clients that watch keys.
#include "kahuna/node/event_log.h"

#include <gtest/gtest.h>

#include "schemas/body.h"
#include "schemas/watch_generated.h"
#include "tests/node/manual_host.h"
#include "tests/partition/replica.h"

namespace kahuna::node {
namespace {

constexpr PartitionId kPartition{1};

struct Told {
  bool compacted = false, answered = false;
  std::vector<std::string> events;  // "put k 0"
  Index position;
};

class EventLogTest : public testing::Test {
 protected:
  void begin(size_t bytes_max) {
    log_ = std::make_unique<EventLog>(host_, bytes_max);
    log_->begin(kPartition, replica_.next_index().prev(), {});
  }
  Index apply(partition::Command command) {
    const Index entry = replica_.next_index();
    command.operation = {.client = 7, .sequence = ++sequence_};
    command.heard = Timestamp(sequence_ * 2);
    replica_.stage(command, LogTime(), SemanticLevel(3));
    log_->add(kPartition, entry, replica_.machine());
    return entry;
  }
  Index put(const std::string& key, const std::string& value = "v") {
    return apply(partition::set_command(key, value, 0));
  }
  std::shared_ptr<Told> watch(std::string key, bool prefix, Index position,
                              Duration wait = Duration::seconds(10)) {
    auto told = std::make_shared<Told>();
    WatchQuery query{.key = std::move(key), .prefix = prefix, .wait = wait};
    query.parts[kPartition];
    query.positions[kPartition] = position;
    log_->watch(++watches_, std::move(query), [told](const WatchAnswer& answer) {
      told->answered = true;
      const auto body = Body<watch::Events>::read(answer.body);
      ASSERT_TRUE(body.has_value());
      for (const watch::Missing* each : *(*body)->missing())
        told->compacted = each->lack() == watch::Lack::Dropped;
      for (const watch::Event* each : *(*body)->events())
        told->events.push_back(
            std::string(watch::EnumNameWhat(each->what())) + " " +
            std::string(reinterpret_cast<const char*>(each->key()->data()), each->key()->size()) +
            " " + std::to_string(each->revision()));
      told->position = Index((*body)->positions()->Get(0)->index());
    });
    return told;
  }
  using Events = std::vector<std::string>;

  node_test::ManualHost host_;
  partition::TestReplica replica_;
  std::unique_ptr<EventLog> log_;
  uint64_t sequence_ = 0, watches_ = 0;
};

TEST_F(EventLogTest, TellsWhatCameLaterAndThenWaits) {
  begin(1'000'000);
  const Index first = put("a/1");
  put("a/2");
  put("b");
  apply(partition::delete_command("a/1", 0));
  const auto past = watch("a/", true, first);
  EXPECT_EQ(past->events, (Events{"Put a/2 0", "Delete a/1 1"}));
  const auto waiting = watch("a/", true, past->position);
  const auto exact = watch("a/2", false, past->position);
  put("b");
  log_->tell();
  EXPECT_FALSE(waiting->answered);
  put("a/2");
  put("a/2");
  log_->tell();
  EXPECT_EQ(waiting->events, (Events{"Put a/2 1", "Put a/2 2"}));
  EXPECT_EQ(exact->events, waiting->events);
  const auto idle = watch("a/", true, waiting->position);
  host_.advance(Duration::seconds(11));
  EXPECT_TRUE(idle->answered);
  EXPECT_TRUE(idle->events.empty());
}

TEST_F(EventLogTest, SaysWhenEventsAreGone) {
  begin(100'000);
  const Index first = put("k");
  for (int i = 0; i < 1'000; ++i) put("k", std::string(1'000, 'x'));
  EXPECT_TRUE(watch("k", false, first)->compacted);
  EXPECT_FALSE(watch("k", false, replica_.next_index().prev(), {})->compacted);
}

// It was told of events by a replica that is ahead of this one.
TEST_F(EventLogTest, TellsNothingTwice) {
  begin(1'000'000);
  const Index next = replica_.next_index();
  const auto told = watch("k", false, next);
  put("k");
  log_->tell();
  EXPECT_FALSE(told->answered);
  put("k");
  log_->tell();
  EXPECT_EQ(told->events, Events{"Put k 1"});
}

TEST_F(EventLogTest, SaysWhenAnotherStateHasCome) {
  begin(1'000'000);
  const auto told = watch("k", false, put("k"));
  put("other");
  log_->begin(kPartition, Index(1'000), {});
  log_->tell();
  EXPECT_TRUE(told->compacted);
}

}  // namespace
}  // namespace kahuna::node
