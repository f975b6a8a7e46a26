// A StateMachine's private state, for state_machine.cc, state_hash.cc, state_reads.cc, state_replies.cc, state_split_merge.cc, commands/dump.cc and commands/usage.cc only.
#pragma once

#include <functional>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "kahuna/partition/format/restored.h"
#include "kahuna/partition/format/rows.h"
#include "kahuna/partition/indexes/derived.h"
#include "kahuna/partition/indexes/gaps.h"
#include "kahuna/partition/indexes/head_cache.h"
#include "kahuna/partition/indexes/long_replies.h"
#include "kahuna/partition/indexes/operation_table.h"
#include "kahuna/partition/indexes/prefix_sizes.h"
#include "kahuna/partition/indexes/scan.h"
#include "kahuna/partition/indexes/transactions.h"
#include "kahuna/partition/state/kinds.h"
#include "kahuna/partition/state/split_merge.h"
#include "kahuna/partition/state/state_machine.h"
#include "runtime/lazy_deque.h"
#include "runtime/old_levels.h"
#include "schemas/split_merge_generated.h"

namespace kahuna::partition {

inline std::unexpected<Error> damaged(std::string_view what, const Descriptor& descriptor) {
  return fail(ErrorCode::kDamaged, "partition " + std::to_string(descriptor.id.value()) +
                                       ": malformed " + std::string(what) + " row");
}

struct StateMachine::State {
  using Applying = StateMachine::Applying;
  State(engine::Engine& e, Descriptor d, Limits l, uint64_t seed)
      : engine(e),
        descriptor(std::move(d)),
        limits(l),
        state_row(make_state_row(descriptor.id)),
        members_row(make_members_row(descriptor.id)),
        heads(l.head_pool ? l.head_pool
                          : std::make_shared<HeadPool>(HeadPool::Limits{.entries = l.heads_max}),
              seed),
        operations(seed),
        first_token(l.first_revision),
        derived(engine, descriptor, limits.index_step) {}

  engine::Engine& engine;
  Descriptor descriptor;
  Limits limits;
  std::string state_row, members_row;
  HeadCache heads;
  OperationTable operations;
  ReplyAges ages;
  LongReplies long_replies{engine, limits.long_reply_bytes_max};
  Watermark last,
      floor;  // highest stamp drawn; highest stamp whose record was evicted; floor <= last
  LogTime log_time;
  Downtime downtime;
  uint64_t import_epoch = 0;  // format/held_keys.h
  SemanticLevel level = kFirstSemanticLevel;
  Timestamp version;                 // highest drawn; before level 3 it equals `last`
  Timestamp horizon, saved_horizon;  // as in the header
  Revision first_token;              // of locks (lock.h), or of all keys
  Revision token_floor{0};           // token_floor.h
  uint64_t ephemeral_begins = 0;
  raft::LogPosition ephemeral_begin;
  bool ephemeral_left = false;   // the former leader logged a complete store
  bool ephemeral_whole = false;  // all its parts are here
  std::vector<std::string> ephemeral_parts, ephemeral_taken;
  Derived derived;
  PrefixSizes prefix_sizes{limits.read_times, limits.retention};
  Gaps gaps;
  Transactions transactions;
  Timestamp purged;  // as in the header
  // The first `changes` are those of the last entry. The others keep the memory of their positions.
  std::vector<Changed> changed;
  size_t changes = 0;
  Changed& add_change(std::string_view position, const Head& before, const Head& after);
  std::vector<Noted> noted;
  void clear_changes();
  StateRow saved_state;
  raft::LogPosition applied;             // index 0 = the engine has no applied index of this group
  LazyDeque<Watermark> operations_rows;  // stamps of the rows collected, ascending
  size_t unsaved_operations = 0;         // newest of `operations` that no row holds
  std::string members;                   // as in the header
  bool members_unsaved = false;
  bool descriptor_saved = false;
  size_t unsaved_entries = 0, unsaved_bytes = 0;
  // The commands that prefetch() has verified, in log order. apply() need not verify them again.
  struct Prefetched {
    Index index;
    Payload payload;
    CommandView command;
  };
  std::vector<Prefetched> prefetched;
  size_t next_prefetched = 0;
  void clear_prefetched();
  engine::Garbage garbage;                   // of the unsaved deletions
  std::string row, value, from_row, to_row;  // scratch, to spare allocations
  std::string key_position;                  // likewise, of the key of a command or a read

