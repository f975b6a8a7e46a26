// The time in which a partition's log time stood still, by the members' wall clocks. *Key time* is
// log time plus this downtime. It ends keys and tombstones. Locks, leases, keyspaces and stored
// replies keep log time, since their clients can neither renew nor retry during an outage.
//
// Each leader reports the members' clocks before its first write, and again when one has moved.
// The state remembers what each clock showed, and compares it with the next term's first report.
//
//   DWN1 a clock is compared only with itself, so a constant error has no effect;
//   DWN2 a gap is the lower median of at least two clocks, so one wrong clock ends nothing early.
//        A cluster of one member trusts its clock;
//   DWN3 a gap runs from an upper bound of a reading to a lower bound, and loses kMarginMs. So
//        neither a late message nor a small drift ends a key early;
//   DWN4 only a term's first report adds a gap, so clocks may step while a leader runs. Each
//        report replaces the readings, so no gap counts twice.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "kahuna/partition/format/held_keys.h"
#include "kahuna/partition/format/hidden_keys.h"
#include "kahuna/partition/format/record.h"
#include "runtime/ids.h"

namespace kahuna::partition {

// False: the record's deadline is in key time.
constexpr bool keeps_log_time(const Fields& fields) {
  return fields.type != 0 && fields.type < kFlushableType;
}

// The members' wall clocks at the log time of an entry. It is the value of an `expire` command:
//
//   begins_term u8 · for each member: node u64 · least_ms i64 · most_ms i64
struct ClockReport {
  struct Reading {
    NodeId node;
    int64_t least_ms = 0, most_ms = 0;  // since 1970; 0: unknown
  };
  bool begins_term = false;
  std::vector<Reading> members;

  std::string encode() const;
  static std::optional<ClockReport> decode(std::string_view bytes);
};

struct Downtime {
  static constexpr int64_t kMarginMs = 500;
  static constexpr int64_t kGapMsMax = kYearMs;  // so that a held key outlasts a wrong clock
  static constexpr NodeId kAnyMember{};          // a restore knows only its machine's clock

  uint64_t total_ms = 0;
  // What each member's clock shows at most, less the log time. In milliseconds.
  std::map<NodeId, int64_t> origins;

  void take(const ClockReport& report, LogTime now);
  LogTime key_time(LogTime log_time) const { return LogTime(log_time.value() + total_ms); }
  // The time of day at a log time of the last term, by the upper median. None: there is no report.
  std::optional<int64_t> wall_ms(LogTime log_time) const;

  bool empty() const { return total_ms == 0 && origins.empty(); }
  // total_ms u64 · count u64 · for each origin: node u64 · milliseconds i64
  void append_to(std::string& bytes) const;
  // Removes those bytes from the front.
  static std::optional<Downtime> take_from(std::string_view& bytes);

  friend bool operator==(const Downtime&, const Downtime&) = default;
};

}  // namespace kahuna::partition
