#include "sim/testing/fiber_application.h"

#include <fmt/core.h>

#include <algorithm>
#include <deque>

namespace kahuna::sim::app {
namespace {

constexpr Duration kFaultsMax = Duration::seconds(120), kHealedMax = Duration::seconds(600);

class FiberProcess;

struct Program {
  Machine* machine = nullptr;
  Body body;
  SpawnOptions options;
  bool has_started = false, has_ended = false;
  std::unique_ptr<FiberProcess> process;  // null unless it runs
};

// Shared by all processes of a run.
struct Programs {
  Simulation* simulation = nullptr;
  std::deque<Program> all;  // by machine
  bool is_running = false, is_healed = false;
  uint64_t replies = 0;                   // to spawned processes
  std::vector<Callback<void()>> waiters;  // for any change of these members

  void notify() {
    for (Callback<void()>& wake : std::exchange(waiters, {})) wake();
  }
  bool have_ended() const {
    return std::all_of(all.begin() + 1, all.end(), [](const Program& program) {
      return program.has_ended || program.options.is_daemon;
    });
  }
};

class FiberProcess final : public Process {
 public:
  FiberProcess(Programs& programs, Program& program)
      : programs_(programs),
        simulation_(*programs.simulation),
        machine_(*program.machine),
        client_(client::Client::create(host(), {.endpoints = simulation_.nodes()})),
        fibers_(*host().clock, *host().scheduler) {
    fibers_.spawn(machine_.name(), [this, &program](Suspend s) {
      suspend_ = s;
      finish(program, program.body(*this));
    });
  }

  Suspend suspend() override { return *suspend_; }
  Host& host() override { return machine_.host(); }
  client::Client& client() override { return *client_; }

  void sleep(Duration length) override {
    machine_.will_wait();
    suspend_->sleep_until(host().clock->now() + std::max(length, Duration::micros(1)));
  }
  void point(std::string name) override {
    machine_.will_wait(std::move(name));
    sleep({});
  }
  void note(std::string_view text) override {
    simulation_.world().trace().fold_extra(hash64(as_bytes(text)));
    simulation_.timeline().note(machine_, text);
  }
  Duration now() override { return simulation_.world().now() - TrueTime(); }
  void check(bool holds, std::string_view text, std::source_location where) override {
    if (holds) return;
    const std::string_view path = where.file_name();
    abort(fmt::format("check at {} line {}: {}", path.substr(path.rfind('/') + 1), where.line(),
                      text));
  }
  void inject(std::string_view kind, std::string_view target, Duration length) override {
    note(fmt::format("{} {}", kind, target));
    if (auto done = simulation_.inject(kind, target, length); !done)
      abort("inject: " + done.error().text);
    sleep({});
  }

  void spawn(std::string name, Body body, SpawnOptions options) override {
    add(std::move(name), std::move(body), options, {.may_crash = options.crashes});
  }
  void invariant(std::function<Result<>(Process&, client::Transaction&)> body) override {
    const auto watch = [body](Process& process) -> Result<> {
      auto& self = static_cast<FiberProcess&>(process);
      while (true) {
        const uint64_t replies = self.programs_.replies;
        (void)self.read_snapshot(body);
        self.wait([&] { return self.programs_.replies != replies; }, Duration::seconds(5));
      }
    };
    invariants_.push_back(std::move(body));
    add(fmt::format("invariant-{}", programs_.all.size()), watch, {.is_daemon = true},
        {.is_spared = true});
  }
  void run(std::optional<Duration> length) override {
    if (machine_.number() != 0) abort("run: only the test's own function may call it");
    programs_.is_running = true;
    simulation_.begin_faults();
    start_programs();
    wait([&] { return !length && programs_.have_ended(); }, length.value_or(kFaultsMax));
    programs_.is_healed = false;
    simulation_.heal();
    wait([&] { return programs_.is_healed; }, Simulation::kLengthMax);
    if (!length && !wait([&] { return programs_.have_ended(); }, kHealedMax))
      abort("timeout: a process has not ended 600 s after all faults; should it be a daemon?");
    programs_.is_running = false;
    for (const auto& body : invariants_)
      if (auto read = read_snapshot(body); !read) abort("invariant: " + read.error().text);
  }

