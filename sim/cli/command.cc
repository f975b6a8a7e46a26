#include "sim/cli/command.h"

#include <fmt/core.h>
#include <malloc.h>
#include <signal.h>

#include <chrono>
#include <climits>
#include <fstream>

#include "kahuna/console/files.h"
#include "kahuna/console/output.h"
#include "sim/cli/command_application.h"
#include "sim/cli/command_campaign.h"
#include "sim/cli/command_check.h"
#include "sim/cli/command_options.h"
#include "sim/cli/coverage.h"
#include "sim/cli/minimiser.h"
#include "sim/run/plan_file.h"
#include "sim/run/report.h"
#include "sim/run/runner.h"
#include "sim/scenarios/scenario.h"

namespace kahuna::sim {
namespace {

int usage_error(const std::string& text) {
  console::print_error("kahuna sim: {}\n", text);
  return kExitUsage;
}

bool debugger_attached() {
  std::ifstream status("/proc/self/status");
  for (std::string line; std::getline(status, line);)
    if (line.starts_with("TracerPid:"))
      return line.substr(10).find_first_not_of(" \t0") != line.npos;
  return false;
}

Result<> write_files(const CommandOptions& options, const RunReport& report) {
  if (!options.history_file.empty())
    RETURN_IF_ERROR(console::write_file(options.history_file, report.history.to_json_lines()));
  if (!options.report_file.empty())
    RETURN_IF_ERROR(console::write_file(
        options.report_file,
        report_page(options.run, report, replay_command(options, options.run.seed))));
  if (!options.write_plan_file.empty())
    RETURN_IF_ERROR(console::write_file(options.write_plan_file, write_plan(options.run, report)));
  if (options.trace_file.empty()) return {};
  std::string text;
  for (const EventRecord& record : report.records) (text += to_string(record)) += '\n';
  return console::write_file(options.trace_file, text);
}

// Writes the report again, with marks. The first one stays if the user interrupts the search.
Result<> mark_needed_faults(const CommandOptions& options, const RunReport& report) {
  if (options.report_file.empty() || options.machine || !options.run.drive.empty() ||
      report.verdict != Verdict::kFail || report.fault_log.empty())
    return {};
  console::print("{} is written; searching for the faults that the failure needs\n",
                 options.report_file);
  console::flush();
  const std::optional<FewestFaults> needed = fewest_faults(options, [](size_t) {});
  if (!needed) return {};
  if (!needed->is_finished) {
    console::print("the search has met --minimize-limit, so no fault is marked; these suffice: {}\n",
                   needed->faults.text());
    return {};
  }
  console::print("needed faults: {}\n", needed->faults.text());
  return console::write_file(
      options.report_file,
      report_page(options.run, report, replay_command(options, options.run.seed), needed->faults));
}

// What another process of this program reads (command_campaign.cc).
void print_machine_lines(const CommandOptions& options, const RunReport& report) {
  for (const FaultCount& fault : report.faults)
    console::print("! fault {} {} {}\n", fault.kind, int(fault.declared), fault.fired);
  for (const auto& [name, hits] : report.probes) console::print("! probe {} {}\n", name, hits);
  for (const Work& work : report.work)
    console::print("! work {} {} {} {} {}\n", work.workload, work.attempts, work.successes,
                   work.unknown, work.healthy);
  if (options.minimize) {
    console::print("! struck {}\n", report.fault_log_whole ? report.struck().text() : "");
    console::print("! issued {}\n", report.issued().text());
    console::print("! faults-from {}\n", report.faults_from.nanos());
    console::print("! ended {}\n", report.simulated.nanos());
    console::print("! spec {}\n", report.spec);
  }
  if (!options.twin_child) return;
  for (const TraceCheckpoint& checkpoint : report.checkpoints)
    console::print("! checkpoint {} {}\n", checkpoint.number, to_string(checkpoint.hash));
  for (const EventRecord& record : report.records)
    console::print("! event {}\n", to_string(record));
  for (const Recording::Call& call : report.recording.calls)
    console::print("! call {}\n", line_of(call, report));
}

int status_of(const RunReport& report) {
  switch (report.verdict) {
    case Verdict::kPass: return kExitPass;
    case Verdict::kFail: return kExitFail;
    default: return kExitUnknown;
  }
}

// Memory that a run gives back is soon asked for again: it is kept, since getting pages from the
// kernel, one fault each, took a quarter of the time of an average run.
void keep_freed_memory() {
  mallopt(M_MMAP_THRESHOLD, 1 << 30);
  mallopt(M_TRIM_THRESHOLD, INT_MAX);
  mallopt(M_TOP_PAD, 4 << 20);
}

int run_one(const CommandOptions& options) {
  keep_freed_memory();
  auto started = std::chrono::steady_clock::now();
  auto result = options.run.drive.empty() ? run_seed(options.run) : run_application(options.run);
  if (!result) return usage_error(result.error().text);
  RunReport& report = *result;
  report.wall_s = std::chrono::duration<double>(std::chrono::steady_clock::now() - started).count();
  if (auto written = write_files(options, report); !written)
    return usage_error(written.error().text);
  if (options.show_spec) console::print("{}\n", report.spec);
  if (options.machine) print_machine_lines(options, report);
  if (report.stopped) {
    console::print("stopped after event {} at {:.9f}s\n{}", report.events,
                   double(report.simulated.nanos()) / 1e9, report.details);
    return kExitPass;
  }
  if (!report.reason.empty()) console::print("{}\n", report.reason);
  if (!report.details.empty()) console::print("{}\n", report.details);
  if (auto marked = mark_needed_faults(options, report); !marked)
    return usage_error(marked.error().text);
  if (report.verdict != Verdict::kPass && !options.machine)
    console::print("replay: {}\n", replay_command(options, options.run.seed));
  if (!options.report_file.empty() && !options.run.drive.empty())
    console::print("report: {}\n", options.report_file);
  if (!options.replay_line.empty() && report.verdict == Verdict::kPass)
    console::print("This one run passes. A token fits only the code that made it, so run all seeds too.\n");
  if (const Selection none = not_met(options.run, report); !none.empty() && !options.machine)
    console::print("note: these faults or operations did not occur: {}\n", none.text());
  for (const FaultCount& fault : report.faults)
    if (fault.kind == "aimed" && fault.declared && fault.fired == 0 && !options.machine)
      console::print("note: no aimed fault has struck, since the run has hardly passed their steps\n");
  if (options.coverage && !options.machine) {
    Coverage coverage;
    ChildReport seed;
    seed.faults = report.faults;
    seed.probes = report.probes;
    coverage.add(seed);
    console::print("{}", coverage.text());
  }
  if (!options.plan_hash.empty() && options.plan_hash != to_string(report.hash))
    console::print("note: the plan records another hash, {}: the build or the options differ\n",
                   options.plan_hash);
  if (!options.machine) console::print("{}", report.healthy_line());
  if (!options.machine && options.run.drive.empty()) console::print("successes: {}\n", to_string(report.work));
  console::print("{}{}\n", report.measured, report.last_line(options.run.seed));
  return status_of(report);
}

int check_file(const std::string& path) {
  const auto history = read_history(path);
  if (!history) return usage_error(history.error().text);
  const HistoryCheck judgement = check_history(*history, Isolation::kStrictSerializable);
  const Judgement &operations = judgement.of_operations, &transactions = judgement.of_transactions;
  console::print("{}{} ops={} checked={} undecided={}\n", judgement.text(),
                 verdict_of(judgement.finding()), history->counts().invoked,
                 operations.checked + transactions.checked,
                 operations.undecided + transactions.undecided);
  return status_of(judgement.finding());
}

}  // namespace

int run_command(int argc, char** argv) {
  auto options = parse_options(argc, argv);
  if (!options) return usage_error(options.error().text);
  if (options->help) {
    console::print("{}", help_text());
    return kExitPass;
  }
  if (options->scenarios) {
    for (const Scenario& scenario : scenarios())
      console::print("{:<23} {}\n", scenario.name, scenario.text);
    return kExitPass;
  }
  if (!options->check_file.empty()) return check_file(options->check_file);
  if (auto known = check_probe_words(options->run); !known) return usage_error(known.error().text);
  if (options->seeds && !options->run.drive.empty()) return search_application(*options).status;
  if (options->twin) return run_twins(*options);
  if (options->seeds) return run_campaign(*options);
  if (options->minimize && !options->machine) return run_minimiser(*options);
  int status = run_one(*options);
  console::flush();
  if (options->run.until > 0 && debugger_attached()) raise(SIGTRAP);
  return status;
}

}  // namespace kahuna::sim
