// Remembers the reads of recently aborted read-only sessions, so that writers cannot starve them.
//
// A client retries such a session under a new id, so nothing links the attempts. A new session of
// the same user with the same first key counts as the retry. It gets a timestamp at which the
// remembered reads are certain (txn::Restart). A wrong guess costs that request, and changes no
// result.
//
// Runs on one loop.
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
