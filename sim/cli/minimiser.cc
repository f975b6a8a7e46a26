#include "sim/cli/minimiser.h"

#include <fmt/core.h>

#include <algorithm>
#include <chrono>
#include <csignal>
#include <functional>
#include <map>
#include <optional>
#include <set>

#include "kahuna/console/files.h"
#include "kahuna/console/output.h"
#include "kahuna/console/progress.h"
#include "sim/cli/command.h"
#include "sim/cli/command_campaign.h"
#include "sim/cli/command_child.h"
#include "sim/run/plan_file.h"

namespace kahuna::sim {

std::string class_of(const std::string& reason) {
  if (size_t check = reason.find("CHECK failed: "); check != std::string::npos) {
    size_t end = std::min(reason.find(" (", check), reason.find(" at ", check));
    return reason.substr(check, end - check);
  }
  size_t colon = std::min(reason.find(':'), reason.size());
  std::string kind = reason.substr(0, colon);
  if (kind == "raft") return reason.substr(0, reason.find(" in group"));
  if (kind == "fatal" && reason.ends_with(')'))
    return kind + ": " + reason.substr(reason.rfind('('));
  return kind;
}

namespace {

using WallClock = std::chrono::steady_clock;

struct Candidate {
  std::map<std::string, std::string> pins;
  std::optional<Selection> faults, operations;  // none: all that are drawn
};

// A choice of the run that has a plainest value.
struct Feature {
  std::string key, plain;
};
constexpr std::pair<std::string_view, std::string_view> kPlain[] = {
    {"groups", "1"},
    {"vacancies", "0"},
    {"crash-repartitioning", "0"},
    {"balances", "off"},
    {"gathers", "off"},
    {"split-bytes", "0"},
    {"split-rate", "0"},
    {"merge-bytes", "0"},
    {"restarts-elsewhere", "off"},
    {"nodes", "3"},
    {"loops", "1"},
    {"loops-vary", "off"},
    {"timeouts-vary", "off"},
    {"engine", "memory"},
    {"rot-journal", "off"},
    {"clients", "1"},
    {"processes", "1"},
    {"keys", "1"},
    {"buckets", "1"},
    {"mix.get", "0"},
    {"mix.delete", "0"},
    {"mix.exists", "0"},
    {"mix.scan", "0"},
    {"mix.if-absent", "0"},
    {"mix.if-exists", "0"},
    {"mix.if-value", "0"},
    {"mix.if-revision", "0"},
    {"mix.if-both", "0"},
    {"hot-percent", "0"},
    {"bursts", "off"},
    {"value-bytes-max", "40"},
    {"blank-percent", "0"},
    {"replace-clients", "off"},
    {"heal-all", "on"},
    {"faults-while-founding", "off"},
    {"short-checks", "off"},
    {"scrub-interval-ms", "0"},
    {"sessions-spare", "0"},
    {"raft-pace-percent", "100"},
    {"append-bytes-max", "262144"},
    {"inflight-bytes-max", "4194304"},
    {"segment-bytes", "1048576"},
    {"net.place", "rack"},
    {"net.jitter_percent", "5"},
    {"net.silent_crash", "0"},
    {"net.silent_refuse", "0"},
    {"disk.kind", "fast"},
    {"disk.tail_per_million", "0"},
    {"sched.fifo", "on"},
    {"fault.clients_too", "off"},
    {"fault.aimed", "off"},
    {"older-programs", "0"},
    {"founding-level", "0"},
};

class Minimiser {
 public:
  explicit Minimiser(const CommandOptions& options, std::function<void(size_t)> tick = {})
      : options_(options), tick_(std::move(tick)) {}

  std::optional<FewestFaults> only_faults() {
    if (!begin() || report_.struck.empty()) return std::nullopt;
    for (size_t before = SIZE_MAX; in_time() && struck_.size() < before;) {
      before = struck_.size();
      fewer_faults();
    }
    return FewestFaults{struck_, in_time()};
  }

