// The servers of the last release are replaced by new ones, one after the other, while clients of
// the new library go on.
#include <gtest/gtest.h>

#include <csignal>
#include <iostream>

#include "kahuna/cli/output/json.h"
#include "runtime/levels.h"
#include "tests/cluster/caller.h"
#include "tests/cluster/cluster.h"
#include "tests/cluster/judge.h"
#include "tests/cluster/recorded_load.h"
#include "tests/released/release.h"

namespace kahuna::testing {
namespace {

using namespace literals;

constexpr size_t kPartitions = 3;  // meta, and two for users

class Upgrade : public ::testing::Test {
 protected:
  void SetUp() override {
    if (!release_.require_program()) return;
    cluster_.set_binary(release_.binary());
    cluster_.start_all();
    ASSERT_TRUE(cluster_.await_ready()) << cluster_.log(0);
    caller_ = std::make_unique<Caller>(cluster_.addresses());
    load_ =
        std::make_unique<RecordedLoad>(RecordedLoad::Options{.endpoints = cluster_.addresses()});
  }
  void TearDown() override {
    if (!HasFailure() || !caller_) return;
    for (size_t node = 0; node < cluster_.size(); ++node) {
      std::cout << cluster_.log(node)
                << caller_->status(cluster_.addresses()[node]).value_or("no status") << '\n';
    }
  }
  bool await(const std::function<bool()>& holds) { return load_->await(holds); }
  bool stop(size_t node) {
    cluster_.signal(node, SIGTERM);
    return await([&] { return !cluster_.process(node).running(); });
  }
  // A number of each partition, by the word of one node; empty when that node does not answer, or
  // lacks the state of a partition.
  std::vector<uint64_t> numbers(size_t node, const char* field) const {
    std::vector<uint64_t> found;
    const cli::Json status = cluster_.status(node);
    for (const cli::Json& partition : status["partitions"].items) {
      if (partition["installing"].is_true() || partition["leader"].text.empty()) return {};
      found.push_back(std::stoull(partition[field].text));
    }
    return found;
  }
  // Above the bounds in all partitions for users; nothing may happen in meta.
  bool await_numbers(size_t node, const char* field, const std::vector<uint64_t>& bounds) {
    return await([&] {
      const std::vector<uint64_t> now = numbers(node, field);
      bool above = now.size() == kPartitions && bounds.size() == kPartitions;
      for (size_t i = 1; above && i < kPartitions; ++i) above = now[i] > bounds[i];
      return above;
    });
  }
  // Those of the moment when each partition has a leader again.
  std::vector<uint64_t> settled(size_t node, const char* field) {
    std::vector<uint64_t> found;
    await([&] { return !(found = numbers(node, field)).empty(); });
    return found;
  }
  // With that program, on the directory that is there; true once it has what `other` had.
  bool start(size_t node, const std::string& binary, size_t other) {
    const std::vector<uint64_t> had = settled(other, "commit");
    cluster_.set_binary(binary);
    cluster_.start(node);
    return await_numbers(node, "applied", had);
  }
  bool replace(size_t node, size_t other) {
    return stop(node) && start(node, kahuna_binary(), other);
  }
  // Stops it, until the logs of the others begin behind what it has.
  bool stop_for_long(size_t node) {
    if (!stop(node)) return false;
    const std::vector<uint64_t> last = settled((node + 1) % 3, "last");
    Process bench(
        {"bench", "--workload", "put", "--value-size", "1000", "--keys", "2000", "--connections",
         "4", "--pipeline", "16", "--duration", "60", "--endpoints", cluster_.endpoints()},
        cluster_.place() + "/bench.log");
    return await_numbers((node + 1) % 3, "base", last) &&
           await_numbers((node + 2) % 3, "base", last);
  }
  Result<client::AddReply> add() { return caller_->add("upgrades", 1); }
  // The node knows that all members run the new program.
  bool has_new_level(size_t node) const {
    return cluster_.status(node)["level"].text == std::to_string(kCurrentSemanticLevel.value());
  }
  bool await_new_level(size_t node) {
    return await([&] { return has_new_level(node); });
  }
  void expect_release_to_refuse(size_t node) {
    cluster_.set_binary(release_.binary());
    cluster_.start(node);
    ASSERT_TRUE(await([&] { return !cluster_.process(node).running(); })) << cluster_.log(node);
    EXPECT_EQ(cluster_.process(node).wait(Duration()), 1) << cluster_.log(node);
    // The journal changes its format a moment after the level has risen.
    EXPECT_TRUE(cluster_.log(node).contains("needs a newer version") ||
                cluster_.log(node).contains("is not readable by this version"))
        << cluster_.log(node);
  }
  // Some server is of the release, so the level stays, and the release's features work.
  void expect_old_level(size_t node) {
    EXPECT_EQ(cluster_.status(node)["level"].text, std::to_string(kOldestLiveLevel.value()));
    const Result<client::AddReply> added = add();
    EXPECT_TRUE(added) << added.error().text;
  }
  void expect_new_level_and_no_failure() {
    EXPECT_TRUE(await_new_level(1)) << cluster_.log(1);
    const Result<client::AddReply> added = add();
    EXPECT_TRUE(added) << added.error().text;
    Result<PartitionId> split = caller_->split_at("upgrades");
    EXPECT_TRUE(await([&] { return split || (split = caller_->split_at("upgrades")); }))
        << split.error().text;
    load_->run_for(500_ms);
    expect_right(cluster_, *load_);
    EXPECT_EQ(load_->failures() + load_->unknown(), 0u);
  }

