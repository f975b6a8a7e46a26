// The functions in the table of kinds (partition/state/kinds.h). Each family of commands has a file.
#pragma once

#include "kahuna/partition/state/kinds.h"

namespace kahuna::partition {

struct Head;

inline constexpr uint64_t kTtlMsMax = uint64_t{100} * 366 * 24 * 60 * 60 * 1000;

// keys.cc
Result<> validate_put(const CommandView& command);
Result<> validate_delete(const CommandView& command);
Result<Reply> apply_set(const CommandView& command, Change& change);
Result<Reply> apply_put(const CommandView& command, Change& change);
Result<Reply> apply_delete(const CommandView& command, Change& change);
Result<Reply> apply_flush(const CommandView& command, Change& change);
Result<Answer> read_key(StateMachine& state, const Query& query);
Result<Answer> read_bucket(StateMachine& state, const Query& query);
inline uint32_t limit_of(const Query& query) {
  return query.limit ? query.limit : 100;
}
// The newest record of the command's key. From level 8 on, a key whose deadline has passed expires first.
Result<const Head*> current_record(Change& change);
// The type of a key's record after a write (hidden_keys.h).
uint8_t type_written(bool flushable, const Change& change);
// From kCreatorMarkLevel on, a key keeps the mark that its creator gave it.
uint8_t type_written(bool flushable, const Head& found, const Change& change);
// The stored deadline of such a hash is not its own (collections/key_expiry.h).
bool has_expiring_fields(const Head& head, const Change& change);
Reply refuse_expiring_fields(const Head& head);
uint64_t time_left(LogTime deadline, LogTime now);  // in milliseconds; 0: there is no deadline
// The details of a key in a Get's reply, beyond its fields; "" if there are none.
std::string details_of(const Record& record, const StateMachine& state, const Query& query);
Result<> validate_ttl(uint64_t ttl_ms);
// Also accepts the time of a held key (format/held_keys.h).
Result<> validate_ttl(uint64_t ttl_ms, bool is_of_redis, SemanticLevel level);

// versions.cc
Result<Answer> read_version(StateMachine& state, const Query& query);
Result<Answer> read_history(StateMachine& state, const Query& query);
Result<Answer> read_range(StateMachine& state, const Query& query);
Result<Answer> read_listing(StateMachine& state, const Query& query);
std::string listed_prefix(const Query& query);

// expiry.cc
Result<> validate_extend(const CommandView& command);
Result<Reply> apply_extend(const CommandView& command, Change& change);
Result<> validate_expire(const CommandView& command);
Result<Reply> apply_expire(const CommandView& command, Change& change);
void prefetch_expire(const CommandView& command, StateMachine& state);

// ephemeral.cc
Result<> validate_ephemeral_begin(const CommandView& command);
Result<Reply> apply_ephemeral_begin(const CommandView& command, Change& change);
Result<> validate_ephemeral_part(const CommandView& command);
Result<Reply> apply_ephemeral_part(const CommandView& command, Change& change);

// leases.cc
Result<> validate_grant(const CommandView& command);
Result<Reply> apply_grant(const CommandView& command, Change& change);
Result<Reply> apply_renew(const CommandView& command, Change& change);
Result<Reply> apply_revoke(const CommandView& command, Change& change);
Result<> validate_attach(const CommandView& command);
Result<Reply> apply_attach(const CommandView& command, Change& change);
Result<Answer> read_lease(StateMachine& state, const Query& query);
Result<> validate_detach(const CommandView& command);
Result<Reply> apply_detach(const CommandView& command, Change& change);
Result<Reply> apply_close(const CommandView& command, Change& change);
Result<> validate_drop(const CommandView& command);
Result<Reply> apply_drop(const CommandView& command, Change& change);
Result<> validate_forget(const CommandView& command);
Result<Reply> apply_forget(const CommandView& command, Change& change);
void prefetch_lease(const CommandView& command, StateMachine& state);
// Whether the key's partition must refuse a write with that attachment (LSE2 to LSE4 of format/lease.h).
bool is_attachment_void(Change& change, uint64_t lease, uint64_t place, Watermark attached);
void end_lease(Change& change, std::string_view position, const Head& found);

// locks.cc
Result<> validate_lock(const CommandView& command);
Result<Reply> apply_lock(const CommandView& command, Change& change);
Result<> validate_lock_owner(const CommandView& command);
Result<Reply> apply_lock_renew(const CommandView& command, Change& change);
Result<Reply> apply_unlock(const CommandView& command, Change& change);
Result<Answer> read_lock(StateMachine& state, const Query& query);
// Removes the holders whose time to live has run out.
void end_holders(Change& change, std::string_view position, const Head& found);

// sequences.cc
Result<> validate_sequence(const CommandView& command);
Result<Reply> apply_sequence_create(const CommandView& command, Change& change);
Result<> validate_sequence_alter(const CommandView& command);
Result<Reply> apply_sequence_alter(const CommandView& command, Change& change);
Result<> validate_sequence_next(const CommandView& command);
Result<Reply> apply_sequence_next(const CommandView& command, Change& change);
Result<Reply> apply_sequence_delete(const CommandView& command, Change& change);
Result<Answer> read_sequence_record(StateMachine& state, const Query& query);

// transactions.cc
Result<> validate_commit(const CommandView& command);
Result<Reply> apply_commit(const CommandView& command, Change& change);
Result<> validate_prepare(const CommandView& command);
Result<Reply> apply_prepare(const CommandView& command, Change& change);
Result<> validate_decide(const CommandView& command);
Result<Reply> apply_decide(const CommandView& command, Change& change);
Result<> validate_resolve(const CommandView& command);
Result<Reply> apply_resolve(const CommandView& command, Change& change);
Result<> validate_txn_forget(const CommandView& command);
Result<Reply> apply_txn_forget(const CommandView& command, Change& change);
void prefetch_commit(const CommandView& command, StateMachine& state);
void prefetch_prepare(const CommandView& command, StateMachine& state);
void prefetch_resolve(const CommandView& command, StateMachine& state);
Result<Answer> read_intents(StateMachine& state, const Query& query);
Result<Answer> read_transaction(StateMachine& state, const Query& query);
Result<Answer> read_single_partition(StateMachine& state, const Query& query);
Result<Answer> read_check(StateMachine& state, const Query& query);
Result<Answer> read_barrier(StateMachine& state, const Query& query);

// partitions.cc
Result<> validate_split_merge(const CommandView& command);
Result<Reply> apply_split_merge(const CommandView& command, Change& change);
Result<Answer> read_content(StateMachine& state, const Query& query);
Result<Answer> read_replicas(StateMachine& state, const Query& query);

// counters.cc
Result<> validate_add(const CommandView& command);
Result<Reply> apply_add(const CommandView& command, Change& change);

}  // namespace kahuna::partition
