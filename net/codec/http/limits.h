// The limits of an HTTP port: sizes, counts and timeouts.
#pragma once

#include <cstddef>
#include <functional>
#include <memory>
#include <optional>

#include "runtime/host.h"
#include "runtime/memory_budget.h"
#include "runtime/shared_count.h"
#include "runtime/time.h"

namespace kahuna::gateway::http {

// Of a request's head, in both versions. Kahuna's clients send less than 1 KiB; a head with a large
// token or cookies fits.
inline constexpr size_t kHeadBytesMax = size_t{32} << 10, kHeadersMax = 100;

// Charges for a request that runs. Its bytes are copied by the parser, the operation, the router
// and the service. Each item of a request with many becomes a request of its own.
inline constexpr size_t kRequestCopies = 4, kItemBytes = 1536, kFiberBytes = size_t{16} << 10;

// By default nginx and most load balancers end a request after so much silence.
inline constexpr Duration kProxyTimeout = Duration::seconds(60);
inline constexpr Duration kKeepAliveInterval = Duration::seconds(20);

struct Limits {
  // Connections at once. When there are more, idle ones make room; when none is idle, new clients
  // are refused. So many more connections are accepted, only to send that refusal.
  size_t connections_max = 10'000;
  size_t refused_max = 32;
  // Runs on the main loop, for the first refusal of each loop. May be empty.
  std::function<void()> on_crowded;
  // Counts the connections of all event loops that serve the port. None: there is one loop.
  std::optional<SharedCount> connections;

  // Time for a request's head, from its first byte. Slow lines need a second for 32 KiB.
  Duration head_timeout = Duration::seconds(30);
  // A request that its site keeps until it is whole (Exchange::kept_bytes) must grow by so many
  // bytes in each such period, or end. The slowest mobile networks are ten times as fast.
  Duration body_timeout = Duration::seconds(30);
  size_t body_progress_bytes = 4096;
  // A connection without requests is closed. The clients of .NET, Go and Java close theirs earlier,
  // so that they seldom send a request into a connection that is just being closed.
  Duration idle_max = Duration::seconds(180);
  // A client that takes none of the bytes it is sent for so long has gone, or will not read them.
  Duration unread_timeout = Duration::seconds(60);
  // A client that has closed its sending side may have gone, and only output would show it. A read
  // of many pages goes on for so long without output.
  Duration half_closed_timeout = Duration::seconds(10);
  // A silent client of HTTP/2 that has open requests is sent a PING, and must answer in time.
  // The PING also keeps a proxy from ending these requests.
  Duration ping_interval = kKeepAliveInterval;
  Duration ping_timeout = Duration::seconds(60);

  // Opens the account of a new connection in the node's memory budget. Empty: nothing is charged.
  std::function<CountedPtr<MemoryAccount>()> open_account;
  // Lists a new connection for operators, until the result is destroyed. May be empty.
  std::function<std::shared_ptr<void>(const CountedPtr<MemoryAccount>&, const Address& peer,
                                      Callback<void()> close)>
      list_connection;
  // Charged for a request while it runs, beside its bytes: the stack of its fiber.
  size_t running_bytes = kFiberBytes;
  // A whole request waits so long for room in the budget.
  Duration memory_timeout = Duration::seconds(10);

  // HTTP/2. All callers of a .NET process share two connections.
  size_t streams_max = 1'000;
  // Requests that a client may reset before their response: so many at once, and so many a second.
  // A client may cancel all of its requests, twice.
  size_t resets_max = 2'000;
  size_t resets_per_second = 100;
  // False: the site gets requests whose headers break the rules of HTTP, and must trust none of them.
  bool checks_http2_headers = true;
};

}  // namespace kahuna::gateway::http
