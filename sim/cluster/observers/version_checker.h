// Checks that two entries never write a key at one version, unless that version is a shared one
// (kahuna/partition/format/versions.h). It follows the replicas of one process, and so sees the
// writes of every workload and protocol.
#pragma once

#include <fmt/core.h>

#include <optional>
#include <string>
#include <unordered_map>
#include <utility>

#include "kahuna/partition/format/versions.h"
#include "kahuna/partition/state/state_machine.h"

namespace kahuna::sim {

class VersionChecker {
 public:
  // After each entry. Returns a violation.
  std::optional<std::string> on_apply(const raft::Entry& entry,
                                      const partition::StateMachine& state) {
    for (const partition::StateMachine::Changed& change : state.changed()) {
      // An expiry that is scheduled again is reported as a change, too.
      const bool may_be_no_write = change.revision == change.revision_before &&
                                   change.alive == change.was_alive && !change.before;
      if (change.bytes == 0 || may_be_no_write) continue;
      const Write before = std::exchange(newest_[change.position], {change.version, entry.index});
      if (before.version != change.version || before.entry >= entry.index ||
          partition::is_shared_version(change.version))
        continue;
      const std::string key = partition::key_of(change.position);
      if (!key.empty() && !key.starts_with(partition::kReservedPrefix))
        return fmt::format(
            "the entries {} and {} of partition {} write the key {} at the version {}",
            before.entry.value(), entry.index.value(), state.descriptor().id.value(), key,
            change.version.value());
    }
    return std::nullopt;
  }

 private:
  struct Write {
    Timestamp version;
    Index entry;
  };
  std::unordered_map<std::string, Write> newest_;  // by position
};

}  // namespace kahuna::sim
