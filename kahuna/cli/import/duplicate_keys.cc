#include "kahuna/cli/import/duplicate_keys.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "runtime/hash.h"

namespace kahuna::cli {

Result<> DuplicateKeys::add(std::string_view key, uint64_t line) {
  const Seen seen{hash64(as_bytes(key), 1), hash64(as_bytes(key), 2), line};
  Bucket& bucket = buckets_[seen.low % kBuckets];
  bucket.recent.push_back(seen);
  if (bucket.recent.size() < kBlockKeys) return {};
  RETURN_IF_ERROR(scratch_.write(
      scratch_bytes_, {reinterpret_cast<const char*>(bucket.recent.data()), kBlockBytes}));
  bucket.blocks.push_back(std::exchange(scratch_bytes_, scratch_bytes_ + kBlockBytes));
  bucket.recent.clear();
  return {};
}

Result<> DuplicateKeys::check() {
  std::pair<uint64_t, uint64_t> first{UINT64_MAX, 0};  // the repeating line, and the earlier one
  for (Bucket& bucket : buckets_) {
    std::vector<Seen> all = std::move(bucket.recent);
    for (const uint64_t offset : bucket.blocks) {
      all.resize(all.size() + kBlockKeys);
      RETURN_IF_ERROR(scratch_.read(
          offset, {reinterpret_cast<char*>(&all[all.size() - kBlockKeys]), kBlockBytes}));
    }
    std::ranges::sort(all);
    for (size_t i = 1; i < all.size(); ++i)
      if (all[i].high == all[i - 1].high && all[i].low == all[i - 1].low)
        first = std::min(first, {all[i].line, all[i - 1].line});
  }
  if (first.first == UINT64_MAX) return {};
  return fail(ErrorCode::kInvalid,
              fmt::format("line {}: its key is on line {} too; keep one of them", first.first,
                          first.second));
}

}  // namespace kahuna::cli
