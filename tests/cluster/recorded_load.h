// Load on a real cluster whose history is recorded, in real-time order, for the simulator's judges.
//
// One loop, one client library instance, `workers` logical processes in a closed loop. Worker i
// writes key i % keys only, so that the recovery of every key can be timed; reads go everywhere.
//
// The workers run at full speed only around the test's actions: at the start of run_for() and
// await(), and at the end of run_for(). In between, they begin together once per `interval`.
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "kahuna/client/client.h"
#include "net/loop.h"
#include "sim/history/history.h"

namespace kahuna::testing {

class RecordedLoad {
 public:
  struct Options {
    std::vector<Address> endpoints;
    size_t workers = 32, keys = 16;
    Duration timeout = Duration::seconds(10);
    Duration interval = Duration::millis(50);
  };
  explicit RecordedLoad(Options options);
  ~RecordedLoad();

  // Real time passes; operations run. All workers have an operation in flight when it returns.
  void run_for(Duration duration);
  // Operations run until the condition holds; false when it does not within a minute.
  bool await(const std::function<bool()>& condition);
  // Operations run until each key has had a successful write that began after `instant`. Returns
  // recovery_since(instant): nothing when the cluster hangs.
  std::optional<Duration> await_recovery(Time instant);
  // Operations run at full speed until `count` more have succeeded; false when the cluster hangs.
  bool await_successes(uint64_t count);
  // Starts nothing new and waits until everything in flight has ended.
  void drain();
  // Reads every key once, after drain(); false when one read failed.
  bool read_all();

  Time now() const;
  // The longest any key had to wait for its first successful write that began after `instant`;
  // nothing when some key has had none.
  std::optional<Duration> recovery_since(Time instant) const;
  uint64_t successes() const { return successes_; }
  uint64_t unknown() const { return unknown_; }
  uint64_t failures() const { return failures_; }
  const sim::History& history() const { return history_; }

 private:
  struct Worker {
    uint32_t process = 0;
    sim::NameId key = 0;
  };
  struct Success {
    Time began, ended;
  };
  // Wakes the idle workers. The next `operations` begin without a pause.
  void burst(uint64_t operations);
  void run_paced(Duration duration);
  void next(size_t worker);
  void write(size_t worker, sim::Operation operation);
  void remove(size_t worker, sim::Operation operation);
  void read(size_t worker, sim::Operation operation);
  sim::OperationNumber begin(const sim::Operation& operation);
  void ended(size_t worker, sim::OperationNumber number, const Error* error);

  Options options_;
  std::unique_ptr<net::Loop> loop_;
  RandomStream random_;
  sim::History history_;
  std::unique_ptr<client::Client> client_;
  std::vector<Worker> workers_;
  std::vector<std::vector<Success>> writes_;  // per key
  sim::ValueId last_value_ = 0;
  size_t in_flight_ = 0;
  std::vector<size_t> idle_;  // workers without an operation
  uint64_t credit_ = 0;       // operations that may begin at once
  uint64_t successes_ = 0, unknown_ = 0, failures_ = 0;
};

}  // namespace kahuna::testing
