// A bucket of backups in memory. Some of its calls fail, before or after their effect.
#pragma once

#include <map>
#include <memory>
#include <string>

#include "kahuna/backup/storage.h"
#include "runtime/random.h"

namespace kahuna::sim {

struct BackupBucket {
  static constexpr const char* kPath = "s3://backups";

  RandomStream random;
  uint64_t failures_left = 0;
  std::map<std::string, std::string> objects = {};  // by path
};

backup::Access access_to(std::shared_ptr<BackupBucket> bucket);

// Checks that at least so many backups are left, that all are whole, and that a flipped bit is noticed.
Result<> check_backups(const BackupBucket& bucket, size_t count_min);

}  // namespace kahuna::sim
