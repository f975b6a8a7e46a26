// Expiry of keys, in key time (partition/format/downtime.h). The leader proposes the expired keys, and
// apply checks each again. So no replica removes a key early, or one that was rewritten meanwhile.
#include <algorithm>

#include "kahuna/partition/commands/commands.h"
#include "kahuna/partition/format/hidden_keys.h"
#include "kahuna/partition/format/lease.h"
#include "kahuna/partition/format/lock.h"
#include "kahuna/partition/state/change.h"
#include "kahuna/partition/state/keyspaces.h"
#include "kahuna/partition/state/pages.h"
#include "runtime/old_levels.h"
#include "runtime/probe.h"
#include "schemas/body.h"
#include "schemas/keys_generated.h"
#include "schemas/tables.h"

namespace kahuna::partition {

Result<> validate_extend(const CommandView& command) {
  const auto body = Body<keys::Extend>::read(command.body);
  if (!body) return fail(ErrorCode::kInvalid, "the body of an extension must hold its time");
  return validate_ttl((*body)->ttl_ms());
}

Result<Reply> apply_extend(const CommandView& command, Change& change) {
  ASSIGN_OR_RETURN(const Head* found, current_record(change));
  Reply reply{
      .outcome = Outcome::kNotFound, .revision = found->revision, .version = found->version};
  if (!found->alive) return reply;
  if (has_expiring_fields(*found, change)) return refuse_expiring_fields(*found);
  const auto body = Body<keys::Extend>::read(command.body);
  const uint64_t ttl_ms = (*body)->ttl_ms();
  if ((*body)->events()) change.note_events(change.position(), view_of((*body)->events()));
  Fields fields = found->fields;
  fields.deadline = ttl_ms > 0 ? deadline_of(ttl_ms, change) : LogTime();
  change.change_fields(change.position(), *found, fields);
  reply.outcome = Outcome::kDone;
  reply.version = change.version();
  return reply;
}

namespace {

enum class Brief : uint8_t { kNo, kYes, kIfOfRedis };

Brief brevity_of(const std::string& position, const RetentionRules* rules) {
  const RetentionRule* rule = rules ? rules->find(position) : nullptr;
  if (!rule || rule->retention_ms == rules->usual().retention_ms) return Brief::kNo;
  return rule->spares_other_clients ? Brief::kIfOfRedis : Brief::kYes;
}

std::string expire_body(const std::vector<std::string>& positions, Timestamp horizon, bool drops,
                        const RetentionRules* rules = nullptr) {
  return make_body([&](auto& builder) {
    std::vector<flatbuffers::Offset<keys::Position>> all;
    for (const std::string& position : positions)
      all.push_back(keys::CreatePosition(builder, present_bytes_in(builder, position),
                                         static_cast<uint8_t>(brevity_of(position, rules))));
    return keys::CreateExpire(builder, builder.CreateVector(all), horizon.value(), drops);
  });
}

}  // namespace

std::string expiry_of(const std::vector<std::string>& positions, Timestamp horizon,
                      const RetentionRules* rules) {
  return expire_body(positions, horizon, false, rules);
}
std::string freeing_old_replies() {
  return make_body([](auto& builder) {
    return keys::CreateExpire(builder, 0, 0, /*drops=*/false, /*frees_replies=*/true);
  });
}
std::string dropping(const std::vector<std::string>& positions) {
  return expire_body(positions, kLatest, true);
}

Result<> validate_expire(const CommandView& command) {
  if (!Body<keys::Expire>::read(command.body))
    return fail(ErrorCode::kInvalid, "the body of an expiry must list its keys");
  return {};
}

void prefetch_expire(const CommandView& command, StateMachine& state) {
  const auto body = Body<keys::Expire>::read(command.body);
  for (const keys::Position* each : all((*body)->positions()))
    if (view_of(each->bytes()).ends_with('\x01')) state.prefetch(view_of(each->bytes()));
}

Result<Reply> apply_expire(const CommandView& command, Change& change) {
  const auto body = Body<keys::Expire>::read(command.body);
  if ((*body)->frees_replies() && change.level() >= kKeptRepliesLevel) change.free_old_replies();
  if (!(*body)->positions()) return Reply();
  size_t keyspace_work = 0, page_work = 0;
  for (const keys::Position* each : *(*body)->positions()) {
    if (!each->bytes()) continue;
    const std::string position(reinterpret_cast<const char*>(each->bytes()->data()),
                               each->bytes()->size());
    if (!change.owns(position) || !position.ends_with('\x01')) continue;
    // Its intent is resolved first, and the partition then schedules the expiry again.
    if (change.transactions().find(position)) continue;
    ASSIGN_OR_RETURN(const Head* found, change.newest(position));
    if ((*body)->drops()) {
      const bool held = found->alive && is_lock(position);
      if (!held && found->revision.value() >= 0) change.forget(position, *found, {});
      continue;
    }
    const LogTime deadline = found->fields.deadline;
    const bool over = change.is_over(found->fields);
    if (!over) {
      SOMETIMES(key_rewritten_before_it_expired);
      continue;
    }
    if (!found->alive) {
      const Timestamp horizon((*body)->horizon());
      if (found->version <= horizon) change.forget(position, *found, horizon);
      continue;
    }
    if (found->fields.type == kKeyspaceType) {
      RETURN_IF_ERROR(expire_in_keyspace(change, position, keyspace_work));
      continue;
    }
    if (found->fields.type == kDroppedTreeType || marks_staged_tree(position, change.level())) {
      RETURN_IF_ERROR(remove_pages(change, position, page_work));
      continue;
    }
    if (found->fields.type == kLeaseType) {
      if (deadline > kLeaseEnded) end_lease(change, position, *found);
      continue;
    }
    if (is_lock(position)) {
      end_holders(change, position, *found);
      continue;
    }
    SOMETIMES(key_expires);
    const Brief brief{change.level() >= kPrefixRetentionLevel ? each->is_brief() : uint8_t{0}};
    if (brief == Brief::kYes ||
        (brief == Brief::kIfOfRedis && is_of_redis(found->fields, found->value)))
      change.evict(position, *found);
    else
      change.remove(position, *found, /*expired=*/true);
  }
  return Reply();
}

}  // namespace kahuna::partition
