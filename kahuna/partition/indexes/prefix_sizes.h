// Counts the keys and bytes below the prefixes of quotas in one partition. A walk counts them once,
// and writes then keep the counts. Only the replica that is asked counts, in its memory.
//
//   PSZ1 the counts are exact for the positions below the cursor;
//   PSZ2 other prefixes, policies or retentions, or another generation of the partition, begin a new walk;
//   PSZ3 history is an estimate. A key's last revisions count with the size of its value, and further
//        values for their retention, if a write has replaced them since the walk began.
#pragma once

#include <map>
#include <memory>
#include <string>
#include <vector>

#include "kahuna/engine/engine.h"
#include "kahuna/partition/format/eviction.h"
#include "kahuna/partition/format/retention_rules.h"
#include "kahuna/partition/format/types.h"
#include "kahuna/partition/indexes/head_cache.h"

namespace kahuna::partition {

// The bytes that a quota counts for the name of the key at that position.
size_t counted_key_bytes(std::string_view position);

class Caches;
class ReadTimes;

class PrefixSizes {
 public:
  struct Size {
    int64_t keys = 0, bytes = 0;
    int64_t revision_bytes = 0;  // of the earlier revisions that outlast their retention
  };

  // Without `read_times` it offers no keys for eviction, and without `retention` it counts no history.
  explicit PrefixSizes(std::shared_ptr<ReadTimes> read_times,
                       std::shared_ptr<const SharedRetention> retention = {});
  ~PrefixSizes();

  void on_write(std::string_view position, const Head& before, const Head& after, LogTime now) {
    if (!bounds_.empty()) note_write(position, before, after, now);
  }
  // A client has read the key. `version` is the partition's highest.
  void on_read(std::string_view position, Timestamp version) {
    if (caches_ && !is_inspecting_) note_read(position, version);
  }
  void set_inspecting(bool is_inspecting) { is_inspecting_ = is_inspecting; }
  // Walks one step further. False: records are left. An error changes no count.
  Result<bool> measure(engine::Engine& engine, const HeadCache& heads, const Descriptor& descriptor,
                       const std::vector<std::string>& prefixes, const CacheQuery& caches);
  const std::vector<Size>& counted() const { return sizes_; }
  // Of the prefix with that index.
  uint64_t history_bytes(size_t prefix, LogTime now);
  // Null: no quota evicts.
  Caches* caches() { return caches_.get(); }

 private:
  void note_read(std::string_view position, Timestamp version);
  void note_write(std::string_view position, const Head& before, const Head& after, LogTime now);
  const RetentionRule& rule_of(std::string_view position, const Head& head) const;
  int64_t revision_bytes(std::string_view position, const Head& head) const;
  void note_replaced(std::string_view position, const Head& before, const Head& after, LogTime now);
  void add(std::vector<Size>& sizes, std::string_view position, const Head& head,
           int64_t sign) const;

  std::vector<std::string>
      bounds_;  // the prefixes, escaped as in positions; empty: it does not count
  std::vector<Size> sizes_;
  // For each prefix: the replaced values, by the log time at which their retention ends.
  std::vector<std::map<LogTime, engine::Garbage>> replaced_;
  uint64_t generation_ = 0;
  std::string cursor_;  // empty: the walk is complete
  size_t writes_since_measure_ = 0;
  const std::shared_ptr<ReadTimes> read_times_;
  const std::shared_ptr<const SharedRetention> retention_;
  std::shared_ptr<const RetentionRules> rules_;  // of the counts
  bool is_inspecting_ = false;
  std::unique_ptr<Caches> caches_;
};

}  // namespace kahuna::partition
