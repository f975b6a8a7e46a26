// The value of the header Date (RFC 9110, 5.6.7 and 6.6.1). It is formatted once a second.
#pragma once

#include <cstdint>
#include <string>

#include "runtime/time.h"

namespace kahuna::gateway::http {

class DateText {
 public:
  // Empty while the clock stands at 1970: a server without a clock must send no date.
  const std::string& at(WallTime now);

 private:
  int64_t second_ = 0;
  std::string text_;
};

}  // namespace kahuna::gateway::http
