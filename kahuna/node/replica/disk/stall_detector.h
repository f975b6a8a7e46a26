// Detects that a disk operation of one event loop has waited for a whole timeout. The disk is hung
// when the same operation still waits kHungAfter later, so a slow disk that answers is never hung.
//
// It counts the ticks of its own timer, so a pause of the process is no stall. The timer runs only
// while operations are open.
#pragma once

#include <algorithm>
#include <array>
#include <functional>
#include <map>
#include <string>
#include <utility>

#include "kahuna/node/api/disk_health.h"
#include "runtime/timer.h"

namespace kahuna::node {

enum class DiskOperation : uint8_t { kLogWrite, kStoreRead, kStoreWrite, kStoreFlush };

class StallDetector {
 public:
  static constexpr Duration kHungAfter = Duration::seconds(4);

  // `on_change` runs in a turn of its own, when the level changes.
  StallDetector(Clock& clock, Duration timeout, std::function<void()> on_change)
      : clock_(clock), tick_(timeout / kTicks), on_change_(std::move(on_change)) {}

  // The wait of an operation counts from `since`, which may lie ahead. end() names the same time.
  void begin(DiskOperation operation, Time since) {
    ++waits_[{tick_of(since), operation}].open;
    if (!timer_.is_pending()) arm();
  }
  void end(DiskOperation operation, Time since) { --waits_[{tick_of(since), operation}].open; }
  // The outcome of the operation's latest attempt; "": it succeeded.
  void set_error(DiskOperation operation, std::string_view text) {
    errors_[static_cast<size_t>(operation)] = text;
  }

  bool is_stalled() const { return level_ != DiskStall::Level::kNone; }
  DiskStall stall() const { return describe(longest_, level_); }
  DiskStall describe(DiskOperation operation, DiskStall::Level level) const {
    const auto index = static_cast<size_t>(operation);
    return {level, kNames[index], errors_[index]};
  }

 private:
  static constexpr int64_t kTicks = 4;
  static constexpr std::array kNames{"log-write", "store-read", "store-write", "store-flush"};
  struct Waits {
    int64_t open = 0, ticks = 0;
  };

  int64_t tick_of(Time time) const { return time.nanos() / tick_.nanos(); }
  void arm() {
    timer_.start_after(tick_, [this] { tick(); });
  }
  void tick() {
    std::erase_if(waits_, [](const auto& each) { return each.second.open == 0; });
    int64_t ticks = 0;
    for (auto& [key, waits] : waits_) {
      if (key.first >= tick_of(clock_.now()) || ++waits.ticks <= ticks) continue;
      ticks = waits.ticks;
      longest_ = key.second;
    }
    if (!waits_.empty()) arm();
    auto level = ticks < kTicks ? DiskStall::Level::kNone : DiskStall::Level::kStalled;
    if (tick_ * (ticks - kTicks) >= kHungAfter) level = DiskStall::Level::kHung;
    if (std::exchange(level_, level) != level) on_change_();
  }

  Clock& clock_;
  const Duration tick_;
  const std::function<void()> on_change_;
  std::map<std::pair<int64_t, DiskOperation>, Waits> waits_;  // by tick_of()
  std::array<std::string, kNames.size()> errors_;
  DiskStall::Level level_ = DiskStall::Level::kNone;
  DiskOperation longest_ = DiskOperation::kLogWrite;
  Timer timer_{clock_};
};

}  // namespace kahuna::node
