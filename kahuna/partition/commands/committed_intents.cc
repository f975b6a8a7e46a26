#include "kahuna/partition/commands/committed_intents.h"

#include <utility>

#include "kahuna/partition/commands/commands.h"
#include "kahuna/partition/format/hidden_keys.h"
#include "kahuna/partition/format/sequence.h"
#include "runtime/probe.h"

namespace kahuna::partition {

Result<std::optional<Answer>> resolved_key(StateMachine& state, std::string_view key,
                                           const Intent& intent) {
  if (!intent.commit || intent.ttl_ms > 0 || intent.lease != 0 || intent.keeps == Keeps::kValue ||
      !intent.later.empty())
    return std::nullopt;
  Answer answer;
  ASSIGN_OR_RETURN(const std::optional<Record> stored, state.get(key));
  if (intent.keeps == Keeps::kTaken) {
    if (!stored) return std::nullopt;
    answer.record = stored;
    answer.record->value = after_taking(stored->value, count_taken(intent.value));
    answer.record->revision = stored->revision.next();
    answer.version = answer.record->version = intent.commit;
    return answer;
  }
  if (!stored) {
    ASSIGN_OR_RETURN(const auto seen, state.seen(position_of(key), kLatest));
    answer.revision = seen.revision;
    answer.version = seen.version;
    answer.is_expired = intent.deletes && seen.is_expired;
    if (intent.deletes) return answer;
  }
  const Revision revision = (stored ? stored->revision : answer.revision).next();
  answer.version = intent.commit;
  if (intent.deletes) {
    answer.revision = revision;
    return answer;
  }
  Fields fields = stored ? kept_fields(stored->fields, intent.keeps) : Fields();
  if (fields.deadline || fields.lease != 0) return std::nullopt;
  fields.type = intent.flushable ? kFlushableType : uint8_t{0};
  if (stored && stored->fields.type != fields.type && state.level() >= kCreatorMarkLevel) {
    // The key keeps its creator's mark, unless it is due at the resolution.
    if (stored->fields.deadline) return std::nullopt;
    fields.type = stored->fields.type == kFlushableType ? kFlushableType : uint8_t{0};
  }
  answer.record = Record{.value = intent.value,
                         .revision = revision,
                         .stamp = state.last_stamp(),
                         .version = intent.commit,
                         .fields = fields,
                         .created = stored ? stored->created : Origin{intent.commit, revision}};
  return answer;
}

Result<std::optional<Answer>> read_committed(StateMachine& state, const Query& query,
                                             const Intent& intent) {
  if (query.at < intent.commit) {
    ASSIGN_OR_RETURN(Answer earlier, read_version(state, query));
    return earlier;
  }
  ASSIGN_OR_RETURN(std::optional<Answer> answer, resolved_key(state, query.key, intent));
  if (answer) SOMETIMES(read_takes_a_committed_intent);
  if (answer && answer->record) answer->body = details_of(*answer->record, state, query);
  return answer;
}

}  // namespace kahuna::partition
