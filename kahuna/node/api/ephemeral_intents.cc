#include "kahuna/node/api/ephemeral_intents.h"

#include "runtime/check.h"
#include "schemas/body.h"
#include "schemas/tables.h"
#include "schemas/txn_generated.h"

namespace kahuna::node {

std::string as_ephemeral_intent(std::string_view intent) {
  const auto owner = Body<txn::Intent>::read(intent);
  CHECK(owner.has_value());
  return make_body([&its = **owner](auto& builder) {
    const auto anchor = bytes_in(builder, view_of(its.anchor()));
    const auto name = bytes_in(builder, ephemeral_name(view_of(its.key())));
    return txn::CreateIntent(builder, its.id(), anchor, its.age(), name);
  });
}

bool is_ephemeral_intent(std::string_view intent) {
  const auto owner = Body<txn::Intent>::read(intent);
  return owner && intent_key(view_of((*owner)->key())).ephemeral;
}

}  // namespace kahuna::node
