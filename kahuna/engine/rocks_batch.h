// Turns a WriteBatch into RocksDB's.
#pragma once

#include <rocksdb/write_batch.h>

#include "kahuna/engine/engine.h"

namespace kahuna::engine {

struct RocksBatch {
  rocksdb::WriteBatch operations;  // without marks and late puts
  // In the order of rows, each insertion starts where the one before it has ended. A batch that removes a range keeps
  // its own order.
  bool is_sorted = true;
};

RocksBatch to_rocks_batch(const WriteBatch& batch);

}  // namespace kahuna::engine
