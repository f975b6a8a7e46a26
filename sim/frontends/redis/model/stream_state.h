// A stream in the model (model.h), with its groups.
#pragma once

#include <algorithm>
#include <compare>

#include "sim/frontends/redis/transcript.h"

namespace kahuna::sim::redis {

// Inclusive bounds of a time of day by the cluster's clock, or of an idle time.
struct TimeBounds {
  static constexpr int64_t kEndMs = int64_t{1} << 52;
  int64_t min_ms = 0, max_ms = kEndMs;

  TimeBounds idle_at(TimeBounds now) const {
    return {std::max<int64_t>(now.min_ms - max_ms, 0), std::max<int64_t>(now.max_ms - min_ms, 0)};
  }
  Value reply() const { return Value::integer(min_ms, max_ms - min_ms); }
  auto operator<=>(const TimeBounds&) const = default;
};

struct GroupState {
  struct Pending {
    std::string owner;
    TimeBounds delivered;
    int64_t deliveries = 1;
    auto operator<=>(const Pending&) const = default;
  };
  struct Consumer {
    TimeBounds seen;                   // its last attempt to read or claim
    std::optional<TimeBounds> active;  // the last one that gave it a pending entry
    auto operator<=>(const Consumer&) const = default;
  };

  EntryId last_delivered;
  std::optional<int64_t> entries_read;
  std::map<EntryId, Pending> pending;  // may name deleted entries
  std::map<std::string, Consumer> consumers;

  int64_t count_owned(const std::string& consumer) const;
  auto operator<=>(const GroupState&) const = default;
};

struct StreamState {
  std::map<EntryId, std::vector<std::string>> entries;  // fields and values
  EntryId last_id, max_deleted;
  int64_t added = 0;
  std::map<std::string, GroupState> groups;

  EntryId first_id() const { return entries.empty() ? EntryId() : entries.begin()->first; }
  // The id with its fields, or with nil if the entry is deleted.
  Value entry_reply(EntryId id) const;
  // The bounds are those of is_between().
  Value range_reply(std::string_view low, std::string_view high, int64_t count,
                    bool is_reversed = false) const;
  // The number of entries ever added up to that id, in the cases in which Redis knows it.
  // The stream is not empty.
  std::optional<int64_t> ordinal_of(EntryId id) const;
  bool has_gap_from(EntryId id) const { return max_deleted != EntryId() && id <= max_deleted; }
  auto operator<=>(const StreamState&) const = default;
};

// `sequence` completes a text that has none.
EntryId entry_id_of(std::string_view text, uint64_t sequence = 0);
std::string entry_id_text(EntryId id);
inline Value id_reply(EntryId id) {
  return Value::bulk(entry_id_text(id));
}
// A bound is "-" for `low`, "+" for `high`, an id, or "(" and an excluded id.
bool is_between(EntryId id, std::string_view low, std::string_view high);

}  // namespace kahuna::sim::redis
