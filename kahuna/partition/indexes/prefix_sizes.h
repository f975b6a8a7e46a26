// Counts the keys and bytes below the prefixes of quotas in one partition. A walk counts them once,
// and writes then keep the counts. Only the replica that is asked counts, in its memory.
//
//   PSZ1 the counts are exact for the positions below the cursor;
//   PSZ2 other prefixes or policies, or another generation of the partition, begin a new walk.
#pragma once

#include <memory>
#include <string>
#include <vector>

#include "kahuna/engine/engine.h"
#include "kahuna/partition/format/eviction.h"
#include "kahuna/partition/format/types.h"
#include "kahuna/partition/indexes/head_cache.h"

namespace kahuna::partition {

// Whether a quota on the prefix concerns that key. The empty prefix does not concern reserved names.
bool lies_below(std::string_view name, std::string_view prefix);
// The bytes that a quota counts for the name of the key at that position.
size_t counted_key_bytes(std::string_view position);

class Caches;
class ReadTimes;

class PrefixSizes {
 public:
  struct Size {
    int64_t keys = 0, bytes = 0;
  };

  // Without `read_times` it offers no keys for eviction.
  explicit PrefixSizes(std::shared_ptr<ReadTimes> read_times);
  ~PrefixSizes();

  void on_write(std::string_view position, const Head& before, const Head& after) {
    if (!bounds_.empty()) note_write(position, before, after);
  }
  // A client has read the key. `version` is the partition's highest.
  void on_read(std::string_view position, Timestamp version) {
    if (caches_) note_read(position, version);
  }
  // Walks one step further. False: records are left. An error changes no count.
  Result<bool> measure(engine::Engine& engine, const HeadCache& heads, const Descriptor& descriptor,
                       const std::vector<std::string>& prefixes, const CacheQuery& caches);
  const std::vector<Size>& counted() const { return sizes_; }
  // Null: no quota evicts.
  Caches* caches() { return caches_.get(); }

 private:
  void note_read(std::string_view position, Timestamp version);
  void note_write(std::string_view position, const Head& before, const Head& after);
  void add(std::vector<Size>& sizes, std::string_view position, const Head& head,
           int64_t sign) const;

  std::vector<std::string>
      bounds_;  // the prefixes, escaped as in positions; empty: it does not count
  std::vector<Size> sizes_;
  uint64_t generation_ = 0;
  std::string cursor_;  // empty: the walk is complete
  size_t writes_since_measure_ = 0;
  const std::shared_ptr<ReadTimes> read_times_;
  std::unique_ptr<Caches> caches_;
};

}  // namespace kahuna::partition