  Release release_{kLastRelease};
  const std::vector<std::string> flags_{"--partitions", "2", "--log-keep-mib", "0",
                                        "--flush-mib",  "1"};
  Cluster cluster_{3, flags_};
  std::unique_ptr<Caller> caller_;
  std::unique_ptr<RecordedLoad> load_;
};

TEST_F(Upgrade, OfOneServerAfterTheOtherFailsNothing) {
  load_->run_for(500_ms);
  expect_old_level(0);
  ASSERT_TRUE(stop_for_long(2)) << cluster_.run({"status", "--json"}).out;
  ASSERT_TRUE(start(2, kahuna_binary(), 0)) << cluster_.log(2);
  for (const size_t node : {0, 1}) {
    expect_old_level(2);
    ASSERT_TRUE(replace(node, 2)) << cluster_.log(node);
  }
  expect_new_level_and_no_failure();
}

// The last server that is to be replaced starts once more as it was, and the new ones send it the
// whole state.
TEST_F(Upgrade, ThatIsHalfDoneServesTheEarlierRelease) {
  for (const size_t node : {0, 1}) ASSERT_TRUE(replace(node, 2)) << cluster_.log(node);
  ASSERT_TRUE(stop_for_long(2)) << cluster_.run({"status", "--json"}).out;
  ASSERT_TRUE(start(2, release_.binary(), 0)) << cluster_.log(2);
  expect_old_level(0);
  // Now the majority needs it.
  ASSERT_TRUE(stop(0)) << cluster_.log(0);
  load_->run_for(1_s);
  ASSERT_TRUE(start(0, kahuna_binary(), 1)) << cluster_.log(0);
  ASSERT_TRUE(replace(2, 0)) << cluster_.log(2);
  expect_new_level_and_no_failure();
}

TEST_F(Upgrade, ThatIsHalfDoneCanBeTakenBack) {
  for (const size_t node : {0, 1}) ASSERT_TRUE(replace(node, 2)) << cluster_.log(node);
  for (const size_t node : {0, 1})
    ASSERT_TRUE(stop(node) && start(node, release_.binary(), 2)) << cluster_.log(node);
  load_->run_for(500_ms);
  expect_right(cluster_, *load_);
  EXPECT_EQ(load_->failures() + load_->unknown(), 0u);
}

// After SIGTERM the store has the newer formats. After SIGKILL only the log may have them.
// Until the level rises again after a release, that release knows all formats and has to serve.
TEST_F(Upgrade, ThatIsDoneRefusesADowngradeToALowerLevelAndLosesNothing) {
  ASSERT_TRUE(load_->await_successes(1));
  const bool same_level = has_new_level(0);
  for (const size_t node : {0, 1, 2})
    ASSERT_TRUE(replace(node, (node + 1) % 3)) << cluster_.log(node);
  for (const size_t node : {0, 1, 2}) ASSERT_TRUE(await_new_level(node)) << cluster_.log(node);
  ASSERT_TRUE(await([&] { return add().has_value(); }));
  for (const auto& [node, signal] : {std::pair{1, SIGTERM}, {2, SIGKILL}}) {
    const auto ended = [&] { return !cluster_.process(node).running(); };
    ASSERT_TRUE(await_numbers(node, "applied", settled(0, "commit")));
    cluster_.signal(node, signal);
    ASSERT_TRUE(await(ended));
    if (same_level) {
      ASSERT_TRUE(start(node, release_.binary(), 0) && stop(node)) << cluster_.log(node);
    } else {
      ASSERT_NO_FATAL_FAILURE(expect_release_to_refuse(node));
    }
    ASSERT_TRUE(start(node, kahuna_binary(), 0)) << cluster_.log(node);
  }
  // Now the majority needs both directories that the release has opened.
  ASSERT_TRUE(stop(0));
  expect_new_level_and_no_failure();
}

class UpgradeWithFeatures : public Upgrade {
 protected:
  cli::Json json(std::vector<std::string> arguments) const {
    arguments.emplace_back("--json");
    const Ran ran = cluster_.run(arguments);
    EXPECT_EQ(ran.status, 0) << ran.err;
    return cli::parse_json(ran.out).value_or(cli::Json());
  }
};

// Both partitions go to each server in turn, so each version takes over from the other.
TEST_F(UpgradeWithFeatures, KeepsTimesToLiveLocksAndEphemeralKeys) {
  json({"put", "session", "s", "--ttl", "1h"});
  json({"put", "page", "p", "--ephemeral"});
  const std::string owner = json({"lock", "job", "--ttl", "1h"})["owner"].text;
  uint64_t left_ms = 3'600'000, revision = 0;
  for (const size_t node : {0, 1, 2}) {
    ASSERT_TRUE(replace(node, (node + 1) % 3)) << cluster_.log(node);
    for (const char* leader : {"n1", "n2", "n3"}) {
      for (const char* partition : {"1", "2"}) {
        ASSERT_TRUE(
            await([&] { return cluster_.run({"move-leader", partition, leader}).status == 0; }));
        load_->drain();  // its client stands still during each verb, while its deadlines run
      }
      EXPECT_EQ(json({"put", "page", "p", "--ephemeral"})["revision"].text,
                std::to_string(++revision));
    }
    const uint64_t now_left_ms = std::stoull(json({"get", "session"})["ttl_ms"].text);
    EXPECT_LT(now_left_ms, left_ms);
    left_ms = now_left_ms;
  }
  EXPECT_EQ(json({"locks"})["locks"].items.at(0)["holders"].items.at(0)["owner"].text, owner);
  expect_new_level_and_no_failure();
}

TEST_F(UpgradeWithFeatures, OfAllServersUnderAHoldCanBeTakenBack) {
  std::vector<std::string> holding = flags_;
  holding.emplace_back("--hold-level");
  cluster_.set_flags(holding);
  ASSERT_TRUE(replace(0, 1)) << cluster_.log(0);
  const std::string level = json({"level"})["level"].text;
  cluster_.set_flags(flags_);  // one start with the flag is enough
  for (const size_t node : {0, 1, 2})
    ASSERT_TRUE(replace(node, (node + 1) % 3)) << cluster_.log(node);
  json({"put", "meanwhile", "kept", "--ttl", "1h"});

  for (const size_t node : {0, 1, 2})
    ASSERT_TRUE(stop(node) && start(node, release_.binary(), (node + 1) % 3)) << cluster_.log(node);
  EXPECT_EQ(json({"get", "meanwhile"})["value"].text, "kept");

  for (const size_t node : {0, 1, 2})
    ASSERT_TRUE(replace(node, (node + 1) % 3)) << cluster_.log(node);
  const cli::Json shown = json({"level"});
  EXPECT_TRUE(shown["held"].is_true());
  EXPECT_EQ(shown["level"].text, level);
  json({"level", "release"});
  expect_new_level_and_no_failure();
}

}  // namespace
}  // namespace kahuna::testing
