#include "kahuna/partition/state/import_epoch.h"

#include "kahuna/partition/format/held_keys.h"
#include "kahuna/partition/state/change.h"
#include "runtime/probe.h"
#include "runtime/reason_texts.h"
#include "schemas/body.h"
#include "schemas/keys_generated.h"
#include "schemas/tables.h"

namespace kahuna::partition {

std::string encode_epoch_raise(const EpochRaise& raise) {
  return make_body([&](auto& builder) {
    return keys::CreateImportEpoch(builder, bytes_in(builder, raise.from), raise.epoch);
  });
}

std::optional<EpochRaise> decode_epoch_raise(std::string_view body) {
  const auto table = Body<keys::ImportEpoch>::read(body);
  if (!table) return std::nullopt;
  return EpochRaise{text_of((*table)->from()), (*table)->epoch()};
}

Result<> validate_epoch_raise(const CommandView& command) {
  if (decode_epoch_raise(command.body)) return {};
  return fail(ErrorCode::kInvalid, "the epoch of the import is malformed");
}

Result<Reply> apply_epoch_raise(const CommandView& command, Change& change) {
  const auto body = Body<keys::ImportEpoch>::read_again(command.body);
  if (!change.owns(view_of(body->from()))) return Reply{.outcome = Outcome::kOutOfRange};
  change.raise_import_epoch(body->epoch());
  return Reply();
}

Result<std::string_view> refusal_by_import(std::string_view position, uint64_t writer_epoch,
                                           Change& change) {
  if (writer_epoch != 0) {
    if (writer_epoch >= change.import_epoch()) return std::string_view();
    return kReplacedImporterText;
  }
  if (!is_following(change.import_epoch())) return std::string_view();
  ASSIGN_OR_RETURN(const Head* found, change.newest(position));
  if (!found->alive || found->fields.deadline.value() <= change.key_time().value() + kHeldMsMin)
    return std::string_view();
  SOMETIMES(followed_key_refuses_a_client);
  return kFollowedKeyText;
}

Result<Reply> apply_unless_held(const Kind& kind, const CommandView& command, Change& change) {
  ASSIGN_OR_RETURN(const std::string_view refusal, refusal_by_import(change.position(), 0, change));
  if (refusal.empty()) return kind.apply(command, change);
  return Reply{.outcome = Outcome::kUnfit, .body = std::string(refusal)};
}

}  // namespace kahuna::partition
