// Measures the stages of the durable writes that this node leads, each as the time since the node received the write.
// Lives on the loop of its partition.
#pragma once

#include <array>
#include <cstdint>
#include <deque>
#include <string>
#include <string_view>

#include "kahuna/engine/engine.h"
#include "kahuna/node/api/latencies.h"
#include "runtime/ids.h"

namespace kahuna::node {

enum class Stage : uint8_t {
  kProposed,   // it has its place in the log
  kQueued,     // the journal has it, and writes it with its next batch
  kWriting,    // the journal has begun to write that batch
  kSynced,     // it is on this node's disk
  kFollowed,   // ... and on the first follower's
  kCommitted,  // ... and on those of a majority, as this node knows
  kApplied,    // the state machine has its outcome
  kSent        // the service has passed the reply to the frontend
};
inline constexpr std::array<std::string_view, 8> kStages{
    "proposed", "queued", "writing", "synced", "followed", "committed", "applied", "sent"};
using StageTimes = std::array<FineLatencies, kStages.size()>;

std::string stages_json(const StageTimes& times);

// Figures of the partitions of one loop.
struct LoopCounters {
  StageTimes stages;
  Latencies syncs;              // from an append to the journal until it is on the disk
  uint64_t elections = 0;       // that a replica here has won
  uint64_t writes_pending = 0;  // proposed, and not answered yet
  uint64_t store_bytes = 0;     // of the engine's files; set by the main loop
  engine::Engine::Usage store;  // likewise
  struct Memory {
    uint64_t keys = 0, operations = 0, log = 0, events = 0, ephemeral = 0;
  };
  Memory memory;                              // in bytes
  uint64_t key_hits = 0, key_misses = 0;      // of the cache of keys
  uint64_t expired_keys = 0;                  // by the leaders here
  uint64_t disk_fetches = 0, disk_waits = 0;  // replica/disk/disk_reads.h
};

// The writes of one partition that are under way.
class Stages {
 public:
  void proposed(Index at, Time now) { writes_.push_back({at, now}); }
  // Sets the arrival time of the write that was just proposed. Time(): the node has made the write itself.
  void received(Time when, StageTimes& all) {
    Time& since = writes_.back().since;
    const Time proposed = since;
    if (when != Time()) since = when;
    all[static_cast<size_t>(Stage::kProposed)].note(proposed - since);
  }
  // All writes up to `last` have reached the stage.
  void reached(Stage stage, Index last, Time now, StageTimes& all) {
    uint64_t& next = next_[static_cast<size_t>(stage)];
    if (next < first_) next = first_;
    for (auto write = writes_.begin() + static_cast<ptrdiff_t>(next - first_);
         write != writes_.end() && write->at <= last;) {
      // The writes of one turn have one arrival time.
      const Time since = write->since;
      uint64_t count = 0;
      for (; write != writes_.end() && write->at <= last && write->since == since; ++write) ++count;
      all[static_cast<size_t>(stage)].note(now - since, count);
      next += count;
    }
    if (stage != Stage::kApplied) return;
    for (; first_ < next; ++first_) writes_.pop_front();
  }
  // This node leads no more.
  void clear() { *this = Stages(); }
  size_t size() const { return writes_.size(); }

 private:
  struct Write {
    Index at;
    Time since;
  };
  std::deque<Write> writes_;
  uint64_t first_ = 0;                           // the number of the first in `writes_`
  std::array<uint64_t, kStages.size()> next_{};  // ... of the next to reach each stage
};

}  // namespace kahuna::node
