// Directed runs, aimed faults, storms, older members, and what a failure shows.
#include "sim/workloads/directed.h"

#include <gtest/gtest.h>

#include <algorithm>

#include "sim/cli/coverage.h"
#include "sim/run/plan_file.h"

namespace kahuna::sim {
namespace {

// `pins`: "KEY=VALUE KEY=VALUE".
RunOptions small_run_with(const std::string& pins) {
  RunOptions options{.seed = 1};
  for (const std::string& pin :
       split_list("engine=memory nodes=3 older-programs=0 founding-level=0 " + pins, ' '))
    options.pins.emplace_back(split_list(pin, '=')[0], split_list(pin, '=')[1]);
  return options;
}

bool has_reached(const RunReport& report, std::string_view probe) {
  return std::ranges::any_of(
      report.probes, [&](const auto& each) { return each.first == probe && each.second > 0; });
}

TEST(DirectedRun, HasFewWorkloadsAndFaultsAndYieldsToPins) {
  uint32_t percent = 0;
  for (const DirectedFocus& focus : directed_focuses()) {
    percent += focus.percent;
    RunOptions options = small_run_with("groups=7 focus=" + std::string(focus.name));
    options.until = 1;
    const RunReport report = run_seed(options).value();
    EXPECT_TRUE(report.spec.contains(" groups=7 ")) << focus.name;
    EXPECT_GE(report.work.size(), 2) << focus.name;
    EXPECT_LE(std::ranges::count_if(report.faults, &FaultCount::declared), 6) << focus.name;
  }
  EXPECT_GE(percent, 50);
  EXPECT_LE(percent, 60);
}

// A preset that no run asks for is no error, so a misspelt one would go unnoticed.
TEST(DirectedRun, PresetsOnlyChoicesThatExist) {
  for (const DirectedFocus& focus : directed_focuses()) {
    RunOptions options = small_run_with("focus=" + std::string(focus.name));
    options.until = 1;
    const std::string spec = run_seed(options).value().spec;
    for (const std::string_view list : {focus.choices, focus.workloads})
      for (const std::string& each : split_list(list, ' '))
        EXPECT_TRUE(spec.contains(" " + split_list(each, '=')[0] + "=")) << each;
    for (const std::string& kind : split_list(focus.faults, ' '))
      EXPECT_TRUE(spec.contains(" fault." + kind + "=")) << kind;
  }
}

TEST(DirectedRun, LetsAPieceOfALargeCommitMeetASplit) {
  RunOptions options = small_run_with("focus=large-commits fault.repartition=on fault.points=on");
  while (!has_reached(run_seed(options).value(), "piece_meets_a_split_or_merge"))
    ASSERT_LT(++options.seed, 20);
}

TEST(AimedFaults, StrikeAtTheNamedStepAndReplayFromAPlan) {
  const RunOptions options = small_run_with(
      "focus=transactions bank=100 time=4s fault.aimed.steps=transaction_is_prepared");
  const RunReport report = run_seed(options).value();
  size_t aimed = 0;
  for (const FaultRecord& fault : report.fault_log) {
    if (fault.name != "aimed") continue;
    ++aimed;
    EXPECT_TRUE(fault.text.starts_with("at transaction_is_prepared: ")) << fault.text;
  }
  EXPECT_GT(aimed, 0);
  EXPECT_EQ(run_seed(parse_plan(write_plan(options, report)).value().run).value().hash,
            report.hash);
}

TEST(Pacing, EndsAStormInWhichNothingSucceeds) {
  const auto run = [](const std::string& more) {
    RunOptions options = small_run_with(
        "focus=reads time=20s overtime=off fault.crash.every=100ms fault.span_max=1000s "
        "fault.down_max=3 " +
        more);
    options.faults = "crash";
    options.workload = "set";
    return run_seed(options).value();
  };
  const RunReport eased = run("storm-max-seconds=1"), endless = run("storm-max-seconds=0");
  EXPECT_TRUE(has_reached(eased, "sim_storm_ends_early"));
  EXPECT_GT(eased.work[0].successes, 2 * endless.work[0].successes);
  EXPECT_EQ(run(eased.spec.substr(eased.spec.find("storms="))).hash, eased.hash);
}

TEST(OlderMembers, ServeEachWorkloadAndAreUpgraded) {
  for (const char* workload : {"counters", "etcd", "redis", "records,contention"}) {
    RunOptions options = small_run_with("focus=upgrades older-programs=2 holds-level=off");
    options.workload = workload;
    options.faults = "off";
    const RunReport report = run_seed(options).value();
    EXPECT_EQ(report.verdict, Verdict::kPass) << workload << ": " << report.reason;
    EXPECT_TRUE(has_reached(report, "level_rises")) << workload;
  }
}

TEST(OlderMembers, HaveTheLevelOfTheLastRelease) {
  RunOptions options = small_run_with("older-level=12");
  options.until = 1;
  EXPECT_TRUE(run_seed(options));
  EXPECT_TRUE(run_seed(small_run_with("older-level=11"))
                  .error()
                  .text.starts_with("older-level must be 12, not 11"));
}

TEST(FoundingLevel, OfEachEarlierReleaseServesAndRises) {
  for (const auto& [level, workload] : {std::pair("2", "counters,watches"),
                                        {"5", "etcd"},
                                        {"8", "redis"},
                                        {"11", "records,contention"}}) {
    RunOptions options = small_run_with(
        std::string("time=4s rate=40 heal-all=on vacancies=0 founding-level=") + level);
    options.workload = workload;
    options.faults = "off";
    const RunReport report = run_seed(options).value();
    EXPECT_EQ(report.verdict, Verdict::kPass) << level << ": " << report.reason;
    EXPECT_TRUE(has_reached(report, "level_rises")) << level;
  }
}

TEST(FoundingLevel, ExcludesOlderPrograms) {
  EXPECT_TRUE(run_seed(small_run_with("founding-level=8 older-programs=1"))
                  .error()
                  .text.contains("needs older-programs=0"));
}

TEST(Failure, ShowsTheRequestsOfItsProtocol) {
  for (const auto& [workload, text] :
       {std::pair("redis", " -> "), {"rest", " -> 200 {"}, {"grpc", " -> grpc-status 0 {"}}) {
    RunOptions options = small_run_with("focus=sessions rate=10 time=2s");
    options.workload = workload;
    options.faults = "off";
    options.pins.emplace_back("canary", run_seed(options).value().issued().text());
    const std::string details = run_seed(options).value().details;
    EXPECT_NE(details.find(text, details.find("\n  requests of #")), std::string::npos) << details;
  }
}

TEST(Coverage, RefusesAWordThatNoProbeHas) {
  EXPECT_FALSE(check_probe_words({.pins = {{"fault.aimed.steps", "commit+comit"}}}));
  for (const DirectedFocus& focus : directed_focuses()) {
    const Result<> known =
        check_probe_words({.pins = {{"fault.aimed.steps", std::string(focus.steps)},
                                    {"fault.points.favoured", std::string(focus.points)}}});
    EXPECT_TRUE(known) << known.error().text;
  }
}

TEST(Coverage, NamesRareAndMissedProbesAndFaultPoints) {
  Coverage coverage;
  ChildReport seed;
  seed.probes = {{"key_expires", 1}, {"key_expires", 1}, {"lock_expires", 1}};
  coverage.add(seed);
  for (int i = 1; i < 200; ++i) coverage.add({});
  const std::string text = coverage.text();
  for (const char* line : {"\nprobe key_expires ", "\nRARE probe lock_expires ",
                           "\nNEVER probe point:etcd_watcher_is_slow\n", "; exempt: "})
    EXPECT_TRUE(text.contains(line)) << line;
}

}  // namespace
}  // namespace kahuna::sim