  int run() {
    if (!begin()) return status_;
    if (!keep_best()) return kExitUsage;
    console::print("failing in this way: {}\nyou can stop at any time, and go on with: kahuna sim --plan {} --minimize\n",
                   class_, plan_path());
    progress("as drawn");
    pin_pacing();
    for (size_t before = SIZE_MAX; in_time() && weight() < before;) {
      before = weight();
      less_time();
      fewer_features();
      fewer_faults();
      fewer_operations();
    }
    return finish();
  }

 private:
  // --- running ---

  RunOptions options_of(const Candidate& candidate) const {
    RunOptions run = options_.run;
    run.pins.assign(candidate.pins.begin(), candidate.pins.end());
    std::erase_if(run.pins, [&](const auto& pin) {  // a plan may have set them
      return (candidate.faults && pin.first == "fault.only") ||
             (candidate.operations && pin.first == "operations.only");
    });
    if (candidate.faults) run.pins.emplace_back("fault.only", candidate.faults->text());
    if (candidate.operations)
      run.pins.emplace_back("operations.only", candidate.operations->text());
    return run;
  }

  Job job_of(const Candidate& candidate, const std::vector<std::string>& more = {}) const {
    Job job;
    job.arguments = {"sim", "--machine", "--minimize"};
    job.arguments.insert(job.arguments.end(), more.begin(), more.end());
    std::vector<std::string> words = arguments_of(options_of(candidate));
    job.arguments.insert(job.arguments.end(), words.begin(), words.end());
    return job;
  }

  std::optional<ChildReport> run_one(const Job& wanted) const {
    std::optional<ChildReport> report;
    RunnerPool pool(1, int(options_.wall_limit_s));
    auto result = pool.run(
        [&](size_t index, Job& job) {
          job = wanted;
          return index == 0;
        },
        [&](size_t, JobResult job) {
          report = parse_child(job);
          if (report->usage) console::print_error("{}", job.err);
          return true;
        },
        [&] { show_progress(); });
    if (!result) console::print_error("kahuna sim: {}\n", result.error().text);
    return report;
  }

  bool begin() {
    for (const auto& [name, value] : options_.run.pins) now_.pins[name] = value;
    auto started = WallClock::now();
    auto report = run_one(job_of(now_));
    status_ = kExitUsage;
    if (!report || report->usage) return false;
    if (report->verdict != Verdict::kFail) {
      console::print("{}{}\n", report->text, "there is nothing to shrink: the run does not fail");
      status_ = report->verdict == Verdict::kPass ? kExitPass : kExitUnknown;
      return false;
    }
    class_ = class_of(report->reason);
    take(now_, std::move(*report));
    auto took = std::chrono::duration_cast<std::chrono::seconds>(WallClock::now() - started);
    try_limit_s_ = std::min(int(options_.wall_limit_s), int(took.count()) * 4 + 10);
    spec_ = report_.spec;
    deadline_ = WallClock::now() + std::chrono::nanoseconds(options_.minimize_limit.nanos());
    return true;
  }

  bool in_time() const { return WallClock::now() < deadline_; }

  // The first candidate that fails as the first run did becomes the present one. Returns its
  // number, or none. Candidates run in parallel but count in their order, so the result depends
  // neither on the number of jobs nor on which process ends first.
  std::optional<size_t> advance(const std::vector<Candidate>& candidates) {
    std::vector<size_t> untried;  // by the pool's index
    for (size_t i = 0; i < candidates.size(); ++i)
      if (!tried_.contains(key_of(candidates[i]))) untried.push_back(i);
    std::vector<std::optional<ChildReport>> reports(untried.size());
    size_t rejected = 0;  // the candidates before this one have ended without the failure
    size_t first_failed = untried.size();
    RunnerPool pool(options_.jobs > 0 ? options_.jobs : processors(), try_limit_s_);
    auto result = pool.run(
        [&](size_t index, Job& job) {
          if (index >= first_failed || !in_time()) return false;
          job = job_of(candidates[untried[index]]);
          return true;
        },
        [&](size_t index, JobResult job) {
          const ChildReport& child = reports[index].emplace(parse_child(job));
          if (!child.usage && child.verdict == Verdict::kFail &&
              class_of(child.reason) == class_ && !has_grown(child))
            first_failed = std::min(first_failed, index);
          for (; rejected < first_failed && reports[rejected]; ++rejected, ++tries_)
            tried_.insert(key_of(candidates[untried[rejected]]));
          return rejected < first_failed;
        },
        [&] { show_progress(); });
    if (!result || first_failed == untried.size()) return std::nullopt;
    size_t won = untried[first_failed];
    ++tries_;
    tried_.insert(key_of(candidates[won]));
    take(candidates[won], std::move(*reports[first_failed]));
    if (!tick_) keep_best();
    return won;
  }

