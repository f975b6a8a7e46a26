#include "kahuna/txn/fence.h"

#include "kahuna/partition/format/position.h"
#include "schemas/body.h"
#include "schemas/kinds_generated.h"
#include "schemas/locks_generated.h"
#include "schemas/tables.h"

namespace kahuna::txn {

Result<bool> find_hold(Suspend s, RequestSender& sender, std::string_view lock, Revision token) {
  const auto show = [&](auto done) {
    sender.ask({.kind = static_cast<uint8_t>(wire::RequestKind::LockShow),
                .key = std::string(partition::kLockPrefix).append(lock)},
               std::move(done));
  };
  ASSIGN_OR_RETURN(const Reply reply, await<Result<Reply>>(s, show));
  const auto held = Body<locks::Held>::read(reply.body);
  if (!held) return fail(ErrorCode::kVersion, "a node's answer is malformed");
  for (const locks::Holder* holder : all((*held)->holders()))
    if (holder->token() == token.value()) return true;
  return false;
}

}  // namespace kahuna::txn
