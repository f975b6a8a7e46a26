// Whole runs, in process: short ones, on the in-memory engine.
#include "sim/run/runner.h"

#include <gtest/gtest.h>

#include <string>
#include <tuple>

#include "sim/checkers/checker.h"

namespace kahuna::sim {
namespace {

RunOptions short_run(uint64_t seed) {
  RunOptions options;
  options.seed = seed;
  options.pins = {{"time", "3s"}, {"engine", "memory"}, {"nodes", "3"}, {"rate", "100"}};
  return options;
}

TEST(Runner, PassesAFewSeedsWithAndWithoutFaults) {
  for (uint64_t seed = 1; seed <= 12; ++seed) {
    RunOptions options = short_run(seed);
    if (seed % 3 == 0) options.faults = "off";
    auto report = run_seed(options);
    ASSERT_TRUE(report) << report.error().text;
    EXPECT_NE(report->verdict, Verdict::kFail) << report->reason << "\n" << report->details;
    EXPECT_GT(report->history.counts().invoked, 0u);
    EXPECT_TRUE(report->last_line(seed).starts_with(std::string(name_of(report->verdict)) + " "));
  }
}

uint64_t hits_of(const RunReport& report, std::string_view probe) {
  for (const auto& [name, hits] : report.probes)
    if (name == probe) return hits;
  return 0;
}

TEST(Runner, UpgradesOlderMembersSoThatTransfersCommit) {
  RunOptions options = short_run(17);
  options.workload = "bank";
  options.faults = "off";
  options.pins.emplace_back("older-programs", "2");
  const auto report = run_seed(options);
  ASSERT_TRUE(report) << report.error().text;
  EXPECT_EQ(report->verdict, Verdict::kPass) << report->reason;
  ASSERT_EQ(report->work.size(), 1u);
  EXPECT_EQ(report->work[0].workload, "bank");
  EXPECT_GT(report->work[0].successes, 0u);
}

TEST(Runner, PassesEachWorkloadAloneThatNeedsOtherChoices) {
  for (const char* workload : {"models", "in-memory", "turns"}) {
    RunOptions options = short_run(2);
    options.workload = workload;
    const auto report = run_seed(options);
    ASSERT_TRUE(report) << report.error().text;
    EXPECT_EQ(report->verdict, Verdict::kPass) << workload << ": " << report->reason;
  }
}

TEST(Runner, RefusesFaultsThatLoseEphemeralKeys) {
  RunOptions options = short_run(2);
  options.workload = "turns";
  options.faults = "crash";
  EXPECT_FALSE(run_seed(options));
}

TEST(Runner, DoesNotPassWhenOneWorkloadHasNoSuccess) {
  RunOptions options = short_run(3);
  options.workload = "get,counters";  // nobody writes a register
  options.faults = "off";
  options.pins.back() = {"rate", "10"};
  const auto report = run_seed(options);
  ASSERT_TRUE(report) << report.error().text;
  EXPECT_EQ(report->verdict, Verdict::kUnknown);
  EXPECT_TRUE(report->reason.contains("workload register has no success")) << report->reason;
}

TEST(Runner, EndsWithARestoreOrACutLink) {
  for (const auto& [fault, probe] :
       {std::pair("restore", "sim_cluster_restored"), {"cut-link", "sim_link_stays_cut"}}) {
    RunOptions options = short_run(4);
    options.workload = "register,locks";
    options.faults = fault;
    for (const std::string& pin :
         split_list("older-programs=0,vacancies=0,relays=on,deposed-lose-state=off,"
                    "faults-while-founding=off,founding-disturbed=off"))
      options.pins.emplace_back(split_list(pin, '=')[0], split_list(pin, '=')[1]);
    options.pins.emplace_back(std::string("fault.") + fault + ".every", "1s");
    const auto report = run_seed(options);
    ASSERT_TRUE(report) << report.error().text;
    EXPECT_EQ(report->verdict, Verdict::kPass) << report->reason;
    EXPECT_GT(hits_of(*report, probe), 0u) << fault;
  }
}

TEST(Runner, RepeatsItself) {
  auto first = run_seed(short_run(5));
  auto second = run_seed(short_run(5));
  ASSERT_TRUE(first && second);
  EXPECT_EQ(first->hash, second->hash);
  EXPECT_EQ(first->history.to_json_lines(), second->history.to_json_lines());
  EXPECT_EQ(first->checkpoints, second->checkpoints);
}

TEST(Runner, StopsWhereItIsTold) {
  RunOptions options = short_run(5);
  options.until = 500;
  options.record_from = 490;
  options.record_to = 501;
  auto report = run_seed(options);
  ASSERT_TRUE(report);
  EXPECT_TRUE(report->stopped);
  EXPECT_EQ(report->events, 500u);
  EXPECT_EQ(report->records.size(), 11u);
  EXPECT_FALSE(report->details.empty());
}

TEST(Runner, RefusesWhatItDoesNotKnow) {
  RunOptions unknown = short_run(1);
  unknown.pins.emplace_back("colour", "red");
  EXPECT_FALSE(run_seed(unknown));
  RunOptions faults = short_run(1);
  faults.faults = "earthquake";
  EXPECT_FALSE(run_seed(faults));
  RunOptions workload = short_run(1);
  workload.workload = "dance";
  EXPECT_FALSE(run_seed(workload));
}

TEST(Runner, RefusesAClusterThatCannotBe) {
  const auto refusal = [](const char* scenario, const char* name, const char* value) {
    RunOptions options;
    options.scenario = scenario;
    options.pins = {{"time", "1s"}, {name, value}};
    auto report = run_seed(options);
    return report ? "" : report.error().text;
  };
  for (const char* scenario : {"", "log-inherited-tail"}) {
    EXPECT_EQ(refusal(scenario, "nodes", "0"), "nodes must be 1..25, not 0");
    EXPECT_EQ(refusal(scenario, "nodes", "26"), "nodes must be 1..25, not 26");
    EXPECT_EQ(refusal(scenario, "groups", "0"), "groups must be 1..16384, not 0");
    EXPECT_EQ(refusal(scenario, "groups", "16385"), "groups must be 1..16384, not 16385");
    EXPECT_EQ(refusal(scenario, "loops", "65"), "loops must be 1..64, not 65");
  }
  EXPECT_EQ(refusal("", "nodes", "9"), "");
  EXPECT_NE(refusal("", "nodes", "few").find("nodes"), std::string::npos);
}

TEST(Runner, AScenarioHasTheClusterItIsAbout) {
  for (const auto& [scenario, name, value] : {std::tuple{"log-inherited-tail", "nodes", "1"},
                                              {"log-inherited-tail", "nodes", "5"},
                                              {"lease-voter-restart", "nodes", "1"},
                                              {"member-replace", "nodes", "1"},
                                              {"damage-vote", "nodes", "1"},
                                              {"snapshot-catch-up", "nodes", "1"},
                                              {"damage-last-copy-down", "nodes", "1"},
                                              {"log-inherited-tail", "groups", "2"}}) {
    RunOptions options;
    options.scenario = scenario;
    options.pins = {{name, value}};
    auto report = run_seed(options);
    ASSERT_FALSE(report) << scenario;
    EXPECT_NE(report.error().text.find("which cannot be chosen"), std::string::npos)
        << report.error().text;
  }
  RunOptions same;
  same.scenario = "log-inherited-tail";
  same.pins = {{"nodes", "03"}, {"groups", "1"}, {"loops", "2"}};
  EXPECT_TRUE(run_seed(same));
}

TEST(Runner, ItsHistoryCanBeJudgedAgain) {
  auto report = run_seed(short_run(9));
  ASSERT_TRUE(report);
  auto again = History::from_json_lines(report->history.to_json_lines());
  ASSERT_TRUE(again) << again.error().text;
  EXPECT_EQ(again->counts().invoked, report->history.counts().invoked);
  EXPECT_NE(check_registers(*again).finding, Finding::kViolation);
}

}  // namespace
}  // namespace kahuna::sim
