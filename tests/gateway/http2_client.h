// A client of HTTP/2 over memory.
#pragma once

#include <nghttp2/nghttp2.h>

#include <map>
#include <string>
#include <vector>

#include "net/codec/http/h2_client.h"
#include "tests/gateway/http_world.h"

namespace kahuna::gateway::http {

class Http2Client final : public Caller, public H2Client {
 public:
  struct Reply {
    Headers headers;  // with :status, and trailers behind
    std::string body;
    bool closed = false;
    uint32_t code = 0;  // why, when it was reset
    std::string_view operator[](std::string_view name) const;
  };
  // `window`: of each stream. `takes`: gives the room for a reply back as it reads it.
  explicit Http2Client(World& world, uint32_t window = 65'535, bool takes = true);

  // Sends a request, with that body; `ends`: and nothing else. Returns the stream's number.
  int32_t ask(const std::string& method, const std::string& path, const std::string& body = "",
              const Headers& more = {}, bool ends = true);
  // Makes room for the rest of the replies.
  void take_all();
  // Sends what is ready, and lets the port answer.
  void settle();

  void on_data(ByteView bytes) override;

  std::map<int32_t, Reply> replies;
  size_t pongs = 0;
  std::vector<int32_t> last_streams;  // of each GOAWAY
  uint32_t goaway_code = 0;
  size_t writes = 0;  // of the port: pieces that arrived

 private:
  void on_header(H2Reply& reply, std::string_view name, std::string_view value) override;
  void on_body(H2Reply& reply) override { replies[reply.id].body += std::exchange(reply.body, {}); }
  void on_stream_close(H2Reply& reply) override;
  void on_pong() override { ++pongs; }
  void on_goaway(int32_t last_id, uint32_t code) override;

  World& world_;
};

}  // namespace kahuna::gateway::http