  std::string plan_path() const {
    return options_.write_plan_file.empty() ? fmt::format("seed-{}.plan", options_.run.seed)
                                            : options_.write_plan_file;
  }

  // A signal in the middle of the write would leave half a plan.
  bool keep_best() const {
    sigset_t all, before;
    sigfillset(&all);
    sigprocmask(SIG_BLOCK, &all, &before);
    const Result<> written = console::write_file(plan_path(), write_plan(options_of(verified_), report_.reason));
    sigprocmask(SIG_SETMASK, &before, nullptr);
    if (!written) console::print_error("kahuna sim: {}\n", written.error().text);
    return written.has_value();
  }

  // A plainer cluster may do far more in its time, which is no gain. A search for the needed
  // faults does not care about the size of the run.
  bool has_grown(const ChildReport& child) const {
    if (tick_ || child.last_line.empty()) return false;
    size_t done = size_of(child.struck) + size_of(child.issued);
    return done > 2 * (struck_.size() + issued_.size()) + 50;
  }
  static size_t size_of(const std::string& text) {
    return Selection::parse(text).value_or(Selection()).size();
  }

  static std::string key_of(const Candidate& candidate) {
    std::string key;
    for (const auto& [name, value] : candidate.pins) key += name + "=" + value + ",";
    key += candidate.faults ? candidate.faults->text() : "*";
    return key + "," + (candidate.operations ? candidate.operations->text() : "*");
  }

  void take(Candidate candidate, ChildReport report) {
    verified_ = now_ = std::move(candidate);
    // A run that died told nothing of itself: it is asked just before.
    if (report.last_line.empty()) {
      size_t event = report.text.rfind(" event=");
      uint64_t number = event == std::string::npos
                            ? 0
                            : std::strtoull(report.text.c_str() + event + 7, nullptr, 10);
      if (number > 1) {
        until_ = number - 1;
        if (auto before = run_one(job_of(now_, {"--until", std::to_string(until_)})))
          before->reason = report.reason, before->text = report.text, report = std::move(*before);
      }
    }
    report_ = std::move(report);
    struck_ = Selection::parse(report_.struck).value_or(Selection());
    issued_ = Selection::parse(report_.issued).value_or(Selection());
    if (now_.faults) now_.faults = struck_;
    if (now_.operations) now_.operations = issued_;
  }

  // --- reductions ---

  // These follow the successes or the drawn time (run/pacing.h), so other reductions would change them.
  void pin_pacing() {
    for (const char* name : {"events-max", "successes"})
      if (!value_of(name).empty()) now_.pins[name] = value_of(name);
    for (const char* name : {"storms", "overtime"}) {
      for (const std::string& value : {std::string("off"), value_of(name)}) {
        Candidate candidate = now_;
        candidate.pins[name] = value;
        if (value.empty() || advance({candidate})) break;
      }
    }
  }

  void less_time() {
    int64_t first = phase_ns();
    // A violation that stopped the run: nothing after it matters.
    if (report_.ended_ns > report_.faults_from_ns && report_.faults_from_ns > 0 &&
        report_.ended_ns - report_.faults_from_ns < first)
      advance({with_time(report_.ended_ns - report_.faults_from_ns + 1'000'000)});
    while (in_time()) {
      int64_t length = phase_ns();
      if (length < 10'000'000) break;
      if (!advance({with_time(length / 16), with_time(length / 4), with_time(length / 2),
                    with_time(length / 4 * 3)}))
        break;
    }
    while (in_time() && now_.pins.contains("overtime") && now_.pins["overtime"].contains('+')) {
      Candidate shorter = now_;
      std::string& steps = shorter.pins["overtime"];
      steps.resize(std::min(steps.find('+', steps.size() / 2), steps.rfind('+')));
      if (!advance({shorter})) break;
    }
    progress("less time");
  }
  int64_t phase_ns() const {
    auto time = parse_duration(value_of("time"));
    return time ? time->nanos() : 0;
  }
  Candidate with_time(int64_t ns) const {
    Candidate candidate = now_;
    candidate.pins["time"] =
        to_string(Duration::nanos(std::max<int64_t>(ns / 1'000'000, 1) * 1'000'000));
    return candidate;
  }

