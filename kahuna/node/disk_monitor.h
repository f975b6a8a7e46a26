// Decides the health of the node's disk, reports it to the loops, and keeps the reserve.
//
// The disk counts as full while it still has room to flush the store and to compact it, since
// deleted values go only that way. A part of that room is allocated, so no other program takes it.
//
// Lives on the main loop. replica/disk_policy.h says what the replicas do about the health.
#pragma once

#include <functional>
#include <optional>
#include <string>

#include "kahuna/node/api/disk_health.h"
#include "kahuna/node/api/replica_events.h"
#include "kahuna/node/loops/status.h"
#include "kahuna/node/options.h"
#include "runtime/timer.h"
#include "runtime/volume.h"

namespace kahuna::node {

class DiskMonitor {
 public:
  // `host` and `options` outlive it.
  DiskMonitor(Host& host, const Options& options, std::function<void(DiskHealth)> on_health)
      : host_(host), options_(options), on_health_(std::move(on_health)) {}

  // Frees the reserve if a start would not find room otherwise.
  void make_room_to_start(Suspend s) const;
  // The replicas have started. `engine` outlives this.
  void open(engine::Engine& engine);
  // The events DiskFull and DiskStalled.
  void on_refusal(const std::string& why);
  void on_stall(const DiskStalled& event);
  void describe(NodeStatus& status) const;
  // The bytes until the disk is full. None: they are over a quarter of it, or unknown.
  std::optional<uint64_t> scarce_room() const;

 private:
  struct Room {
    int64_t spare_bytes = 0;  // beyond the reserve; negative: the disk is full
    uint64_t margin_bytes = 0, allocation_bytes = 0;
  };

  void measure();
  Room room() const;
  // Returns the bytes to allocate, if they change.
  std::optional<uint64_t> review(uint64_t free_bytes_before);
  void end_measurement();
  void publish();

  Host& host_;
  const Options& options_;
  const std::function<void(DiskHealth)> on_health_;
  engine::Engine* engine_ = nullptr;
  VolumeSpace space_;
  Room room_;
  std::string refusal_;   // of a write of the journal or the store; empty: they have room
  std::string shortage_;  // why the node lives on its reserve; empty: it does not
  Time short_at_;         // the last measurement that found too little room
  int stalled_loops_ = 0, hung_loops_ = 0;
  DiskStall hang_;  // the latest
  Time next_stall_notice_;
  bool is_hung_ = false, is_measuring_ = false;
  DiskHealth health_;  // as published
  Alarm alarm_{*host_.clock, [this] { measure(); }};
};

}  // namespace kahuna::node
