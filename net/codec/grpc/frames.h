// The wire format of a gRPC call: length-prefixed messages, timeouts, and the text in trailers
// (https://github.com/grpc/grpc/blob/master/doc/PROTOCOL-HTTP2.md).
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "runtime/bytes.h"
#include "runtime/error.h"
#include "runtime/time.h"

namespace kahuna::gateway::grpc {

// Values have up to 1 MiB, and the reference clients send messages of up to 4 MiB.
inline constexpr size_t kMessageBytesMax = (size_t{4} << 20) + (size_t{64} << 10);

struct Message {
  std::string bytes;
  // It was longer than kMessageBytesMax: these are only its first kCutBytes.
  bool is_cut = false;
  bool continues = false;  // the next Message has more of its bytes
};

// Stops at kMessageBytesMax, and then returns a message that is cut.
Result<Message> gunzip(Message packed);

class FrameReader {
 public:
  static constexpr size_t kCutBytes = 64;

  FrameReader() = default;
  // An uncompressed message beyond kMessageBytesMax comes in parts, if it has at most so many bytes.
  explicit FrameReader(size_t long_bytes_max) : long_bytes_max_(long_bytes_max) {}

  void add(ByteView bytes);
  // Nothing: it needs more bytes. It unpacks gzip. After an error, what follows is not read.
  Result<std::optional<Message>> next();
  // Of a message that is not whole yet.
  size_t kept_bytes() const { return buffer_.size() - at_; }

 private:
  std::optional<Message> next_part();

  size_t long_bytes_max_ = 0;
  size_t missing_ = 0;  // of a message that comes in parts
  std::string buffer_;
  size_t at_ = 0;
  size_t to_skip_ = 0;  // of a message that was cut
};

// Before a message: not compressed, and its length.
std::string frame_head(size_t bytes);
size_t length_in_head(std::string_view head);
// Removes the first message from a trusted server's uncompressed response. Nothing: it is not whole yet.
std::optional<std::string> take_message(std::string& body);

// "5S": 5 seconds. Nothing: the text is malformed.
std::optional<Duration> parse_timeout(std::string_view text);
// Likewise for the header connect-timeout-ms of the Connect protocol.
std::optional<Duration> parse_connect_timeout(std::string_view text);

// For grpc-message.
std::string percent_encoded(std::string_view text);

}  // namespace kahuna::gateway::grpc
