// The bounds of the port for HTTP: sizes, counts, and patience with clients.
#pragma once

#include <cstddef>

#include "runtime/time.h"

namespace kahuna::gateway::http {

// Of a request's head, in both versions. Kahuna's clients send less than 1 KiB; a head with a large
// token or cookies fits.
inline constexpr size_t kHeadBytesMax = size_t{32} << 10, kHeadersMax = 100;

struct Limits {
  // Connections at once. When there are more, idle ones make room; when none is idle, new clients
  // are told to come back later. So many more are accepted, only to be told so.
  size_t connections_max = 10'000;
  size_t refused_max = 32;

  // Time for a request's head, from its first byte. Slow lines need a second for 32 KiB.
  Duration head_patience = Duration::seconds(30);
  // A request that its site keeps until it is whole (Exchange::kept_bytes) must grow by so many
  // bytes in each such period, or end. The slowest mobile networks are ten times as fast.
  Duration body_patience = Duration::seconds(30);
  size_t body_progress_bytes = 4096;
  // A connection without requests is closed. The clients of .NET, Go and Java close theirs earlier,
  // so that they seldom send a request into a connection that is just being closed.
  Duration idle_max = Duration::seconds(180);
  // A client that takes none of the bytes it is sent for so long has gone, or will not read them.
  Duration unread_patience = Duration::seconds(60);
  // A silent client of HTTP/2 that has open requests is sent a PING, and must answer in time.
  Duration ping_interval = Duration::seconds(60);
  Duration ping_patience = Duration::seconds(20);

  // Answers that a client has not taken yet. Beyond the first figure its connection refuses new
  // requests: a burst of 64 reads of the largest values fits. When a site adds to more than the
  // second, the connection ends.
  size_t unread_bytes = size_t{64} << 20;
  size_t unread_bytes_max = size_t{256} << 20;
  // Requests that are not whole yet and answers that are not taken yet, of all connections. Beyond
  // it new requests are refused with 503.
  size_t memory_bytes_max = size_t{512} << 20;

  // HTTP/2. All callers of a .NET process share two connections.
  size_t streams_max = 1'000;
  // Requests that a client takes back before they are answered: so many at once, and so many a
  // second. A client may cancel all of its requests, twice.
  size_t resets_max = 2'000;
  size_t resets_per_second = 100;
  // False: the site gets requests whose headers break the rules of HTTP, and must trust none of them.
  bool checks_http2_headers = true;
};

// The memory that the connections of one port hold for requests and answers under way.
struct Load {
  size_t bytes = 0;
};

// The part of one holder in it.
class Share {
 public:
  explicit Share(Load& load) : load_(load) {}
  ~Share() { load_.bytes -= bytes_; }
  Share(const Share&) = delete;
  Share& operator=(const Share&) = delete;

  void set(size_t bytes) {
    load_.bytes += bytes - bytes_;
    bytes_ = bytes;
  }
  size_t bytes() const { return bytes_; }

 private:
  Load& load_;
  size_t bytes_ = 0;
};

}  // namespace kahuna::gateway::http