 private:
  uint64_t begin_call(std::string_view text) override {
    simulation_.world().trace().fold_extra(hash64(as_bytes(text)));
    return simulation_.timeline().begin(machine_, text);
  }
  void end_call(uint64_t number, std::string_view result) override {
    ++programs_.replies;
    programs_.notify();
    simulation_.timeline().end(number, CallOutcome::kOk, result);
  }
  std::unexpected<Error> fail_call(uint64_t number, const Error& error) override {
    const bool is_unknown = error.code == ErrorCode::kUnknown;
    simulation_.timeline().end(number, is_unknown ? CallOutcome::kUnknown : CallOutcome::kFailed,
                               error.text);
    return fail(error);
  }

  [[noreturn]] void abort(const std::string& text) {
    simulation_.fail(text);
    while (true) suspend_->park();
  }

  void finish(Program& program, const Result<>& result) {
    const bool is_test = machine_.number() == 0;
    if (!result) {
      const Error& error = result.error();
      if (is_test || error.code == ErrorCode::kInvalid || error.code == ErrorCode::kTooLarge)
        abort(fmt::format("error {}: {}", name_of(error.code), error.text));
      note("ends with an error: " + error.text);
    }
    if (is_test) return simulation_.finish();
    simulation_.exit(machine_, !result);
    if (!result && program.options.restarts) return simulation_.start(machine_);
    program.has_ended = true;
    programs_.notify();
  }

  void add(std::string name, Body body, SpawnOptions options, MachineOptions machine_options) {
    const auto machine = simulation_.add_machine(std::move(name), machine_options);
    if (!machine) abort("spawn: " + machine.error().text);
    programs_.all.push_back({*machine, std::move(body), options});
    if (programs_.is_running) start_programs();
  }
  void start_programs() {
    for (Program& program : programs_.all)
      if (!std::exchange(program.has_started, true)) simulation_.start(*program.machine);
  }

  Result<client::Committed> read_snapshot(
      const std::function<Result<>(Process&, client::Transaction&)>& body) {
    return client::run(
        *suspend_, host(), *client_, {},
        [&](Suspend, client::Transaction& snapshot) { return body(*this, snapshot); });
  }

  bool wait(const std::function<bool()>& holds, Duration timeout) {
    Clock& clock = *host().clock;
    const Time deadline = clock.now() + timeout;
    const TimerId timer = clock.call_at(deadline, suspend_->waker());
    while (!holds() && clock.now() < deadline) {
      programs_.waiters.push_back(suspend_->waker());
      suspend_->park();
    }
    clock.cancel(timer);
    return holds();
  }

  Programs& programs_;
  Simulation& simulation_;
  Machine& machine_;
  std::unique_ptr<client::Client> client_;
  std::optional<Suspend> suspend_;
  std::vector<std::function<Result<>(Process&, client::Transaction&)>> invariants_;
  Fibers fibers_;  // last, since its fiber uses the other members
};

class FiberApplication final : public Application {
 public:
  explicit FiberApplication(Body test) : test_(std::move(test)) {}

  Result<> begin(Simulation& simulation) override {
    programs_.simulation = &simulation;
    programs_.all.push_back(
        {.machine = &simulation.machine(0), .body = test_, .has_started = true});
    return {};
  }
  void on_start(Machine& machine) override {
    Program& program = programs_.all[machine.number()];
    program.process = std::make_unique<FiberProcess>(programs_, program);
  }
  void destroy(Machine& machine) override { programs_.all[machine.number()].process.reset(); }
  void on_crash(Machine& machine) override {
    Program& program = programs_.all[machine.number()];
    if (program.has_ended) return;
    if (program.options.restarts) return programs_.simulation->start(machine);
    program.has_ended = true;
    programs_.notify();
  }
  void on_healed() override {
    programs_.is_healed = true;
    programs_.notify();
  }
  Result<> end() override { return {}; }

 private:
  const Body test_;
  Programs programs_;
};

}  // namespace

std::unique_ptr<Application> fiber_application(Body test) {
  return std::make_unique<FiberApplication>(std::move(test));
}

}  // namespace kahuna::sim::app
