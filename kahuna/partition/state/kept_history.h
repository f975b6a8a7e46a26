// The earlier values of a key that its retention, its revisions or a hold still keep. No result depends
// on how far compactions have come. Each object lives for one query.
#pragma once

#include <functional>

#include "kahuna/partition/format/retention_rules.h"
#include "kahuna/partition/indexes/head_cache.h"
#include "kahuna/partition/state/state_machine.h"

namespace kahuna::partition {

// The records of a key that reads may show (RUL4 of format/retention_rules.h).
class ReadableHistory {
 public:
  // All outlive this.
  ReadableHistory(engine::Engine& engine, const HeadCache& heads, const Limits& limits)
      : engine_(engine), heads_(heads), limits_(limits) {}

  // Visits them from the newest on, with gaps, until `take` returns false. kDamaged: a malformed row.
  Result<> visit(const std::string& position, const std::function<bool(const Head&)>& take) const;
  // False: shows() holds for all keys.
  bool may_hide(Timestamp at) const {
    return at != kLatest && limits_.retention && at < limits_.retention->newest_horizon();
  }
  // Whether a read at `at` may show the value that the key had then.
  Result<bool> shows(const std::string& position, Timestamp at) const;
  // As shows(), with the error of a dropped value.
  Result<> check(const std::string& position, Timestamp at) const;

 private:
  // `take` also learns whether the record is kept.
  Result<> walk(const std::string& position,
                const std::function<bool(const Head&, bool is_kept)>& take) const;

  engine::Engine& engine_;
  const HeadCache& heads_;
  const Limits& limits_;
};

// Adds up their bytes.
class KeptHistory {
 public:
  // `now_ms` is on the timeline. The other arguments outlive this.
  KeptHistory(engine::Engine& engine, const HeadCache& heads, const Limits& limits,
              uint64_t now_ms);

  Result<uint64_t> bytes_at(const std::string& position) const;
  // About the bytes that bytes_at() reads. `head` is the newest record there.
  uint64_t estimate_at(std::string_view position, const Head& head) const;

 private:
  engine::Engine& engine_;
  const HeadCache& heads_;
  KeptValues kept_;
};

}  // namespace kahuna::partition
