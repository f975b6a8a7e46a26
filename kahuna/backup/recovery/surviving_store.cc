#include "kahuna/backup/recovery/surviving_store.h"

#include <algorithm>

#include "kahuna/partition/format/map.h"
#include "kahuna/partition/format/rows.h"
#include "kahuna/partition/state/kinds.h"

namespace kahuna::backup {
namespace {

void note_stored_state(SurvivingStore::Replica& replica, Traces& traces) {
  replica.stored_version = replica.state.last_version();
  for (const auto& [position, intent] : replica.state.transactions().intents())
    replica.intents.emplace(partition::name_of(intent.id), position);
  traces.add(replica.state.transactions());
}

// Follows the entry's apply, which may have refused a Prepare.
void note_new_intents(SurvivingStore::Replica& replica, const raft::Entry& entry) {
  if (entry.kind != raft::EntryKind::kCommand) return;
  const Result<partition::Command> command = partition::decode(entry.payload.view());
  if (!command || command->kind != partition::kPrepare) return;
  for (std::string& position : partition::positions_written(*command))
    if (const partition::Intent* intent = replica.state.transactions().find(position))
      replica.intents.emplace(partition::name_of(intent->id), std::move(position));
}

}  // namespace

// A transaction commits above the versions of its Prepares, and the versions of a partition only
// rise. So a state that has reached the commit time has had all these Prepares.
bool SurvivingStore::Replica::has_write(const Trace& trace, const std::string& position) const {
  if (stored_version >= trace.commit) return true;
  if (trace.is_in_pieces) return state.last_version() >= trace.commit;
  return intents.contains({partition::name_of(trace.id), position});
}

Result<> SurvivingStore::replay(size_t partitions, const journal::RecoveredGroups& logs,
                                Traces& traces) {
  ASSIGN_OR_RETURN(auto stored, stored_partitions(partitions));
  // A partition must have ended its log before its left neighbour absorbs it.
  std::ranges::sort(stored, std::greater(), &partition::Descriptor::start);
  for (const partition::Descriptor& each : stored) RETURN_IF_ERROR(replay(each, logs, traces));
  return {};
}

Result<std::vector<partition::Descriptor>> SurvivingStore::stored_partitions(size_t partitions) {
  std::map<PartitionId, partition::Descriptor> known;
  for (const auto& [id, mark] : engine_.applied()) known[id] = {.id = id, .generation = 0};
  for (const auto& each : partition::founding_descriptors(partitions)) known[each.id] = each;
  std::vector<partition::Descriptor> whole;
  for (const auto& [id, founded] : known) {
    std::string ignored;
    ASSIGN_OR_RETURN(const bool is_incomplete,
                     engine_.get(partition::make_install_row(id), ignored));
    ASSIGN_OR_RETURN(auto descriptor, partition::stored_descriptor(engine_, founded));
    if (!is_incomplete && descriptor.generation > 0) whole.push_back(std::move(descriptor));
  }
  return whole;
}

Result<> SurvivingStore::save(partition::StateMachine& state) {
  engine::WriteBatch batch;
  state.collect(batch);
  RETURN_IF_ERROR(write_(batch));
  state.saved();
  return {};
}

Result<> SurvivingStore::replay(const partition::Descriptor& descriptor,
                                const journal::RecoveredGroups& logs, Traces& traces) {
  ASSIGN_OR_RETURN(auto opened, partition::StateMachine::open(engine_, descriptor, limits_));
  Replica replica{std::move(opened), this};
  partition::StateMachine& state = replica.state;
  note_stored_state(replica, traces);
  const journal::RecoveredGroup empty;
  const journal::RecoveredGroup& log =
      logs.contains(descriptor.id) ? logs.at(descriptor.id) : empty;
  if (!log.faulty.empty() || log.hard_state.is_uncertain) ++damaged_logs_;
  for (const raft::Entry& entry : log.entries) {
    const raft::LogPosition last = state.applied().index ? state.applied() : raft::kFoundingBase;
    if (entry.index <= last.index) continue;
    if (entry.index != last.index.next() || entry.term < last.term ||
        entry.kind == raft::EntryKind::kBase)
      break;
    RETURN_IF_ERROR(state.apply(entry));
    note_new_intents(replica, entry);
    if (!state.range_change()) continue;
    note_stored_state(replica, traces);
    RETURN_IF_ERROR(save(state));
    if (state.range_change()->is_split)
      RETURN_IF_ERROR(replay(state.range_change()->right, logs, traces));
  }
  if (!state.applied().index) return {};  // the node never had this partition
  RETURN_IF_ERROR(save(state));
  traces.add(state.transactions());
  newest_ = std::max(newest_, state.last_version());
  replicas_.push_back(std::move(replica));
  return {};
}

}  // namespace kahuna::backup
