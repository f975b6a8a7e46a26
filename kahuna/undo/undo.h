// Brings keys back to an earlier state with ordinary writes, so watchers see each change.
//
//   UN1 only differences are written. So a repeated call goes on where an interrupted one has stopped;
//   UN2 each write demands that its key is as in the snapshot `present`. So a later write of a client wins,
//       unless the job overwrites;
//   UN3 a key comes back with its deadline, lease and type, or not at all. A key with pages gets its lease's
//       remaining time in place of the lease;
//   UN4 a reader sees a collection wholly as it was, or wholly as it is (importer/key_writer.h).
//
// An undo is no transaction. It leaves locks, sequences and users alone.
#pragma once

#include "kahuna/client/client.h"
#include "kahuna/undo/source.h"

namespace kahuna::undo {

// Valid during the call, too.
struct Counts {
  uint64_t missing = 0, changed = 0, added = 0;  // the differences found
  uint64_t equal = 0;
  uint64_t expired = 0;  // differing keys whose deadline has passed, or whose lease has ended
  uint64_t written = 0, skipped = 0;  // writes and deletions; UN2
  bool creates_keyspace = false;
};

enum class Action : uint8_t { kCreate, kReplace, kDelete, kLeaveExpired };

struct Job {
  client::Client& client;
  Source& past;
  Source& present;     // a snapshot of the cluster
  std::string prefix;  // with that of its database
  bool deletes_added = false, is_dry = false;
  // Runs before each write, and in a dry run in its place. May be empty.
  std::function<void(Action, std::string_view key)> on_action;
  Counts counts;
  std::vector<std::string> warnings;
  bool overwrites = false;  // UN2; a deletion still demands an unchanged key
  // Set: the keys come back with this in place of `prefix`. They are compared with the keys there.
  std::optional<std::string> into = {};
  std::function<void(std::string_view key)> on_skipped = {};  // may be empty

  std::string target_of(const std::string& key) const {
    return into ? *into + key.substr(prefix.size()) : key;
  }

  // Counts a difference, and returns whether to write it.
  bool decide(Action action, std::string_view key) {
    ++(action == Action::kCreate    ? counts.missing
       : action == Action::kReplace ? counts.changed
                                    : counts.added);
    if (action == Action::kDelete && !deletes_added) return false;
    if (action == Action::kReplace && into && !overwrites) {
      skip(key);
      return false;
    }
    if (on_action) on_action(action, key);
    return !is_dry;
  }
  void leave_expired(std::string_view key) {
    ++counts.expired;
    if (on_action) on_action(Action::kLeaveExpired, key);
  }
  // An empty past is more often a wrong moment or backup than the wanted state.
  Result<> accept_empty_past() const {
    if (!deletes_added) return {};
    return fail(ErrorCode::kInvalid,
                "no such key existed then, so --delete-new would delete them all; check the moment "
                "or backup, or delete the keys by hand");
  }
  void skip(std::string_view key) {
    ++counts.skipped;
    if (on_skipped) on_skipped(key);
  }
};

// After an error any of the writes may have happened.
Result<> undo_keys(Suspend s, Job& job);
// Creates a deleted keyspace again, with its accounts, port and user. `bytes_max` is its quota, or 0.
// kNotFound: the past has no such keyspace.
Result<> undo_keyspace(Suspend s, Job& job, const std::string& name, uint64_t bytes_max);

}  // namespace kahuna::undo
