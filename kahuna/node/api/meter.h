// Metrics of client requests: counts and latencies by protocol, operation and outcome. A forwarded request is
// counted on the node that it entered.
//
// Each event loop has one.
#pragma once

#include <array>
#include <cstdint>
#include <deque>
#include <functional>
#include <string>
#include <string_view>
#include <utility>

#include "kahuna/node/api/fine_latencies.h"
#include "kahuna/node/api/latencies.h"
#include "runtime/error.h"
#include "runtime/host.h"

namespace kahuna::node {

enum class Ending : uint8_t {
  kOk,           // also: a condition did not hold, or there is no such key
  kConflict,     // another client was faster, or holds a lock
  kRefused,      // the request is wrong
  kUnavailable,  // not done; another attempt may succeed
  kUnknown       // done or not
};
inline constexpr std::array<std::string_view, 5> kEndings{"ok", "conflict", "refused",
                                                          "unavailable", "unknown"};
Ending ending_of(ErrorCode code);

class Meter {
 public:
  // Further operations are counted as "other", so that names from clients cannot fill the memory.
  static constexpr size_t kOperationsMax = 640;

  struct Operation {
    std::string protocol, name;
    std::array<Latencies, kEndings.size()> endings{};
    bool may_last = false;                                   // its client chooses how long it waits
    uint64_t begun = 0, received_bytes = 0, sent_bytes = 0;  // only the etcd frontend counts these
  };

  // One request that is under way.
  class Begun {
   public:
    Begun() = default;
    Begun(Meter& meter, Operation& operation)
        : meter_(&meter), operation_(&operation), at_(meter.clock_.now()) {}
    // Call it once.
    void end(Ending how) const {
      if (meter_) meter_->note(*operation_, how, meter_->clock_.now() - at_);
    }

   private:
    Meter* meter_ = nullptr;
    Operation* operation_ = nullptr;
    Time at_;
  };

  struct Slow {
    const Operation& operation;
    Ending how;
    Duration took;
    uint64_t others;  // slow requests that were not reported since the last one
  };
  using ReportSlow = std::function<void(const Slow&)>;

  // Reports requests that took longer than `above` to `report`, at most once a second.
  Meter(const Clock& clock, Duration above, ReportSlow report)
      : clock_(clock), slow_above_(above), report_slow_(std::move(report)) {}

  void set_report(ReportSlow report) { report_slow_ = std::move(report); }

  // The result's address is stable.
  Operation& operation(std::string_view protocol, std::string_view name);
  Begun begin(Operation& operation) { return {*this, operation}; }
  const std::deque<Operation>& operations() const { return operations_; }
  // The answer to a durable write leaves its leader (Stage::kSent).
  void write_sent(Time received) { writes_sent_.note(clock_.now() - received); }
  const FineLatencies& writes_sent() const { return writes_sent_; }

 private:
  void note(Operation& operation, Ending how, Duration took) {
    operation.endings[static_cast<size_t>(how)].note(took);
    if (took > slow_above_ && report_slow_ && !operation.may_last)
      report_slow(operation, how, took);
  }
  void report_slow(const Operation& operation, Ending how, Duration took);

  const Clock& clock_;
  const Duration slow_above_;
  ReportSlow report_slow_;
  std::deque<Operation> operations_;
  FineLatencies writes_sent_;
  Time reported_;
  uint64_t unreported_ = 0;
};

struct ProcessFigures {
  double cpu_seconds = 0, start_seconds = 0;
  uint64_t resident_bytes = 0, virtual_bytes = 0, open_files = 0, open_files_max = 0;
  uint64_t dropped_log_lines = 0;
};

}  // namespace kahuna::node
