// The command `evict`, which the monitor of quotas sends to a partition. A key goes as if it had
// expired. The reply's revision is the number of evicted keys.
//
//   EVC1 a key stays if it was written since its offer, has an intent, or is not evictable;
//   EVC2 a command that is applied after its deadline evicts nothing.
#pragma once

#include "kahuna/partition/format/eviction.h"
#include "kahuna/partition/state/kinds.h"

namespace kahuna::partition {

inline constexpr CommandKind kEvict = kind_of(RequestKind::Evict);

struct Eviction {
  std::vector<Victim> victims = {};
  LogTime deadline = {};
  std::vector<KeyRead> reads = {};  // each replica notes them, in case it leads later
};
std::string encode(const Eviction& eviction);

Result<> validate_evict(const CommandView& command);
void prefetch_evict(const CommandView& command, StateMachine& state);
Result<Reply> apply_evict(const CommandView& command, Change& change);

}  // namespace kahuna::partition
