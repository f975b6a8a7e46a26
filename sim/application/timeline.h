// The calls and notes of an application, in the order of their beginnings.
#pragma once

#include <array>
#include <map>
#include <string>
#include <vector>

#include "sim/application/call.h"
#include "sim/application/machine.h"
#include "sim/run/runner.h"

namespace kahuna::sim {

class Timeline {
 public:
  // Later calls are counted, and only their first and last kKeptMax / 2 are kept.
  static constexpr size_t kKeptMax = 200'000, kTextBytesMax = 400;

  explicit Timeline(World& world) : world_(world) {}

  TrueTime now() const { return world_.now(); }
  // The calls that begin from now on come from this line of the application. Empty: unknown.
  void set_place(std::string_view place);
  // Returns the call's number. The methods that take it ignore a call that has ended.
  uint64_t begin(const Machine& machine, CallRequest request);
  // Corrects the request's effect, when the reply shows more.
  void set_effect(uint64_t number, CallEffect effect);
  void end(uint64_t number, CallResult result);
  // Removes a call that is no work.
  void drop(uint64_t number);
  // For calls of Kahuna's clients, of which only the texts are known (client_calls.h).
  uint64_t begin(const Machine& machine, std::string_view text);
  void end(uint64_t number, CallOutcome outcome, std::string_view result);

  void note(const Machine& machine, std::string_view text);
  // The process has ended. Its open calls stay without an outcome.
  void abandon(const Machine& machine);
  // Counts the machine's notes and successful calls, except those that repeat a recent one.
  uint64_t new_results(const Machine& machine) const;
  // Calls of spared machines do not count as work. A call is interleaved if another process has
  // begun one since the previous call of its own. People read folded calls (folding.h), and the
  // comparison of two runs needs single ones.
  void write_to(RunReport& report, bool folds) const;
  // The faults in plain words, and then the last calls, notes and faults in the order of time.
  std::string explain(const RunReport& report) const;

 private:
  struct Open {
    size_t machine;
    bool is_work, is_handshake;
  };
  struct Results {
    uint64_t count = 0;
    std::array<uint64_t, 3> recent{};  // hashes
  };
  void count_result(const TimelineEntry& entry);
  TimelineEntry& add(const Machine& machine, CallRequest request);
  // Null: the call has ended, or is not kept.
  TimelineEntry* find_open(uint64_t number);
  std::vector<TimelineEntry> entries() const;

  World& world_;
  std::map<uint64_t, TimelineEntry> entries_;
  std::map<uint64_t, Open> open_;
  std::map<size_t, Results> results_;  // by machine
  std::map<size_t, uint64_t> epochs_;  // by machine
  uint64_t added_ = 0;
  std::string place_;
  std::map<size_t, uint64_t> last_calls_;  // by machine: work_.attempts after its last call
  Work work_{"calls"}, interleaved_{"interleaved"};
};

// "  0.412031  ada  get('x') -> 'y' [1.2 ms]"; times count from `report.faults_from`.
std::string line_of(const Recording::Call& call, const RunReport& report);

}  // namespace kahuna::sim
