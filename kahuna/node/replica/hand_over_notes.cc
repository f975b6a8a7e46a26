#include "kahuna/node/replica/hand_over_notes.h"

#include <optional>
#include <utility>

#include "kahuna/partition/state/kinds.h"
#include "runtime/check.h"

namespace kahuna::node {
namespace {

std::optional<HandOverNote> note_in(const raft::Entry& entry) {
  const auto command = partition::read_command(entry.payload.view(), entry.level);
  if (!command || command->kind != partition::kExpire || command->value.empty())
    return std::nullopt;
  return HandOverNote{std::string(command->key), std::string(command->value)};
}

}  // namespace

void HandOverNotes::on_applied(PartitionId id, const raft::Entry& entry,
                               const partition::Reply& reply) {
  if (entry.kind != raft::EntryKind::kCommand) return;
  // The command of a client has a stamp, and is not read a second time.
  if (auto note = reply.stamp ? std::nullopt : note_in(entry))
    applied_[id].push_back(*std::move(note));
  else
    applied_.erase(id);  // HON1
}

std::vector<HandOverNote> HandOverNotes::take(const Group& group) {
  std::vector<HandOverNote> notes;
  if (auto found = applied_.extract(group.id)) notes = std::move(found.mapped());
  for (Index i = group.applied().next(); i <= group.replica.status().last.index; i = i.next()) {
    const raft::Entry* entry = group.replica.entry(i);
    CHECK(entry != nullptr);
    if (entry->kind != raft::EntryKind::kCommand) continue;
    if (auto note = note_in(*entry))
      notes.push_back(*std::move(note));
    else
      notes.clear();  // HON1
  }
  return notes;
}

}  // namespace kahuna::node
