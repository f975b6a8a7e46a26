// The replicated state of a partition's ephemeral store (node/ephemeral/ephemeral.h): the number of
// lost stores, and the content that the next leader takes over.
#include "kahuna/partition/commands/commands.h"
#include "kahuna/partition/state/change.h"
#include "schemas/body.h"
#include "schemas/ephemeral_generated.h"

namespace kahuna::partition {

std::string ephemeral_begin(EphemeralBegin how) {
  return make_body(
      [how](auto& builder) { return ephemeral::CreateBegin(builder, static_cast<uint8_t>(how)); });
}
std::string ephemeral_part(uint64_t number, bool is_last, std::string_view bytes) {
  return make_body([&](auto& builder) {
    const auto copy =
        builder.CreateVector(reinterpret_cast<const uint8_t*>(bytes.data()), bytes.size());
    return ephemeral::CreatePart(builder, number, is_last, copy);
  });
}

Result<> validate_ephemeral_begin(const CommandView& command) {
  const auto body = Body<ephemeral::Begin>::read(command.body);
  if (body && (*body)->how() <= static_cast<uint8_t>(EphemeralBegin::kGoesOn)) return {};
  return fail(ErrorCode::kInvalid, "the ephemeral store's start mode is invalid");
}

Result<Reply> apply_ephemeral_begin(const CommandView& command, Change& change) {
  const auto body = Body<ephemeral::Begin>::read(command.body);
  change.begin_ephemeral(EphemeralBegin((*body)->how()));
  return Reply();
}

Result<> validate_ephemeral_part(const CommandView& command) {
  const auto body = Body<ephemeral::Part>::read(command.body);
  if (body && (*body)->bytes()) return {};
  return fail(ErrorCode::kInvalid, "the part of the ephemeral store is missing");
}

Result<Reply> apply_ephemeral_part(const CommandView& command, Change& change) {
  const auto body = Body<ephemeral::Part>::read(command.body);
  const auto* bytes = (*body)->bytes();
  change.take_ephemeral((*body)->number(), (*body)->last(),
                        {reinterpret_cast<const char*>(bytes->data()), bytes->size()});
  return Reply();
}

}  // namespace kahuna::partition
