// Shapes of this folder's engine rows. Row keys are big endian so that they order; values are fixed
// little-endian layouts that begin with a format byte.
//
//   record     10 · position · ~version 8 · ~log index 8 · ~ordinal 4
//              -> format u8 (2) · flags u8 · revision i64 · what the flags name, in their order · value
//                 bytes. Flags: 0 a tombstone; 1 deadline u64; 2 lease u64; 3 type u8; 4 version u64 and
//                 revision i64 of the write that created the key, where that was another one.
//                 Format 1 has the flag 0 alone, and a stamp for its version. From level 12 on, an older
//                 row may be a gap (versions.h) or a marker (retention_rules.h)
//   intent     11 · position -> txn::Intent (schemas/txn.fbs): what a transaction will have written there
//   transaction 12 · position of its anchor · client 8 · sequence 8 -> txn::Record
//   mortal     13 · partition id 8 · deadline 8 · position -> nothing: what has a deadline, in order
//   reply      14 · position of its anchor · client 8 · sequence 8 -> deadline u64 · reply (notes.h)
//   live name  2a · slot · name -> epoch u64 · version u64 · revision i64 (names.h)
//   dead name  2b · slot · name -> version u64 of the deletion
//   indexes    2c · partition id 8 · 00 -> applied index u64 · names are complete u8 · mortal rows are u8 ·
//                 Names::Trust
//              2c · partition id 8 · 01 -> counts of keys (key_counts.cc)
//              2c · partition id 8 · 02 · deadline 8 · position -> 01: a copy of the mortal row of a held
//                 lock or lease (deadline_index.h)
//   spaces     28 · partition id 8 · name -> nothing: a space in which a key was written. Only older
//              programs keep these rows, and the next
//   derived    29 · partition id 8 -> nothing: the partition's mortal and spaces rows are complete
//   operations 20 · partition id 8 · highest stamp inside 8
//              -> format u8 (2) · records, ascending by stamp, each
//                 client u64 · sequence u64 · stamp u64 · reply's stamp u64 · reply's version u64 ·
//                 revision i64 · outcome u8 · length of the reply's body u8 · body;
//                 format 1 has neither version nor body
//   state      30 · partition id 8
//              -> format u8 (3) · last stamp u64 · floor u64 · log time u64 · level u64 · last version
//                 u64 · first token u64 of locks · ephemeral halves begun u64, whose highest bit says that the last one was left to the next leader, highest version of a deleted key that was forgotten u64, all three absent when 0; format 2 ends with the log time, format 1
//                 before it. Format 4 has all these numbers, and then first stamp u64 ·
//                 deadline u64 for each step of reply_ages.h. Format 5, from level 13 on, has the bytes of
//                 downtime.h before these steps, unless they would be empty. Format 6 has the import epoch u64
//                 before these bytes, and format 7 the token floor u64 behind that epoch
//   members    31 · partition id 8; absent until they change for the first time
//              -> the payload of the last entry that changed them (raft/configuration.h)
//   descriptor 32 · partition id 8; absent while the partition owns what it was founded with, and has
//              applied no command of a level above 2
//              -> format u8 (1) · generation u64 · length of start u64 · start · end
//   horizon    33 · partition id 8; of a state that another node has sent
//              -> version u64: of older versions some may be missing
//   merges     34 · partition id 8; absent unless the partition is frozen or has absorbed others
//              -> split_merge::Merges (schemas/split_merge.fbs)
//   install    38 · partition id 8
//              -> format u8 (1; 2: vacant) · stream u64 · log index u64 · term u64 · parts u64 · last row
//
// Records and operations of format 1, and states of the formats 1 to 3, are only read. They stay in stores
// and logs that a release before 0.5.0 has written.
//
// Mortal, name and indexes rows follow from the records (derived.h). Each node makes its own, and they
// are not sent.
//
// An install row says that the partition's other rows are incomplete: they are being replaced by
// those of a snapshot, of which `parts` parts, up to `last row`, are there. A vacant one says that the replica has left
// this node: its descriptor row stays, and names a range that other replicas may use.
//
// A record's ordinal orders the writes of one log entry. An operation's record names no
// key: its id belongs to one key for good, so whoever divides a partition may give both sides all
// records.
#pragma once

#include <algorithm>
#include <cstdint>
#include <deque>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "kahuna/engine/engine.h"
#include "kahuna/partition/format/downtime.h"
#include "kahuna/partition/format/reply_ages.h"
#include "kahuna/partition/format/types.h"
#include "runtime/old_levels.h"

