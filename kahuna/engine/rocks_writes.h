// A file system that reports an exhausted quota (EDQUOT) and a file size limit (EFBIG) as a full
// disk. RocksDB knows only ENOSPC, and would report an I/O error.
#pragma once

#include <rocksdb/file_system.h>

#include <memory>

namespace kahuna::engine {

std::shared_ptr<rocksdb::FileSystem> with_quotas_as_full_disks(
    std::shared_ptr<rocksdb::FileSystem> base);

}  // namespace kahuna::engine
