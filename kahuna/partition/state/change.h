// A command's access to its partition while it is applied. The state machine checks the range,
// exactly-once records and floor and draws the stamp beforehand, and records the reply afterwards.
#pragma once

#include <string>
#include <string_view>

#include "kahuna/partition/format/eviction.h"
#include "kahuna/partition/format/hidden_keys.h"
#include "kahuna/partition/format/lease.h"
#include "kahuna/partition/format/versions.h"
#include "kahuna/partition/indexes/head_cache.h"
#include "kahuna/partition/indexes/scan.h"
#include "kahuna/partition/indexes/transactions.h"
#include "kahuna/partition/state/command.h"
#include "kahuna/partition/state/kinds.h"
#include "kahuna/partition/state/state_machine.h"
#include "runtime/old_levels.h"
#include "runtime/probe.h"

namespace kahuna::partition {

class Change {
 public:
  virtual ~Change() = default;

  // Whether the position is one of this partition's.
  virtual bool owns(std::string_view position) const = 0;
  virtual bool owns(const PositionRange& range) const = 0;
  // Whether the partition has a record that this operation was executed, and the highest stamp
  // whose records may have been evicted.
  virtual bool was_executed(uint64_t client, uint64_t sequence) const = 0;
  virtual Watermark floor() const = 0;
  // The newest record of a position of this partition; never null. Valid until the next call.
  virtual Result<const Head*> newest(std::string_view position) = 0;
  // The live records of a range of this partition. The visitor makes no other call.
  virtual Result<> visit(const PositionRange& range, const RecordVisitor& visitor) = 0;
  virtual Term term() const = 0;  // of the entry
  // Writes one revision above `found`, the newest record of that position, and returns it. The
  // bytes of `value` lie in the entry's payload, and are not copied; put_copy() copies them.
  virtual Revision put(std::string_view position, const Head& found, std::string_view value,
                       const Fields& fields) = 0;
  virtual Revision put_copy(std::string_view position, const Head& found, std::string_view value,
                            const Fields& fields) = 0;
  // As put(), but at the given revision, which is not below the newest.
  virtual void put_at(std::string_view position, const Head& found, Revision revision,
                      std::string_view value, const Fields& fields) = 0;
  // The same revision with other fields.
  virtual void change_fields(std::string_view position, const Head& found,
                             const Fields& fields) = 0;
  // Leaves a tombstone: one revision above, or the same one when the key has expired.
  virtual Revision remove(std::string_view position, const Head& found, bool expired) = 0;
  // As an expiry, but the tombstone is forgotten sooner.
  virtual void evict(std::string_view position, const Head& found) = 0;
  // Both only postpone the key's eviction, and change no replicated state.
  virtual void note_read(std::string_view position) = 0;
  virtual void note_read_of_leader(KeyRead read) = 0;
  // Leaves no tombstone, so the key starts again. Snapshots below `horizon` become unreadable.
  virtual void forget(std::string_view position, const Head& found, Timestamp horizon) = 0;
  // Adds to StateMachine::noted(), from level 11 on.
  virtual void note_events(std::string_view position, std::string_view events) = 0;

