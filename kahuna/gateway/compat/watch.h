// The watches of Kahuna for .NET: changes of persistent keys, as frames that REST and gRPC encode.
//
//   CW1 the first frame says that the watch is open, or why it is refused. All later changes
//       follow;
//   CW2 kLagged and kHistoryGone end a watch. A node that stops or is cut off sends kLagged, and
//       another node can resume the watch;
//   CW3 a client that does not read its frames delays only its own watch.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "kahuna/gateway/compat/operations.h"
#include "kahuna/gateway/server/admission.h"

namespace kahuna::gateway::compat {

// A watch over HTTP or gRPC ends when its node has failed to serve it for so long. An election takes less.
inline constexpr Duration kWatchOutageMax = Duration::seconds(5);

struct Watch {
  enum class Scope : uint8_t { kKey = 0, kPrefix = 1, kRange = 2 };
  Scope scope = Scope::kKey;
  std::string name;                       // a key, the first letters of keys, or a bucket
  std::optional<std::string> start, end;  // of a range: [start, end)
  bool ephemeral = false, keys_only = false;
  std::vector<int64_t> partitions;             // none: all
  std::vector<Moment> since;                   // it resumes at the earliest; none: from now on
  std::shared_ptr<http::Admission> admission;  // null: the node has no users
};

struct Frame {
  enum class What : uint8_t {
    kEvent = 0,
    kLagged = 3,
    kHistoryGone = 4,
    kRefused = 5,
    kOpened = 6
  };
  What what = What::kEvent;
  Type type = Type::kGot;  // kRefused: why
  int64_t partition = -1;  // -1: of the whole watch
  std::string key;
  bool deletes = false;
  std::optional<std::string> value;
  int64_t revision = 0;
  Moment committed;
  int64_t lag_reason = 0;           // of Kahuna for .NET
  std::vector<int64_t> partitions;  // kOpened: that are watched
};

// The receiver of the frames.
class Watcher {
 public:
  virtual ~Watcher() = default;
  virtual void take(const Frame& frame) = 0;
  // Nothing has happened for 15 seconds.
  virtual void note_silence() {}
  virtual bool is_open() const = 0;
  virtual size_t unsent_bytes() const = 0;
};

// Runs until the watch has ended, or its client is gone.
void run_watch(Suspend s, node::FrontendApi& service, const Watch& watch, Watcher& watcher);

}  // namespace kahuna::gateway::compat
