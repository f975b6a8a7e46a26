// Takes a lock, writes a key and reads it back. The client's calls take callbacks; in a fiber,
// await() turns each of them into a call that returns its result.
#include "kahuna/client/client.h"

#include <iostream>

#include "kahuna/client/locks.h"
#include "net/loop.h"
#include "runtime/fiber.h"

using namespace kahuna;

namespace {

Result<> greet(Suspend s, Host& host, client::Client& cluster) {
  // The lock renews itself until it is released.
  client::Lock lock(host, cluster, "greeter", {.wait = Duration::seconds(30)},
                    [](std::string why) { std::cerr << "the lock is lost: " << why << '\n'; });
  ASSIGN_OR_RETURN(const bool taken,
                   await<Result<bool>>(s, [&](auto done) { lock.take(std::move(done)); }));
  if (!taken) return fail(ErrorCode::kInUse, "another program holds the lock");
  std::cout << "fencing token " << lock.token().value() << '\n';

  RETURN_IF_ERROR(await<Result<client::WriteReply>>(
      s, [&](auto done) { cluster.set("greeting", "hello from C++", {}, std::move(done)); }));
  const auto found = await<Result<std::optional<client::Value>>>(
      s, [&](auto done) { cluster.get("greeting", std::nullopt, std::move(done)); });
  if (!found) return fail(found.error());
  std::cout << (*found ? (*found)->value : "the key is gone") << '\n';

  RETURN_IF_ERROR(await<Result<bool>>(s, [&](auto done) { lock.release(std::move(done)); }));
  return {};
}

Result<> run(std::string_view endpoint) {
  ASSIGN_OR_RETURN(const Address address, parse_address(endpoint));
  ASSIGN_OR_RETURN(const auto loop, net::Loop::create({}));
  Host& host = loop->host();
  const auto cluster = client::Client::create(host, {.endpoints = {address}});

  Result<> outcome;
  Fibers fibers(*host.clock, *host.scheduler);
  fibers.spawn("greet", [&](Suspend s) {
    outcome = greet(s, host, *cluster);
    loop->stop();
  });
  loop->run();
  return outcome;
}

}  // namespace

int main(int argc, char** argv) {
  const Result<> outcome =
      argc == 2 ? run(argv[1]) : fail(ErrorCode::kInvalid, "usage: client HOST:PORT");
  if (!outcome) std::cerr << outcome.error().text << '\n';
  return outcome ? 0 : 1;
}
