// Metrics of client requests: counts and latencies by protocol, operation and outcome. A forwarded request is
// counted on the node that it entered.
//
// Each event loop has one.
#pragma once

#include <array>
#include <cstdint>
#include <deque>
#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <utility>

#include "kahuna/node/api/clients/slow_log.h"
#include "kahuna/node/api/latencies.h"
#include "runtime/error.h"
#include "runtime/host.h"

namespace kahuna {
class MemoryAccount;
}  // namespace kahuna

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

  // The client and the key of a slow request. An empty key stands for that of its slow step.
  struct Subject {
    const MemoryAccount* account = nullptr;
    std::string key;
  };

  // One request that is under way.
  class Begun {
   public:
    Begun() = default;
    Begun(Meter& meter, Operation& operation)
        : meter_(&meter), operation_(&operation), at_(meter.clock_.now()) {}
    // Call one of them once. `describe` returns a Subject, and runs only for a slow request.
    void end(Ending how) const {
      end(how, [] { return Subject(); });
    }
    template <class Describe>
    void end(Ending how, Describe describe) const {
      if (meter_ && meter_->note(*operation_, how, meter_->clock_.now() - at_)) [[unlikely]]
        meter_->report_slow(*operation_, how, at_, describe());
    }

   private:
    Meter* meter_ = nullptr;
    Operation* operation_ = nullptr;
    Time at_;
  };

  struct Slow {
    SlowRequest request;
    uint64_t others = 0;  // slow requests that were not reported since the last one
  };
  using ReportSlow = std::function<void(const Slow&)>;

  // Requests that took longer than `above` go to the slow log, and to `report` at most once a
  // second. With zero, no request is slow.
  Meter(const Clock& clock, Duration above, ReportSlow report)
      : clock_(clock),
        slow_above_(above > Duration() ? above : Duration::nanos(INT64_MAX)),
        report_slow_(std::move(report)) {}

  void set_report(ReportSlow report) { report_slow_ = std::move(report); }
  void share(std::shared_ptr<SlowLog> log) { slow_log_ = std::move(log); }
  SlowLog& slow_log() const { return *slow_log_; }

  // The result's address is stable.
  Operation& operation(std::string_view protocol, std::string_view name);
  Begun begin(Operation& operation) { return {*this, operation}; }
  const std::deque<Operation>& operations() const { return operations_; }
  // The answer to a durable write leaves its leader (Stage::kSent).
  void write_sent(Time received) { writes_sent_.note(clock_.now() - received); }
  const FineLatencies& writes_sent() const { return writes_sent_; }

 private:
  // True: the request was slow.
  bool note(Operation& operation, Ending how, Duration took) {
    operation.endings[static_cast<size_t>(how)].note(took);
    return took > slow_above_ && !operation.may_last;
  }
  void report_slow(const Operation& operation, Ending how, Time began, Subject subject);

  const Clock& clock_;
  const Duration slow_above_;
  ReportSlow report_slow_;
  std::shared_ptr<SlowLog> slow_log_ = std::make_shared<SlowLog>();
  std::deque<Operation> operations_;
  FineLatencies writes_sent_;
  Time reported_;
  uint64_t unreported_ = 0;
};

struct ProcessFigures {
  double cpu_seconds = 0, start_seconds = 0;
  double system_seconds = 0;  // the kernel's part of cpu_seconds
  uint64_t resident_bytes = 0, virtual_bytes = 0, open_files = 0, open_files_max = 0;
  uint64_t dropped_log_lines = 0;
};

}  // namespace kahuna::node
