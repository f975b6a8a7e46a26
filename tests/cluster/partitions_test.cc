// Partitions of a real cluster split, merge and move under recorded load.
#include <gtest/gtest.h>

#include <algorithm>
#include <future>

#include "tests/cluster/cluster.h"
#include "tests/cluster/judge.h"
#include "tests/cluster/ports.h"
#include "tests/cluster/recorded_load.h"

namespace kahuna::testing {
namespace {

class Partitions : public ::testing::Test {
 protected:
  void SetUp() override {
    cluster_.start_all();
    ASSERT_TRUE(cluster_.await_ready()) << cluster_.log(0);
  }

  // Runs a verb while the load goes on.
  Ran run(std::vector<std::string> arguments) {
    arguments.insert(arguments.end(), {"--timeout", "30"});
    auto ran = std::async(std::launch::async, [&] { return cluster_.run(arguments); });
    load_.await([&] { return ran.wait_for(std::chrono::seconds(0)) == std::future_status::ready; });
    return ran.get();
  }
  cli::Json json(std::vector<std::string> arguments) {
    arguments.emplace_back("--json");
    const Ran ran = run(arguments);
    EXPECT_EQ(ran.status, 0) << arguments[0] << ": " << ran.err;
    return cli::parse_json(ran.out).value_or(cli::Json());
  }
  void expect_refusal(std::vector<std::string> arguments, const std::string& text) {
    const Ran ran = run(std::move(arguments));
    EXPECT_EQ(ran.status, 2) << text;
    EXPECT_TRUE(ran.err.contains(text)) << ran.err;
  }
  template <class Condition>
  ::testing::AssertionResult comes_true(Condition condition) {
    for (int i = 0; i < 200; ++i) {
      if (condition(json({"partitions"}))) return ::testing::AssertionSuccess();
      load_.run_for(Duration::millis(300));
    }
    return ::testing::AssertionFailure() << run({"partitions"}).out;
  }
  void start_joiners() {
    joiners_.clear();
    for (const uint16_t port : ports_) {
      const std::string name = "n" + std::to_string(4 + joiners_.size()),
                        data = cluster_.place() + "/" + name;
      const std::vector<std::string> arguments{
          "server", "--name", name,     "--listen",           "127.0.0.1:" + std::to_string(port),
          "--data", data,     "--join", cluster_.endpoints(), "--loops=2"};
      joiners_.push_back(std::make_unique<Process>(arguments, data + ".log"));
    }
  }

  Cluster cluster_{3, {"--partitions", "4", "--split-mib", "2", "--flush-mib", "1"}};
  RecordedLoad load_{{.endpoints = cluster_.addresses(),
                      .workers = 8,
                      .keys = 8,
                      .timeout = Duration::seconds(30),
                      .interval = Duration::millis(20)}};
  const std::vector<uint16_t> ports_ = reserve_ports(2);
  std::vector<std::unique_ptr<Process>> joiners_;
};

TEST_F(Partitions, SplitMergeGrowDrainAndRestartLoseNothing) {
  ASSERT_EQ(run({"put", "b/a", "1", "b/z", "2"}).status, 0);
  const std::string child = json({"split", "b/m"})["partition"].text;
  EXPECT_EQ(json({"split", "b/m"})["partition"].text, child);
  const std::string last = json({"split", "b/zz"})["partition"].text;
  json({"split", "load-3"});
  json({"merge", child});
  EXPECT_EQ(json({"partitions"})["partitions"].items.size(), 7u);

  start_joiners();
  ASSERT_TRUE(comes_true([](const cli::Json& all) {
    return std::ranges::count_if(all["nodes"].items, [](const cli::Json& node) {
             return std::stoi(node["replicas"].text) >= 2;
           }) == 5;
  }));
  EXPECT_TRUE(json({"partitions", "move", last, "n1,n4,n5"})["done"].is_true());
  EXPECT_TRUE(json({"drain", "n1"})["done"].is_true());
  EXPECT_TRUE(comes_true(
      [&](const cli::Json&) { return cluster_.status(0)["partitions"].items.size() == 1; }));
  EXPECT_EQ(load_.failures() + load_.unknown(), 0u);

  for (size_t node = 0; node < cluster_.size(); ++node) cluster_.kill(node);
  start_joiners();
  cluster_.start_all();
  EXPECT_EQ(run({"get", "b/a"}).out + run({"get", "b/z"}).out, "1\n2\n");
  EXPECT_TRUE(json({"partitions"})["nodes"].items.at(0)["drained"].is_true());
  EXPECT_GT(std::stoi(json({"split", "b/m"})["partition"].text), std::stoi(last));
  json({"drain", "n1", "--undo"});
  json({"partitions", "replicas", "all"});
  EXPECT_TRUE(comes_true([](const cli::Json& all) {
    return std::ranges::all_of(all["partitions"].items, [](const cli::Json& each) {
      return each["voters"].items.size() == 5;
    });
  }));
  expect_right(cluster_, load_);
}

TEST_F(Partitions, ALargeOneSplitsByItselfAndSaysWhy) {
  json({"bench", "--workload", "get", "--prefix", "big/", "--keys", "64", "--value-size", "65536",
        "--connections", "2", "--duration", "0.1", "--warmup", "0"});
  ASSERT_TRUE(comes_true([](const cli::Json& all) { return all["partitions"].items.size() > 5; }));
  EXPECT_TRUE(run({"partitions"}).out.contains("it held"));
  EXPECT_TRUE((cluster_.log(0) + cluster_.log(1) + cluster_.log(2)).contains("it held"));
  EXPECT_EQ(run({"scan", "big", "--count"}).out, "64\n");
}

TEST_F(Partitions, LeadersStayTogetherUntilTheOperatorSpreadsThem) {
  EXPECT_TRUE(comes_true([](const cli::Json& all) {
    const std::string node = all["leaders"]["node"].text;
    return !node.empty() &&
           std::ranges::all_of(all["partitions"].items,
                               [&](const cli::Json& each) { return each["leader"].text == node; });
  }));
  EXPECT_TRUE(run({"partitions"}).out.contains("leaders: together; gathering node: n"));
  EXPECT_TRUE(json({"partitions", "leaders", "spread"})["recorded"].is_true());
  EXPECT_TRUE(comes_true([](const cli::Json& all) {
    return all["leaders"]["policy"].text == "spread" &&
           std::ranges::none_of(all["nodes"].items,
                                [](const cli::Json& node) { return node["leads"].text == "0"; });
  }));
  EXPECT_EQ(load_.failures() + load_.unknown(), 0u);
}

TEST_F(Partitions, InvalidAdminCommandsAreRefusedWithTheCause) {
  expect_refusal({"split"}, "either a key");
  expect_refusal({"split", "__kahuna:roster"}, "meta");
  expect_refusal({"split", "--partition", "99"}, "no partition 99");
  expect_refusal({"merge", "0"}, "meta");
  expect_refusal({"merge", "1"}, "no left neighbour");
  expect_refusal({"merge", "99"}, "no partition 99");
  expect_refusal({"drain", "n1"}, "add a node first");
  expect_refusal({"drain", "n9"}, "no member 'n9'");
  expect_refusal({"partitions", "move", "1", "n1,n1"}, "twice");
  expect_refusal({"partitions", "replicas", "10"}, "1..9");
  expect_refusal({"partitions", "leaders"}, "partitions leaders together");
  expect_refusal({"partitions", "leaders", "spread", "--zone", "a"}, "--zone goes with");
  expect_refusal({"partitions", "leaders", "together", "--zone", "a"}, "the zone 'a'");
}

}  // namespace
}  // namespace kahuna::testing
