// The open journal: queue, group commit, segments. journal.h states the contract.
//
// One event loop. Held by the Journal, by its operations in flight and by its maintenance fiber.
//
//   C1 one batch is in flight at a time; the next one is built when it is synced;
//   C2 records lie in the queue in the order in which replay must see them;
//   C3 a segment leaves `used_` only from the front, only when dead by what is synced, and only
//      after a batch that says so was synced itself (format.md, "Recycling");
//   C4 every segment of the directory is in one of used_, spares_, free_, replaced_, but while a
//   fiber
//      has it in hand;
//   C5 after fatal_ or closed_ no waiter runs and nothing is written.
#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <vector>

#include "kahuna/journal/batch_builder.h"
#include "kahuna/journal/header_queue.h"
#include "kahuna/journal/journal.h"
#include "kahuna/journal/live_index.h"
#include "kahuna/journal/scrub.h"
#include "kahuna/journal/segment.h"

namespace kahuna::journal {

// Freed segments kept for reuse. More are removed once they have been unused for kSurplusLasts.
inline constexpr size_t kFreeKept = 4;
// A flush of the engine frees many segments at once, and the next one comes within a minute. A new
// segment is filled with zeros first, which doubles the bytes to the disk.
inline constexpr Duration kSurplusLasts = Duration::seconds(120);

class SegmentImage;
struct Recovery;

class Core : public std::enable_shared_from_this<Core> {
 public:
  Core(Host& host, Options options, Callback<void(Error)> on_fatal);

  Result<> start(Suspend suspend, Fibers& fibers);
  std::map<PartitionId, RecoveredGroup> take_recovered() { return std::move(recovered_); }
  Result<> append(PartitionId group, const raft::Persist& persist, Callback<void()> done);
  void release(PartitionId group, Index index);
  bool has_room();
  void set_short_of_room(bool is_short) { is_short_ = is_short, wake_maintenance(); }
  bool needs_room() const { return is_short_ || statistics_.no_space; }
  Result<> adopt(Suspend suspend, std::map<PartitionId, RecoveredGroup> groups);
  const Statistics& statistics() const { return statistics_; }
  ScrubReport scrub(Suspend suspend, size_t bytes_per_second);
  void set_memory(Memory memory) { memory_ = std::move(memory); }
  void set_fetch(Fetch fetch) { fetch_ = std::move(fetch); }
  void restate(PartitionId group, const raft::Entry& entry);
  // The owner is gone: waiters are dropped, the fiber ends.
  void close();

 private:
  struct Waiter {
    uint64_t begin = 0;     // where its records lie in the queue
    uint64_t position = 0;  // ... and end: runs once the queue is synced up to here
    Callback<void()> done;
  };
  struct Flight {
    bool active = false;
    SegmentPtr segment;
    uint64_t number = 0;
    uint64_t end = 0;                       // queue position after it
    size_t drop = 0;                        // leading segments that this batch declares free
    size_t body_done = 0;                   // bytes written
    bool writing_body = false;
    bool awaits_headers = false;  // it is synced when its header and all before it are
    bool holds_headers = false;  // no header write begins before the body is durable
  };

  // --- start (core_start.cc) ---
  Result<> begin_appending(Suspend suspend, Recovery& found);
  Result<> settle_directory(Suspend suspend, const Recovery& found);
  Result<> begin_segment(Suspend suspend, Recovery& found);
  Result<> write_seal(Suspend suspend, Recovery& found);
  void leave_superseded(Recovery& found);
  Result<> remove_many_free(Suspend suspend, Recovery& found);
  Result<> remove_last_free(Suspend suspend, Recovery& found);
  void go_on(Recovery& found);
  // Creates kFailureMarker if it can.
  void write_failure_marker(Callback<void()> done);
  uint32_t unit() const { return options_.direct ? kPageBytes : kSectorBytes; }
  SegmentHeader new_header(uint32_t file);

  // --- groups of another journal (core_adopt.cc) ---
  Result<> adopt_group(Suspend suspend, PartitionId id, RecoveredGroup& found);
  Result<> append_when_possible(Suspend suspend, PartitionId id, raft::Persist persist);
  Result<> await_queued(Suspend suspend);
  void queue_faulty(GroupIndex& group, const std::vector<raft::TailEntry>& tail);

