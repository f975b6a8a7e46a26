// Setting, deleting and reading keys.
#include <algorithm>

#include "kahuna/partition/commands/commands.h"
#include "kahuna/partition/format/held_keys.h"
#include "kahuna/partition/format/hidden_keys.h"
#include "kahuna/partition/format/lease.h"
#include "kahuna/partition/state/change.h"
#include "kahuna/partition/state/due_keys.h"
#include "kahuna/partition/state/joined_strings.h"
#include "runtime/old_levels.h"
#include "runtime/probe.h"
#include "runtime/reason_texts.h"
#include "schemas/body.h"
#include "schemas/keys_generated.h"
#include "schemas/table_writer.h"
#include "schemas/tables.h"

namespace kahuna::partition {
namespace {

Result<bool> conditions_hold(const CommandView& command, const Head& head, Change& change) {
  if (command.if_exists && !head.alive) return false;
  if (command.if_absent && head.alive) return false;
  if (command.if_revision && (*command.if_revision != head.revision || is_expired(head.fields)))
    return false;
  // An empty comparand matches a missing key as well as an empty value.
  if (!command.if_value) return true;
  return has_text(change, command.key, head.alive ? head.value : "", *command.if_value);
}

Reply unchanged(Outcome outcome, const Head& found) {
  return {.outcome = outcome, .revision = found.revision, .version = found.version};
}

[[gnu::flatten]] Result<Reply> done(Revision revision, const Change& change) {
  Result<Reply> reply;
  reply->revision = revision;
  reply->version = change.version();
  return reply;
}

Result<Reply> put(const CommandView& command, Change& change, const keys::Put* options) {
  ASSIGN_OR_RETURN(const Head* found, current_record(change));
  ASSIGN_OR_RETURN(const bool holds, conditions_hold(command, *found, change));
  if (command.if_value) {  // reads of pages have ended the pointer's life
    ASSIGN_OR_RETURN(found, change.newest(change.position()));
  }
  if (!holds) {
    SOMETIMES(partition_condition_fails);
    return unchanged(Outcome::kNotSet, *found);
  }
  Fields fields{.type = type_written(options && options->flushable(), *found, change)};
  const bool keeps_ttl = options && options->keep_ttl();
  if (keeps_ttl && has_expiring_fields(*found, change)) return refuse_expiring_fields(*found);
  if (keeps_ttl && found->alive) fields.deadline = found->fields.deadline;
  if (keeps_ttl && change.level() >= kKeptLeaseLevel) fields.lease = found->fields.lease;
  if (options && options->lease() != 0) {
    if (is_attachment_void(change, options->lease(), options->place(),
                           Watermark(options->attached()))) {
      SOMETIMES(write_comes_after_its_lease);
      Reply reply = unchanged(Outcome::kUnfit, *found);
      reply.body = kLeaseEndedText;
      return reply;
    }
    fields.lease = options->lease();
  }
  if (options && options->ttl_ms() > 0) fields.deadline = deadline_of(options->ttl_ms(), change);
  if (options && options->events())
    change.note_events(change.position(), view_of(options->events()));
  return done(change.put(change.position(), *found, command.value, fields), change);
}

}  // namespace

std::string details_of(const Record& record, const StateMachine& state, const Query& query) {
  const Fields& fields = record.fields;
  // Writes of one moment share a version.
  if (fields == Fields() && record.created == Origin{record.version, record.revision}) return {};
  using Field = keys::Details;
  thread_local TableWriter writer;
  TableWriter::Table table = writer.table(writer.begin());
  table.add(Field::VT_TTL_MS, time_left(fields.deadline, state.key_time(query.now)));
  table.add(Field::VT_LEASE, fields.lease);
  table.add(Field::VT_CREATED_VERSION, query.shown(record.created.version).value());
  table.add(Field::VT_CREATED_REVISION, record.created.revision.value());
  if (fields.deadline) table.add(Field::VT_IDENTITY, state.identity(query.key, record));
  table.add(Field::VT_TYPE, fields.type);
  table.end();
  return std::string(writer.view());
}

Result<const Head*> current_record(Change& change) {
  ASSIGN_OR_RETURN(const Head* found, change.newest(change.position()));
  if (!found->alive || !change.is_over(found->fields) || change.level() < kDatabasesLevel)
    return found;
  SOMETIMES(write_expires_its_key);
  change.remove(change.position(), *found, /*expired=*/true);
  return change.newest(change.position());
}

bool has_expiring_fields(const Head& head, const Change& change) {
  return head.alive && is_tree_of(kExpiringHashTree, head.value) &&
         change.level() >= kFieldExpiryLevel;
}

Reply refuse_expiring_fields(const Head& head) {
  Reply reply = unchanged(Outcome::kUnfit, head);
  reply.body =
      "the key is a hash whose fields expire; only Redis' commands can change or keep its time to "
      "live";
  return reply;
}

uint8_t type_written(bool flushable, const Change& change) {
  return flushable && change.level() >= kDatabasesLevel ? kFlushableType : 0;
}

uint8_t type_written(bool flushable, const Head& found, const Change& change) {
  if (found.alive && flushable != (found.fields.type == kFlushableType) &&
      change.level() >= kCreatorMarkLevel && !is_due(found.fields, change.key_time()))
    flushable = !flushable;
  return flushable ? type_written(flushable, change) : 0;
}

uint64_t time_left(LogTime deadline, LogTime now) {
  if (!deadline) return 0;
  // An expired key exists until its partition has applied the expiry.
  return deadline > now ? deadline.value() - now.value() : 1;
}

Result<> validate_ttl(uint64_t ttl_ms) {
  if (ttl_ms <= kTtlMsMax) return {};
  return fail(ErrorCode::kInvalid, "a key may live for 100 years at most, or for ever");
}

Result<> validate_ttl(uint64_t ttl_ms, bool is_of_redis, SemanticLevel level) {
  const bool is_held = ttl_ms > uint64_t{kHeldMsMin} && ttl_ms <= uint64_t{kHeldForEverMs};
  return is_held && is_of_redis && level >= kHeldKeysLevel ? Result<>() : validate_ttl(ttl_ms);
}

Result<> validate_put(const CommandView& command) {
  const auto options = Body<keys::Put>::read(command.body);
  if (!options) return fail(ErrorCode::kInvalid, "the options of this write are malformed");
  return validate_ttl((*options)->ttl_ms(), (*options)->flushable(), command.level);
}

Result<> validate_delete(const CommandView& command) {
  if (!command.value.empty()) return fail(ErrorCode::kInvalid, "a delete carries no value");
  return {};
}

Result<Reply> apply_set(const CommandView& command, Change& change) {
  return put(command, change, nullptr);
}

Result<Reply> apply_put(const CommandView& command, Change& change) {
  const auto options = Body<keys::Put>::read(command.body);
  return put(command, change, &**options);
}

Result<Reply> apply_delete(const CommandView& command, Change& change) {
  ASSIGN_OR_RETURN(const Head* found, current_record(change));
  if (!found->alive) return unchanged(Outcome::kNotFound, *found);
  ASSIGN_OR_RETURN(const bool holds, conditions_hold(command, *found, change));
  if (command.if_value) {  // reads of pages have ended the pointer's life
    ASSIGN_OR_RETURN(found, change.newest(change.position()));
  }
  if (!holds) {
    SOMETIMES(partition_condition_fails);
    return unchanged(Outcome::kNotSet, *found);
  }
  return done(change.remove(change.position(), *found, /*expired=*/false), change);
}

Result<Reply> apply_flush(const CommandView& command, Change& change) {
  ASSIGN_OR_RETURN(const Head* found, change.newest(change.position()));
  // Older programs left no mark, but every collection is flushable.
  if (found->alive && found->fields.type != kFlushableType &&
      !found->value.starts_with(kCollectionBegin))
    return unchanged(Outcome::kNotSet, *found);
  return apply_delete(command, change);
}

Result<Answer> read_key(StateMachine& state, const Query& query) {
  Result<Answer> answer;
  if (auto read = state.get(query.key, query.at, answer->record); !read)
    answer = fail(std::move(read.error()));
  else if (answer->record)
    answer->body = details_of(*answer->record, state, query);
  return answer;
}

Result<Answer> read_bucket(StateMachine& state, const Query& query) {
  Answer answer;
  ASSIGN_OR_RETURN(
      answer.page,
      state.scan(
          {.bucket = query.key, .cursor = query.cursor, .limit = limit_of(query), .at = query.at}));
  for (ScanItem& item : answer.page.items)
    item.ttl_ms = time_left(item.record.fields.deadline, state.key_time(query.now));
  return answer;
}

}  // namespace kahuna::partition
