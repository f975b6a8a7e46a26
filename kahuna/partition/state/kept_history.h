// Adds up the earlier values of a key that its retention, its revisions or a hold still keep. The
// sum does not depend on how far compactions have come. Lives for one query.
#pragma once

#include "kahuna/partition/format/retention_rules.h"
#include "kahuna/partition/indexes/head_cache.h"
#include "kahuna/partition/state/state_machine.h"

namespace kahuna::partition {

class KeptHistory {
 public:
  // `now_ms` is on the timeline. The other arguments outlive this.
  KeptHistory(engine::Engine& engine, const HeadCache& heads, const Limits& limits,
              uint64_t now_ms);

  Result<uint64_t> bytes_at(const std::string& position) const;
  // About the bytes that bytes_at() reads. `head` is the newest record there.
  uint64_t estimate_at(std::string_view position, const Head& head) const;

 private:
  engine::Retention retention_of(std::string_view position, const Head& earlier) const;

  engine::Engine& engine_;
  const HeadCache& heads_;
  std::shared_ptr<const RetentionRules> rules_;  // null: every row counts
  uint64_t now_ms_;
  Timestamp lowest_held_ = kLatest;
};

}  // namespace kahuna::partition
