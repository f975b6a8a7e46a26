// The events that replicas report to watches.
#include "kahuna/node/events/event_log.h"

#include <gtest/gtest.h>

#include "schemas/body.h"
#include "schemas/watch_generated.h"
#include "tests/node/manual_host.h"
#include "tests/partition/replica.h"

namespace kahuna::node {
namespace {

constexpr PartitionId kPartition{1};

struct Reported {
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
  std::shared_ptr<Reported> watch(std::string key, bool prefix, Index position,
                                  Duration wait = Duration::seconds(10)) {
    auto reported = std::make_shared<Reported>();
    WatchQuery query{.key = std::move(key), .prefix = prefix, .wait = wait, .kept = kept_};
    query.parts[kPartition];
    query.positions[kPartition] = position;
    log_->watch(++watches_, std::move(query), [reported](const WatchAnswer& answer) {
      reported->answered = true;
      const auto body = Body<watch::Events>::read(answer.body);
      ASSERT_TRUE(body.has_value());
      for (const watch::Missing* each : *(*body)->missing())
        reported->compacted = each->lack() == watch::Lack::Dropped;
      for (const watch::Event* each : *(*body)->events())
        reported->events.push_back(
            std::string(watch::EnumNameWhat(each->what())) + " " +
            std::string(reinterpret_cast<const char*>(each->key()->data()), each->key()->size()) +
            " " + std::to_string(each->revision()));
      reported->position = Index((*body)->positions()->Get(0)->index());
    });
    return reported;
  }
  void save() {
    engine::WriteBatch batch;
    log_->collect_rows(kPartition, batch);
    log_->collect_other_rows(batch);
    ASSERT_TRUE(replica_.engine().write(batch).has_value());
  }
  void restart(size_t bytes_max) {
    log_ = std::make_unique<EventLog>(host_, bytes_max);
    log_->load(kPartition, replica_.engine());
    log_->begin(kPartition, replica_.next_index().prev(), replica_.machine().last_version());
  }
  size_t stored_bytes() { return replica_.engine().approximate_bytes("\x40", "\x41"); }
  using Events = std::vector<std::string>;

  node_test::ManualHost host_;
  partition::TestReplica replica_;
  std::unique_ptr<EventLog> log_;
  uint64_t sequence_ = 0, watches_ = 0;
  partition::KeptValues kept_;
};

TEST_F(EventLogTest, ReportsLaterEventsAndThenWaits) {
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
  log_->notify_watchers();
  EXPECT_FALSE(waiting->answered);
  put("a/2");
  put("a/2");
  log_->notify_watchers();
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

// It got events from a replica that is ahead of this one.
TEST_F(EventLogTest, ReportsNoEventTwice) {
  begin(1'000'000);
  const Index next = replica_.next_index();
  const auto reported = watch("k", false, next);
  put("k");
  log_->notify_watchers();
  EXPECT_FALSE(reported->answered);
  put("k");
  log_->notify_watchers();
  EXPECT_EQ(reported->events, Events{"Put k 1"});
}

TEST_F(EventLogTest, ReportsAReplacedState) {
  begin(1'000'000);
  const auto reported = watch("k", false, put("k"));
  put("other");
  log_->begin(kPartition, Index(1'000), Timestamp(1'000));
  log_->notify_watchers();
  EXPECT_TRUE(reported->compacted);
}

TEST_F(EventLogTest, KeepsItsEventsOverARestart) {
  begin(10'000'000);
  const Index first = put("k");
  for (int i = 0; i < 3; ++i) put("large", std::string(200'000, 'x'));
  put("k", "");
  save();
  apply(partition::delete_command("k", 0));
  save();
  restart(10'000'000);
  put("k");
  EXPECT_EQ(watch("k", false, first)->events, (Events{"Put k 1", "Delete k 2", "Put k 3"}));
}

// The first release writes no event rows, also when it runs on a directory that has some.
TEST_F(EventLogTest, ServesBothSidesOfAStretchThatWasNotStored) {
  begin(1'000'000);
  const Index first = put("k");
  const Index stored = put("k");
  save();
  const Index lost = put("k");
  restart(1'000'000);
  put("k");
  save();
  restart(1'000'000);
  const auto before = watch("k", false, first);
  EXPECT_EQ(before->events, Events{"Put k 1"});
  EXPECT_EQ(before->position, stored);
  EXPECT_TRUE(watch("k", false, stored)->compacted);
  EXPECT_EQ(watch("k", false, lost)->events, Events{"Put k 3"});
}

TEST_F(EventLogTest, RemovesTheRowsOfDroppedEvents) {
  begin(100'000);
  const Index first = put("k");
  for (int i = 0; i < 1'000; ++i) {
    put("k", std::string(1'000, 'x'));
    host_.advance(Duration::seconds(1));
    save();
  }
  EXPECT_TRUE(log_->backlog().empty());
  EXPECT_LT(stored_bytes(), 120'000U);
  restart(100'000);
  EXPECT_TRUE(watch("k", false, first)->compacted);
  EXPECT_EQ(watch("k", false, Index(first.value() + 950))->events.size(), 50U);
}

TEST_F(EventLogTest, PutsOffTheEventsOfABusyLoop) {
  begin(100'000);
  Index token;
  for (int i = 0; i < 1'000; ++i) {
    const Index entry = put("k", std::string(1'000, 'x'));
    if (i == 949) token = entry;
    save();
  }
  EXPECT_TRUE(log_->backlog().contains(kPartition));
  EXPECT_LT(stored_bytes(), 1'000U);
  EXPECT_TRUE(log_->waive_budget(kPartition));
  save();
  EXPECT_TRUE(log_->backlog().empty());
  restart(100'000);
  EXPECT_EQ(watch("k", false, token)->events.size(), 50U);
}

TEST_F(EventLogTest, TakesMalformedRowsForAGap) {
  begin(1'000'000);
  const Index first = put("k");
  put("k");
  save();
  engine::WriteBatch damage;
  damage.put(replica_.rows().back().first, "damaged");
  ASSERT_TRUE(replica_.engine().write(damage).has_value());
  const Index last = put("k");
  restart(1'000'000);
  EXPECT_TRUE(watch("k", false, first)->compacted);
  put("k");
  save();
  restart(1'000'000);
  EXPECT_EQ(watch("k", false, last)->events, Events{"Put k 3"});
}

TEST_F(EventLogTest, ShowsNoValueThatTheRetentionHasEnded) {
  begin(1 << 20);
  put("secret");
  apply(partition::delete_command("secret", 0));
  for (const char* key : {"twice", "twice", "thrice", "thrice", "thrice"}) put(key);
  kept_.rules = std::make_shared<partition::RetentionRules>(
      partition::RetentionRule{.retention_ms = 1000, .revisions = 2},
      std::vector<partition::RetentionRule>());
  kept_.now_ms = 1000;
  EXPECT_EQ(watch("secret", false, Index())->events.size(), 2U);
  kept_.now_ms = 1001;
  for (const char* key : {"secret", "thrice"}) {
    const auto reported = watch(key, false, Index());
    EXPECT_TRUE(reported->compacted && reported->events.empty()) << key;
  }
  EXPECT_EQ(watch("twice", false, Index())->events.size(), 2U);
  kept_.lowest_held = Timestamp(4);
  EXPECT_EQ(watch("secret", false, Index())->events.size(), 2U);
}

}  // namespace
}  // namespace kahuna::node
