// Checks key time (kahuna/partition/format/downtime.h) against the true time of each proposal:
//
//   - it never gains on true time, so no key ends early, also with one wrong clock;
//   - a term counts the downtime before it writes a record;
//   - a change of leaders loses kLostMax at most, however long the outage, if two right clocks can
//     measure it.
#pragma once

#include <map>
#include <optional>
#include <string>

#include "kahuna/partition/state/state_machine.h"

namespace kahuna::sim {

class DowntimeChecker {
 public:
  // The margin, and two handshakes that are answered just in time.
  static constexpr Duration kLostMax = Duration::seconds(5);

  explicit DowntimeChecker(bool has_wrong_clock) : has_wrong_clock_(has_wrong_clock) {}

  // Follows the first apply of a command, which was proposed then by World::fastest_clock().
  // Returns the text of the violation, if there is one.
  std::optional<std::string> on_apply(const raft::Entry& entry, Duration proposed,
                                      const partition::StateMachine& state);

 private:
  struct Group {
    std::optional<Duration> lag_max;  // of key time behind true time
    Term term;                        // of the last report
    Duration lag, proposed;           // of that term's last command
    partition::ClockReport report;
  };
  bool can_measure(const partition::ClockReport& before, const partition::ClockReport& now) const;

  bool has_wrong_clock_;
  std::map<PartitionId, Group> groups_;
};

}  // namespace kahuna::sim
