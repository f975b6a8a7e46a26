// The replicated state machine of one partition: apply(entry) -> reply. Deterministic: the same
// entries in the same order give the same rows and replies on every replica.
//
//   P1 conditions (NX, XX, CMP, CMPREV) are evaluated here, at apply, never at propose;
//   P2 exactly-once: an operation id that was applied above the floor is answered from its record
//      and changes nothing; one whose birth is below the floor is refused with kTooOld;
//   P3 versions of one key never decrease in log order: each command draws the odd timestamp
//      max(last, heard) | 1, where `last` is the highest drawn in this partition and `heard` the
//      highest that its leader had heard of when it proposed the command. For exactly-once records it
//      has a stamp as well, max(last, birth, watermark) + 1, which was the version before level 3;
//   P4 a key outside the partition's range at this log position is refused;
//   P5 reads judge by applied state only;
//   P6 the result does not depend on when applied state is saved to the engine, nor on what is
//   cached; P7 log time is the greatest stamp applied (log_time.h): it never goes back, it is saved
//   and travels
//      with the rows, and whoever asks what has expired asks it, never a running clock.
//
// P2 needs only a bounded table because stamps are Lamport's: an operation's stamp exceeds its
// birth, so one that was executed and whose record is gone was born below the floor
// (operation_table.h).
//
// Owned by node/; touched by its loop only. Never suspends; engine reads may touch the disk
// (engine/cached_reads.h).
// What a kind of command does is in commands/ (kinds.h). Row shapes: rows.h. Deliberately not here:
// locks, sequences, intents.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "kahuna/engine/engine.h"
#include "kahuna/partition/format/downtime.h"
#include "kahuna/partition/format/identity.h"
#include "kahuna/partition/format/types.h"
#include "runtime/bytes.h"
#include "runtime/hash.h"

