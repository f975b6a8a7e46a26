// A replica whose last write is garbled. A power loss leaves such a write, and then nothing in it
// was acknowledged. Rot leaves the same bytes, and then acknowledged entries are gone. The disk
// cannot distinguish the two, so the replica is *uncertain* (HardState::is_uncertain): its log is
// true, but may end too early. Its term and vote are whole (kahuna/journal/journal.h, J5).
//
//   UNC1 an uncertain replica follows and acknowledges like any other;
//   UNC2 its vote counts only if all voters vote for the same candidate. That candidate holds every
//      committed entry that any voter still has, so no replica can know better;
//   UNC3 its vote counts in full for a candidate that holds all that it can have lost. Those entries
//      belong to terms up to H, the term of its start. The leader of H holds the committed ones,
//      and so does every log that ends in a later term;
//   UNC4 it never states that it never had an entry (repair.h, rule (c));
//   UNC5 it becomes certain when it leads, when its durable log ends in a term after H, or when it
//      holds all that its leader had at some time after its start.
//
// If the header of the write has survived, the replica has a faulty tail instead, which one intact
// copy repairs. It trades that tail for uncertainty when no other voter has its first entry.
//
#pragma once

#include "kahuna/raft/configuration.h"
#include "kahuna/raft/types.h"

namespace kahuna::raft {

struct Uncertainty {
  Term query;              // a random number that identifies this start's requests for `leader_end`
  LogPosition leader_end;  // the leader's last index, and its term of office
  Term led;                // the last term in which this process led
  MemberSet votes = 0;     // the uncertain ones, in the present campaign
  bool owes_uncertain_vote = false;
  bool took_as_torn = false;  // it was elected by UNC2, or gave up a tail
};

// The term of an uncertain vote or pre-vote; zero for all other messages.
inline Term uncertain_vote_in(const Message& message) {
  const bool is_reply =
      message.kind == MessageKind::kVoteReply || message.kind == MessageKind::kPreVoteReply;
  return is_reply && message.rejected ? message.match.term : Term();
}

}  // namespace kahuna::raft