namespace kahuna::partition {

// What one record row says. `value` points into the row's value.
struct RecordRow {
  bool tombstone = false;
  Revision revision;
  Timestamp version;
  Fields fields;
  Origin created;
  std::string_view value;
};

struct OperationRow {
  uint64_t client = 0, sequence = 0;
  Watermark stamp;  // of the operation; the reply's own stamp is in `reply`
  Reply reply;
};

struct ReplyRow {
  LogTime deadline;
  std::string_view reply;
};

struct StateRow {
  Watermark last, floor;
  LogTime log_time;
  SemanticLevel level = kFirstSemanticLevel;
  Timestamp version;  // the highest drawn
  Revision first_token{0};
  uint64_t ephemeral_begins = 0;
  bool ephemeral_left = false;
  Timestamp purged;
  ReplyAges ages;
  Downtime downtime = {};
  uint64_t import_epoch = 0;  // held_keys.h
  Revision token_floor{0};    // state/token_floor.h
  friend bool operator==(const StateRow&, const StateRow&) = default;
};

struct InstallRow {
  uint64_t stream = 0;         // names the sender's rows; 0: none have come
  raft::LogPosition position;  // whose state it will be
  uint64_t parts = 0;
  std::string last_row;
  bool vacant = false;
};

// Bounds one step of background work over records, during which the loop serves no request.
inline constexpr size_t kWalkRecords = 1024;
struct WalkBudget {
  size_t records;
  size_t bytes = size_t{512} << 10;
  // False: this record belongs to the next step.
  bool spend(size_t value_bytes) {
    if (records == 0 || bytes == 0) return false;
    --records;
    bytes -= std::min(bytes, value_bytes);
    return true;
  }
};

// Everything an engine holds of a partition's state that does not follow from other rows, its applied
// mark and install row aside. Ascending.
std::vector<engine::RowRange> rows_of(const Descriptor& descriptor);
void put_descriptor(const Descriptor& descriptor, engine::WriteBatch& batch);

// First row of a kind at or after a position; "" = the kind's first. Positions end in 00 01, and no
// position is a prefix of another, so rows_after(position) follows all rows of exactly `position`.
std::string rows_from(engine::RowKind kind, std::string_view position);
std::string rows_after(engine::RowKind kind, std::string_view position);
// [first, last) of a partition's operations rows.
std::pair<std::string, std::string> operations_rows_of(PartitionId id);

engine::RowRange reply_rows_of(const Descriptor& descriptor);
std::string make_reply_row(std::string_view position, const OperationId& id);
std::string make_reply_value(const ReplyRow& reply);
// Both need a well-formed row.
std::string_view position_in_reply_row(std::string_view row);
ReplyRow read_reply_value(std::string_view value);

// Append into `row` / `value`, which are cleared first.
void make_record_row(std::string_view position, Timestamp version, Index index, uint32_t ordinal,
                     std::string& row);
void make_record_value(const RecordRow& record, std::string& value);
std::string make_mortal_row(PartitionId id, LogTime deadline, std::string_view position,
                            DeadlineSet set = DeadlineSet::kAll);
std::string make_number_value(uint64_t number);  // of horizon rows
// "" for `space`: the first.
std::string make_space_row(PartitionId id, std::string_view space);
std::string make_derived_row(PartitionId id);
enum class IndexesPart : uint8_t { kProgress, kCounts, kUrgentDeadlines };
std::string make_indexes_row(PartitionId id, IndexesPart part);
std::string make_horizon_row(PartitionId id);
std::string make_merges_row(PartitionId id);
void make_operations_row(PartitionId id, Watermark highest, std::string& row);
void begin_operations_value(std::string& value);
void append_operation(const OperationRow& operation, std::string& value);
std::string make_state_row(PartitionId id);
void make_state_value(const StateRow& state, std::string& value);
std::string make_members_row(PartitionId id);
std::string make_descriptor_row(PartitionId id);
void make_descriptor_value(const Descriptor& descriptor, std::string& value);
std::string make_install_row(PartitionId id);
void make_install_value(const InstallRow& install, std::string& value);

// Whether it is of a format that came after that level: not for a program to judge that knows no
// later one.
bool is_newer_state_value(std::string_view value, SemanticLevel known = kCurrentSemanticLevel);
// nullopt: malformed, or of a newer format.
std::optional<RecordRow> read_record_row(std::string_view row, std::string_view value);
Timestamp version_in_record_row(std::string_view row);
Index index_in_record_row(std::string_view row);
uint32_t ordinal_in_record_row(std::string_view row);
// The position inside a record row; empty when it is too short.
std::string_view position_in_record_row(std::string_view row);
std::optional<uint64_t> read_number_value(std::string_view value);
// Of the kinds of rows that begin with a partition id.
PartitionId partition_in_row(std::string_view row);
// The deadline and the position in a mortal row.
std::pair<LogTime, std::string_view> read_mortal_row(std::string_view row);
// Appends the records of one row to `operations`; the row's stamp, or nullopt.
std::optional<Watermark> read_operations_row(std::string_view row, std::string_view value,
                                             std::deque<OperationRow>& operations);
std::optional<StateRow> read_state_value(std::string_view value);
std::optional<Descriptor> read_descriptor_value(PartitionId id, std::string_view value);
std::optional<InstallRow> read_install_value(std::string_view value);
// Whether a row of a partition's state is one that this code writes; of the members' row only that
// it is there.
bool is_well_formed(std::string_view row, std::string_view value);

}  // namespace kahuna::partition
