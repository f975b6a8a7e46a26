// Counters: keys whose value is an integer in decimal.
#pragma once

#include "kahuna/client/client.h"

namespace kahuna::client {

struct AddReply {
  int64_t value = 0;  // the new one
  Revision revision;
  Watermark stamp;
  bool replayed = false;
  Timestamp version;
};

// Adds to the key's value atomically and once; an absent key counts as 0. kInvalid changes nothing:
// the value or the sum is no 64-bit decimal integer.
void add(Client& client, std::string_view key, int64_t amount, std::optional<Duration> timeout,
         Callback<void(Result<AddReply>)> done);

}  // namespace kahuna::client
