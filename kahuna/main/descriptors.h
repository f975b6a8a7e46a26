// Divides a server's file descriptors (ulimit -n): journal, engine and peers get a reserve, and clients
// get the rest. A node without a descriptor for its next log segment would have to stop.
#pragma once

#include <cstddef>
#include <cstdint>

#include "runtime/error.h"

namespace kahuna {

struct Descriptors {
  size_t segments = 0;    // of the journals, per event loop
  int engine_files = 0;   // RocksDB's tables and other files; -1: no limit
  size_t clients = 0;     // connections
  size_t nodes = 0;       // further connections, for peers and for pending handshakes
  size_t loop_links = 0;  // connections of the other loops to peers, and as many from theirs
};

// `limit` is the process's limit. `others` is the present number of peers; more may join if descriptors
// remain. kInvalid: the limit is too low for any server.
Result<Descriptors> share_descriptors(uint64_t limit, size_t loops, size_t others);

}  // namespace kahuna
