#include "sim/cli/command_application.h"

#include <fmt/core.h>

#include <algorithm>
#include <map>
#include <optional>

#include "kahuna/console/output.h"
#include "kahuna/console/progress.h"
#include "sim/application/driven.h"
#include "sim/cli/command.h"
#include "sim/cli/command_child.h"
#include "sim/cli/minimiser.h"

namespace kahuna::sim {
namespace {

constexpr uint64_t kTwinSeeds = 3;

std::function<std::unique_ptr<Application>()>& own_application() {
  static std::function<std::unique_ptr<Application>()> make;
  return make;
}

class Search {
 public:
  explicit Search(const CommandOptions& options)
      : options_(options), first_(options.seeds->first), last_(options.seeds->last) {}

  SearchResult run() {
    if (!run_seeds()) return {status_};
    if (!failed_) return {print_summary()};
    CommandOptions failing = options_;
    failing.run.seed = failed_->first;
    failing.jobs = 1;  // an earlier candidate's win would cut off a driver's run
    std::string replay = std::to_string(failing.run.seed);
    if (!repeats(failing.run.seed, failed_->second)) return {status_};
    const auto fewest = fewest_faults(failing, [&](size_t left) {
      show_progress(fmt::format("seed {} fails; minimising, {} faults are left", replay, left));
    });
    if (fewest) replay += "/" + fewest->faults.text();
    std::ranges::replace(replay, '#', ':');
    console::print("replay: {}\n", replay);
    return {kExitFail, replay};
  }

 private:
  Job job_of(uint64_t seed) const { return child_job(options_, seed, {"--twin-child"}); }

  // The result does not depend on the number of jobs, since all earlier seeds run to their end.
  bool run_seeds() {
    RunnerPool pool(std::max<size_t>(options_.jobs, 1), static_cast<int>(options_.wall_limit_s));
    const auto result = pool.run(
        [&](size_t index, Job& job) {
          job = job_of(first_ + index);
          return !failed_ && index <= last_ - first_;
        },
        [&](size_t index, JobResult job) {
          const ChildReport report = parse_child(job);
          if (!is_usable(report, job)) return false;
          const uint64_t seed = first_ + index;
          if (report.verdict == Verdict::kFail && (!failed_ || seed < failed_->first))
            failed_.emplace(seed, report);
          count(report);
          if (report.verdict == Verdict::kFail || (index >= kTwinSeeds && !options_.twin))
            return true;
          return repeats(seed, report);
        },
        [&] {
          show_progress(
              console::progress_text(seeds_, last_ - first_ + 1, "seeds", pace_.elapsed()));
        });
    if (!result) console::print_error("kahuna sim: cannot run seeds: {}\n", result.error().text);
    if (!result) status_ = kExitUsage;
    return status_ == kExitPass;
  }

  bool is_usable(const ChildReport& report, const JobResult& job) {
    if (!report.usage) return true;
    console::print_error("{}", job.err);
    status_ = kExitUsage;
    return false;
  }

  void count(const ChildReport& report) {
    ++seeds_;
    simulated_s_ += report.simulated_s;
    for (const FaultCount& fault : report.faults) faults_[fault.kind] += fault.fired;
    for (const Work& work : report.work) {
      Work& sum = work_[work.workload];
      sum.attempts += work.attempts;
      sum.successes += work.successes;
      sum.unknown += work.unknown;
    }
  }

  bool repeats(uint64_t seed, const ChildReport& first) {
    if (first.last_line.empty()) return true;  // the simulator has died, or was killed
    ChildReport second;
    RunnerPool pool(1, static_cast<int>(options_.wall_limit_s));
    (void)pool.run(
        [&](size_t index, Job& job) {
          job = job_of(seed);
          return index == 0;
        },
        [&](size_t, JobResult job) { return is_usable(second = parse_child(job), job); });
    if (status_ != kExitPass) return false;
    if (first.hash == second.hash && class_of(first.reason) == class_of(second.reason)) return true;
    print_difference(seed, first, second);
    status_ = kExitFail;
    return false;
  }

  static void print_difference(uint64_t seed, const ChildReport& first, const ChildReport& second) {
    console::print("The application is not deterministic: two runs of seed {} differ.\n", seed);
    const auto [one, other] = std::ranges::mismatch(first.calls, second.calls);
    if (one != first.calls.end() || other != second.calls.end())
      console::print("The first call that differs:\n  first: {}\n second: {}\n",
                     one == first.calls.end() ? " (none)" : *one,
                     other == second.calls.end() ? " (none)" : *other);
    else
      console::print("Their calls look alike, so a long value, a timer or a check differs.\n");
    for (const ChildReport* run : {&first, &second})
      if (!run->reason.empty())
        console::print("The {} run failed: {}\n", run == &first ? "first" : "second", run->reason);
    console::print(
        "The usual causes: state that outlives a run, such as a file or a database; an address\n"
        "in a text; a clock or random numbers in native code.\n");
  }

  int print_summary() {
    const Work &calls = work_["calls"], &processes = work_["processes"];
    std::string faults;
    uint64_t struck = 0;
    for (const auto& [name, count] : faults_) {
      faults += fmt::format("{}{} {}", faults.empty() ? "" : ", ", count, name);
      struck += count;
    }
    console::print(
        "{} seeds in {:.1f} s, {:.0f} s simulated. Calls: {} succeeded, {} failed, {} unknown.\n"
        "Processes: {} returned, {} ended by an error, {} crashed.\nFaults: {}.\n"
        "Covered: {} seeds, {} faults and {} interleaved steps among {} steps.\n",
        seeds_, pace_.elapsed().count(), simulated_s_, calls.successes,
        calls.attempts - calls.successes - calls.unknown, calls.unknown, processes.successes,
        processes.attempts - processes.successes - processes.unknown, processes.unknown,
        faults.empty() ? "none" : faults, seeds_, struck, work_["interleaved"].successes,
        calls.attempts);
    if (calls.successes > 0) return kExitPass;
    console::print(
        "No call of a spawned process has succeeded, so the test shows nothing. Spawn processes "
        "that use the cluster, SQLite or a server of the test, and run them.\n");
    return kExitUnknown;
  }

  void show_progress(const std::string& text) {
    if (!pace_.due() || pace_.elapsed() < std::chrono::seconds(1)) return;
    if (options_.run.drive == kOwnApplication) return console::show_progress(text);
    console::print("progress: {}\n", text);
    console::flush();
  }

  const CommandOptions& options_;
  const uint64_t first_, last_;
  int status_ = kExitPass;
  std::optional<std::pair<uint64_t, ChildReport>> failed_;  // the lowest seed
  uint64_t seeds_ = 0;
  double simulated_s_ = 0;
  std::map<std::string, Work> work_;  // by kind
  std::map<std::string, uint64_t> faults_;
  console::Pace pace_{std::chrono::seconds(1)};
};

}  // namespace

void set_own_application(std::function<std::unique_ptr<Application>()> make) {
  own_application() = std::move(make);
}

Result<RunReport> run_application(const RunOptions& options) {
  const bool is_own = options.drive == kOwnApplication && own_application();
  return Simulation::run(options,
                         *(is_own ? own_application()() : driven_application(options.drive)));
}

SearchResult search_application(const CommandOptions& options) {
  return Search(options).run();
}

}  // namespace kahuna::sim
