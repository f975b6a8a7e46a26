// Draws random pipelines over the private keys of a session.
#pragma once

#include "runtime/random.h"
#include "sim/frontends/redis/transcript.h"

namespace kahuna::sim::redis {

// The session of a key, which may have the prefix of a database. None: it is no private key.
std::optional<size_t> session_of(std::string_view key);
std::string private_key(size_t session, uint64_t number);
// The last two hold the large collections. Two further keys hold bits, which no command reads as numbers.
inline constexpr uint64_t kPrivateKeys = 8, kFirstLargeKey = 6;
// The command that reads a whole collection.
Command read_of_all(Kind kind, std::string key);

struct DrawOptions {
  size_t session = 0;
  Kind kind = Kind::kHash;         // of the large collections
  std::optional<int64_t> wall_ms;  // none: no command names a time of day
  int database = 0;
  uint64_t pipelines = 0;  // so far in the session; the ids of its streams rise with them
};

// It leaves no MULTI or WATCH open, and a SCAN is alone in it.
std::vector<Command> draw_pipeline(RandomStream& random, const DrawOptions& options);
// Adds elements to both large keys.
std::vector<Command> draw_filling(RandomStream& random, const DrawOptions& options);
// Adds about 16 pages to the first large key, which is no stream.
Command batch_of_pages(const DrawOptions& options, uint64_t batch);
// Changes and reads the first large key, and then drops its collection.
std::vector<Command> draw_removal(RandomStream& random, const DrawOptions& options);
// MULTI, writes and EXEC.
std::vector<Command> draw_transaction(RandomStream& random, const DrawOptions& options);

}  // namespace kahuna::sim::redis
