#include "kahuna/partition/state/eviction.h"

#include "kahuna/partition/format/hidden_keys.h"
#include "kahuna/partition/indexes/caches.h"
#include "kahuna/partition/state/change.h"
#include "schemas/body.h"
#include "schemas/tables.h"
#include "schemas/usage_generated.h"

namespace kahuna::partition {

std::string encode(const Eviction& eviction) {
  return make_body([&](auto& builder) {
    std::vector<flatbuffers::Offset<usage::Victim>> victims;
    for (const Victim& each : eviction.victims)
      victims.push_back(
          usage::CreateVictim(builder, bytes_in(builder, each.position), each.fingerprint));
    std::vector<flatbuffers::Offset<usage::Read>> reads;
    for (const KeyRead& each : eviction.reads)
      reads.push_back(usage::CreateRead(builder, each.hash, each.at_ms));
    return usage::CreateEvictDirect(builder, &victims, eviction.deadline.value(), &reads);
  });
}

Result<> validate_evict(const CommandView& command) {
  const auto body = Body<usage::Evict>::read(command.body);
  const auto is_key = [](const usage::Victim* each) {
    return is_user_key(view_of(each->position()));
  };
  if (body && std::ranges::all_of(all((*body)->victims()), is_key)) return {};
  return fail(ErrorCode::kInvalid, "the body of an eviction must list its keys");
}

void prefetch_evict(const CommandView& command, StateMachine& state) {
  const auto body = Body<usage::Evict>::read(command.body);
  for (const usage::Victim* each : all((*body)->victims()))
    state.prefetch(view_of(each->position()));
}

Result<Reply> apply_evict(const CommandView& command, Change& change) {
  const auto body = Body<usage::Evict>::read(command.body);
  for (const usage::Read* read : all((*body)->reads()))
    change.note_read_of_leader({read->hash(), read->at_ms()});
  Reply reply{.revision = Revision(0)};
  if (change.log_time().value() > (*body)->deadline()) return reply;
  for (const usage::Victim* victim : all((*body)->victims())) {
    const std::string_view position = view_of(victim->position());
    if (!change.owns(position) || change.transactions().find(position)) continue;
    ASSIGN_OR_RETURN(const Head* found, change.newest(position));
    if (!is_evictable(position, *found)) continue;
    if (fingerprint_of(*found) != victim->fingerprint()) continue;
    SOMETIMES(key_is_evicted);
    change.evict(position, *found);
    change.note_events(position, kEvictedEvent);
    reply.revision = reply.revision.next();
  }
  return reply;
}

}  // namespace kahuna::partition