  Result<> load(const OperationTable* inherited);
  Result<const Head*> head(std::string_view position, bool is_prefetch = false);
  // Its value is valid until the next call. `caches`: the head stays in memory.
  Result<Head> head_at(const std::string& position, Timestamp at,
                       Markers markers = Markers::kRefused, bool caches = true);
  // As head_at(), which fails where this returns a gap (indexes/history_thinning.h).
  Result<Head> head_or_gap_at(const std::string& position, Timestamp at, bool caches = true);
  // The engine's newest record at or below `at`. Its value lies in `value`.
  Result<Head> stored_head(std::string_view position, Timestamp at);
  // The records that a validation counts: live ones, and tombstones above `since`.
  Result<> visit_counted(const PositionRange& range, Timestamp since, Timestamp at, bool counts_all,
                         const RecordVisitor& visit);
  Result<bool> is_unchanged(const PositionRange& range, Timestamp since, Timestamp now,
                            size_t& rows, std::string& next, bool counts_all = false);
  Seen seen(std::string_view position, const Head& head) const;
  Result<uint64_t> sum_of(const PositionRange& range, size_t& rows, Timestamp at = kLatest,
                          RangeSum sum = {}, bool counts_all = false);
  Result<Reply> evaluate(const raft::Entry& entry);
  Result<Reply> execute(const CommandView& command, const raft::Entry& entry);
  // The command has passed the checks of execute().
  Result<Reply> run(const Kind& kind, const CommandView& command, const raft::Entry& entry);
  Timestamp draw_version(const CommandView& command, Watermark stamp);
  // The stamp that a reader of that version receives.
  Watermark stamp_of(Timestamp of) const {
    return level > kFirstSemanticLevel ? last : Watermark(of.value());
  }
  Record public_record(const Head& head) const {
    Record record = record_of(head);
    record.stamp = stamp_of(head.version);
    return record;
  }
  void collect_forgotten(const std::set<std::string>& forgotten, engine::WriteBatch& batch);
  // All but the records, with the newest so many stored replies (state_hash.cc).
  void digest_bookkeeping(Hash128& hash, size_t replies) const;
  StateRow state_now() const {
    return {last,           floor,  log_time, level,    version,      first_token, ephemeral_begins,
            ephemeral_left, purged, ages,     downtime, import_epoch, token_floor};
  }

  // Stored replies (state_replies.cc).
  static constexpr size_t kRowOperationsMax = 16'384;  // so that a row fits a part of a snapshot
  Result<> load_operations();
  void inherit_operations(const OperationTable& inherited);
  // The reply to a command that has a record, or whose record may be evicted. nullopt: it may run.
  std::optional<Reply> known(const OperationId& id);
  // With the long reply, if the anchor at that position has one.
  std::optional<Reply> executed(const OperationId& id, std::string_view position) const;
  void remember(const OperationId& id, Watermark stamp, const Reply& reply);
  // The reply's body is a note, and key_position its anchor.
  void remember_note(const OperationId& id, Watermark stamp, Reply reply);
  bool keeps_recent_replies() const {
    return level >= kKeptRepliesLevel && limits.reply_kept_ms > 0;
  }
  // Frees up to so many records, and as many long replies.
  void free_replies(size_t count) { free_replies(count, limits.operation_records_max); }
  // So many records of any age stay.
  void free_replies(size_t count, size_t kept);
  void collect_operations(engine::WriteBatch& batch);

  // Splits and merges (state_split_merge.cc).
  Merges merges;
  bool merges_unsaved = false, merges_saving = false;
  std::optional<RangeChange> range_change;  // by the last entry
  engine::WriteBatch split_rows;            // of a split or merge that is not collected yet
  std::function<bool(const Descriptor&)> may_split_or_merge;

  bool must_wait(const CommandView& command) const;
  Result<Reply> split_or_merge(const CommandView& command, Index index, Timestamp drawn);
  Result<> split(const Descriptor& child, Index index);
  void write_child(const Descriptor& child, Index index,
                   const std::shared_ptr<const OperationTable>& shared);
  void absorb(const split_merge::Content& content, const Descriptor& right);
  void absorb_records(std::string_view rows, const StateRow& theirs);
  void absorb_operations(std::string_view packed, const StateRow& their_state);
  void collect_range_changes(engine::WriteBatch& batch);
};

}  // namespace kahuna::partition
