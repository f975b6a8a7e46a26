#include "kahuna/importer/token_floor.h"

#include "kahuna/client/keys.h"
#include "kahuna/partition/format/restored.h"
#include "kahuna/partition/state/token_floor.h"

namespace kahuna::importer {

Result<> raise_token_floor(Suspend s, client::Client& client) {
  ASSIGN_OR_RETURN(const Timestamp now, await<Result<Timestamp>>(s, [&](auto done) {
                     client::timestamp(client, std::nullopt, std::move(done));
                   }));
  partition::FloorRaise raise{std::string(partition::user_positions()),
                              partition::token_floor_at(now)};
  do {
    client::Request request{.kind = static_cast<uint8_t>(partition::kTokenFloor),
                            .writes = true,
                            .key = "of all locks",
                            .body = partition::encode_floor_raise(raise)};
    ASSIGN_OR_RETURN(client::Reply reply, await<Result<client::Reply>>(s, [&](auto done) {
                       client.ask(std::move(request), std::move(done));
                     }));
    raise.from = std::move(reply.body);
  } while (!raise.from.empty());
  return {};
}

}  // namespace kahuna::importer
