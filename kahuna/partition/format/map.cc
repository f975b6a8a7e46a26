#include "kahuna/partition/format/map.h"

#include <algorithm>
#include <bit>
#include <cstring>

#include "kahuna/partition/format/position.h"
#include "runtime/check.h"

namespace kahuna::partition {

std::vector<Descriptor> founding_descriptors(size_t count) {
  CHECK_GE(count, 1u);
  std::vector<Descriptor> all;
  all.push_back({.id = PartitionId(0), .start = "", .end = std::string(user_positions())});
  for (size_t i = 0; i < count; ++i) {
    // Partition i + 1 starts at i / count of the hash space; the last one has everything above.
    const auto first = uint64_t((static_cast<unsigned __int128>(i) << 64) / count);
    std::string start = i == 0 ? all.back().end : position_of_hash(first);
    if (i > 0) all.back().end = start;
    all.push_back({.id = PartitionId(i + 1), .start = std::move(start), .end = ""});
  }
  return all;
}

Map::Map(const std::vector<Descriptor>& founded) : partitions_(founded) {
  for (const Descriptor& each : founded) learned_.emplace_hint(learned_.end(), each.id, each);
}

bool Map::learn(const Descriptor& descriptor) {
  const Descriptor* known = learned(descriptor.id);
  if (empty() || (known && known->generation >= descriptor.generation) || is_absorbed(descriptor))
    return false;
  const auto first =
      std::ranges::lower_bound(partitions_, descriptor.start, {}, &Descriptor::start);
  const size_t place = size_t(first - partitions_.begin());
  auto inside = first;
  while (inside != partitions_.end() && descriptor.contains(inside->start)) ++inside;
  // Partitions of a higher generation were split off it since, and stay.
  const auto kept = std::remove_if(first, inside, [&](const Descriptor& each) {
    return each.generation <= descriptor.generation && learned_.erase(each.id) > 0;
  });
  const size_t last = size_t(kept - partitions_.begin());
  partitions_.erase(kept, inside);
  partitions_.insert(partitions_.begin() + ptrdiff_t(place), descriptor);
  learned_[descriptor.id] = descriptor;
  for (size_t i = place > 0 ? place - 1 : 0; i <= last; ++i)
    partitions_[i].end = i + 1 < size() ? partitions_[i + 1].start : std::string();
  return true;
}

bool Map::is_absorbed(const Descriptor& descriptor) const {
  return was_absorbed(descriptor, *learned(owner_of(descriptor.start).id));
}

const Descriptor* Map::learned(PartitionId id) const {
  const auto found = learned_.find(id);
  return found == learned_.end() ? nullptr : &found->second;
}

[[gnu::flatten]] const Descriptor& Map::owner_of(std::string_view position) const {
  CHECK(!empty());
  const auto behind = [](std::string_view at, const Descriptor& d) {
    // The hash at the start of a position nearly always decides.
    uint64_t mine = 0, its = 0;
    if (std::min(at.size(), d.start.size()) >= sizeof mine) {
      std::memcpy(&mine, at.data(), sizeof mine);
      std::memcpy(&its, d.start.data(), sizeof its);
    }
    return mine != its ? std::byteswap(mine) < std::byteswap(its) : at < d.start;
  };
  const auto after = std::upper_bound(std::next(begin()), end(), position, behind);
  return *std::prev(after);
}

const Descriptor* Map::find(PartitionId id) const {
  const Descriptor* known = learned(id);
  return known ? &owner_of(known->start) : nullptr;
}

}  // namespace kahuna::partition
