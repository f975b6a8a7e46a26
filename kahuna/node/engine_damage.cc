#include "kahuna/node/engine_damage.h"

#include <algorithm>
#include <memory>
#include <vector>

#include "kahuna/node/cluster/marker_file.h"

namespace kahuna::node {
namespace {
constexpr const char* kDamaged = "engine.damaged";
constexpr const char* kOnly = "engine.only";
}  // namespace

Result<bool> is_engine_damaged(Suspend suspend, Disk& disk) {
  return has_marker(suspend, disk, kDamaged);
}
Result<> note_damaged_engine(Suspend suspend, Disk& disk) {
  return create_marker(suspend, disk, kDamaged);
}
Result<> forget_damaged_engine(Suspend suspend, Disk& disk) {
  return remove_marker(suspend, disk, kDamaged);
}
Result<bool> is_only_copy(Suspend suspend, Disk& disk) {
  return has_marker(suspend, disk, kOnly);
}
Result<> note_only_copy(Suspend suspend, Disk& disk, bool only) {
  return only ? create_marker(suspend, disk, kOnly) : remove_marker(suspend, disk, kOnly);
}

Result<> remove_engine(Suspend suspend, Disk& disk, const std::string& dir) {
  auto names = list(suspend, disk, dir);
  if (!names && names.error().code == ErrorCode::kNotFound) return {};
  if (!names) return fail(std::move(names.error()));
  // What RocksDB begins with goes first: without it the rest is nothing.
  std::stable_partition(names->begin(), names->end(),
                        [](const std::string& name) { return name == "CURRENT"; });
  for (const std::string& name : *names) {
    RETURN_IF_ERROR(remove(suspend, disk, dir + "/" + name));
    if (name == "CURRENT") RETURN_IF_ERROR(sync_dir(suspend, disk, dir));
  }
  return sync_dir(suspend, disk, dir);
}

}  // namespace kahuna::node
