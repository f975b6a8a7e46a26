// One run of an application: a cluster with production settings, the application's machines, and
// phases with and without faults. The application decides when the phases change and the run ends.
//
//   APP1 methods that change a machine or the phase take effect in a later task of the same instant,
//      so they may be called inside a turn;
//   APP2 the cluster's own checkers stop the run as in any other.
#pragma once

#include <deque>
#include <memory>
#include <optional>
#include <string>

#include "sim/application/step_faults.h"
#include "sim/application/timeline.h"
#include "sim/cluster/cluster.h"

namespace kahuna::sim {

class Simulation;

class Application {
 public:
  virtual ~Application() = default;
  // The cluster serves. Machine 0 is the test's, and is started next.
  virtual Result<> begin(Simulation& simulation) = 0;
  // In the first turn of a process.
  virtual void on_start(Machine& machine) = 0;
  // The process is dead. Destroys all that uses its host.
  virtual void destroy(Machine& machine) = 0;
  // After destroy(), if a fault has ended the process.
  virtual void on_crash(Machine& machine) = 0;
  // In a turn of machine 0, when the cluster serves after heal().
  virtual void on_healed() = 0;
  // After the last destroy(). An error says that the run shows nothing.
  virtual Result<> end() = 0;
};

class Simulation {
 public:
  static constexpr Duration kLengthMax = Duration::seconds(3600);

  // Errors are the user's, as those of run_seed().
  static Result<RunReport> run(const RunOptions& options, Application& application);

  World& world() { return *world_; }
  Timeline& timeline() { return timeline_.value(); }
  std::vector<Address> nodes() const { return cluster_->nodes.addresses(); }
  size_t machines() const { return machines_.size(); }
  Machine& machine(size_t number) { return machines_[number]; }

  // kInvalid: the name is taken, or there are kMachinesMax.
  Result<Machine*> add_machine(std::string name, MachineOptions options);
  // Starts a process after a drawn delay, unless one runs there.
  void start(Machine& machine);
  void exit(Machine& machine, bool has_failed);
  void begin_faults();
  void heal();
  // `kind`: "pause", "cut" or "crash". A crashed node restarts after `length`.
  Result<> inject(std::string_view kind, std::string_view target, Duration length);
  // The text before the first colon is the failure's class for the minimiser.
  void fail(std::string_view text);
  void finish() { world_->stop(); }

 private:
  Simulation(const RunOptions& options, Application& application);
  ~Simulation();
  Result<> build();
  Result<> play();
  bool await_service();
  void stop(Machine& machine, CrashKind kind);
  void crash(Machine& machine);
  void end_faults();
  void close_half_open_streams();
  RunReport collect();

  const RunOptions& options_;
  Application& application_;
  Spec spec_;
  WorkloadState state_;
  std::unique_ptr<World> world_;
  std::unique_ptr<Cluster> cluster_;
  std::unique_ptr<Recorder> recorder_;
  std::unique_ptr<FaultPlan> plan_;
  std::optional<Outages> outages_;
  std::optional<StepFaults> step_faults_;
  std::optional<Timeline> timeline_;
  std::deque<Machine> machines_;
  std::optional<std::string> failure_;
  Duration start_spread_;
  uint64_t starts_ = 0, hours_ = 1;
  Work processes_{"processes"};  // those that have ended; a success has returned
  TrueTime faults_from_, healed_from_;
  bool has_faults_ = false, is_healing_ = false;
};

}  // namespace kahuna::sim
