#include "kahuna/client/counters.h"

#include "schemas/body.h"
#include "schemas/counters_generated.h"
#include "schemas/kinds_generated.h"

namespace kahuna::client {
namespace {

constexpr uint8_t kAdd = uint8_t(wire::RequestKind::Add);

}  // namespace

void add(Client& client, std::string_view key, int64_t amount, std::optional<Duration> timeout,
         Callback<void(Result<AddReply>)> done) {
  Request request{.kind = kAdd, .writes = true, .key = std::string(key), .timeout = timeout};
  request.body =
      make_body([amount](auto& builder) { return counters::CreateAdd(builder, amount); });
  client.ask(std::move(request), [done = std::move(done)](Result<Reply> reply) mutable {
    if (!reply) return done(fail(std::move(reply.error())));
    const auto added = Body<counters::Added>::read(reply->body);
    if (!added)
      return done(fail(ErrorCode::kVersion, "the server's answer to an addition is malformed"));
    done(AddReply{.value = (*added)->value(),
                  .revision = reply->revision,
                  .stamp = reply->stamp,
                  .replayed = reply->replayed,
                  .version = reply->version});
  });
}

}  // namespace kahuna::client
