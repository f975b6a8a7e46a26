#include "kahuna/client/users.h"

namespace kahuna::client {
namespace {

// Of changes that arrive together one succeeds, and the others are sent again.
constexpr int kUserCommandAttemptsMax = 64;

void send_user_command(Client& client, const std::string& body, int attempts,
                       Callback<void(Result<>)> done) {
  client.ask(
      {.kind = access::kAdminCommandKind, .writes = true, .body = body},
      [&client, body, attempts, done = std::move(done)](Result<Reply> reply) mutable {
        if (!reply) return done(fail(std::move(reply.error())));
        if (reply->done) return done({});
        if (attempts > 1) return send_user_command(client, body, attempts - 1, std::move(done));
        done(fail(ErrorCode::kOverloaded, "other clients keep changing the users; try again"));
      });
}

}  // namespace

void list_users(Client& client, Callback<void(Result<access::Users>)> done) {
  client.ask({.kind = access::kAdminCommandKind, .body = access::encode(access::AdminCommand())},
             [done = std::move(done)](Result<Reply> reply) mutable {
               if (!reply) return done(fail(std::move(reply.error())));
               std::optional<access::Users> users = access::decode_users(reply->body);
               if (!users)
                 return done(fail(ErrorCode::kVersion, "the server's answer is malformed"));
               done(*std::move(users));
             });
}

void change_users(Client& client, const access::AdminCommand& command,
                  Callback<void(Result<>)> done) {
  send_user_command(client, access::encode(command), kUserCommandAttemptsMax, std::move(done));
}

}  // namespace kahuna::client
