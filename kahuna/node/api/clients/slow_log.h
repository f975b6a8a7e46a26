// The latest slow requests of a node. All its loops share one log.
#pragma once

#include <cstdint>
#include <deque>
#include <mutex>
#include <string>
#include <vector>

#include "runtime/time.h"

namespace kahuna::node {

struct SlowRequest {
  static constexpr size_t kKeyBytesMax = 96;  // a longer key is cut

  uint64_t number = 0;  // rises with each slow request of the node
  WallTime ended;
  Duration took;
  std::string protocol, operation, outcome;
  // Each of these is empty if it is not known.
  std::string key, address, client_name, user, waited_for;
  bool is_user_deleted = false;  // a new user may have that name
};

class SlowLog {
 public:
  static constexpr size_t kRequestsMax = 128;

  void add(SlowRequest request);
  // The newest first.
  std::vector<SlowRequest> latest() const;
  // Removes the requests of that protocol.
  void clear(std::string_view protocol);
  void note_deleted_user(std::string_view user);

 private:
  mutable std::mutex mutex_;
  std::deque<SlowRequest> requests_;
  uint64_t next_ = 0;
};

}  // namespace kahuna::node
