// Keeps the stored replies and the cache of keys of one loop within their share of the memory.
// Only log entries free replies, so a leader acts for all replicas. Peers send their pressure with
// their messages.
//
//   MEM1 from kFreeingPressure on, leaders free the replies that are not recent;
//   MEM2 from kSlowingPressure on, bulk loads write at a rate that falls with the room that is left;
//   MEM3 a loop whose own share is full refuses writes that add data. A peer's pressure never stops
//        writes, so one small node cannot stop the cluster;
//   MEM4 the cache of keys gets what replies and intents leave, and less while the process is near
//        its limit;
//   MEM5 the log stays in memory until a flush. So bulk loads pause while a flush is far behind;
//   MEM6 a follower that is near its limit meanwhile drops large appends. Its leaders send them again;
//   MEM7 a process that is near its limit admits fewer large requests (MB5 of runtime/memory_budget.h);
//   MEM8 bulk loads slow down while compactions are behind. Otherwise the engine would stop all writes,
//        and those in the log would end as unknown.
#pragma once

#include "kahuna/node/replica/options.h"
#include "kahuna/node/replica/proposer.h"
#include "kahuna/node/replica/state_saver.h"

namespace kahuna::node {

class MemoryPolicy {
 public:
  // In sixteenths of the share for replies.
  static constexpr uint8_t kFreeingPressure = 6, kSlowingPressure = 8, kFullPressure = 15;

  MemoryPolicy(Host& host, GroupTable& groups, const ReplicaOptions& options,
               partition::HeadPool& heads, const StateSaver& saver, Proposer& proposer)
      : host_(host),
        groups_(groups),
        options_(options),
        heads_(heads),
        saver_(saver),
        proposer_(proposer) {}

  uint8_t pressure() const { return pressure_; }
  void note_peer(uint8_t pressure) {
    if (pressure >= kFreeingPressure) note_pressed_peer(pressure);
  }
  // The replicas may have taken more memory.
  void review_soon() {
    if (!timer_.is_pending()) start_timer();
  }
  void review();
  // MEM3, on a leader.
  Result<> admit(const Group& group, const partition::Command& command) const {
    return pressure_ < kFullPressure ? Result<>() : refuse_if_it_adds(group, command);
  }
  // MEM6.
  bool takes(const raft::Message& append) const { return !is_log_full_ || is_small(append); }

 private:
  static bool is_small(const raft::Message& append);
  void note_pressed_peer(uint8_t pressure);
  void start_timer();
  Result<> refuse_if_it_adds(const Group& group, const partition::Command& command) const;
  size_t reply_bytes_max() const;
  void size_cache(size_t taken_bytes, size_t percent);
  void free_old_replies();
  Duration write_interval(uint8_t pressure, size_t led, size_t all) const;
  uint32_t pause_for_compactions() const;

  Host& host_;
  GroupTable& groups_;
  const ReplicaOptions& options_;
  partition::HeadPool& heads_;
  const StateSaver& saver_;
  Proposer& proposer_;
  uint8_t pressure_ = 0, peer_pressure_ = 0;  // the latter is the highest of all peers
  Time peer_pressure_until_;
  WritesSlowed slowed_;  // as published
  bool is_log_large_ = false, is_log_full_ = false, is_near_limit_ = false, is_short_ = false;
  Timer timer_{*host_.clock};
};

}  // namespace kahuna::node
