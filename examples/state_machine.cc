// Replicates a state machine of your own with Raft. A raft::Replica does no I/O: its driver stores,
// sends and applies (duties D1 to D4 in kahuna/raft/replica.h).
//
// This driver keeps the disks and the network of three replicas in memory. A driver for several
// machines syncs entries to a disk (kahuna/journal/journal.h) and encodes the messages.
#include <array>
#include <iostream>

#include "kahuna/raft/replica.h"
#include "runtime/check.h"

using namespace kahuna;

namespace {

// The state machine. apply() may depend on nothing but the state and the command.
struct Sentence {
  std::string text;
  void apply(std::string_view word) { text.append(" ").append(word); }
};

struct Member {
  ReplicaId id;
  raft::Recovered disk;                  // survives a crash
  std::optional<raft::Replica> replica;  // empty while the member is down
  Sentence state;
};

class Group {
 public:
  Group() {
    raft::Configuration founders;
    for (size_t i = 0; i < members_.size(); ++i) {
      members_[i].id = {NodeId(i + 1), 1};
      founders.voters.push_back(members_[i].id);
    }
    for (Member& member : members_) {
      member.disk.configuration = founders;
      member.disk.hard_state.term = raft::kFoundingBase.term;
      member.disk.commit = member.disk.applied = raft::kFoundingBase.index;
      start(member);
    }
  }

  // The state begins empty, and the replica hands out its committed entries again.
  void start(Member& member) {
    member.state = {};
    // A quiet group relies on its driver to notice dead nodes, so this group never falls quiet.
    member.replica.emplace(raft::Options{.quiesce_after = Duration()}, PartitionId(1), member.id,
                           member.disk, RandomStream(1, "elections", member.id.node.value()), now_);
  }

  // Runs until a member leads. A majority must be up.
  Member& leader() {
    for (;; turn())
      for (Member& member : members_)
        if (member.replica && member.replica->can_serve()) return member;
  }

  // Runs until every member that is up has applied the word.
  void say(std::string_view word) {
    raft::Replica& leading = *leader().replica;
    const auto position = leading.propose(now_, raft::EntryKind::kCommand, Payload(word));
    CHECK(position.has_value());
    for (const Member& member : members_)
      while (member.replica && member.replica->status().applied < position->index) turn();
  }

  void print() const {
    for (const Member& member : members_)
      std::cout << "replica " << member.id.node.value() << ':' << member.state.text << '\n';
  }

 private:
  void turn() {
    now_ = now_ + Duration::millis(1);
    for (Member& member : members_) {
      if (!member.replica) continue;
      if (member.replica->deadline() <= now_) member.replica->on_timer(now_);
      carry_out(member, member.replica->take_ready());
    }
  }

  void carry_out(Member& member, raft::Ready ready) {
    for (raft::Message& message : ready.messages) {
      Member& receiver = members_[message.to.node.value() - 1];
      if (receiver.replica) receiver.replica->receive(now_, std::move(message));
    }
    if (ready.persist) {
      member.disk.hard_state = ready.persist->hard_state;
      for (const raft::Entry& entry : ready.persist->entries) {
        // An entry replaces the stored log from its index on.
        member.disk.entries.resize(entry.index.value() - member.disk.base.index.value() - 1);
        member.disk.entries.push_back(entry);
      }
      member.replica->persisted(now_, ready.persist->id);
    }
    for (const raft::Entry& entry : ready.committed) {
      if (entry.kind == raft::EntryKind::kCommand) member.state.apply(entry.payload.text());
      member.replica->applied(entry.index);
    }
  }

  std::array<Member, 3> members_;
  Time now_;
};

}  // namespace

int main() {
  Group group;
  group.say("words");
  Member& crashed = group.leader();
  crashed.replica.reset();
  group.say("outlive");
  group.start(crashed);
  group.say("leaders");
  group.print();
}
