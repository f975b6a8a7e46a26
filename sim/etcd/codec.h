// The protocol of one connection to etcd's port, without I/O. Requests and replies are etcd's JSON in
// both protocols, so the client and the checker need not know which one a connection speaks.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>

namespace kahuna::sim::etcd {

// The JSON gateway lacks RangeStream. The codec of gRPC sends it for this path, and joins the chunks.
inline constexpr std::string_view kRangeStreamPath = "/v3/kv/rangestream";

class Codec {
 public:
  // kNotExecuted: the node says that it has not looked at the request.
  enum class Progress : uint8_t { kIncomplete, kComplete, kNotExecuted, kBroken };

  virtual ~Codec() = default;
  // One request at a time. `path` is that of the JSON gateway.
  virtual void begin(std::string_view path, std::string_view json) = 0;
  // Appends the bytes that are ready to be sent.
  virtual void write(std::string& output) = 0;
  // Appends the reply to `body`. Each message of a stream is one line.
  virtual Progress read(std::string_view bytes, std::string& body) = 0;
  // False: the node takes no further request on this connection.
  virtual bool is_reusable() const = 0;
  virtual bool is_grpc() const = 0;
};

// JSON over HTTP/1.1.
std::unique_ptr<Codec> make_json_codec(std::string host);
// Protobuf over HTTP/2. It translates messages with the server's own table of fields.
std::unique_ptr<Codec> make_grpc_codec(std::string host);

}  // namespace kahuna::sim::etcd
