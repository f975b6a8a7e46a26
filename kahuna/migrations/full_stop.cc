#include "kahuna/migrations/full_stop.h"

#include "kahuna/node/cluster/marker_file.h"

namespace kahuna::migrations {
namespace {

constexpr const char* kFullStopMarker = "upgrade.full-stop";

Result<bool> has_old_journal(Suspend s, Host& host, journal::Options options,
                             const node::Layout& layout) {
  options.dir = layout.journal_dir(options.dir, 0);
  ASSIGN_OR_RETURN(const uint32_t format, journal::Journal::read_format(s, host, options));
  return format != 0 && format < journal::kFormatVersion;
}

}  // namespace

Result<bool> begin_full_stop(Suspend s, Host& host, const journal::Options& journal,
                             const node::Identity& identity,
                             const std::function<std::vector<node::Hello>()>& probe_members) {
  if (!identity.founding() || identity.founding()->level >= kOldestLiveLevel) return false;
  ASSIGN_OR_RETURN(const bool has_begun, node::has_marker(s, *host.disk, kFullStopMarker));
  ASSIGN_OR_RETURN(const bool is_old, has_old_journal(s, host, journal, identity.layout()));
  if (!is_old) return has_begun;
  for (const node::Hello& member : probe_members()) RETURN_IF_ERROR(check_floor(member));
  // A node with a full disk must start. Its journal then stays old, too.
  if (auto noted = node::create_marker(s, *host.disk, kFullStopMarker);
      !noted && noted.error().code != ErrorCode::kNoSpace)
    return fail(std::move(noted.error()));
  return true;
}

void end_full_stop(Suspend s, Disk& disk) {
  (void)node::remove_marker(s, disk, kFullStopMarker);
}

Result<> check_floor(const node::Hello& peer) {
  if (peer.level > kOldestLiveLevel) return {};
  return fail(ErrorCode::kVersion,
              "node '" + peer.name +
                  "' runs an earlier release, and this cluster has not reached level 12. Stop all "
                  "nodes and start them with this program, or first finish an upgrade to 0.5.0. If "
                  "all nodes have run 0.5.0, start it again here, and run 'kahuna level release'");
}

}  // namespace kahuna::migrations
