#include "kahuna/node/disk_monitor.h"

#include <algorithm>
#include <utility>

#include "kahuna/placement/survey.h"
#include "runtime/probe.h"

namespace kahuna::node {
namespace {

constexpr uint64_t kMarginBytesMax = uint64_t{32} << 20;
// A full node keeps so much of its allocation for its next start.
constexpr uint64_t kStartBytesMax = uint64_t{8} << 20;
constexpr uint64_t kNearlyFullBytesMax = uint64_t{4} << 30;
// Measurements come often enough for a disk that fills at this rate.
constexpr int64_t kFillBytesPerMs = int64_t{512} << 10;
constexpr Duration kMeasureIntervalMin = Duration::millis(50),
                   kMeasureIntervalMax = Duration::seconds(2);
constexpr Duration kFullMeasureInterval = Duration::millis(250);
// Longer than the pause of a compaction that fails and begins again.
constexpr Duration kResumeDelay = Duration::millis(1500);
constexpr Duration kStallNoticeInterval = Duration::seconds(60);

}  // namespace

void DiskMonitor::make_room_to_start(Suspend s) const {
  Volume* volume = host_.disk->volume();
  if (!volume) return;
  const auto space =
      await<Result<VolumeSpace>>(s, [&](auto done) { volume->measure("", std::move(done)); });
  if (!space || space->reserved_bytes == 0 || space->free_bytes >= kMarginBytesMax) return;
  SOMETIMES(start_uses_the_disk_reserve);
  (void)await<Result<>>(s, [&](auto done) { volume->reserve(0, std::move(done)); });
}

void DiskMonitor::open(engine::Engine& engine) {
  engine_ = &engine;
  publish();
  measure();
}

void DiskMonitor::on_refusal(const std::string& why) {
  refusal_ = why;
  publish();
  alarm_.within({});
}

void DiskMonitor::on_stall(const DiskStalled& event) {
  using enum DiskStall::Level;
  stalled_loops_ += int{event.stall.level != kNone} - int{event.before != kNone};
  hung_loops_ += int{event.stall.level == kHung} - int{event.before == kHung};
  if (event.stall.level == kHung) hang_ = event.stall;
  if (event.stall.level == kStalled && host_.clock->now() >= next_stall_notice_) {
    next_stall_notice_ = host_.clock->now() + kStallNoticeInterval;
    if (options_.on_disk_stall) options_.on_disk_stall(event.stall);
  }
  publish();
}

void DiskMonitor::describe(NodeStatus& status) const {
  const auto near = static_cast<int64_t>(std::min(space_.total_bytes / 10, kNearlyFullBytesMax));
  status.disk_full = health_.is_full;
  status.disk_nearly_full = health_.is_full || room_.spare_bytes < near;
  status.disk_hung = is_hung_;
  status.disk_free_bytes = space_.free_bytes;
  status.disk_total_bytes = space_.total_bytes;
}

std::optional<uint64_t> DiskMonitor::scarce_room() const {
  const auto spare = static_cast<uint64_t>(std::max<int64_t>(room_.spare_bytes, 0));
  return spare < space_.total_bytes / 4 ? std::optional(spare) : std::nullopt;
}

void DiskMonitor::measure() {
  Volume* volume = host_.disk->volume();
  if (!volume || !engine_ || std::exchange(is_measuring_, true)) return;
  const auto on_reserved = [this](const Result<>& reserved) {
    if (!reserved) {
      shortage_ = reserved.error().text;
      short_at_ = host_.clock->now();
    }
    end_measurement();
  };
  const auto on_measured = [this, volume, on_reserved](const Result<VolumeSpace>& space) {
    const uint64_t before = std::exchange(space_, space.value_or(VolumeSpace())).free_bytes;
    const std::optional<uint64_t> allocation = review(before);
    allocation ? volume->reserve(*allocation, alarm_.guard(on_reserved)) : end_measurement();
  };
  const bool is_near = space_.free_bytes < 2 * options_.disk_reserve_bytes;
  volume->measure(is_near ? kEngineDir : "", alarm_.guard(on_measured));
}

DiskMonitor::Room DiskMonitor::room() const {
  const uint64_t limit = options_.disk_reserve_bytes, segment = options_.journal.segment_bytes;
  if (space_.total_bytes == 0 || limit == 0) return {static_cast<int64_t>(space_.free_bytes)};
  const uint64_t stored = engine_->stored_bytes(), unflushed = engine_->usage().buffer_bytes;
  Room room;
  room.margin_bytes = std::min(space_.total_bytes / 32, kMarginBytesMax);
  room.allocation_bytes =
      std::min({space_.total_bytes / 8, limit / 4, segment * (1 + (stored + unflushed) / segment)});
  // The unfinished tables of flushes and compactions take the room that is kept for them.
  const uint64_t unfinished = stored == 0 ? 0 : std::max(space_.dir_bytes, stored) - stored;
  const uint64_t available = space_.free_bytes + space_.reserved_bytes + unfinished;
  // A compaction of the whole store must fit beside the allocation, which only a full node frees.
  const uint64_t needed = std::min(stored + room.allocation_bytes, limit) + unflushed;
  room.spare_bytes = std::min(static_cast<int64_t>(available) - static_cast<int64_t>(needed),
                              static_cast<int64_t>(space_.free_bytes)) -
                     static_cast<int64_t>(room.margin_bytes);
  return room;
}

std::optional<uint64_t> DiskMonitor::review(uint64_t free_bytes_before) {
  room_ = room();
  const Time now = host_.clock->now();
  const bool was_short = !shortage_.empty();
  if (room_.spare_bytes < static_cast<int64_t>(was_short ? room_.margin_bytes : 0) ||
      !refusal_.empty()) {
    shortage_ =
        placement::bytes_text(space_.free_bytes) + " are free, and deletions need that room";
    short_at_ = now;
  } else if (was_short && now - short_at_ >= kResumeDelay) {
    shortage_.clear();
  }
  const uint64_t reserved = space_.reserved_bytes, wanted = room_.allocation_bytes;
  if (shortage_.empty())
    return reserved < wanted || reserved > 4 * wanted ? std::optional(wanted) : std::nullopt;
  // A program that is still filling the disk would take the reserve too.
  const uint64_t kept = std::min(wanted / 4, kStartBytesMax);
  if (!was_short || space_.free_bytes < free_bytes_before || reserved <= 2 * kept)
    return std::nullopt;
  SOMETIMES(disk_reserve_is_freed);
  return kept;
}

void DiskMonitor::end_measurement() {
  is_measuring_ = false;
  publish();
  const Duration until_full = space_.total_bytes == 0
                                  ? kMeasureIntervalMax
                                  : Duration::millis(room_.spare_bytes / kFillBytesPerMs);
  alarm_.within(health_.is_full ? kFullMeasureInterval
                                : std::clamp(until_full, kMeasureIntervalMin, kMeasureIntervalMax));
}

void DiskMonitor::publish() {
  if (!engine_) return;
  const bool is_hung = hung_loops_ > 0 && refusal_.empty();
  if (std::exchange(is_hung_, is_hung) != is_hung && options_.on_disk_stall)
    options_.on_disk_stall(is_hung ? hang_ : DiskStall());
  const std::string& why = refusal_.empty() ? shortage_ : refusal_;
  const DiskHealth before = std::exchange(health_, {!why.empty(), stalled_loops_ > 0});
  if (health_ == before) return;
  on_health_(health_);
  if (health_.is_full == before.is_full) return;
  engine_->set_short_of_room(health_.is_full);
  if (options_.on_disk_full) options_.on_disk_full(why);
}

}  // namespace kahuna::node
