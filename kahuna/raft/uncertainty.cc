#include "kahuna/raft/uncertainty.h"

#include <algorithm>

#include "kahuna/raft/replica.h"
#include "runtime/probe.h"

namespace kahuna::raft {

bool Replica::is_uncertain_about(const Message& candidacy) const {
  return hard_state_.is_uncertain && candidacy.prev.term <= tail_term_ &&
         candidacy.match.term < tail_term_;
}

void Replica::send_grant(MessageKind kind, ReplicaId to, Term term, bool is_uncertain) {
  Message& reply = send(kind, to);
  reply.rejected = is_uncertain;
  (is_uncertain ? reply.match.term : reply.term) = term;
}

bool Replica::has_certain_quorum() const {
  const bool is_uncertain = hard_state_.is_uncertain;
  return members_.is_quorum(votes_ & ~uncertainty_.votes & ~(is_uncertain ? self_bit() : 0));
}

bool Replica::has_won() const {
  return has_certain_quorum() || (members_.voters() & ~votes_) == 0;
}

void Replica::ask_for_leader_end() {
  if (uncertainty_.leader_end.term == hard_state_.term) return;
  if (!uncertainty_.query) uncertainty_.query = Term(random_.next() >> 8 | 1);
  send(MessageKind::kFetch, leader_).match.term = uncertainty_.query;
}

void Replica::note_leader_end(const Message& reply) {
  if (!reply.commit || reply.match.term != uncertainty_.query || reply.term != hard_state_.term)
    return;
  uncertainty_.leader_end = {reply.commit, reply.term};
  consider_certainty();
}

void Replica::consider_certainty() {
  const Index durable = durability_.index();
  const bool has_caught_up = uncertainty_.leader_end.term == hard_state_.term &&
                             std::min(matched_, durable) >= uncertainty_.leader_end.index;
  if (!has_caught_up && log_.position(durable).term <= tail_term_) return;
  SOMETIMES(raft_becomes_certain);
  hard_state_.is_uncertain = false;
}

void Replica::consider_tail_torn() {
  if (!tail_.may_be_torn() || members_.voters() == 0) return;
  start_over_if_moved();
  if ((members_.voters() & ~answers_.of_no_help & ~self_bit()) != 0) return;
  SOMETIMES(raft_takes_a_tail_as_torn);
  tail_.clear();
  hard_state_.is_uncertain = uncertainty_.took_as_torn = true;
}

}  // namespace kahuna::raft
