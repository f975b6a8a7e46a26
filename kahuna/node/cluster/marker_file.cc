#include "kahuna/node/cluster/marker_file.h"

namespace kahuna::node {

Result<bool> has_marker(Suspend suspend, Disk& disk, const char* marker) {
  auto file = open(suspend, disk, marker, {});
  if (file) return true;
  if (file.error().code == ErrorCode::kNotFound) return false;
  return fail(std::move(file.error()));
}

Result<> create_marker(Suspend suspend, Disk& disk, const char* marker) {
  auto file = open(suspend, disk, marker, {.create = true, .write = true});
  if (!file) return fail(std::move(file.error()));
  file->reset();
  return sync_dir(suspend, disk, "");
}

Result<> remove_marker(Suspend suspend, Disk& disk, const char* marker) {
  ASSIGN_OR_RETURN(bool noted, has_marker(suspend, disk, marker));
  if (!noted) return {};
  RETURN_IF_ERROR(remove(suspend, disk, marker));
  return sync_dir(suspend, disk, "");
}

}  // namespace kahuna::node
