#include "kahuna/partition/commands/key_groups.h"

#include <algorithm>
#include <vector>

#include "kahuna/engine/cached_reads.h"
#include "kahuna/partition/commands/transaction_reads.h"
#include "kahuna/partition/state/due_keys.h"
#include "schemas/body.h"
#include "schemas/keys_generated.h"

namespace kahuna::partition {
namespace {

// None: the key needs a request of its own.
Result<std::optional<Answer>> read_key_of_group(StateMachine& state, const Query& one) {
  if (!validate_key(properties_of(one.kind), one.key) ||
      !state.descriptor().contains(position_of(one.key)))
    return std::nullopt;
  Result<Answer> answer = read(state, one);
  // The query is repeated after the fetches of all its keys.
  if (!answer && engine::CachedReads::has_missed()) return std::nullopt;
  if (!answer) return fail(std::move(answer.error()));
  if (answer->blocked_read ||
      (answer->record && is_due(answer->record->fields, state.key_time(one.now))))
    return std::nullopt;
  return *std::move(answer);
}

flatbuffers::Offset<txn::KeyRead> put_key_read(flatbuffers::FlatBufferBuilder& builder,
                                               uint32_t place, const Answer& answer) {
  if (!answer.record)
    return txn::CreateKeyRead(builder, place, false, 0, answer.revision.value(), 0, 0, 0,
                              answer.is_expired);
  const Record& record = *answer.record;
  const auto value = bytes_in(builder, record.value);
  const auto details = bytes_in(builder, answer.body);
  return txn::CreateKeyRead(builder, place, true, value, record.revision.value(),
                            record.stamp.value(), record.version.value(), details);
}

}  // namespace

Result<Answer> read_key_group(StateMachine& state, const Query& query) {
  const auto body = Body<txn::ReadKeys>::read(query.body);
  if (!body || !(*body)->keys() || (*body)->keys()->size() > kGroupKeysMax || query.at == kLatest)
    return malformed();
  Query one{.kind = kind_of(RequestKind::Read),
            .at = query.at,
            .now = query.now,
            .body = make_body([](auto& builder) { return keys::CreateRead(builder); }),
            .takes_headers = query.takes_headers};
  std::vector<std::pair<uint32_t, Answer>> found;
  Answer answer;
  size_t bytes = 0;
  for (uint32_t place = 0; place < (*body)->keys()->size(); ++place) {
    one.key = view_of((*body)->keys()->Get(place)->bytes());
    ASSIGN_OR_RETURN(std::optional<Answer> its, read_key_of_group(state, one));
    if (!its) continue;
    bytes += its->record ? its->record->value.size() : 0;
    if (bytes > kGroupBytesMax) break;
    if (its->version.value() % 2 == 1) answer.version = std::max(answer.version, its->version);
    found.emplace_back(place, *std::move(its));
  }
  answer.body = make_body([&](auto& builder) {
    std::vector<flatbuffers::Offset<txn::KeyRead>> list;
    list.reserve(found.size());
    for (const auto& [place, its] : found) list.push_back(put_key_read(builder, place, its));
    return txn::CreateKeysRead(builder, builder.CreateVector(list));
  });
  return answer;
}

}  // namespace kahuna::partition
