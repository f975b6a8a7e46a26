#include "kahuna/node/auth/limit_removal.h"

#include <utility>

#include "kahuna/node/api/clients/user_limits.h"

namespace kahuna::node {
namespace {

Request request_for_limits() {
  return {.command = {.kind = kSettingRequest, .key = std::string(kUserLimitsSetting)},
          .own = true};
}

}  // namespace

void remove_limits(FrontendApi& service, std::string user, const OperationId& deletion,
                   Callback<void(Result<>)> done) {
  auto on_read = [&service, deletion, user = std::move(user),
                  done = std::move(done)](const Response& stored) mutable {
    if (!stored.ok()) return done(fail(stored.error));
    UserLimits limits = decode_user_limits(stored.body).value_or(UserLimits());
    if (limits.erase(user) == 0) return done(Result<>());
    Request write = request_for_limits();
    write.command.operation = {(~deletion.client + (deletion.sequence << 1U)) | 1U,
                               static_cast<uint64_t>(stored.revision.next().value()),
                               service.view().watermark()};
    write.command.body = encode(limits);
    write.command.conditions.if_revision = stored.revision;
    service.ask(std::move(write), [done = std::move(done)](const Response& written) mutable {
      if (!written.ok()) return done(fail(written.error));
      done(written.answer == Answer::kDone
               ? Result<>()
               : fail(ErrorCode::kUnavailable, "another client has changed the limits"));
    });
  };
  service.ask(request_for_limits(), std::move(on_read));
}

}  // namespace kahuna::node