namespace kahuna::partition {

// kInvalid / kTooLarge, with a text that says the limit. Called by the gateway and by
// clients.
Result<> validate(const Command& command);
Result<> validate_key(std::string_view key, SemanticLevel level = kCurrentSemanticLevel);
// It also refuses the hidden names of databases and pages.
Result<> validate_plain_key(std::string_view key);

// Entry payloads (schemas/command.fbs). decode refuses anything the verifier does not accept.
// `stamp` is the leader's log time, beside the command and no part of it: CommandView::log_time.
Payload encode(const Command& command, LogTime stamp = LogTime());
Result<Command> decode(ByteView payload);

// A version of a key, as its history shows it.
struct Version {
  bool alive = false;  // false: deleted or expired
  Record record;
};

class ForgottenNames;
class HeadPool;
class OperationTable;
class ReadTimes;
class SharedRetention;

struct Limits {
  // Must be the same on every replica of a partition: it decides when the floor rises.
  size_t operation_records_max = kOperationRecordsMax;
  // From kKeptRepliesLevel on, further records stay for so long (0: none do), up to that number. A
  // commit over several partitions leaves three. Both are the same on every replica.
  uint64_t reply_kept_ms = kReplyKeptMs;
  size_t recent_records_max = size_t{2} << 20;
  size_t long_reply_bytes_max = size_t{512} << 20;  // of all together
  size_t heads_max = 64 * 1024;              // recently used positions in memory; changes no answer
  std::shared_ptr<HeadPool> head_pool = {};  // shared with others, in place of heads_max
  std::shared_ptr<ReadTimes> read_times = {};  // the node's; null: it offers no keys for eviction
  std::shared_ptr<SharedRetention> retention = {};  // the node's; null: no prefix has its own
  // A keyspace writes a large revision in steps of so many changes. The same on every replica.
  size_t keyspace_step = 2048;
  // The scale of the derived indexes, such as the records in a chunk of counts; changes no answer.
  size_t index_step = 1024;
  uint32_t revisions = 16;  // of each key, that outlast their retention; this replica's own
  // The last trace of a deleted key goes after so long, in log time: then its revisions begin anew. The
  // same on every replica.
  uint64_t forget_after_ms = uint64_t{24} * 60 * 60 * 1000;
  // That of the first lock, and of the first key if revisions never go back: then a key that is not known
  // begins above all that were forgotten, as locks always do.
  Revision first_revision{0};
  bool revisions_never_go_back = false;
  // Of an ephemeral store; it outlives the state machine. Null: there is none.
  ForgottenNames* forgotten_names = nullptr;
  // Entries and rows of a later level need a newer program. Lower than what this one knows: it
  // plays an older one.
  SemanticLevel level_max = kCurrentSemanticLevel;
  // A founder records at most this level. Lower: the cluster looks like one of an earlier release.
  SemanticLevel founding_level = kCurrentSemanticLevel;
};

// A split or a merge (split_merge.h), as the partition on the left has applied it.
struct RangeChange {
  bool is_split = false;
  Descriptor right;  // the child, or the partition that was absorbed
  Index
      index;  // of the log of `right`: a child's begins behind it, an absorbed one's writes nothing behind it
  std::vector<std::string> ephemeral = {};  // split: the half that both sides take over
  std::shared_ptr<const OperationTable> operations = {};  // split: the exactly-once records of both
};

struct DumpRequest;
struct Answer;
struct Query;
struct DumpPage;
struct ListRequest;
struct ListPage;

// What the partition owns by its own record, which counts more than any map; `otherwise` when the
// engine has none. kDamaged: it is malformed.
Result<Descriptor> stored_descriptor(engine::Engine& engine, Descriptor otherwise);

class Transactions;

class StateMachine {
 public:
  // Loads last stamp, floor, log time and operation records from the engine. The engine outlives
  // it. kDamaged: a row is malformed; kVersion: of a newer format. `table_seed`: what clients
  // cannot know, so that they cannot choose keys that meet in our hash tables; it changes no
  // answer. A new child takes RangeChange::operations as `inherited`, and need not read them.
  static Result<StateMachine> open(engine::Engine& engine, Descriptor descriptor,
                                   Limits limits = Limits(), uint64_t table_seed = 0,
                                   const OperationTable* inherited = nullptr);
  // Holds nothing and reads nothing: stands where the rows are incomplete, until it is replaced.
  static StateMachine make_empty(engine::Engine& engine, Descriptor descriptor);
  StateMachine(StateMachine&&) noexcept;
  StateMachine& operator=(StateMachine&&) noexcept;
  ~StateMachine();

  // Evaluates one committed entry. What it changes is visible at once, to applies and reads, and
  // kept in memory until it is saved. Entries come in log order, without gaps (CHECKed). Errors are
  // the engine's, and kVersion for an entry of a newer semantic level: stop the replica. After an
  // error this object may not be used further.
  Result<Reply> apply(const raft::Entry& entry);
  // Reads the records that the entry names, so that apply() finds them in memory. It changes no answer,
  // and leaves errors to apply(). Meant for engine::CachedReads.
  void prefetch(const raft::Entry& entry);
  void prefetch(std::string_view position);

  // --- splits and merges (state_split_merge.cc) ---
  // apply() asks this function before an entry changes the descriptor. If it says no, apply() returns kInUse and
  // changes nothing: the caller applies the entry later. After a split the next collect() saves the child's state too,
  // and the function must say no until that is saved.
  void confirm_before_range_changes(std::function<bool(const Descriptor& next)> may);
  // Of the last entry applied; null: it was no split and no merge.
  const RangeChange* range_change() const;
  bool is_frozen() const;
  // Whether the records take at most so many bytes, all versions counted. Reads no more than that.
  Result<bool> is_smaller_than(size_t bytes);
  // The body of the `absorb` of this frozen partition. It cancels the merge if the content exceeds `bytes_max`.
  // kUnavailable: the partition is not frozen, or not saved since.
  Result<std::string> frozen_content(size_t bytes_max);
  // A child is given RangeChange::ephemeral.
  void inherit_ephemeral(std::vector<std::string> parts);