  // --- queue and batches (core.cc) ---
  Result<> admit(PartitionId group, const raft::Persist& persist) const;
  static uint64_t vouched(const raft::Persist& persist);
  void queue_state(GroupIndex& group);
  void queue_entries(GroupIndex& group, const std::vector<raft::Entry>& entries, Index restored);
  void queue_release_marks();
  void schedule();
  void flush();
  void relieve();
  void launch(MutableByteView records, uint64_t end);
  size_t next_chunk() const;
  bool make_room(size_t chunk);
  bool awaits_headers(const Segment& segment) const;
  void queue_header(const HeaderQueue::Place& place);
  void write_body();
  void write_headers();
  void write_headers_if_due();
  void write(bool body, Segment& segment, uint64_t offset, ByteView bytes);
  void written(bool body, uint32_t unit, Result<size_t> result);
  void synced();
  void run_waiters(uint64_t up_to);
  void fail_for_good(Error error);
  size_t queued_bytes() const { return queue_.size(); }

  // --- maintenance (core_maintenance.cc) ---
  void maintain(Suspend suspend);
  bool maintenance_step(Suspend suspend);
  Result<bool> prepare_spare(Suspend suspend);
  Result<> remove_free(Suspend suspend);
  bool is_removal_due() const;
  void watch_surplus();
  bool copy_due() const;
  bool copy_forward(Suspend suspend);
  std::vector<LogRange> queue_from_memory(uint32_t life, size_t bytes_max);
  void queue_copy(uint64_t group, const raft::Entry& entry);
  bool has_time_for_zeros() const;
  size_t queue_copies(const SegmentImage& image, const Segment& front);
  void wake_maintenance();
  void arm_retry();

  // --- entries of other loops (core_fetch.cc) ---
  struct Queued {
    uint64_t bytes = 0;
    bool lacks_entries = false;  // only the disk has them
  };
  Queued queue_live(Suspend suspend, uint32_t life, size_t bytes_max);

  // --- scrubbing (core_scrub.cc) ---
  class Pace;
  std::optional<ScrubExpectation> expectation_of(const SegmentPtr& segment) const;
  std::optional<std::string> scrub_segment(Suspend suspend, SegmentPtr segment, Pace& pace,
                                           uint64_t& bytes);
  void drop_damaged_spares();
  void leave_damaged(Suspend suspend, Pace& pace);
  bool leave_front(Suspend suspend, Pace& pace);
  bool queue_any_state();

  Host& host_;
  Options options_;
  Callback<void(Error)> on_fatal_;
  Memory memory_;
  Fetch fetch_;
  SegmentPlace place_;
  uint64_t journal_ = 0;
  Statistics statistics_;
  std::map<PartitionId, RecoveredGroup> recovered_;
  bool closed_ = false, fatal_ = false;
  bool is_writing_marker_ = false;  // after a failure, before on_fatal_

  LiveIndex index_;
  std::vector<std::byte> queue_;  // records not yet in a batch
  uint64_t queue_end_ = 0;        // position after them, in bytes since open
  uint64_t synced_end_ = 0;
  std::deque<Waiter> waiters_;       // ascending position
  std::vector<uint64_t> marks_due_;  // groups whose release is not queued yet
  bool flush_scheduled_ = false;
  bool blocked_ = false;  // the next batch waits for a segment
  BatchBuilder builder_;
  Flight flight_;
  HeaderQueue headers_;
  TimerId headers_timer_ = 0;  // armed while headers wait, until they are due
  uint32_t format_ = kFirstFormatVersion;  // of new segments
  std::deque<uint64_t> votes_;   // queue positions after new terms and votes that wait for J5
  uint64_t next_batch_ = 1;

  std::deque<SegmentPtr> used_;       // ascending life; back() is being written
  std::deque<SegmentPtr> spares_;     // ready, ascending life
  std::deque<SegmentPtr> free_;       // to be recycled or removed
  std::vector<SegmentPtr> replaced_;  // by seals; free once a batch after it is synced
  uint32_t next_life_ = 1, next_file_ = 1;

  Callback<void()> on_full_;  // while adopt() waits: no space for what it queued
  Callback<void()> wake_;     // of the parked maintenance fiber
  Time retry_at_;             // after a full disk, not before
  bool is_short_ = false;     // of room
  TimerId retry_timer_ = 0;
  TimerId surplus_timer_ = 0;   // armed while free_ has more than kFreeKept
  size_t free_least_ = 0;       // the least size of free_ since then
  size_t free_max_ = SIZE_MAX;  // free_ shrinks to this size, once
  uint64_t restated_bytes_ = 0;          // since open
  uint64_t copies_end_ = 0;              // queue position after the last copies
  uint64_t copy_tried_at_ = UINT64_MAX;  // synced_end_ when copying found nothing to do
  uint32_t uncopyable_life_ = 0;         // a segment found damaged while it was copied
};

}  // namespace kahuna::journal
