#include "kahuna/gateway/compat/routing.h"

#include <limits>

#include "kahuna/gateway/compat/parts.h"
#include "kahuna/node/api/frontend_api.h"
#include "kahuna/node/api/meta.h"
#include "kahuna/partition/format/map.h"
#include "kahuna/partition/format/position.h"
#include "runtime/hash.h"

namespace kahuna::gateway::compat {
namespace {

// The first key at or behind a bound, which may be shorter than any position of a key.
std::string key_at(const std::string& position) {
  std::string key = partition::key_of(position);
  return key.empty() ? partition::key_of(position + std::string("\0\1", 2)) : key;
}

}  // namespace

Routing route_space(Cluster& cluster, const std::string& space) {
  Routing routing;
  const partition::Map* map = cluster.service.view().map();
  if (!map) return routing;
  const partition::PositionRange keys = partition::positions_of_space(bucket_of(space));
  Hash128 hash;
  for (const partition::Descriptor& each : *map) {
    if (each.id == node::kMetaPartition) continue;
    const auto id = static_cast<int64_t>(each.id.value());
    hash.add(each.id.value());
    hash.add(each.generation);
    hash.add(as_bytes(each.start));
    const auto route = cluster.service.route_of(each.id);
    routing.leaders.push_back({.partition = id, .endpoint = route ? route->address : ""});
    const bool has_keys = each.start < keys.end && (each.end.empty() || each.end > keys.start);
    if (space.empty() || !has_keys) continue;
    Routing::Range range{.partition = id, .generation = static_cast<int64_t>(each.generation)};
    if (each.start > keys.start) range.start = key_at(each.start);
    if (!each.end.empty() && each.end < keys.end) range.end = key_at(each.end);
    routing.ranges.push_back(std::move(range));
  }
  routing.version = static_cast<int64_t>(hash.low() & std::numeric_limits<int64_t>::max());
  return routing;
}

}  // namespace kahuna::gateway::compat