  // What the last entry applied has written. Valid until the next one is.
  struct Changed {
    std::string position;
    LogTime before, deadline;  // 0: none
    size_t bytes = 0;          // of its value, and 1; 0: it was forgotten
    bool was_alive = false, alive = false;
    Revision revision_before, revision;
    Timestamp version;
    Payload holder;  // keeps `value` valid
    std::string_view value;
    std::string_view key;  // in `holder`; empty: only `position` has it
  };
  std::span<const Changed> changed() const;
  // Likewise the `events` of its writes (schemas/keys.fbs), also of those that have changed nothing.
  struct Noted {
    std::string key, events;
    Timestamp version;
  };
  std::span<const Noted> noted() const;

  // Saving: collect() adds to `batch` all that was applied since the last collect(), with the
  // applied mark: a restart from there replays the log behind it. A key written many times
  // meanwhile is written once. saved() says that the engine has taken the batch; before it no other
  // collect().
  void collect(engine::WriteBatch& batch);
  void saved();
  // Entries, and bytes of their payloads, that collect() would save. An entry that has written many
  // records counts as several.
  size_t unsaved_entries() const;
  size_t unsaved_bytes() const;

  // Reads at a time earlier than kLatest see what the engine has kept: whoever asks has made sure that
  // it is enough.

  // The record of a key; nullopt when absent or deleted. kWrongPartition when out of range.
  Result<std::optional<Record>> get(std::string_view key, Timestamp at = kLatest);
  Result<> get(std::string_view key, Timestamp at,
               std::optional<Record>& record);  // which is empty
  // The value of a page, if its key has that revision and neither has an intent. Valid until the next call.
  Result<std::optional<std::string_view>> page(std::string_view name, Revision of_key);
  // Of what lies under no key's position, such as leases.
  Result<std::optional<Record>> record_at(const std::string& position);
  Result<> visit(const PositionRange& range,
                 const std::function<bool(std::string_view position, const Record& record)>& visit);
  // Keys of exactly one bucket (the text before the last '/'), in order. A page may be empty and have a
  // cursor. kWrongPartition when the keys are not all in range; kInvalid: limit, or a cursor or bound
  // of another bucket.
  Result<ScanPage> scan(const ScanRequest& request);
  Result<ScanPage> scan(std::string_view bucket, std::string_view cursor, size_t limit) {
    return scan({.bucket = bucket, .cursor = cursor, .limit = limit});
  }
  // The product's own keys that begin so, ascending.
  Result<std::vector<ScanItem>> reserved(std::string_view prefix);
  // Versions of a key that are still there, the newest first, from `revision` down; `limit` of them.
  Result<std::vector<Version>> history(std::string_view key, Revision from, size_t limit);
  // Keys of this partition that begin with `prefix`, in order (list.h).
  Result<ListPage> list(const ListRequest& request);
  // The keys that a listing of all would show; nullopt: `at` is too long ago.
  Result<std::optional<uint64_t>> count(Timestamp at);
  // After count() has given a number: the keys of each database beyond 0 (hidden_keys.h). May be empty.
  std::vector<int64_t> count_databases(Timestamp at) const;
  // Likewise: the keys of each database that have a deadline now, and the sum of their times to live.
  std::vector<std::pair<int64_t, double>> count_expiring(LogTime now) const;
  // Whether a prefix range (format/prefix_ranges.h) has the same names at both times. Lists about
  // `rows` names at most, and counts them down; none left: the answer is not complete.
  Result<bool> has_same_names(const PositionRange& prefix, Timestamp since, Timestamp now,
                              size_t& rows);
  // Whether derive() has nothing to do.
  bool is_derived() const;
  bool has_all_deadlines() const;  // else first_mortal() may lack later ones
  // What has a deadline: the earliest `count`, in no order, and perhaps some more of before the last of
  // them. Some may have another one by now: that is judged at apply.
  Result<std::vector<Mortal>> first_mortal(const Mortal& after, size_t count,
                                           DeadlineSet set = DeadlineSet::kAll);
  // One step of work on what listings, counts and expiry go by (derived.h), over about so many records.
  // Not between collect() and saved(). True: it counts once it is saved.
  Result<bool> derive(size_t records);
  // Of versions below it some may be missing, since another node has sent the state so.
  Timestamp horizon() const;
  // The entry with which the newest ephemeral half began (node/ephemeral/ephemeral.h), and how many were lost before.
  raft::LogPosition ephemeral_begin() const;
  uint64_t ephemeral_losses() const;
  // One that another leader has left: so many parts have come; `whole`: all of them, and this replica has
  // them still. take_ephemeral() gives them once the next half has taken over.
  uint64_t ephemeral_parts() const;
  bool has_whole_ephemeral() const;
  std::vector<std::string> take_ephemeral();

