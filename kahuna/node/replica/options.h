// The options of the replicas of one event loop.
#pragma once

#include <atomic>
#include <functional>

#include "kahuna/journal/journal.h"
#include "kahuna/node/replica/disk/slow_disk.h"
#include "kahuna/node/transport/options.h"

namespace kahuna::node {

class FairShares;  // ephemeral/fair_shares.h

struct ReplicaOptions : SnapshotOptions {
  journal::Options journal;
  // The next three are those of each event loop. Ephemeral keys may also use what other loops leave free.
  size_t event_bytes = size_t{64} << 20;       // of key events, kept for watches
  size_t ephemeral_bytes = size_t{256} << 20;  // of ephemeral keys and locks
  size_t cache_bytes = size_t{256} << 20;      // of recently used keys, and exactly-once records
  size_t reply_bytes = 0;                      // of those records; 0: 7/8 of cache_bytes
  // The resident memory of the process, in percent of its limit. Any loop calls it. May be empty.
  std::function<size_t()> memory_percent;
  // The engine writes it (RocksOptions::backlog_percent), and any loop reads it. May be null.
  std::shared_ptr<std::atomic<uint32_t>> store_backlog_percent;
  std::shared_ptr<FairShares> ephemeral_shares;  // set by the node, if it has several loops
  // Applied state is saved to the engine in the background when so many entries, or bytes, are unsaved. At
  // unsaved_factor times as many, applying waits for the engine. Higher values merge more writes of one key.
  size_t save_entries = 32'768;
  size_t save_bytes = size_t{16} << 20;
  size_t unsaved_factor = 4;
  size_t scrub_bytes_per_second = size_t{16} << 20;
  // A follower collects committed commands for so long, and applies them together.
  Duration follower_apply_delay = Duration::millis(4);
  // As in releases up to 0.4.0. The simulator sets it, to get their directories.
  bool has_journal_for_each_loop = false;
  // Like log_keep_bytes: in entries, and for all partitions of a loop.
  size_t log_keep_entries = 1'000'000;
  size_t log_keep_total_bytes = size_t{1} << 30;
  Duration flush_interval = Duration::seconds(60);  // from the first write to the engine's flush
  // How often a loop wakes one quiet group to check its leader.
  Duration quiet_probe_interval = Duration::seconds(10);
  // The interval between the campaigns of the replicas of one loop.
  Duration campaign_pace = Duration::micros(150);
  // When this node's disk is too slow for it to lead, and how often that may move a partition.
  SlowDiskOptions slow_disk;
};

}  // namespace kahuna::node
