// The way of an ephemeral store into the log (ephemeral_stores.h).
#include <algorithm>
#include <utility>

#include "kahuna/node/replica/ephemeral_stores.h"
#include "kahuna/partition/state/kinds.h"
#include "runtime/probe.h"

namespace kahuna::node {

void EphemeralStores::write_to_log(Group& group, Logged then, ReplicaId successor) {
  if (!group.leads() || (!own(group).store && !own(group).is_opening())) return then({});
  std::optional<EphemeralState::Transfer>& transfer = own(group).transfer;
  if (transfer && transfer->outcome) return then(*transfer->outcome);
  if (!transfer) transfer.emplace(EphemeralState::Transfer{.successor = successor});
  if (!own(group).store) SOMETIMES(ephemeral_store_leaves_as_it_opens);
  transfer->waiters.push_back(std::move(then));
  note_progress(group);
  step_soon(group);
}

void EphemeralStores::write_to_log_at_once(Group& group, Logged then) {
  write_to_log(group, std::move(then));
  if (!group.leads() || !own(group).is_being_logged()) return;
  SOMETIMES(ephemeral_store_leaves_a_slow_disk);
  own(group).transfer->is_at_once = true;
}

bool EphemeralStores::transfer_step(Group& group) {
  if (!own(group).is_being_logged()) return false;
  EphemeralState::Transfer& transfer = *own(group).transfer;
  if (!own(group).store) {
    // The entry that opens the store would wait for the slow disk.
    if (transfer.is_at_once)
      end_transfer(group, fail(ErrorCode::kUnavailable, "the leader's disk is too slow"));
    return false;
  }
  if (!transfer.writer) {
    PartsLimits limits;
    limits.part_bytes = std::min(limits.part_bytes, options_.value_bytes_max);
    own(group).begins_outdated = group.replica.status().last.index;
    transfer.writer.emplace(own(group).store->hand_over(limits));
  }
  if (!transfer.next && !transfer.writer->is_done()) {
    transfer.next = transfer.writer->next();
    note_progress(group);
    if (!transfer.next) return true;
  }
  if (transfer.next) return propose_part(group);
  if (!transfer.is_at_once && (!transfer.flights.empty() || awaits_successor(group))) return false;
  end_transfer(group, {});
  return false;
}

bool EphemeralStores::propose_part(Group& group) {
  EphemeralState::Transfer& transfer = *own(group).transfer;
  if (!transfer.is_at_once && transfer.flights.size() >= transfer.flights_max) return false;
  partition::Command part{.kind = partition::kEphemeralPart,
                          .body = partition::ephemeral_part(
                              transfer.proposed, transfer.next->is_usable, transfer.next->bytes)};
  const bool stays_full = transfer.proposed > 0 && FAULT_POINT(ephemeral_part_is_refused);
  const Result<Index> entry = stays_full
                                  ? fail(ErrorCode::kOverloaded, "the log is full")
                                  : proposer_.propose_now(group, part, groups_.next_own_token());
  if (entry) {
    ++transfer.proposed;
    transfer.last_entry = *entry;
    transfer.flights.push_back({*entry, now()});
    transfer.next.reset();
    return true;
  }
  // A full log has room again after the next flush.
  if (!transfer.is_at_once && !stays_full &&
      now() - transfer.progress < options_.raft.election_timeout_max) {
    poll_soon(group);
    return false;
  }
  SOMETIMES(ephemeral_store_not_left);
  end_transfer(group, fail(ErrorCode::kOverloaded,
                           "the partition's log does not take its ephemeral keys now"));
  return false;
}

// EST1. The window doubles with each round trip while parts are quick.
void EphemeralStores::note_applied_parts(Group& group, Index applied) {
  constexpr size_t kFlightsMax = 32;
  EphemeralState::Transfer& transfer = *own(group).transfer;
  if (transfer.flights.empty() || transfer.flights.front().entry > applied) return;
  const bool is_late =
      now() - transfer.flights.front().proposed > options_.raft.election_timeout_min;
  transfer.flights_max = std::clamp<size_t>(
      is_late ? transfer.flights_max - 1 : transfer.flights_max + 1, 1, kFlightsMax);
  transfer.flights.pop_front();
  note_progress(group);
  step_soon(group);
}

// Raft's transfer gives a follower only one election timeout to catch up.
bool EphemeralStores::awaits_successor(Group& group) {
  EphemeralState::Transfer& transfer = *own(group).transfer;
  if (!transfer.successor || transfer.successor == group.replica.leader()) return false;
  const Index match = group.replica.matched(transfer.successor);
  if (match > std::exchange(transfer.successor_match, match)) note_progress(group);
  if (match >= transfer.last_entry ||
      now() - transfer.progress > options_.raft.election_timeout_max)
    return false;
  poll_soon(group);
  return true;
}

void EphemeralStores::poll_soon(Group& group) {
  constexpr Duration kPollInterval = Duration::millis(2);
  host_.clock->call_at(now() + kPollInterval, groups_.guard([this, &group] {
    if (group.leadership) step_soon(group);
  }));
}

void EphemeralStores::end_transfer(Group& group, Result<> outcome) {
  EphemeralState::Transfer& transfer = *own(group).transfer;
  if (outcome && transfer.writer && transfer.writer->keys_left_out() > 0)
    report_loss(group, "the next leader does not get the " +
                           std::to_string(transfer.writer->keys_left_out()) +
                           " least recently used ephemeral keys, which exceed " +
                           std::to_string(PartsLimits().key_bytes >> 20) + " MiB");
  transfer.outcome = outcome;
  groups_.touch(group);
  for (Logged& then : std::exchange(transfer.waiters, {})) then(outcome);
}

void EphemeralStores::resume_if_still_leader(Group& group) {
  if (!group.leads() || !own(group).transfer || !own(group).transfer->outcome ||
      group.leadership->split_or_merge || group.replica.transferring())
    return;
  if (groups_.is_retired())  // EST3
    return fail_waiting(group, {ErrorCode::kUnavailable, "this node is stopping"});
  if (group.state.is_frozen()) return close(group, being_merged());
  if (own(group).transfer->proposed > 0 || (own(group).store && own(group).begins)) {
    partition::Command command{
        .kind = partition::kEphemeralBegin,
        .body = partition::ephemeral_begin(partition::EphemeralBegin::kGoesOn)};
    // The store stays paused, and the group's next step tries again.
    if (const auto entry = proposer_.propose_now(group, command, groups_.next_own_token()); !entry)
      return fail_waiting(group, entry.error());
    own(group).begins = now();
  }
  SOMETIMES(ephemeral_store_stays);
  own(group).transfer.reset();
  if (!own(group).store) return;
  own(group).store->resume();
  if (!own(group).begins) execute_waiting(group);
}

}  // namespace kahuna::node