  // Of the present run: "" when it was not asked for.
  std::string value_of(std::string_view key) const {
    for (const std::string& part : split_list(report_.spec.empty() ? spec_ : report_.spec, ' '))
      if (part.starts_with(key) && part.size() > key.size() && part[key.size()] == '=')
        return part.substr(key.size() + 1);
    return {};
  }

  void fewer_features() {
    if (!in_time()) return;
    std::vector<Feature> features;
    for (size_t kind = 0; kind < kFaultKinds; ++kind) {
      std::string key = "fault." + std::string(name_of(static_cast<FaultKind>(kind)));
      if (value_of(key) == "on") features.push_back({key, "off"});
    }
    for (const auto& [key, plain] : kPlain) {
      std::string value = value_of(key);
      if (!value.empty() && value != plain)
        features.push_back({std::string(key), std::string(plain)});
    }
    // Those that are not kept get their plainest value.
    std::vector<Feature> all = features;
    reduce<Feature>(features, [&](const std::vector<Feature>& kept) {
      Candidate candidate = now_;
      for (const Feature& feature : all)
        if (std::none_of(kept.begin(), kept.end(),
                         [&](const Feature& other) { return other.key == feature.key; }))
          candidate.pins[feature.key] = feature.plain;
      return candidate;
    });
    progress("fewer features");
  }

  void fewer_faults() {
    if (!in_time()) return;
    reduce<Selection::Item>(struck_.items(), [&](const std::vector<Selection::Item>& kept) {
      Candidate candidate = now_;
      candidate.faults = selection_of(kept);
      return candidate;
    });
    progress("fewer faults");
  }

  // The faults begin when they did, though fewer operations are done by then; or, if that alone
  // undoes the failure, when the cluster has done as much.
  void fewer_operations() {
    if (!now_.operations) {
      Candidate all = now_;
      all.operations = issued_;
      Candidate pinned = all;
      if (report_.faults_from_ns > 0)
        pinned.pins["peace"] = to_string(Duration::nanos(report_.faults_from_ns));
      if (!advance({pinned}) && !advance({all})) return;
    }
    reduce<Selection::Item>(issued_.items(), [&](const std::vector<Selection::Item>& kept) {
      Candidate candidate = now_;
      candidate.operations = selection_of(kept);
      return candidate;
    });
    progress("fewer operations");
  }

  static Selection selection_of(const std::vector<Selection::Item>& items) {
    Selection selection;
    for (const auto& [name, number] : items) selection.add(name, number);
    return selection;
  }

  // Delta debugging: leaves out ever smaller chunks. After a success it goes on behind the chunk
  // that went, since those before it were needed a moment ago.
  template <class Item>
  void reduce(std::vector<Item> items,
              const std::function<Candidate(const std::vector<Item>& kept)>& make) {
    if (items.empty() || advance({make({})})) return;
    size_t chunks = 2;
    while (in_time() && items.size() > 1) {
      std::vector<std::vector<Item>> kept;
      auto edge = [&](size_t chunk) {
        return items.begin() + ptrdiff_t(items.size() * chunk / chunks);
      };
      if (chunks <= 4)
        for (size_t i = 0; i < chunks; ++i) kept.emplace_back(edge(i), edge(i + 1));
      size_t complements = kept.size();
      if (chunks > 2)
        for (size_t i = 0; i < chunks; ++i) {
          kept.emplace_back(edge(i + 1), items.end());
          kept.back().insert(kept.back().end(), items.begin(), edge(i));
        }
      std::vector<Candidate> candidates;
      for (const auto& each : kept) candidates.push_back(make(each));
      if (auto won = advance(candidates)) {
        chunks = *won < complements ? 2 : std::max<size_t>(chunks - 1, 2);
        items = kept[*won];
        chunks = std::min(chunks, items.size());
      } else if (chunks >= items.size()) {
        break;
      } else {
        chunks = std::min(chunks * 2, items.size());
      }
    }
  }

