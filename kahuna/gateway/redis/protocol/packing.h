// The encoding of the messages between the Redis frontends of nodes: numbers of variable length,
// texts behind their lengths, and replies. A short reply fits the note of a receipt.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "kahuna/gateway/redis/protocol/reply.h"

namespace kahuna::gateway::redis {

class Packer {
 public:
  Packer& number(uint64_t value);
  Packer& text(std::string_view value);
  Packer& reply(const Reply& value);

  std::string bytes;
};

// After malformed bytes it returns zeros and empty values, and is_sound() is false.
class Unpacker {
 public:
  explicit Unpacker(std::string_view bytes) : rest_(bytes) {}

  uint64_t number();
  // The number of items that follow. It is at most the number of bytes that are left.
  size_t count();
  std::string_view text();  // a view into the bytes
  Reply reply(int depth = 0);

  bool is_at_end() const { return rest_.empty(); }
  bool is_sound() const { return is_sound_; }

 private:
  uint64_t malformed();

  std::string_view rest_;
  bool is_sound_ = true;
};

}  // namespace kahuna::gateway::redis
