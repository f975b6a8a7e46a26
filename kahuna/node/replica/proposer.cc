#include "kahuna/node/replica/proposer.h"

#include <algorithm>
#include <utility>

#include "kahuna/node/api/meta.h"
#include "kahuna/node/api/timeline_record.h"
#include "kahuna/node/replica/state/load_meter.h"
#include "kahuna/partition/state/eviction.h"
#include "kahuna/partition/state/kinds.h"
#include "runtime/check.h"
#include "runtime/level_refusal.h"
#include "runtime/probe.h"

namespace kahuna::node {
namespace {

// Commands that wait until their leader has a timestamp, on one loop.
constexpr size_t kHeldBytesMax = size_t{16} << 20;
constexpr size_t kHeldBytesEach = 256;

size_t bytes_of(const partition::Command& command) {
  return kHeldBytesEach + command.key.size() + command.value.size() + command.body.size() +
         (command.conditions.if_value ? command.conditions.if_value->size() : 0);
}

// KND2 of partition/state/kinds.h.
Result<> allows(SemanticLevel level, const partition::Command& command) {
  const partition::Kind* kind = partition::find_kind(command.kind);
  if (kind && kind->level <= level) return {};
  return fail(level_refusal("this cluster does not know '" +
                            std::string(kind ? kind->name : "this command") +
                            "' yet: it will once all of its members run a version that does"));
}

// A refusal of these commands would lose the ephemeral store.
bool is_urgent(const Group& group, const partition::Command& command) {
  return command.kind == partition::kEphemeralPart ||
         (command.kind == partition::kEphemeralBegin && group.leadership->ephemeral->store);
}

}  // namespace

Result<> Proposer::admit(Group& group, const partition::Command& command) {
  if (groups_.stopped() || !group.leads()) return fail(groups_.refuse(group));
  if (!is_urgent(group, command)) RETURN_IF_ERROR(listener_.admit(group, command));
  return allows(std::max(groups_.level_of(group), command.level), command);
}

Result<> Proposer::propose(Group& group, partition::Command&& command, Token token) {
  RETURN_IF_ERROR(admit(group, command));
  if (group.state.is_frozen() && !partition::properties_of(command.kind).serves_frozen)
    return fail(being_merged());
  if (!command.key.empty()) LoadMeter::on_request(group, command.key);
  pace_.on_request(host_.clock->now());
  if (!has_timestamp(group)) return hold(own(group).held, command, token);
  propose_held(group);
  // A stream of evictions would remove every barrier before its reader is done.
  if (command.kind == partition::kEvict && waits_for_readers(group))
    return fail(ErrorCode::kOverloaded, "a transaction takes its snapshot; try again in a moment");
  return propose_versioned(group, std::move(command), token);
}

Result<Index> Proposer::append(Group& group, partition::Command& command, Token token) {
  if (!group.leads()) return fail(ErrorCode::kNotLeader, "this node does not lead the partition");
  if (command.kind == partition::kLock &&
      group.replica.transferring())  // HON1 of hand_over_notes.h
    return fail(ErrorCode::kUnavailable, "leadership of this partition is being handed over");
  Proposals& its = own(group);
  const SemanticLevel level = groups_.level_of(group);
  CHECK(its.has_timestamp);  // G7
  if (its.reported_clocks != clocks_number_)
    RETURN_IF_ERROR(report_clocks(group, is_urgent(group, command)));
  observe({.version = command.heard});
  const LogTime stamp = groups_.log_time(group);
  ASSIGN_OR_RETURN(
      raft::LogPosition at,
      group.replica.propose(host_.clock->now(), raft::EntryKind::kCommand,
                            partition::encode(command, stamp), std::max(level, command.level),
                            is_urgent(group, command)));
  CHECK(its.writes.empty() || its.writes.back().at.index < at.index);
  its.writes.push_back({at, token});
  its.drawn = Timestamp(std::max(its.drawn, command.heard).value() | 1U);
  its.last_stamp = stamp;
  groups_.proposed(group, at.index, command.received);
  if (command.kind == partition::kResolve) group.state.note_commits(command.body);
  its.last_writes.proposed(command, at.index);
  if (!its.barriers.empty()) its.barriers.proposed(command);
  groups_.touch(group);
  return at.index;
}

bool Proposer::is_last_in_log(PartitionId id, Token token) {
  Group& group = *groups_.find(id);
  return group.leads() && !own(group).writes.empty() && own(group).writes.back().token == token;
}

bool Proposer::can_stamp(const Group& group) const {
  return !groups_.stopped() && !disk_.is_full(DiskWatch::Part::kJournal) &&
         group.log->refused.empty();
}

bool Proposer::stamp(Group& group, const HandOverNote& note) {
  const LogTime now = groups_.log_time(group);
  if (now == own(group).last_stamp && note.body.empty()) return true;
  const partition::Command nothing{.kind = partition::kExpire,
                                   .key = note.subject,
                                   .value = note.body,
                                   .body = partition::expiry_of({})};
  if (!can_stamp(group) ||
      !group.replica.propose(host_.clock->now(), raft::EntryKind::kCommand,
                             partition::encode(nothing, now), groups_.level_of(group))) {
    SOMETIMES(stamp_refused);
    return false;
  }
  own(group).last_stamp = now;
  groups_.touch(group);
  return true;
}

void Proposer::propose_last_commands(Group& group) {
  for (partition::Command& command : hooks_.last_commands(group.id))
    if (has_timestamp(group) && can_stamp(group))
      (void)propose_now(group, command, groups_.next_own_token());
}

void Proposer::complete(Group& group, const raft::Entry& entry, const partition::Reply& reply) {
  std::deque<Proposals::Write>& writes = own(group).writes;
  if (writes.empty() || writes.front().at.index > entry.index) return;
  CHECK_LE(entry.index, group.applied());  // G1
  // fail_writes() comes before another leader's entry is durable here.
  CHECK_EQ(writes.front().at.index, entry.index);
  CHECK_EQ(writes.front().at.term, entry.term);
  replies_.emplace_back(writes.front().token, reply);
  if (reply.outcome == partition::Outcome::kBlocked)
    replies_.back().second.body = refused_body(reply.body, entry.payload.view());
  writes.pop_front();
}

void Proposer::release_replies() {
  auto replies = std::exchange(replies_, {});
  for (auto& [token, reply] : replies) hooks_.on_write(token, std::move(reply));
  use_again(replies_, replies);
}

void Proposer::fail_writes(Group& group) {
  std::deque<Proposals::Write> writes;
  writes.swap(own(group).writes);
  if (!writes.empty()) SOMETIMES(leadership_lost_with_writes_pending);
  for (const auto& write : writes)
    hooks_.on_write(write.token, fail(ErrorCode::kUnknown,
                                      "leadership was lost before the write's outcome was known"));
  fail_held(group);
}

LogTime Proposer::now(PartitionId id) {
  Group* group = groups_.find(id);
  if (!group) return {};
  if (group->leads()) return groups_.log_time(*group);
  // A read that was confirmed may be answered after the leader has stepped down.
  SOMETIMES(read_is_answered_by_a_former_leader);
  return group->state.log_time();
}

void Proposer::begin_term(Group& group) {
  own(group).last_stamp = groups_.log_time(group);
  own(group).last_writes.begin(group.replica.status().last.index);
  certify_soon(group);
}

// The groups of one turn share a request.
void Proposer::request_timestamp(Group& group) {
  if (request_of_turn_ == 0) {
    request_of_turn_ = ++requests_;
    hooks_.request_timestamp(request_of_turn_, /*after_election=*/true);
    groups_.schedule();
  }
  own(group).timestamp_request = request_of_turn_;
}

bool Proposer::has_timestamp(Group& group) {
  if (own(group).has_timestamp) return true;
  if (group.id != kMetaPartition) {
    if (own(group).timestamp_request == 0) request_timestamp(group);
    return false;
  }
  // Meta's leader must write before it can issue a timestamp. Once it has applied the entries of earlier
  // terms, the recorded window bounds all issued timestamps.
  if (!group.replica.can_serve() || group.applied() < group.replica.status().commit) return false;
  const auto window = group.state.get(kTimelineKey);
  if (!window) return false;  // the engine is failing
  if (*window)
    high_water_.version = std::max(high_water_.version, read_timestamp((*window)->value));
  own(group).has_timestamp = true;
  return true;
}

void Proposer::on_timestamp(uint64_t request, Timestamp timestamp) {
  // The reply may come in the turn of its request. A later request of that turn needs a new timestamp.
  if (request == request_of_turn_) request_of_turn_ = 0;
  high_water_.version = std::max(high_water_.version, timestamp);
  if (request == versions_request_) {
    versions_request_ = 0;
    versions_timer_.cancel();
    return retry_unversioned();
  }
  if (request == certify_request_) return certify(timestamp);
  for (auto& group : groups_) {
    if (!group->leads() || own(*group).has_timestamp || own(*group).timestamp_request == 0 ||
        own(*group).timestamp_request > request)
      continue;
    own(*group).has_timestamp = true;
    propose_held(*group);
    if (groups_.stopped()) return;
  }
}

void Proposer::propose_held(Group& group) {
  if (own(group).held.empty()) return;
  SOMETIMES(writes_wait_for_a_timestamp);
  for (Held& each : take_held(own(group).held)) {
    const partition::CommandKind kind = each.command.kind;
    auto accepted = propose_versioned(group, std::move(each.command), each.token);
    if (!accepted) listener_.on_held_refused(group, kind, accepted.error());
    if (!accepted) hooks_.on_write(each.token, fail(std::move(accepted.error())));
  }
}

Result<> Proposer::hold(std::vector<Held>& queue, const partition::Command& command, Token token) {
  const size_t bytes = bytes_of(command);
  if (held_bytes_ + bytes > kHeldBytesMax)
    return fail(ErrorCode::kOverloaded,
                "too many writes wait for a timestamp from the leader of the meta partition");
  held_bytes_ += bytes;
  queue.push_back({command, token});
  return {};
}

std::vector<Held> Proposer::take_held(std::vector<Held>& queue) {
  for (const Held& each : queue) held_bytes_ -= bytes_of(each.command);
  return std::exchange(queue, {});
}

void Proposer::fail_held(Group& group) {
  for (std::vector<Held>* queue : {&own(group).held, &own(group).unversioned})
    for (const Held& each : take_held(*queue))
      hooks_.on_write(each.token, fail(ErrorCode::kNotLeader,
                                       "leadership was lost before the write was proposed"));
}

}  // namespace kahuna::node
