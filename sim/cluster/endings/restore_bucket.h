// A bucket of backups in memory. Some of its calls fail, before or after their effect.
// It may also be full, refuse to delete an object, or refuse to read an archived one.
#pragma once

#include <map>
#include <memory>
#include <set>
#include <string>

#include "kahuna/backup/storage.h"
#include "runtime/random.h"

namespace kahuna::sim {

struct BackupBucket {
  static constexpr const char* kPath = "s3://backups";

  RandomStream random;
  uint64_t failures_left = 0;
  std::map<std::string, std::string> objects = {};  // by path
  std::set<std::string> locked = {}, archived = {};
  uint64_t full_uploads_left = 0;  // so many find no room, unless a deletion makes some

  // Draws the locks, the archived objects and the lack of room again.
  void draw_refusals();
};

backup::Access access_to(std::shared_ptr<BackupBucket> bucket);

// Checks that at least so many backups are left, that all are whole, and that a flipped bit is noticed.
// Also prunes copies of the bucket under other refusals.
Result<> check_backups(const BackupBucket& bucket, size_t count_min);

}  // namespace kahuna::sim
