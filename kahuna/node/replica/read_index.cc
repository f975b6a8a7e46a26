#include "kahuna/node/replica/read_index.h"

#include <algorithm>
#include <utility>

#include "kahuna/node/api/meta.h"
#include "kahuna/node/replica/state/load_meter.h"
#include "kahuna/partition/format/retention_rules.h"
#include "kahuna/partition/state/keyspaces.h"
#include "kahuna/partition/state/kinds.h"
#include "runtime/probe.h"
#include "runtime/reason.h"

namespace kahuna::node {
namespace {

constexpr Duration kRoundTimeout = Duration::millis(2), kAwaitTimeout = Duration::seconds(2);
constexpr size_t kReadsWaitingMax = 65'536;  // of one group, for its state machine
constexpr size_t kNarrowRoundsMax = 15;      // in a row; then all followers race again

bool reads_versions(const partition::Query* query) {
  return query && query->at != kLatest && partition::properties_of(query->kind).reads_versions;
}

// Every later entry, of any leader, draws a version above the snapshot. So the applied state has all
// its versions and intents, and leadership needs no confirmation.
bool is_closed(const Group& group, Timestamp at) {
  return at < group.state.last_version();
}

}  // namespace

Result<> ReadIndex::read(PartitionId id, Token token, Timestamp at, const partition::Query* query,
                         const raft::Confirmation& confirmation, bool is_ephemeral) {
  Group* group = groups_.find(id);
  if (!group) return fail(ErrorCode::kWrongPartition, "this node does not host the partition");
  if (groups_.stopped() || !group->leads()) return fail(groups_.refuse(*group));
  if (disk_.is_full() && !group->apply->waiting.empty() && !group->apply->is_fetching &&
      !group->replica.transferring())
    return fail(ErrorCode::kNoSpace, "the disk of node '" + options_.name +
                                         "' is full: it cannot apply its log and answers no reads "
                                         "until there is room; free some space there");
  // Clients retry reads that time out, and a full disk or a busy engine may last.
  if (own(*group).confirmed.size() >= kReadsWaitingMax)
    return fail(ErrorCode::kOverloaded, "too many reads wait for this node to apply its log");
  if (query && query->kind == partition::kKeyspaceAwait && await_revision(*group, token, *query))
    return {};
  if (query && partition::properties_of(query->kind).counts_as_load) {
    LoadMeter::on_request(*group, query->key);
    // Nodes request timestamps without a client, too.
    if (id != kMetaPartition) pace_.on_request(host_.clock->now());
  }
  // A read of a transaction that is validated again at its commit need not be confirmed now.
  // Around a leader transfer it is, or it could miss its own client's last write.
  if (query && query->kind == partition::kTxnRead && query->limit == 0 &&
      group->replica.can_serve()) {
    own(*group).confirmed.push_back({group->replica.status().commit, token});
    groups_.touch(*group);
    return {};
  }
  // The new holder of a lock waits only for the writes that went before it.
  if (query && query->kind == partition::kTxnCheck && at == kLatest && query->limit == 0) {
    repeat_after(id, token,
                 group->leadership->proposals->last_writes.before(
                     *query, group->replica.status().last.index));
    groups_.touch(*group);
    return {};
  }
  if (at != kLatest) RETURN_IF_ERROR(begin_snapshot(*group, token, at, query));
  if (at == kLatest && !is_ephemeral) await_prepares(*group, token, query);
  if (reads_versions(query) && is_closed(*group, at)) {
    SOMETIMES(snapshot_is_closed);
    return read_locally(id, token);
  }
  auto index = group->replica.lease_read(host_.clock->now());
  if (!index && confirmation.follower && (at == kLatest || reads_versions(query))) {
    index = group->replica.confirmed_read(host_.clock->now(), confirmation);
    if (index) SOMETIMES(forwarder_confirms_a_read);
  }
  if (!index && reads_versions(query) && is_covered(*group, at)) {
    SOMETIMES(snapshot_is_covered);
    index = group->replica.status().commit;
  }
  if (index) {
    SOMETIMES(read_needs_no_round);
    CHECK_LE(group->applied(), *index);  // G2
    grant(*group, token, *index);
    groups_.touch(*group);
    return {};
  }
  enqueue(*group, token);
  return {};
}

Result<> ReadIndex::repeat(PartitionId id, Token token, const partition::Query& query) {
  // A snapshot depends on the leader's term. Any later state is recent enough for another read.
  if (query.at != kLatest || groups_.stopped()) return read(id, token, query.at, &query);
  return read_locally(id, token);
}

void ReadIndex::repeat_after(PartitionId id, Token token, Index entry) {
  Group& group = *groups_.find(id);
  own(group).snapshots[token] = {entry};
  own(group).confirmed.push_back({entry, token});
}

Result<> ReadIndex::read_locally(PartitionId id, Token token) {
  Group* group = groups_.find(id);
  if (!group) return fail(ErrorCode::kWrongPartition, "this node does not host the partition");
  if (groups_.stopped()) return fail(ErrorCode::kUnavailable, "this node is stopping");
  own(*group).confirmed.push_back({group->applied(), token});
  groups_.touch(*group);
  return {};
}

void ReadIndex::review_round() {
  std::erase_if(unconfirmed_, [this](PartitionId id) {
    return !groups_.find(id)->replica.has_unconfirmed_reads();
  });
  if (narrow_rounds_ == 0 || unconfirmed_.empty()) return;
  SOMETIMES(narrow_read_round_is_late);
  narrow_rounds_ = 0;
  // A round confirms the reads of all earlier rounds too.
  for (const PartitionId id : unconfirmed_) confirm(*groups_.find(id), [](bool) {});
}

NodeId ReadIndex::choose_follower() {
  const bool was_quick = unconfirmed_.empty() && host_.clock->now() < round_deadline_;
  if (!std::exchange(has_backlog_, false) || !was_quick || narrow_rounds_ == kNarrowRoundsMax) {
    narrow_rounds_ = 0;
    return {};
  }
  SOMETIMES(read_round_is_narrow);
  ++narrow_rounds_;
  return quickest_;
}

void ReadIndex::start_round() {
  CHECK(round_outstanding_ == 0 || host_.clock->now() >= round_deadline_);  // G3
  round_timer_.cancel();
  review_round();
  const NodeId only = choose_follower();
  round_outstanding_ = 0;
  round_deadline_ = host_.clock->now() + kRoundTimeout;
  std::vector<QueuedRead> reads;
  reads.swap(queued_reads_);
  for (const QueuedRead& read : reads) {
    Group* group = groups_.find(read.group);
    if (!group->replica.has_unconfirmed_reads()) unconfirmed_.push_back(read.group);
    auto started = group->replica.read(host_.clock->now(), read.token, only);
    if (!started) {
      end_read(*group, read.token, fail(started.error()));
      continue;
    }
    ++round_outstanding_;
    groups_.touch(*group);
  }
  use_again(queued_reads_, reads);
}

void ReadIndex::round_part_done() {
  // A late answer of an abandoned round may be counted for the next: it only starts one earlier.
  if (round_outstanding_ > 0) --round_outstanding_;
  if (queued_reads_.empty()) return;
  if (round_outstanding_ == 0) {
    // Another pass of this turn starts the next round.
    groups_.touch(*groups_.find(queued_reads_.front().group));
  }
}

void ReadIndex::release_reads(Group& group) {
  if (!own(group).awaited.empty()) release_awaited(group);
  if (own(group).confirmed.empty()) return;
  std::vector<ReadState::Confirmed> waiting;
  waiting.swap(own(group).confirmed);
  if (group.install) {
    for (const auto& read : waiting)
      end_read(group, read.token,
               fail(ErrorCode::kNotLeader, "this node's state is being replaced by a newer one"));
    return;
  }
  for (const auto& read : waiting) {
    if (group.applied() >= read.index) {
      end_read(group, read.token, {});
    } else {
      SOMETIMES(read_waits_for_the_state);
      own(group).confirmed.push_back(read);
    }
  }
  constexpr size_t kKeptReadsMax = 128;
  if (waiting.capacity() <= kKeptReadsMax) use_again(own(group).confirmed, waiting);
}

void ReadIndex::end_read(Group& group, Token token, Result<> granted) {
  if (granted) CHECK(!group.install);  // G6
  if (!own(group).snapshots.empty())
    if (const auto read = own(group).snapshots.extract(token); read && granted)
      CHECK(read.mapped().needed <= group.applied() ||
            (read.mapped().at && is_closed(group, read.mapped().at)));  // G8
  if (!confirmations_.empty())
    if (const auto found = confirmations_.extract(token))
      return found.mapped()(granted.has_value());
  hooks_.on_read(token, std::move(granted));
}

void ReadIndex::confirm(Group& group, Callback<void(bool)> done) {
  const Token token = groups_.next_own_token();
  confirmations_.emplace(token, std::move(done));
  enqueue(group, token);
}

void ReadIndex::enqueue(Group& group, Token token) {
  has_backlog_ |= round_outstanding_ > 0;
  queued_reads_.push_back({group.id, token});
  groups_.touch(group);
}

Result<> ReadIndex::begin_snapshot(Group& group, Token token, Timestamp at,
                                   const partition::Query* query) {
  if (!horizon_)
    return fail(
        ErrorCode::kUnavailable,
        "this node does not know yet how far back versions are kept; try again in a moment");
  RETURN_IF_ERROR(has_versions(group.id, at));
  RETURN_IF_ERROR(prepare_snapshot_(group, at, query));
  const Index last = group.replica.status().last.index;
  const Index needed = query ? group.leadership->proposals->last_writes.before(*query, last) : last;
  if (needed > group.applied()) SOMETIMES(snapshot_waits_for_a_write);
  own(group).snapshots[token] = {needed};
  if (reads_versions(query)) own(group).snapshots[token] = {needed, group.replica.term(), at};
  return {};
}

void ReadIndex::await_prepares(Group& group, Token token, const partition::Query* query) {
  const LastWrites& writes = group.leadership->proposals->last_writes;
  Index needed = writes.timed_prepare();
  if (needed <= group.applied()) return;
  if (query) {
    // A read that has met an intent has waited here before. No intent blocks the other kinds.
    if (query->last_intent != kLatest) return;
    const partition::Kind& kind = partition::properties_of(query->kind);
    if (kind.checks_itself || kind.keys == partition::KeyPlace::kInKeyspace ||
        !kind.names.empty() || kind.names_a_lease)
      return;
    needed = writes.before(*query, needed);
  }
  if (needed <= group.applied()) return;
  SOMETIMES(read_waits_for_a_prepare);
  own(group).snapshots[token] = {needed};
}

bool ReadIndex::is_covered(Group& group, Timestamp at) const {
  Timestamp& confirmed = group.leadership->confirmed.own_;
  // A new leader of meta requests no timestamp.
  if (!confirmed || group.id == kMetaPartition || !group.replica.can_serve()) return false;
  if (const ElectionFreeSpan span = hooks_.election_free_span(); span.after < confirmed)
    confirmed = std::max(confirmed, span.until);
  return at <= confirmed;
}

void ReadIndex::grant(Group& group, Token token, Index index) {
  if (const auto read = own(group).snapshots.find(token); read != own(group).snapshots.end()) {
    index = std::max(index, read->second.needed);
    if (group.leadership && group.leadership->term == read->second.term)
      group.leadership->confirmed.own_ = std::max(*group.leadership->confirmed, read->second.at);
  }
  own(group).confirmed.push_back({index, token});
}

Result<> ReadIndex::has_versions(PartitionId id, Timestamp at) const {
  if (at == kLatest) return {};
  const auto& retention = options_.limits.retention;
  const Timestamp known = std::max({engine_.kept().horizon, groups_.find(id)->state.horizon(),
                                    retention ? retention->horizon() : Timestamp()});
  if (at >= std::max(horizon_, known)) return {};
  SOMETIMES(snapshot_below_the_horizon);
  return fail(
      ErrorCode::kInvalid, Reason::kVersionsNotKept,
      "versions of that time are not kept any more: read at a later time, or hold a snapshot "
      "while you need it ('kahuna hold')");
}

void ReadIndex::fail_snapshots(Group& group) {
  std::vector<ReadState::Confirmed> waiting;
  waiting.swap(own(group).confirmed);
  for (const auto& read : waiting) {
    if (!own(group).snapshots.contains(read.token))
      own(group).confirmed.push_back(read);
    else
      end_read(group, read.token,
               fail(ErrorCode::kNotLeader, "leadership was lost before the log was applied"));
  }
}

void ReadIndex::fail_waiting(Group& group) {
  std::set<Token> tokens = std::exchange(own(group).fetching, {});
  for (const auto& read : std::exchange(own(group).confirmed, {})) tokens.insert(read.token);
  for (const Token token : tokens)
    end_read(group, token, fail(ErrorCode::kNotLeader, "this node's disk does not respond"));
}

bool ReadIndex::await_revision(Group& group, Token token, const partition::Query& query) {
  const auto call = keyspace::decode_request(query.body);
  // A stale leader may not know of a new keyspace yet.
  if (!call || group.install || !partition::is_keyspace_below(group.state, query.key, INT64_MAX))
    return false;
  const TimerId timer =
      host_.clock->call_at(host_.clock->now() + kAwaitTimeout, groups_.guard([this, &group, token] {
        if (groups_.stopped()) return;
        std::erase_if(own(group).awaited,
                      [token](const auto& each) { return each.token == token; });
        enqueue(group, token);
      }));
  own(group).awaited.push_back({token, query.key, call->revision, timer});
  groups_.touch(group);
  return true;
}

void ReadIndex::release_awaited(Group& group) {
  const bool leads = group.replica.role() == raft::Role::kLeader && !group.install;
  std::erase_if(own(group).awaited, [&](ReadState::Awaited& each) {
    if (leads && (std::exchange(each.looked_at, group.applied()) == group.applied() ||
                  (!group.state.is_frozen() &&
                   partition::is_keyspace_below(group.state, each.key, each.revision))))
      return false;
    host_.clock->cancel(each.timer);
    if (leads) {
      own(group).confirmed.push_back({group.applied(), each.token});
    } else {
      enqueue(group, each.token);
    }
    return true;
  });
}

void ReadIndex::on_ready(Group& group, const raft::Ready& ready) {
  if (!ready.granted_reads.empty()) quickest_ = group.replica.last_confirmer();
  for (const raft::ReadGrant& granted : ready.granted_reads) {
    grant(group, granted.token, granted.index);
    round_part_done();
  }
  for (const raft::ReadToken token : ready.refused_reads) {
    round_part_done();
    end_read(group, token,
             fail(ErrorCode::kNotLeader, "leadership was lost before it was confirmed"));
  }
}

void ReadIndex::arm_round_timer() {
  const bool is_awaited = !queued_reads_.empty() && round_outstanding_ > 0;
  const bool is_narrow = narrow_rounds_ > 0 && !unconfirmed_.empty();
  if ((!is_awaited && !is_narrow) || round_timer_.is_pending()) return;
  round_timer_.start_at(round_deadline_, [this] {
    if (!groups_.stopped()) review_round();
    if (!queued_reads_.empty()) groups_.touch(*groups_.find(queued_reads_.front().group));
  });
}

}  // namespace kahuna::node