  // --- telling ---

  size_t weight() const {
    size_t kinds = 0;
    for (size_t kind = 0; kind < kFaultKinds; ++kind)
      kinds += value_of("fault." + std::string(name_of(static_cast<FaultKind>(kind)))) == "on";
    return struck_.size() + issued_.size() + kinds;
  }

  // Kinds that are at work all the time.
  size_t rates() const {
    size_t on = value_of("rot-journal") == "on";
    for (size_t kind = kTimelineKinds; kind < kFaultKinds; ++kind)
      on += value_of("fault." + std::string(name_of(static_cast<FaultKind>(kind)))) == "on";
    return on;
  }

  // Between two lines of progress().
  void show_progress() const {
    if (tick_) return tick_(struck_.size());
    if (!console::shows_progress() && !class_.empty() &&
        WallClock::now() - last_line_ > std::chrono::seconds(10))
      progress("searching");
    if (!pace_.due()) return;
    console::show_progress(
        fmt::format("{} runs, {} faults and {} operations are left; {:.0f} of at most {:.0f} s",
                    tries_, struck_.size(), issued_.size(), pace_.elapsed().count(),
                    double(options_.minimize_limit.nanos()) / 1e9));
  }

  void progress(const char* step) const {
    if (tick_) return;
    last_line_ = WallClock::now();
    double wall = std::chrono::duration<double>(WallClock::now() - started_).count();
    console::print("{:<18} faults={}+{} ops={} nodes={} groups={} time={} ({} runs, {:.0f} s)\n",
                   step, struck_.size(), rates(), issued_.size(), value_of("nodes"),
                   value_of("groups"), value_of("time"), tries_, wall);
    console::flush();
  }

  int finish() {
    const std::string path = plan_path();
    if (!in_time())
      console::print("--minimize-limit is over; to go on: kahuna sim --plan {} --minimize\n", path);
    std::vector<std::string> more = {"--write-plan", path};
    bool died = report_.last_line.empty();
    if (died && until_ > 0) more.insert(more.end(), {"--until", std::to_string(until_)});
    // What was kept and did nothing is not worth mentioning.
    if (!now_.faults) now_.faults = struck_;
    auto last = run_one(job_of(now_, more));
    // A fault that did not strike may still have shifted the run.
    if (last && !died && last->verdict != Verdict::kFail)
      last = run_one(job_of(now_ = verified_, more));
    if (!last) return kExitUsage;
    console::print("{}", died ? report_.text : last->text);
    console::print("minimised: faults={}+{} ops={} runs={}\n", struck_.size(), rates(),
                   issued_.size(), tries_);
    std::string line = "kahuna sim";
    for (const std::string& word : arguments_of(options_of(now_))) line += " " + word;
    constexpr size_t kLineMax = 4000;  // characters that a shell's history is happy with
    console::print("plan: {}\nreplay: kahuna sim --plan {}\n", path, path);
    if (line.size() <= kLineMax) console::print("as one line: {}\n", line);
    return kExitFail;
  }

  const CommandOptions& options_;
  const std::function<void(size_t)> tick_;  // if set, it replaces the lines of progress
  int status_ = kExitUsage;
  std::string class_;
  Candidate now_;       // the smallest that fails so far
  Candidate verified_;  // the last one that has failed exactly as it stands
  ChildReport report_;  // ... and what it said
  Selection struck_, issued_;
  std::string spec_;  // of the first run
  uint64_t until_ = 0;
  int try_limit_s_ = 600;
  std::set<std::string> tried_;
  size_t tries_ = 0;
  WallClock::time_point started_ = WallClock::now(), deadline_;
  mutable WallClock::time_point last_line_ = started_;  // of progress()
  mutable console::Pace pace_;
};

}  // namespace

std::optional<FewestFaults> fewest_faults(const CommandOptions& options,
                                          std::function<void(size_t faults)> tick) {
  return Minimiser(options, std::move(tick)).only_faults();
}

int run_minimiser(const CommandOptions& options) {
  return Minimiser(options).run();
}

}  // namespace kahuna::sim
