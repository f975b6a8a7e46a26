// What one command may see and change of its partition while it is applied. Range, exactly-once
// records, floor and stamping were judged before, and the reply is remembered afterwards, by the
// state machine.
#pragma once

#include <string>
#include <string_view>

#include "kahuna/partition/command.h"
#include "kahuna/partition/head_cache.h"
#include "kahuna/partition/kinds.h"
#include "kahuna/partition/scan.h"
#include "kahuna/partition/state_machine.h"
#include "kahuna/partition/transactions.h"

namespace kahuna::partition {

class Change {
 public:
  virtual ~Change() = default;

  // Whether the position is one of this partition's.
  virtual bool owns(std::string_view position) const = 0;
  virtual bool owns(const PositionRange& range) const = 0;
  // Whether an operation of that id was executed, as far as the partition remembers, and the highest
  // stamp of which it remembers not all.
  virtual bool was_executed(uint64_t client, uint64_t sequence) const = 0;
  virtual Watermark floor() const = 0;
  // The newest record of a position of this partition; never null. Valid until the next call.
  virtual Result<const Head*> newest(std::string_view position) = 0;
  // The living records of a range of this partition. The visitor makes no other call.
  virtual Result<> visit(const PositionRange& range, const RecordVisitor& visitor) = 0;
  virtual Term term() const = 0;  // of the entry
  // Writes one revision above `found`, the newest record of that position, and returns it. The
  // bytes of `value` lie in the entry's payload, and are not copied; put_copy() copies them.
  virtual Revision put(std::string_view position, const Head& found, std::string_view value,
                       const Fields& fields) = 0;
  virtual Revision put_copy(std::string_view position, const Head& found, std::string_view value,
                            const Fields& fields) = 0;
  // ... at that revision, which is not below the newest.
  virtual void put_at(std::string_view position, const Head& found, Revision revision,
                      std::string_view value, const Fields& fields) = 0;
  // The same revision with other fields.
  virtual void change_fields(std::string_view position, const Head& found,
                             const Fields& fields) = 0;
  // Leaves a tombstone: one revision above, or the same one when the key has expired.
  virtual Revision remove(std::string_view position, const Head& found, bool expired) = 0;
  // Leaves nothing: the key begins anew. Snapshots below `horizon` cannot be read any more.
  virtual void forget(std::string_view position, const Head& found, Timestamp horizon) = 0;

  // Of the next write there. A lock that is not known begins above all that were forgotten.
  virtual Revision next_revision(std::string_view position, const Head& found) const = 0;
  // Whether a restore or a recovery has made this cluster (restored.h).
  virtual bool is_restored() const = 0;
  // --- transactions ---
  virtual Transactions& transactions() = 0;
  // What is remembered of an operation; null: nothing. Whether it may have been executed all the same.
  virtual const Reply* executed(const OperationId& id) const = 0;
  virtual bool is_too_old(const OperationId& id) const = 0;
  // The answer to this command, if it comes again; at most kReplyBodyBytesMax of body. Kinds that judge
  // themselves call it, for all others it is done.
  virtual void remember(Reply reply) = 0;
  // ... and that to another operation.
  virtual void remember(const OperationId& id, Reply reply) = 0;
  // What is written from now on has that version.
  virtual void write_at(Timestamp version) = 0;
  // Whether all that is there now is as old as `at`, or older. Looks at `rows` positions at most, and
  // counts them down; none left: nothing is certain.
  virtual Result<bool> is_unchanged(const PositionRange& range, Timestamp at, size_t& rows) = 0;
  // Of the keys there, as add_to_sum() makes it; counts positions as above.
  virtual Result<uint64_t> sum_of(const PositionRange& range, size_t& rows) = 0;
  // Versions of deleted keys that were forgotten are not above it.
  virtual Timestamp purged() const = 0;
  // Its time may be over meanwhile: it was passed over, for an intent.
  virtual void remind(std::string_view position, const Head& found) = 0;

  // Carries out a command of reshape.h.
  virtual Reply reshape(const CommandView& command) = 0;

  // An ephemeral half of the partition begins.
  virtual void begin_ephemeral(EphemeralBegin how) = 0;
  // A part of the one that ends.
  virtual void take_ephemeral(uint64_t number, bool is_last, std::string_view bytes) = 0;

  // The rules under which this command is evaluated.
  virtual SemanticLevel level() const = 0;

  const std::string& position() const { return position_; }  // of the command's key
  Timestamp version() const { return version_; }             // of what this command writes
  Watermark stamp() const { return stamp_; }                 // for exactly-once records
  LogTime log_time() const { return log_time_; }             // expiry is judged by it

 protected:
  Change(std::string position, Timestamp version, Watermark stamp, LogTime log_time)
      : position_(std::move(position)), version_(version), stamp_(stamp), log_time_(log_time) {}

  void set_version(Timestamp version) { version_ = version; }

 private:
  std::string position_;
  Timestamp version_;
  Watermark stamp_;
  LogTime log_time_;
};

}  // namespace kahuna::partition
