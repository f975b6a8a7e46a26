// Stores keyspaces (kahuna/keyspace) inside a partition. The root of one is the record of the key
// kNamePrefix + name. Its other records follow that key, where no boundary can lie. So splits,
// merges, snapshots and backups treat them as any records.
#pragma once

#include "kahuna/keyspace/messages.h"
#include "kahuna/partition/state/kinds.h"

namespace kahuna::partition {

inline constexpr uint8_t kKeyspaceType = 4;  // of a record (record.h)

// For Outcome::kBusy, and for reads meanwhile.
Error keyspace_is_busy();
inline constexpr CommandKind kKeyspaceWrite{keyspace::kWriteKind},
    kKeyspaceRead{keyspace::kReadKind}, kKeyspaceAwait{keyspace::kAwaitKind};

Result<> validate_keyspace(const CommandView& command);
Result<Reply> apply_keyspace(const CommandView& command, Change& change);
void prefetch_keyspace(const CommandView& command, StateMachine& state);
Result<Answer> read_keyspace(StateMachine& state, const Query& query);
// keyspace::on_deadline() for the record at that position.
Result<> expire_in_keyspace(Change& change, std::string_view position, size_t& work);
// For a record of kKeyspaceType: whether it is a root.
bool is_keyspace_root(std::string_view position);
// The position behind all records of the keyspace that has this one, which is no root.
std::string behind_keyspace(std::string_view position);
// keyspace::restored_root() for a root that was written at `at` and is restored at `now`.
Result<std::string> restored_keyspace_root(std::string_view root, Timestamp at, Timestamp now);
// Whether the keyspace of that key lies here and has not reached the revision.
bool is_keyspace_below(StateMachine& state, std::string_view key, int64_t revision);

}  // namespace kahuna::partition
