// Splits partitions that are large or busy, and merges those that are small and idle.
#include "kahuna/placement/draft.h"
#include "kahuna/placement/survey.h"

namespace kahuna::placement {
namespace {

// Ascending keys keep the last partition of their bucket busy after every split. This bound ends those splits.
constexpr size_t kLoadSplitsPerMemberMax = 64;

bool should_merge(const Partition& left, const Partition& right, const Policy& policy) {
  if (left.is_meta() || right.keeps_start || right.keeps_replicas || left.factor != right.factor)
    return false;
  const bool stays_small =
      policy.split_bytes == 0 || left.bytes + right.bytes < policy.split_bytes / 4 * 3;
  return left.idle && right.idle && right.bytes < policy.merge_bytes && stays_small;
}

}  // namespace

void resize(Draft& draft) {
  const Policy& policy = draft.policy;
  const std::vector<Partition>& partitions = draft.view.partitions;
  const auto split_off = size_t(std::ranges::count(partitions, false, &Partition::keeps_start));
  const bool splits_by_load = policy.split_requests_per_second > 0 &&
                              split_off < kLoadSplitsPerMemberMax * draft.view.members.size();
  for (size_t i = 0; i < partitions.size(); ++i) {
    const Partition& each = partitions[i];
    if (each.is_meta() || each.refuses || !draft.is_free(each)) continue;
    if (policy.split_bytes > 0 && each.bytes > policy.split_bytes) {
      draft.send({Step::Kind::kSplitBySize, each.id, {}, "it held " + bytes_text(each.bytes)});
    } else if (splits_by_load && each.requests_per_second > policy.split_requests_per_second) {
      draft.send({Step::Kind::kSplitByLoad,
                  each.id,
                  {},
                  "it served " + std::to_string(each.requests_per_second) + " requests a second"});
    } else if (i > 0 && draft.is_free(partitions[i - 1]) &&
               should_merge(partitions[i - 1], each, policy)) {
      if (draft.send(
              {Step::Kind::kMerge, each.id, {}, "it was idle and held " + bytes_text(each.bytes)}))
        draft.take(partitions[i - 1]);
    }
  }
}

}  // namespace kahuna::placement
