// One HTTP request and its response, independent of the HTTP version. A Site (REST, gRPC) handles
// requests and knows no socket. A Protocol (h1_protocol.h, h2.h) carries them and knows no route.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "runtime/bytes.h"
#include "runtime/callback.h"
#include "runtime/host.h"
#include "runtime/memory_budget.h"

namespace kahuna::gateway::http {

struct Header {
  std::string name;  // in lower case
  std::string value;
};
using Headers = std::vector<Header>;
// Whether the value is free of line breaks. A response leaves out other headers.
bool is_sendable(const Header& header);

class Admission;  // admission.h

struct Head {
  std::string method;
  std::string path;   // as it was sent: with its %20, and without what follows the ?
  std::string query;  // ... without the ?
  Headers headers;
  int version = 11;                      // 10: HTTP/1.0; 20: HTTP/2
  const Stream* stream = nullptr;        // valid during Site::open()
  std::shared_ptr<Admission> admission;  // null: the node has no users
  // For the request while it runs, and for the data that it reads. Response::send() empties it,
  // because the bytes that are sent have a charge of their own. It is abandoned when the client has
  // gone or the response has ended.
  std::shared_ptr<MemoryCharge> charge;

  // "" when there is none.
  std::string_view operator[](std::string_view name) const {
    for (const Header& header : headers)
      if (header.name == name) return header.value;
    return {};
  }
  // The client waits for the status 100 before it sends the body (RFC 9110, 10.1.1).
  bool expects_continue() const;
  // Path and query, from "/path?query".
  void set_target(std::string_view target);
};

// Writes the response. It may outlive its connection, and then drops all output.
class Response {
 public:
  virtual ~Response() = default;
  // Called once, before send().
  virtual void begin(int status, Headers headers) = 0;
  virtual void send(std::string_view bytes) = 0;
  // Called once, at the end. HTTP/1.1 sends no trailers. Without a body they may join the headers,
  // which is gRPC's Trailers-Only.
  virtual void end(Headers trailers = {}) = 0;
  // Instead of end(): the client sees that the response is not whole.
  virtual void abort() { end(); }
  // Bytes that the client has not read yet. A site that streams must check it.
  virtual size_t unsent_bytes() const = 0;
  // False: further output is dropped.
  virtual bool is_open() const = 0;
  // Stops and resumes the body: for sites that read a stream and cannot keep up. After a pause the
  // client may still send what HTTP/2 allows a stream ahead (1 MiB).
  virtual void pause_body() {}
  virtual void resume_body() {}
  // From now on the request waits for events or for a lock. It ends when the client closes its
  // sending side, because TCP does not show whether that client is still there.
  virtual void set_open_ended() {}

  void respond(int status, Headers headers, std::string_view body) {
    headers.push_back({"content-length", std::to_string(body.size())});
    begin(status, std::move(headers));
    send(body);
    end();
  }
};

// Handles one request. Destroyed when both sides have ended, or the connection is gone.
class Exchange {
 public:
  virtual ~Exchange() = default;
  virtual void on_body(ByteView bytes) = 0;
  virtual void on_end() = 0;
  // The client has taken all that was sent so far, and the response has not ended. A site that
  // streams pauses when unsent_bytes() grows, and resumes here.
  virtual void on_taken() {}
  // The node stops: an endless stream should end now. Other requests run to their end.
  virtual void on_closing() {}
  // Bytes kept of a request, or of a message in it, that is not whole yet: the client must continue
  // sending (Limits::body_timeout). Nothing: the client may be silent for as long as it likes.
  virtual std::optional<size_t> kept_bytes() const { return std::nullopt; }
};

// For a request that was refused by its head.
class DiscardedBody final : public Exchange {
  void on_body(ByteView) override {}
  void on_end() override {}
};

class Site {
 public:
  virtual ~Site() = default;
  virtual std::unique_ptr<Exchange> open(Head head, std::shared_ptr<Response> response) = 0;
};

// An exchange that hands over the whole request once it is there; longer bodies are answered with
// 413.
using OnWhole = Callback<void(Head head, std::string body, std::shared_ptr<Response> response)>;
std::unique_ptr<Exchange> collect(Head head, std::shared_ptr<Response> response, size_t bytes_max,
                                  OnWhole on_whole);

}  // namespace kahuna::gateway::http
