#include "kahuna/partition/indexes/prefix_sizes.h"

#include "kahuna/partition/format/hidden_keys.h"
#include "kahuna/partition/format/rows.h"
#include "kahuna/partition/indexes/names.h"
#include "kahuna/partition/indexes/scan.h"
#include "runtime/probe.h"

namespace kahuna::partition {
namespace {

// A replica that is no longer asked, such as a former leader, stops counting.
constexpr size_t kUnmeasuredWritesMax = 1'000'000;
constexpr size_t kMeasuredRecords = 4096;

}  // namespace

bool lies_below(std::string_view name, std::string_view prefix) {
  return name.starts_with(prefix) &&
         (!name.starts_with(kReservedPrefix) || prefix.starts_with(kReservedPrefix));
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
    // A name ends with 00 01, and the prefix of its database does not count.
    const size_t key_bytes = is_key ? split_database(name).key.size() - 2 : 0;
    sizes[i].bytes += sign * static_cast<int64_t>(key_bytes + head.value.size());
  }
}

void PrefixSizes::note_write(std::string_view position, const Head& before, const Head& after) {
  if (++writes_since_measure_ > kUnmeasuredWritesMax) return bounds_.clear();
  if (!cursor_.empty() && position >= cursor_) return;
  if (!MUTANT(quota_forgets_no_bytes)) add(sizes_, position, before, -1);
  add(sizes_, position, after, 1);
}

Result<std::vector<PrefixSizes::Size>> PrefixSizes::measure(
    engine::Engine& engine, const HeadCache& heads, const Descriptor& descriptor,
    const std::vector<std::string>& prefixes) {
  writes_since_measure_ = 0;
  std::vector<std::string> bounds;
  bounds.reserve(prefixes.size());
  for (const std::string& prefix : prefixes) bounds.push_back(name_bound(prefix));
  if (bounds != bounds_ || descriptor.generation != generation_) {
    bounds_ = std::move(bounds);
    sizes_.assign(bounds_.size(), {});
    generation_ = descriptor.generation;
    cursor_ = descriptor.start;
  }
  if (cursor_.empty()) return sizes_;
  std::vector<Size> sizes = sizes_;
  std::string next;
  WalkBudget budget{FAULT_POINT(quota_walk_is_slow) ? 2 : kMeasuredRecords, size_t{4} << 20};
  const auto count = [&](std::string_view position, const Head& head) {
    if (budget.spend(head.value.size()))
      add(sizes, position, head, 1);
    else
      next = position;
    return next.empty();
  };
  RETURN_IF_ERROR(visit_records(engine, heads, {.range = {cursor_, descriptor.end}}, count));
  sizes_ = std::move(sizes);
  cursor_ = std::move(next);
  return cursor_.empty() ? sizes_ : std::vector<Size>();
}

}  // namespace kahuna::partition
