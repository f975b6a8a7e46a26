#include "kahuna/node/replica/state/range_owners.h"

#include "kahuna/partition/format/rows.h"
#include "kahuna/partition/state/split_merge.h"
#include "runtime/check.h"

namespace kahuna::node {

using partition::Descriptor;

Descriptor widened(Descriptor later, const Descriptor& earlier) {
  if (!later.end.empty() && earlier.contains(later.end)) later.end = earlier.end;
  return later;
}

Result<std::vector<Descriptor>> stored_descriptors(engine::Engine& engine,
                                                   const std::vector<Descriptor>& founded) {
  std::map<PartitionId, Descriptor> found;
  for (const Descriptor& each : founded)
    if (engine.applied().contains(each.id)) found[each.id] = each;
  bool malformed = false;
  const auto visit = [&](std::string_view row, std::string_view value) {
    const uint64_t id = partition::partition_in_row(row).value();
    const auto kind = engine::RowKind(row.front());
    if (kind == engine::RowKind::kInstall && id < founded.size())
      found.try_emplace(PartitionId(id), founded[id]);
    if (kind != engine::RowKind::kDescriptor) return true;
    const auto read = partition::read_descriptor_value(PartitionId(id), value);
    malformed = !read;
    if (read) found[read->id] = *read;
    return !malformed;
  };
  RETURN_IF_ERROR(engine.scan(partition::make_descriptor_row({}),
                              partition::make_install_row(PartitionId(UINT64_MAX)), visit));
  if (malformed) return fail(ErrorCode::kDamaged, "a malformed descriptor row");
  std::vector<Descriptor> descriptors;
  for (auto& [id, each] : found) descriptors.push_back(std::move(each));
  return descriptors;
}

Result<> RangeOwners::load(engine::Engine& engine, const std::vector<Descriptor>& stored) {
  std::map<PartitionId, Descriptor> vacated;
  std::string value;
  for (const Descriptor& each : stored) {
    ASSIGN_OR_RETURN(const bool installs, engine.get(partition::make_install_row(each.id), value));
    const auto install = installs ? partition::read_install_value(value) : std::nullopt;
    if (install && install->vacant)
      vacated[each.id] = each;
    else if (!claim(each).granted)
      return fail(ErrorCode::kDamaged, "partition " + std::to_string(each.id.value()) +
                                           " shares its range in the store with another");
  }
  const std::lock_guard lock(mutex_);
  vacated_ = std::move(vacated);
  return {};
}

RangeOwners::Verdict RangeOwners::claim(const Descriptor& descriptor) {
  const std::lock_guard lock(mutex_);
  Verdict verdict{.granted = true};
  Descriptor range = descriptor;
  bool grows = true;
  auto other = claims_.upper_bound(descriptor.start);
  if (other != claims_.begin() && std::prev(other)->second.range.contains(descriptor.start))
    --other;
  for (; other != claims_.end() && (descriptor.end.empty() || other->first < descriptor.end);
       ++other) {
    const auto& [held, unopened] = other->second;
    if (held.id == descriptor.id) {
      if (unopened) return {};
      range = widened(descriptor, held);
      grows = range.end != held.end;
      continue;
    }
    verdict.granted = false;
    if (partition::was_absorbed(held, descriptor)) verdict.absorbed.push_back(held.id);
    verdict.outdated |= held.generation > descriptor.generation;
  }
  for (const auto& [id, gone] : vacated_)
    if (grows && gone.generation > descriptor.generation && descriptor.contains(gone.start))
      verdict.outdated = true;
  if (verdict.outdated) verdict.granted = false;
  if (!verdict.granted) return verdict;
  claims_[descriptor.start].range = std::move(range);
  vacated_.erase(descriptor.id);
  return verdict;
}

void RangeOwners::narrow(const Descriptor& descriptor) {
  const std::lock_guard lock(mutex_);
  claims_.at(descriptor.start).range = descriptor;
}

void RangeOwners::split(const Descriptor& parent, const Descriptor& child) {
  const std::lock_guard lock(mutex_);
  claims_.at(parent.start).range = parent;
  CHECK(claims_.emplace(child.start, Claim{child, /*unopened=*/true}).second);
}

void RangeOwners::child_opened(const Descriptor& child) {
  const std::lock_guard lock(mutex_);
  claims_.at(child.start).unopened = false;
  expected_.erase(child.id);
}

void RangeOwners::vacate(const Descriptor& claim) {
  const std::lock_guard lock(mutex_);
  claims_.erase(claim.start);
  vacated_[claim.id] = claim;
}

void RangeOwners::expect_child(PartitionId child, Index split) {
  const std::lock_guard lock(mutex_);
  expected_[child] = split;
}

std::map<PartitionId, Index> RangeOwners::expected_children() const {
  const std::lock_guard lock(mutex_);
  return expected_;
}

bool RangeOwners::has(const Descriptor& descriptor) const {
  const std::lock_guard lock(mutex_);
  const auto found = claims_.find(descriptor.start);
  return found != claims_.end() && found->second.range.id == descriptor.id;
}

std::vector<Descriptor> RangeOwners::claims() const {
  const std::lock_guard lock(mutex_);
  std::vector<Descriptor> ranges;
  for (const auto& [start, claim] : claims_) ranges.push_back(claim.range);
  return ranges;
}

}  // namespace kahuna::node
