// The calls and notes of an application, in the order of their beginnings.
#pragma once

#include <array>
#include <map>
#include <string>
#include <vector>

#include "sim/application/machine.h"
#include "sim/run/runner.h"

namespace kahuna::sim {

using CallOutcome = Recording::Call::Outcome;

class Timeline {
 public:
  // Later calls are counted, and only their first and last kKeptMax / 2 are kept.
  static constexpr size_t kKeptMax = 20'000, kTextBytesMax = 400;

  explicit Timeline(World& world) : world_(world) {}

  // Returns the call's number, for end().
  uint64_t begin(const Machine& machine, std::string_view text);
  void end(uint64_t number, CallOutcome outcome, std::string_view result);
  void note(const Machine& machine, std::string_view text);
  // The open calls of the machine stay without an outcome.
  void abandon(const Machine& machine);
  // Counts the machine's notes and successful calls, except those that repeat a recent one.
  uint64_t new_results(const Machine& machine) const;
  // Calls of spared machines do not count as work.
  void write_to(RunReport& report) const;

 private:
  struct Open {
    size_t machine;
    bool is_work;
  };
  struct Results {
    uint64_t count = 0;
    std::array<uint64_t, 3> recent{};  // hashes
  };
  void count_result(size_t machine, std::string_view text);
  uint64_t add(const Machine& machine, CallOutcome outcome, std::string_view text);

  World& world_;
  std::map<uint64_t, Recording::Call> calls_;
  std::map<uint64_t, Open> open_;
  std::map<size_t, Results> results_;  // by machine
  uint64_t added_ = 0;
  Work work_{"calls"};
};

// "  0.412031  ada  get('x') -> 'y' [1.2 ms]"; times count from `report.faults_from`.
std::string line_of(const Recording::Call& call, const RunReport& report);
// The faults in plain words, and then the last calls, notes and faults in the order of time.
std::string explain(const RunReport& report);

}  // namespace kahuna::sim
