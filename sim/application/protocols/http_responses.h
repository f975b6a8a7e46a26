// Reads the HTTP/1.1 responses of a node. It does not validate, and expects the names of headers in
// lower case, since the node is Kahuna's own.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

namespace kahuna::sim {

struct HttpResponse {
  uint64_t status = 0;
  std::string status_text;  // "200 OK"
  std::string body;
  bool is_event_stream = false;
};

class HttpResponseReader {
 public:
  enum class Found : uint8_t { kNothing, kChunk, kEnd };

  // Takes bytes from the front, up to the end of a chunk or of the response. kNothing: it has taken
  // all. It skips interim responses.
  Found next(std::string_view& bytes, bool is_head_request);
  // The caller may take the body after each chunk.
  HttpResponse& response() { return response_; }
  // The body has no length, so the end of the connection completes it.
  bool ends_at_close() const { return state_ == State::kUntilClose; }

 private:
  enum class State : uint8_t {
    kStatus,
    kHeaders,
    kLength,
    kUntilClose,
    kChunkSize,
    kChunk,
    kTrailers
  };
  Found on_line(std::string_view line, bool is_head_request);
  void on_header(std::string_view header);

  HttpResponse response_;
  std::string line_;
  State state_ = State::kStatus, after_headers_ = State::kUntilClose;
  uint64_t left_ = 0;  // bytes of the body or the chunk
};

}  // namespace kahuna::sim