  // The revision of the next write there. An unknown lock starts above all forgotten locks.
  virtual Revision next_revision(std::string_view position, const Head& found) const = 0;
  // Whether a restore or a recovery has made this cluster (restored.h).
  virtual bool is_restored() const = 0;
  virtual bool is_ephemeral() const = 0;
  // format/held_keys.h.
  virtual uint64_t import_epoch() const = 0;
  virtual void raise_import_epoch(uint64_t epoch) = 0;
  // token_floor.h.
  virtual Revision token_floor() const = 0;
  virtual void raise_token_floor(Revision floor) = 0;
  virtual const std::string& range_end() const = 0;  // of the partition; empty: it is the last
  // --- transactions ---
  virtual Transactions& transactions() = 0;
  // The recorded reply of an operation, if any; and whether it may have run without a record.
  virtual std::optional<Reply> executed(const OperationId& id) const = 0;
  virtual bool is_too_old(const OperationId& id) const = 0;
  // Records the reply for retries of this command; its body is a note (format/notes.h). Only kinds
  // that detect their own retries call it. The state machine records the others.
  virtual void remember(Reply reply) = 0;
  // Records the reply of another operation.
  virtual void remember(const OperationId& id, Reply reply) = 0;
  // The next write of a key leaves this entry's earlier one in the key's history.
  virtual void keep_earlier_writes() = 0;
  // Sets the version of all later writes.
  virtual void write_at(Timestamp version) = 0;
  // Whether no record in the range is newer than `at`. Reads at most `rows` positions, and
  // subtracts them from `rows`. If `rows` reaches 0, the result is not reliable.
  virtual Result<bool> is_unchanged(const PositionRange& range, Timestamp at, size_t& rows) = 0;
  // The checksum of the keys in the range (add_to_sum()). Counts `rows` as above.
  virtual Result<uint64_t> sum_of(const PositionRange& range, size_t& rows,
                                  bool has_identities) = 0;
  virtual StateMachine::Seen seen(std::string_view position, const Head& head) const = 0;
  // An upper bound of the versions of purged tombstones.
  virtual Timestamp purged() const = 0;
  // Frees a part of the stored replies that are not recent, down to kOldRepliesKept.
  virtual void free_old_replies() = 0;
  virtual const Limits& limits() const = 0;
  // Schedules the key's expiry again, since expiry may have skipped it while it had an intent.
  virtual void reschedule_expiry(std::string_view position, const Head& found) = 0;

  // Executes a command of split_merge.h.
  virtual Result<Reply> split_or_merge(const CommandView& command) = 0;

  // Starts a new ephemeral store for the partition.
  virtual void begin_ephemeral(EphemeralBegin how) = 0;
  // Takes one part of the previous ephemeral store.
  virtual void take_ephemeral(uint64_t number, bool is_last, std::string_view bytes) = 0;

  // The rules under which this command is evaluated.
  virtual SemanticLevel level() const = 0;

  const std::string& position() const { return position_; }  // of the command's key
  Timestamp version() const { return version_; }             // of what this command writes
  Watermark stamp() const { return stamp_; }                 // for exactly-once records
  LogTime log_time() const { return log_time_; }             // ends locks and leases
  virtual LogTime key_time() const = 0;                      // ends keys (format/downtime.h)
  // Whether the record's deadline has passed, by the clock of its type.
  bool is_over(const Fields& fields) const {
    return fields.deadline && fields.deadline < (keeps_log_time(fields) ? log_time() : key_time());
  }
  // The version as a reply shows it: unusable, if later writes may still get the same one.
  Timestamp shown(Timestamp its) const {
    return its == version_ && is_shared_version(its) && level() >= kUniqueVersionsLevel
               ? unusable_version(its)
               : its;
  }

 protected:
  Change(const std::string& position, Timestamp version, Watermark stamp, LogTime log_time)
      : position_(position), version_(version), stamp_(stamp), log_time_(log_time) {}

  void set_version(Timestamp version) { version_ = version; }

 private:
  const std::string& position_;
  Timestamp version_;
  Watermark stamp_;
  LogTime log_time_;
};

// The deadline of a key with this time to live. The key expires when key time exceeds it.
// It is above kLeaseEnded, which no time to live leads to.
inline LogTime deadline_of(uint64_t ttl_ms, const Change& change) {
  const uint64_t now = change.key_time().value();
  return std::max(LogTime(now + ttl_ms), kLeaseEnded.next());
}
// The same for a record that keeps log time.
inline LogTime log_deadline_of(uint64_t ttl_ms, const Change& change) {
  return std::max(LogTime(change.log_time().value() + ttl_ms), kLeaseEnded.next());
}

}  // namespace kahuna::partition
