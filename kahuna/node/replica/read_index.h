// Grants linearizable reads at a leader, by Raft's ReadIndex, by the confirmation of the follower that has
// forwarded the read, or by a lease (G2, G3 and G8 of groups.h).
//
// A snapshot needs only the proof that no successor writes at or below it. A successor writes above a timestamp that
// it requests after its election (G7). So one confirmed snapshot covers all earlier ones for the rest of the term. It
// also covers later ones, as long as the oracle reports no election since (ORC4 of ../clock/oracle.h).
//
// While reads queue behind quick rounds, a round is narrow: it asks only the follower that was quickest, which
// halves its messages. The others are asked if that one misses the round's deadline. A lone client's rounds ask all.
//
// A read that waits for the next revision of a keyspace needs no confirmation, because applied events are true on
// any replica. If its wait ends in another way, it becomes an ordinary read, which a deposed leader refuses.
#pragma once

#include <vector>

#include "kahuna/engine/engine.h"
#include "kahuna/node/api/options.h"
#include "kahuna/node/expiry/expiry_pace.h"
#include "kahuna/node/replica/disk/disk_watch.h"
#include "kahuna/node/replica/state/group_table.h"

namespace kahuna::node {

class ReadIndex {
 public:
  // Puts all later writes of the group above the snapshot (G7), or refuses the read.
  using PrepareSnapshot = std::function<Result<>(Group&, Timestamp, const partition::Query*)>;

  ReadIndex(Host& host, GroupTable& groups, GroupHooks& hooks, const engine::Engine& engine,
            const SharedOptions& options, const DiskWatch& disk, ExpiryPace& pace,
            PrepareSnapshot prepare_snapshot)
      : host_(host),
        groups_(groups),
        hooks_(hooks),
        engine_(engine),
        options_(options),
        disk_(disk),
        pace_(pace),
        prepare_snapshot_(std::move(prepare_snapshot)) {}

  // Ends in GroupHooks::on_read(token), unless it returns an error. `at`: a snapshot. Without `query`, the read
  // may concern any key.
  Result<> read(PartitionId id, Token token, Timestamp at = kLatest,
                const partition::Query* query = nullptr,
                const raft::Confirmation& confirmation = {}, bool is_ephemeral = false);
  // As read(), for the applied state of any replica.
  Result<> read_locally(PartitionId id, Token token);
  // As read(), for one that was granted and has waited for the disk since.
  Result<> repeat(PartitionId id, Token token, const partition::Query& query);
  // Grants a read again once a proposed entry is applied, unless leadership is lost before.
  void repeat_after(PartitionId id, Token token, Index entry);
  // Confirms leadership in the next round. False: it was lost.
  void confirm(Group& group, Callback<void(bool)> done);
  // Fails if `at` lies beyond the retention, or the engine may have dropped versions that it shows.
  Result<> has_versions(PartitionId id, Timestamp at) const;
  // No snapshot below it is read from now on. Before the first call, none is read.
  void set_horizon(Timestamp horizon) { horizon_ = std::max(horizon_, horizon); }

  void start_round_if_due() {
    if (!queued_reads_.empty() &&
        (round_outstanding_ == 0 || host_.clock->now() >= round_deadline_))
      start_round();
  }
  void arm_round_timer();
  void on_ready(Group& group, const raft::Ready& ready);
  // Grants the confirmed reads whose index is applied.
  void release_reads(Group& group);
  // Leadership is lost, so the entries that snapshot reads wait for may never commit.
  void fail_snapshots(Group& group);
  // A granted read waits for the disk. end_fetch() returns false if the read has failed meanwhile.
  void begin_fetch(PartitionId id, Token token) { own(*groups_.find(id)).fetching.insert(token); }
  bool end_fetch(PartitionId id, Token token) {
    return own(*groups_.find(id)).fetching.erase(token) > 0;
  }
  // Fails the reads that wait for a stalled disk, so that they go to the leader.
  void fail_waiting(Group& group);

 private:
  static ReadState& own(Group& group) { return group.reads.own_; }
  struct QueuedRead {
    PartitionId group;
    Token token;
  };

  void enqueue(Group& group, Token token);
  void start_round();
  // The only follower for the next round. None: all are asked.
  NodeId choose_follower();
  // Forgets the groups whose reads have ended. After a narrow round, the rest join the next round.
  void review_round();
  void round_part_done();
  void end_read(Group& group, Token token, Result<> granted);
  Result<> begin_snapshot(Group& group, Token token, Timestamp at, const partition::Query* query);
  // PT1 of ../ordering/prepare_times.h, for a read of the latest state.
  static void await_prepares(Group& group, Token token, const partition::Query* query);
  // Whether the leader may serve the snapshot without another confirmation.
  bool is_covered(Group& group, Timestamp at) const;
  // The read is confirmed, and waits at least until `index` is applied.
  static void grant(Group& group, Token token, Index index);
  // False: the query is an ordinary read.
  bool await_revision(Group& group, Token token, const partition::Query& query);
  void release_awaited(Group& group);

  Host& host_;
  GroupTable& groups_;
  GroupHooks& hooks_;
  const engine::Engine& engine_;
  const SharedOptions& options_;
  const DiskWatch& disk_;
  ExpiryPace& pace_;
  const PrepareSnapshot prepare_snapshot_;
  std::vector<QueuedRead> queued_reads_;  // for the next round
  std::map<Token, Callback<void(bool)>> confirmations_;
  size_t round_outstanding_ = 0;
  std::vector<PartitionId> unconfirmed_;  // has all groups with reads in a round
  NodeId quickest_;                       // the follower that last completed a quorum
  size_t narrow_rounds_ = 0;              // in a row, up to the current round
  bool has_backlog_ = false;              // a read has arrived during the current round
  Time round_deadline_;
  Timer round_timer_{*host_.clock};
  Timestamp horizon_;
};

}  // namespace kahuna::node