  // --- transactions ---
  const Transactions& transactions() const;
  void note_commits(std::string_view resolve);  // as in Transactions
  // The recorded reply of an operation. A long one (format/notes.h) needs the key of its anchor.
  std::optional<Reply> executed(const OperationId& id, std::string_view anchor = {}) const;
  // An expiry after that time frees many stored replies; 0: too few are left. Only entries free
  // them, so an idle leader has to propose one.
  LogTime replies_due() const;
  // Whether the entry of freeing_old_replies() would free some at that time.
  bool has_old_replies(LogTime now) const;
  size_t reply_bytes() const;  // in memory
  // While true, reads leave the order of eviction alone.
  void set_inspecting(bool is_inspecting);
  bool is_too_old(const OperationId& id) const { return id.birth < floor(); }
  // Of what lies there, the newest that there was at `at`; it may be gone by then, and never written
  // has revision -1 and no version.
  struct Seen {
    Revision revision;
    Timestamp version;
    bool alive = false;
    uint64_t identity = 0;
    bool is_expired = false;  // format/record.h
  };
  uint64_t identity(std::string_view key, const Record& record) const;
  Result<Seen> seen(const std::string& position, Timestamp at);
  // Whether all that there was at `now` is as old as `since`, or older. Looks at `rows` positions at most,
  // counts them down, and says in `next` where it would go on.
  Result<bool> is_unchanged(const PositionRange& range, Timestamp since, Timestamp now,
                            size_t& rows, std::string& next);
  // Of the keys that are there, as add_to_sum() makes it. Looks at `rows` positions at most, and counts them
  // down; none left: it is not complete.
  Result<uint64_t> sum_of(const PositionRange& range, size_t& rows, Timestamp at = kLatest,
                          RangeSum before = {});
  Timestamp purged() const;  // no deleted key that was forgotten had a higher version

  // Of everything that is applied: equal on replicas that applied equal entries (P6).
  Result<Hash128> digest();

  const Descriptor& descriptor() const;
  raft::LogPosition applied() const;  // index 0: nothing yet
  // Payload of the last entry that changed who belongs to the group (an encoded
  // raft::Configuration); empty: there was none.
  const std::string& members() const;
  Watermark last_stamp() const;
  Watermark floor() const;
  Timestamp last_version() const;
  LogTime log_time() const;  // P7
  const Downtime& downtime() const;
  uint64_t import_epoch() const;  // format/held_keys.h
  // The clock of the deadlines of keys, at that log time.
  LogTime key_time(LogTime at) const { return downtime().key_time(at); }
  // Gives an ephemeral store the key time of its partition.
  void share_downtime(uint64_t total_ms);
  Revision token_floor() const;  // token_floor.h
  // Gives an ephemeral store the token floor of its partition.
  void share_token_floor(Revision floor);
  // An ephemeral store refuses the operations that were born below `floor` as too old.
  void raise_floor(Watermark floor);
  // The highest of all commands applied: rows are written in the format of that level, so that
  // every member can read them.
  SemanticLevel level() const;
  size_t operation_records() const;
  size_t operation_bytes() const;  // in memory, with the intents

 private:
  struct State;
  class Applying;
  friend class StateHash;
  friend Result<Answer> read_usage(StateMachine& machine, const Query& query);
  friend Result<DumpPage> dump_page(StateMachine& machine, const DumpRequest& ask, Timestamp at);
  explicit StateMachine(std::unique_ptr<State> state);
  std::unique_ptr<State> state_;
};

}  // namespace kahuna::partition
