#include "kahuna/partition/indexes/prefix_sizes.h"

#include "kahuna/partition/format/hidden_keys.h"
#include "kahuna/partition/format/rows.h"
#include "kahuna/partition/indexes/caches.h"
#include "kahuna/partition/indexes/names.h"
#include "kahuna/partition/indexes/scan.h"
#include "runtime/probe.h"

namespace kahuna::partition {
namespace {

// A replica that is no longer asked, such as a former leader, stops counting.
constexpr size_t kUnmeasuredWritesMax = 1'000'000;
constexpr size_t kMeasuredRecords = 4096;
// The ends of retentions are rounded up to this part of a retention. A hold keeps more of them.
constexpr uint64_t kRetentionSteps = 16, kRetentionEndsMax = 256;

}  // namespace

size_t counted_key_bytes(std::string_view position) {
  // A name ends with 00 01, and the prefix of its database does not count.
  return split_database(name_in(position)).key.size() - 2;
}

PrefixSizes::PrefixSizes(std::shared_ptr<ReadTimes> read_times,
                         std::shared_ptr<const SharedRetention> retention)
    : read_times_(std::move(read_times)), retention_(std::move(retention)) {}
PrefixSizes::~PrefixSizes() = default;

void PrefixSizes::note_read(std::string_view position, Timestamp version) {
  caches_->on_read(position, version);
}

void PrefixSizes::add(std::vector<Size>& sizes, std::string_view position, const Head& head,
                      int64_t sign) const {
  if (!head.alive) return;
  const std::string_view name = name_in(position);
  for (size_t i = 0; i < bounds_.size(); ++i) {
    if (!lies_below(name, bounds_[i])) continue;
    const bool is_key = is_user_key(position);
    if (!is_key && owner_bytes_of_page(position) == 0) return;
    sizes[i].keys += is_key ? sign : 0;
    const size_t key_bytes = is_key ? counted_key_bytes(position) : 0;
    sizes[i].bytes += sign * static_cast<int64_t>(key_bytes + head.value.size());
    sizes[i].revision_bytes += sign * revision_bytes(position, head);
  }
}

const RetentionRule& PrefixSizes::rule_of(std::string_view position, const Head& head) const {
  const RetentionRule* rule = rules_->find(position, head.fields, head.value);
  return rule ? *rule : rules_->usual();
}

int64_t PrefixSizes::revision_bytes(std::string_view position, const Head& head) const {
  const int64_t earlier = head.revision.value() - head.created.revision.value();
  if (!rules_ || !head.alive || earlier <= 0) return 0;
  return std::min<int64_t>(earlier, rule_of(position, head).revisions - 1) * std::ssize(head.value);
}

void PrefixSizes::note_replaced(std::string_view position, const Head& before, const Head& after,
                                LogTime now) {
  const int64_t bytes =
      std::ssize(before.value) + revision_bytes(position, before) - revision_bytes(position, after);
  if (bytes <= 0 || (!is_user_key(position) && owner_bytes_of_page(position) == 0)) return;
  const uint64_t retention_ms = rule_of(position, before).retention_ms;
  const uint64_t step = (retention_ms / kRetentionSteps) + 1;
  const LogTime end((((now.value() + retention_ms) / step) + 1) * step);
  for (size_t i = 0; i < bounds_.size(); ++i) {
    if (!lies_below(name_in(position), bounds_[i])) continue;
    auto& ends = replaced_[i];
    ends[end].add({static_cast<uint64_t>(bytes), after.version});
    if (ends.size() <= kRetentionEndsMax) continue;
    const auto first = ends.extract(ends.begin());
    ends.begin()->second.add(first.mapped());
  }
}

uint64_t PrefixSizes::history_bytes(size_t prefix, LogTime now) {
  if (!retention_) return 0;
  const Timestamp held(retention_->lowest_held);
  auto& ends = replaced_[prefix];
  std::erase_if(ends,
                [&](const auto& each) { return each.first < now && each.second.version <= held; });
  auto bytes = static_cast<uint64_t>(sizes_[prefix].revision_bytes);
  for (const auto& [end, values] : ends) bytes += values.bytes;
  return bytes;
}

void PrefixSizes::note_write(std::string_view position, const Head& before, const Head& after,
                             LogTime now) {
  if (++writes_since_measure_ > kUnmeasuredWritesMax) {
    caches_.reset();
    return bounds_.clear();
  }
  if (caches_) caches_->on_write(position, before, after);
  if (rules_ && before.alive) note_replaced(position, before, after, now);
  if (!cursor_.empty() && position >= cursor_) return;
  add(sizes_, position, before, -1);
  add(sizes_, position, after, 1);
}

Result<bool> PrefixSizes::measure(engine::Engine& engine, const HeadCache& heads,
                                  const Descriptor& descriptor,
                                  const std::vector<std::string>& prefixes,
                                  const CacheQuery& caches) {
  writes_since_measure_ = 0;
  std::vector<std::string> bounds;
  bounds.reserve(prefixes.size());
  for (const std::string& prefix : prefixes) bounds.push_back(name_bound(prefix));
  const bool evicts = read_times_ && !caches.prefixes.empty();
  const bool has_policies = caches_ ? caches_->has_policies_of(caches) : !evicts;
  auto rules = retention_ ? retention_->get() : nullptr;
  if (bounds != bounds_ || !has_policies || descriptor.generation != generation_ ||
      rules != rules_) {
    if (bounds != bounds_ || descriptor.generation != generation_)
      replaced_.assign(bounds.size(), {});
    rules_ = std::move(rules);
    bounds_ = std::move(bounds);
    sizes_.assign(bounds_.size(), {});
    generation_ = descriptor.generation;
    cursor_ = descriptor.start;
    caches_ = evicts ? std::make_unique<Caches>(bounds_, caches, read_times_) : nullptr;
  }
  if (caches_) caches_->on_query(caches);
  if (cursor_.empty()) return true;
  std::vector<Size> sizes = sizes_;
  RecordWalk walk{
      engine, heads, {FAULT_POINT(quota_walk_is_slow) ? 2 : kMeasuredRecords, size_t{4} << 20}};
  const auto count = [&](std::string_view position, const Head& head) {
    add(sizes, position, head, 1);
    if (caches_) caches_->on_found(position, head);
    return true;
  };
  ASSIGN_OR_RETURN(cursor_, walk.step({cursor_, descriptor.end}, count));
  sizes_ = std::move(sizes);
  return cursor_.empty();
}

}  // namespace kahuna::partition
