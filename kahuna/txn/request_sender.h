// The interface through which a transaction sends requests to a key's leader. The C++ client
// (client/client.h) and a node that runs a script (node/scripting/scripts.h) implement it.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "kahuna/txn/queued.h"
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
  Timestamp version;  // of the written or found value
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
  Duration ttl = {};      // remaining; zero: it does not expire
  uint64_t identity = 0;  // for a transaction (partition/format/identity.h)
  uint64_t lease = 0;     // 0: none
};

struct Page {
  std::vector<Item> items;
  std::string cursor;  // empty: complete
};

// A request of any kind about a key. Its sender knows the kind's number (partition/state/kinds.cc) and
// its bodies' tables (schemas/). Programs call wrappers, such as add() of counters.h, not ask().
struct Request {
  uint8_t kind = 0;
  bool writes = false;  // a write is executed once, however often it is sent
  std::string key, value, body;
  std::optional<Duration> timeout;
  SetOptions conditions;     // its timeout is ignored
  bool of_a_bucket = false;  // the key names a bucket
  std::string cursor;
  uint32_t limit = 0;      // 0: the default
  Timestamp at = kLatest;  // the snapshot to read
  Duration waits = {};     // the server's wait, added to the usual timeouts
  Timestamp age = {};      // of the transaction that reads (attempt.h)
};

// An operation whose effects a transaction carries (schemas/txn.fbs).
struct Receipt {
  OperationId id;
  std::string note;
  bool is_overwritten = false;
};

struct Reply {
  bool done = false;  // false: a condition did not hold, or nothing was found
  Revision revision;
  Watermark stamp;
  bool replayed = false;
  std::string value, body;
  Timestamp version;
  Page page;
  Timestamp at;  // the timestamp of a snapshot read
  // The read may show a write that was applied after `at` was issued.
  bool uncertain = false;
  Queued queued = Queued::kNo;
  Timestamp age;            // of a transaction that has queued
  bool is_expired = false;  // of a read that finds no key: no condition holds for `revision`
};

class RequestSender {
 public:
  virtual ~RequestSender() = default;
  // `done` runs once, and never inside this call.
  virtual void ask(Request request, Callback<void(Result<Reply>)> done) = 0;
  // A random number.
  virtual uint64_t draw() { return 0; }
};

}  // namespace kahuna::txn
