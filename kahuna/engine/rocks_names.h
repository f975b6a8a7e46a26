// A file system that makes the names in a directory durable before it replaces the file CURRENT there. RocksDB syncs the
// directory only afterwards, so a power loss could keep the new CURRENT and lose the manifest that it names.
// It also keeps the manifest that CURRENT names, which RocksDB may delete after it has failed to replace CURRENT.
// One object serves one database.
#pragma once

#include <rocksdb/file_system.h>

#include <memory>

namespace kahuna::engine {

std::shared_ptr<rocksdb::FileSystem> with_ordered_names(std::shared_ptr<rocksdb::FileSystem> base);

}  // namespace kahuna::engine
