// Reads and shows the replies of a node, in RESP2 and RESP3. The reader keeps its place inside a
// reply, so a long one takes linear time. It does not validate, since the node is Kahuna's own.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace kahuna::sim {

struct RedisReply {
  char type = '_';  // the first byte in RESP; '_' for each form of nil
  std::string text;
  std::vector<RedisReply> items;  // of a map: its fields and values in turn

  bool is_nil() const { return type == '_'; }
  bool is_error() const { return type == '-' || type == '!'; }
  // Nil, 0 or false.
  bool is_negative() const {
    return is_nil() || (type == ':' && text == "0") || (type == '#' && text == "f");
  }
  // Short, and on one line.
  std::string shown() const;
  // A hash of all of it.
  uint64_t shape(uint64_t earlier = 0) const;
};

class RedisReplyReader {
 public:
  // Takes bytes from the front until a reply is whole. None: it has taken all, and needs more.
  std::optional<RedisReply> next(std::string_view& bytes);

 private:
  struct Part {
    RedisReply reply;
    uint64_t left = 0;  // items of a list, or bytes of a string with its line end
  };
  void begin_part(std::string_view line);

  std::string line_;
  std::vector<Part> parts_;  // incomplete values, the outermost first
};

}  // namespace kahuna::sim
