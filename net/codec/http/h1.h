// A strict parser of HTTP/1.1 requests. It takes bytes, and does no I/O.
#pragma once

#include <optional>
#include <string>

#include "net/codec/http/exchange.h"
#include "net/codec/http/limits.h"
#include "runtime/error.h"

namespace kahuna::gateway::http {

class H1Reader {
 public:
  struct Event {
    enum class Kind : uint8_t { kHead, kBody, kEnd };
    Kind kind = Kind::kHead;
    Head head;                // kHead
    std::string body;         // kBody
    bool keeps_alive = true;  // kHead
  };
  void add(ByteView bytes) {
    buffer_.append(reinterpret_cast<const char*>(bytes.data()), bytes.size());
  }
  // Nothing: it needs more bytes. An error: the input is malformed, or the head is too long
  // (kTooLarge).
  Result<std::optional<Event>> next();
  // The HTTP status for the error of next().
  int refusal_status() const { return refusal_status_; }
  size_t buffered() const { return buffer_.size() - at_; }
  // All bytes of the current request have arrived. False for chunked bodies, whose end is not
  // known.
  bool has_whole_request() const {
    return state_ == State::kEnd || (state_ == State::kLength && left_ <= buffered());
  }

 private:
  enum class State : uint8_t { kHead, kLength, kChunkSize, kChunk, kChunkEnd, kTrailers, kEnd };
  Result<std::optional<Event>> head();
  Result<Head> request_line();
  // Reads the header lines, which end at `end` in the buffer.
  Result<> header_lines(size_t end, Headers& headers);
  // Sets the state for the body.
  Result<> begin_body(const Head& head);
  std::unexpected<Error> refuse(int status, std::string text);
  // A line without its end; nothing: it is not complete.
  Result<std::optional<std::string>> line(size_t bytes_max);
  std::optional<Event> body(size_t bytes_max);
  void forget();

  std::string buffer_;
  size_t at_ = 0;
  State state_ = State::kHead;
  int refusal_status_ = 400;
  uint64_t left_ = 0;  // bytes of the body or chunk; kTrailers: that they have had so far
};

}  // namespace kahuna::gateway::http
