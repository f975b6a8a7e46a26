// Watches keys: delivers every change of each key, in order. A watch survives dead nodes and
// disconnections as long as the servers keep the missed events; otherwise it ends with an error. A
// slow client gets larger batches, and misses the oldest events when it is too slow.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "kahuna/client/client.h"

namespace kahuna::client {

struct Event {
  enum class What : uint8_t { kPut = 0, kDelete = 1, kExpire = 2 };
  What what = What::kPut;
  std::string key, value;
  Revision revision;
  Timestamp version;
  std::string token;  // resumes after this event, or repeats it if it is one of several at once
  bool is_value_omitted = false;  // the put wrote a collection or a large string of Redis
};

struct WatchOptions {
  bool prefix = false;  // all keys with that prefix
  // Empty: from now on, which is at the latest the first call of `seen`. Otherwise a token, or the
  // version of a listing, of now() or of a write.
  std::string from;
  bool tokens = true;                     // each event has one
  Duration idle = Duration::seconds(15);  // `seen` runs so often even if nothing happens
  // No node has served the watch within the client's timeout. The watch keeps trying. Runs once for each outage.
  std::function<void(const Error&)> on_outage = {};
};

class Watch {
 public:
  // `seen(events, token)` receives the changes. `ended` runs once: kTooOld when the servers no
  // longer keep the requested events or the token is from before a restore, kWrongCluster when
  // another cluster has taken the endpoints, kInvalid for a wrong token, or the first request's
  // error. Neither runs after this is destroyed, which both may do. `client` outlives it.
  Watch(Client& client, std::string key, WatchOptions options,
        Callback<void(const std::vector<Event>& events, const std::string& token)> seen,
        Callback<void(Error)> ended);
  ~Watch();
  Watch(const Watch&) = delete;

 private:
  struct State;
  std::shared_ptr<State> state_;
};

}  // namespace kahuna::client
