#include "kahuna/node/replica/state/hand_over_notes.h"

#include <utility>

#include "kahuna/partition/state/kinds.h"
#include "runtime/check.h"
#include "schemas/command_generated.h"

namespace kahuna::node {
namespace {

// The state machine has verified each command that it has not refused.
bool may_be_note(const raft::Entry& entry, const partition::Reply& reply) {
  if (entry.kind != raft::EntryKind::kCommand || reply.outcome == partition::Outcome::kRefused)
    return false;
  const auto* fields = flatbuffers::GetRoot<command::Command>(entry.payload.data());
  return partition::CommandKind(fields->kind()) == partition::kExpire;
}

void follow(const raft::Entry& entry, std::vector<HandOverNote>& notes) {
  if (entry.kind != raft::EntryKind::kCommand) return;
  const auto command = partition::read_command(entry.payload.view(), entry.level);
  if (!command) return;
  // A report of the clocks is an expiry with a value too. It has no key, and its size is odd,
  // unlike that of a table.
  if (command->kind == partition::kExpire && !command->key.empty())
    notes.emplace_back(std::string(command->key), std::string(command->value));
  if (command->kind == partition::kLock || command->kind == partition::kEphemeralBegin)
    notes.clear();  // HON2
}

}  // namespace

void HandOverNotes::on_applied(PartitionId id, const raft::Entry& entry,
                               const partition::Reply& reply) {
  // Other commands are read a second time only while notes exist.
  if (!may_be_note(entry, reply) && !applied_.contains(id)) return;
  std::vector<HandOverNote> notes;
  if (auto found = applied_.extract(id); found && found.mapped().term == entry.term)
    notes = std::move(found.mapped().notes);
  follow(entry, notes);
  if (!notes.empty()) applied_[id] = {entry.term, std::move(notes)};
}

std::vector<HandOverNote> HandOverNotes::take(const Group& group) {
  Notes last;
  if (auto found = applied_.extract(group.id)) last = std::move(found.mapped());
  for (Index i = group.applied().next(); i <= group.replica.status().last.index; i = i.next()) {
    const raft::Entry* entry = group.replica.entry(i);
    CHECK(entry != nullptr);
    if (entry->term == group.replica.term()) break;
    if (entry->term != last.term) last = {entry->term};  // HON2
    follow(*entry, last.notes);
  }
  return std::move(last.notes);
}

}  // namespace kahuna::node
