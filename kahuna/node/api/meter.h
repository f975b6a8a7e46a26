// Requests of clients, counted for the node's operators: by protocol, operation and outcome, with how long it took.
// Requests that come from other nodes are counted there.
//
// Lives on the home loop.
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
  kConflict,     // somebody else was faster, or holds a lock
  kRefused,      // the request is wrong
  kUnavailable,  // not done; another attempt may succeed
  kUnknown       // done or not
};
inline constexpr std::array<std::string_view, 5> kEndings{"ok", "conflict", "refused",
                                                          "unavailable", "unknown"};
Ending ending_of(ErrorCode code);

class Meter {
 public:
  // More are counted as "other": names that clients choose must not fill the memory.
  static constexpr size_t kOperationsMax = 400;

  struct Operation {
    std::string protocol, name;
    std::array<Latencies, kEndings.size()> endings{};
    bool may_last = false;  // as long as its client wants to wait
  };

  // One request that is under way.
  class Begun {
   public:
    Begun() = default;
    Begun(Meter& meter, Operation& operation)
        : meter_(&meter), operation_(&operation), at_(meter.clock_.now()) {}
    // Once.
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
    uint64_t others;  // that were not told since the last one
  };
  using TellSlow = std::function<void(const Slow&)>;

  // `tell` hears of requests that took longer than `above`, once a second at most.
  Meter(const Clock& clock, Duration above, TellSlow tell)
      : clock_(clock), slow_above_(above), tell_slow_(std::move(tell)) {}

  // Its address stays.
  Operation& operation(std::string_view protocol, std::string_view name);
  Begun begin(Operation& operation) { return {*this, operation}; }
  const std::deque<Operation>& operations() const { return operations_; }
  // The answer to a durable write leaves its leader (Stage::kSent).
  void write_sent(Time received) { writes_sent_.note(clock_.now() - received); }
  const FineLatencies& writes_sent() const { return writes_sent_; }

 private:
  void note(Operation& operation, Ending how, Duration took) {
    operation.endings[static_cast<size_t>(how)].note(took);
    if (took > slow_above_ && tell_slow_ && !operation.may_last) tell_slow(operation, how, took);
  }
  void tell_slow(const Operation& operation, Ending how, Duration took);

  const Clock& clock_;
  const Duration slow_above_;
  const TellSlow tell_slow_;
  std::deque<Operation> operations_;
  FineLatencies writes_sent_;
  Time told_;
  uint64_t untold_ = 0;
};

}  // namespace kahuna::node
