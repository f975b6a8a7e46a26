// What transactions are told of their world: a way to ask whoever leads a key. The C++ client is one
// (kahuna/client/client.h), and a node that runs a script another (kahuna/node/scripting/scripts.h).
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "runtime/callback.h"
#include "runtime/error.h"
#include "runtime/ids.h"
#include "runtime/time.h"

namespace kahuna::txn {

struct SetOptions {
  bool if_exists = false;
  bool if_absent = false;
  std::optional<std::string> if_value;
  std::optional<Revision> if_revision;
  std::optional<Duration> timeout;
};

struct WriteReply {
  bool done = false;  // false: a condition did not hold, or delete found nothing
  Revision revision;  // new, or the current one when not done
  Watermark stamp;
  bool replayed = false;
  Timestamp version;  // of what was written, or of what was found
};

struct Value {
  std::string value;
  Revision revision;
  Watermark stamp;
  Timestamp version;  // when it was written, by the cluster's timeline (kahuna/client/keys.h)
};

struct Item {
  std::string key;
  Value value;
  Duration ttl =
      {};  // what is left of it; zero: it does not expire. Not told by scans of the first release
};

struct Page {
  std::vector<Item> items;
  std::string cursor;  // empty: complete
};

// A request of any kind that concerns a key, for the code that knows that kind: its number
// (kahuna/partition/kinds.cc) and the tables of its bodies (schemas/). Programs call that code, such
// as add() of counters.h, and not ask().
struct Request {
  uint8_t kind = 0;
  bool writes = false;  // then it is executed once, however often it is sent
  std::string key, value, body;
  std::optional<Duration> timeout;
  SetOptions conditions;     // its timeout does not count
  bool of_a_bucket = false;  // the key names a bucket
  std::string cursor;
  uint32_t limit = 0;      // 0: as many as is usual
  Timestamp at = kLatest;  // reads what was there then
  Duration waits = {};     // the server may have it wait so long, on top of the usual times
  Timestamp age = {};      // of the transaction that reads (attempt.h)
};

struct Reply {
  bool done = false;  // false: a condition did not hold, or nothing was found
  Revision revision;
  Watermark stamp;
  bool replayed = false;
  std::string value, body;
  Timestamp version;
  Page page;
  Timestamp at;  // of a read at a time: which one
  // The read may show a write that was applied after `at` was issued.
  bool uncertain = false;
};

class Asks {
 public:
  virtual ~Asks() = default;
  // `done` runs once, and never inside this call.
  virtual void ask(Request request, Callback<void(Result<Reply>)> done) = 0;
  // A random number.
  virtual uint64_t draw() { return 0; }
};

}  // namespace kahuna::txn
