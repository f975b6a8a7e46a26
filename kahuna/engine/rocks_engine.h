// The engine on RocksDB: one database per node, one column family, RocksDB's own log off.
//
// Production: RocksDB on its own file system with its own background threads; a flush runs on the
// host's Offload and its completion on the loop. write() never waits (no_slowdown).
// Simulated (`simulated` given): everything on the loop's thread, on the simulated disk. Background
// work is only queued; it runs from the host's scheduler when no RocksDB call is on the stack, one
// job at a time. RocksOptions::pace delays each job, and the news of a flush's end. Entropy comes from the host's seed (rocks_interpose.cc; the executable must be
// linked with -rdynamic and the shared RocksDB for the replacements to take effect).
//
//   K1 the applied marks of a batch are rows of the same RocksDB batch, so a cut has both or none;
//   K2 flushed() advances only after the memtable's file and the MANIFEST are synced;
//   K3 a record row is dropped by a flush or compaction only when that same flush or compaction has
//      just passed a newer row of the same position. So nobody may remove() a record row without
//      removing every older row of its position in the same batch.
#pragma once

#include <memory>
#include <string>

#include <atomic>

#include "kahuna/engine/engine.h"
#include "kahuna/engine/rocks_env.h"
#include "runtime/fiber.h"
#include "runtime/host.h"

namespace kahuna::engine {

struct RocksOptions {
  std::string dir = "engine";           // inside the node's data directory
  SyncFileSystem* simulated = nullptr;  // null = production; outlives the engine
  Pace pace;                            // simulation only
  size_t block_cache_bytes = size_t{64} << 20;  // the tables' indexes and filters count against it
  size_t garbage_bytes_min = size_t{1} << 20;   // less is not worth a compaction (garbage_ledger.h)
  size_t write_buffer_bytes = size_t{32} << 20;  // one memtable; RocksDB flushes it when full
  size_t table_bytes = size_t{64} << 20;         // a file that compaction writes, about
  int level0_tables = 4;  // start a compaction; more of them mean less rewriting, and slower reads
  int level0_tables_max = 64;  // stop writes and flushes until a compaction has ended
  int jobs = 2;                // threads for flushes and compactions; 2 or more
  bool limits_write_rate = true;  // of flushes and compactions, which delay the journal's syncs
  int open_files_max = -1;                       // 20 or more; -1 = as many as there are
  // Receives RocksDB's warnings and errors (rocks_log.h) on any thread, while the engine lives.
  std::function<void(std::string text)> on_warning;
  // Gets how far compactions are behind, from any thread. At 0 they keep up, and at 100 the engine
  // refuses writes. May be null.
  std::shared_ptr<std::atomic<uint32_t>> backlog_percent;
  // Simulation only: no compaction starts while it returns true.
  std::function<bool(bool are_writes_stopped)> holds_compactions;
};

// Opens or creates the database. Suspends (production opens on the Offload).
// Errors: kDamaged (a checksum failed), kIo, kNoSpace, kInUse (another process holds it).
Result<std::unique_ptr<Engine>> open_rocks_engine(Suspend suspend, Host& host, Fibers& fibers,
                                                  RocksOptions options);

// True when RocksDB's hidden thread and entropy are replaced in this executable; a simulated engine
// refuses to open without it.
bool rocks_interposed();

}  // namespace kahuna::engine
