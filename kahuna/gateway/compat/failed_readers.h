// The reads of read-only sessions that were aborted a moment ago.
//
// A client begins such a session again under a new id, so nothing links the two. A new session of the same user that begins with
// the same key is taken for the next attempt, and gets a timestamp at which these reads are certain (txn::Restart). Writers
// therefore cannot starve it. A wrong guess costs that request, and changes no result.
//
// Lives on the main loop.
#pragma once

#include <deque>
#include <string>

#include "kahuna/txn/attempt.h"

namespace kahuna::gateway::compat {

class FailedReaders {
 public:
  static constexpr Duration kRemembered = Duration::seconds(5);
  static constexpr size_t kReadersMax = 256, kBytesMax = size_t{4} << 20;

  void add(std::string user, std::string first_key, txn::Restart restart, Time now);
  // An empty one if no such session has failed.
  txn::Restart find(const std::string& user, const std::string& first_key, Time now);

 private:
  struct Reader {
    std::string user, first_key;
    txn::Restart restart;
    size_t bytes = 0;
    Time until;
  };
  void trim(Time now);

  std::deque<Reader> readers_;  // the newest first
  size_t bytes_ = 0;
};

}  // namespace kahuna::gateway::compat
