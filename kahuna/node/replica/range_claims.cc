#include "kahuna/node/replica/range_claims.h"

#include "kahuna/partition/state/split_merge.h"
#include "runtime/probe.h"

namespace kahuna::node {

namespace {

// None: the entry is no split.
PartitionId child_in(const raft::Entry* entry) {
  if (!entry || entry->kind != raft::EntryKind::kCommand) return {};
  const auto command = partition::read_command(entry->payload.view(), entry->level);
  return command && command->kind == partition::kSplit ? partition::read_split(command->body).child
                                                       : PartitionId();
}

}  // namespace

bool RangeClaims::claim(Group& group, const partition::Descriptor& descriptor, bool* outdated) {
  const RangeOwners::Verdict verdict = owners_->claim(descriptor);
  for (const PartitionId id : verdict.absorbed) groups_.publish(PartitionAbsorbed{id});
  if (outdated) *outdated = verdict.outdated;
  if (verdict.granted)
    group.claim.own_ = widened(descriptor, group.claim.own_.value_or(descriptor));
  else
    SOMETIMES(range_is_held_by_another_replica);
  return verdict.granted;
}

// A child acknowledges entries before its first state is flushed. After a crash only the parent can make that state again,
// and the parent's leader may never speak to it again. The child's log proves that the split is committed.
void RangeClaims::recover_splits(Group& group) {
  for (const auto& [child, split] : owners_->expected_children()) {
    if (split <= group.replica.status().commit || child_in(group.replica.entry(split)) != child)
      continue;
    SOMETIMES(split_is_recalled_by_its_child);
    group.replica.applied_before(split);
  }
}

bool RangeClaims::has_unfinished_split(const Group& group) {
  if (group.unsaved_split) return true;
  if (group.install) return false;
  for (Index i = group.replica.status().commit; i > group.applied(); i = i.prev())
    if (child_in(group.replica.entry(i))) return true;
  return false;
}

void RangeClaims::open_child(Group& group, const partition::Descriptor& child) {
  CHECK(!group.claim);
  owners_->child_opened(group.claim.own_.emplace(child));
}

}  // namespace kahuna::node
