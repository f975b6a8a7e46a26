// Decides which backups of one cluster have expired. Reads no file and no clock.
//
//   RET1 the newest backup that can be restored stays. Without one, all stay;
//   RET2 a backup stays while a child does. An unreadable backup is presumed to build on its predecessor;
//   RET3 a damaged backup and its descendants do not count as kept. An archived one counts;
//   RET4 a renamed file stays, and does not count.
#pragma once

#include "kahuna/backup/catalog.h"

namespace kahuna::backup {

// A backup stays if either rule keeps it.
struct Retention {
  uint64_t count = 1;    // the newest so many
  uint64_t seconds = 0;  // all that are younger
};

// Each list has children before their parents, and no child in another list. The oldest list is first.
using Expired = std::vector<Catalog>;

// A backup that is not loaded counts as sound and full. If none expires so, none does once all are loaded.
Expired find_expired(const Catalog& catalog, Retention retention, Timestamp now);
// Null: no chain can be read from end to end.
const Stored* newest_restorable(const Catalog& catalog);

}  // namespace kahuna::backup
