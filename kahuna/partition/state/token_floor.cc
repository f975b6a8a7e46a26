#include "kahuna/partition/state/token_floor.h"

#include "kahuna/partition/format/restored.h"
#include "kahuna/partition/state/change.h"
#include "schemas/body.h"
#include "schemas/keys_generated.h"
#include "schemas/tables.h"

namespace kahuna::partition {

std::string encode_floor_raise(const FloorRaise& raise) {
  return make_body([&](auto& builder) {
    return keys::CreateTokenFloor(builder, bytes_in(builder, raise.from), raise.token);
  });
}

std::optional<FloorRaise> decode_floor_raise(std::string_view body) {
  const auto table = Body<keys::TokenFloor>::read(body);
  if (!table) return std::nullopt;
  return FloorRaise{text_of((*table)->from()), (*table)->token()};
}

Result<> validate_floor_raise(const CommandView& command) {
  constexpr int64_t kExactInDoubles = int64_t{1} << 53;  // RF2
  const std::optional<FloorRaise> raise = decode_floor_raise(command.body);
  if (raise && raise->token >= kTokenFloorMin && raise->token < kExactInDoubles) return {};
  return fail(ErrorCode::kInvalid, "the floor of fencing tokens lies between 2^50 and 2^53");
}

Result<Reply> apply_floor_raise(const CommandView& command, Change& change) {
  const auto body = Body<keys::TokenFloor>::read_again(command.body);
  if (!change.owns(view_of(body->from()))) return Reply{.outcome = Outcome::kOutOfRange};
  change.raise_token_floor(Revision(body->token()));
  return Reply{.outcome = Outcome::kDone, .body = change.range_end()};
}

}  // namespace kahuna::partition
