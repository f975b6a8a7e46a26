#include "kahuna/gateway/redis/execution/scan_pages.h"

#include <utility>

#include "kahuna/gateway/redis/execution/context.h"
#include "runtime/probe.h"
#include "schemas/body.h"
#include "schemas/keys_generated.h"
#include "schemas/tables.h"

namespace kahuna::gateway::redis {
namespace {

// Longer pages repay the requests to all partitions, which run at the same time.
constexpr uint32_t kWalkedCountMax = 100;
constexpr int kRangesOfPageMax = 8;
// Any other place is a name.
constexpr std::string_view kWalkMark = "__kahuna:walk:";

struct ScanWalk {
  std::string first;       // earlier names were on the pages before the walk
  std::string start, end;  // the current range; an empty end: it is the last
  std::string from;        // the next name in that range

  void enter(const partition::Map& map, std::string position) {
    start = std::move(position);
    end = map.owner_of(start).end;
    from = first;
  }
  bool ends_by(std::string_view position) const {
    return position.empty() || (!end.empty() && end <= position);
  }
  bool contains(const std::string& key) const {
    const std::string position = partition::position_of(key);
    return position >= start && !ends_by(position);
  }
  std::string pack() const {
    return std::string(kWalkMark) + Packer().text(first).text(start).text(end).text(from).bytes;
  }
};

// Lists the partitions that overlap the range. kWrongPartition: this node's map is outdated.
Result<NamePage> list_range(Scope& scope, const std::string& prefix, const ScanWalk& walk,
                            uint32_t count) {
  Cluster& cluster = scope.context.cluster;
  const std::string body = make_body([&](auto& builder) {
    const auto begin = bytes_in(builder, prefix);
    const auto first = bytes_in(builder, walk.from);
    return keys::CreateList(builder, begin, first, /*folders=*/false, /*counts=*/false,
                            /*names_only=*/true);
  });
  NamePage page;
  for (ScanWalk rest = walk;;) {
    node::Request request{.command = {.kind = partition::kListPart, .body = body}, .limit = count};
    request.partition = cluster.service.view().map()->owner_of(rest.start).id;
    request.regroups = request.hides_versions = true;
    const node::Response response = cluster.call(scope.s, std::move(request));
    if (!response.ok()) return fail(response.error);
    const auto listing = Body<keys::Listing>::read(response.body);
    if (!listing) return fail(ErrorCode::kVersion, "a node's listing is malformed");
    for (const keys::Listed* item : all((*listing)->items()))
      if (std::string key = text_of(item->key()); rest.contains(key))
        page.keys.push_back(std::move(key));
    const std::string_view next = view_of((*listing)->next()), end = view_of((*listing)->end());
    if (!next.empty() && (page.next.empty() || next < page.next)) page.next = next;
    if (rest.ends_by(end)) break;
    if (end <= rest.start) return fail(ErrorCode::kWrongPartition, "a partition was split");
    rest.start = end;
  }
  if (!page.next.empty())
    std::erase_if(page.keys, [&](const std::string& key) { return key >= page.next; });
  return page;
}

// Only the listing of all partitions shows a transaction's writes, and waits for a new map.
Result<NamePage> page_of_range(Scope& scope, const std::string& prefix, const ScanWalk& walk,
                               uint32_t count) {
  if (!scope.txn) {
    Result<NamePage> page = list_range(scope, prefix, walk, count);
    if (page || page.error().code != ErrorCode::kWrongPartition) return page;
  }
  ASSIGN_OR_RETURN(NamePage page, list_page(scope, {prefix}, walk.from, count));
  std::erase_if(page.keys, [&](const std::string& key) { return !walk.contains(key); });
  return page;
}

Result<NamePage> continue_walk(Scope& scope, const std::string& prefix, ScanWalk walk,
                               uint32_t count) {
  SOMETIMES(redis_scan_walks_partitions);
  NamePage page;
  for (int ranges = 0; ranges < kRangesOfPageMax && page.keys.size() < count; ++ranges) {
    const auto left = static_cast<uint32_t>(count - page.keys.size());
    ASSIGN_OR_RETURN(NamePage part, page_of_range(scope, prefix, walk, left));
    for (std::string& key : part.keys) page.keys.push_back(std::move(key));
    walk.from = std::move(part.next);
    if (!walk.from.empty()) break;
    if (walk.end.empty()) return page;
    walk.enter(*scope.context.cluster.service.view().map(), walk.end);
  }
  page.next = walk.pack();
  return page;
}

}  // namespace

Result<NamePage> scan_page(Scope& scope, const std::string& prefix, const std::string& place,
                           uint32_t count) {
  ScanWalk walk;
  if (place.starts_with(kWalkMark)) {
    Unpacker in(std::string_view(place).substr(kWalkMark.size()));
    for (std::string* field : {&walk.first, &walk.start, &walk.end, &walk.from}) *field = in.text();
    return continue_walk(scope, prefix, std::move(walk), count);
  }
  if (place.empty() || scope.txn || count > kWalkedCountMax)
    return list_page(scope, {prefix}, place, count);
  walk.first = place;
  walk.enter(*scope.context.cluster.service.view().map(), partition::position_of_hash(0));
  return continue_walk(scope, prefix, std::move(walk), count);
}

}  // namespace kahuna::gateway::redis
