// A file system that makes the names in a directory durable before it replaces the file CURRENT there. RocksDB syncs the
// directory only afterwards, so a power loss could keep the new CURRENT and lose the manifest that it names.
//
// After a failed replacement of CURRENT, RocksDB may delete the old manifest and the new tables. So the manifest that CURRENT
// names stays. If only the last sync has failed, a restart may find either manifest, and all files stay until the next replacement.
// One object serves one database.
#pragma once

#include <rocksdb/file_system.h>

#include <memory>

namespace kahuna::engine {

std::shared_ptr<rocksdb::FileSystem> with_ordered_names(std::shared_ptr<rocksdb::FileSystem> base);

}  // namespace kahuna::engine
