// One connection to an etcd member: gRPC over HTTP/2, one call at a time, on a non-blocking socket.
//
// Used by etcd_load from one thread. Any protocol error ends the program: it is a load generator.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "net/codec/grpc/frames.h"
#include "net/codec/http/h2_client.h"

namespace kahuna::bench {

// Messages of schemas/etcd.proto.
std::string put_request(std::string_view key, std::string_view value);
std::string range_request(std::string_view key);  // linearizable, as etcd's default is
// Keys in a RangeResponse.
uint64_t range_count(std::string_view response);
// Of v3lockpb and the lease service: a lock is held under a lease.
std::string lease_request();
std::string lock_request(std::string_view name, int64_t lease);
std::string unlock_request(std::string_view key);
// Writes both keys if neither is under a lease.
std::string txn_request(std::string_view first, std::string_view second, std::string_view value);
// A transaction that writes all keys, without a condition.
std::string puts_request(const std::vector<std::string>& keys, std::string_view value);
std::string watch_request(std::string_view key);
bool has_event(std::string_view watch_response);
int64_t lease_id(std::string_view response);
std::string locked_key(std::string_view response);

class EtcdConnection final : private gateway::http::H2Client {
 public:
  // Connects (blocking) to 127.0.0.1:port.
  explicit EtcdConnection(uint16_t port);
  ~EtcdConnection() override;

  int socket() const { return socket_; }
  // Starts a call; `path` is "/etcdserverpb.KV/Put" and the like, a literal.
  void call(const char* path, std::string_view message);
  // Reads what there is. True when the call has ended; its outcome is then in the two below.
  bool on_readable();
  int grpc_status() const { return grpc_status_; }  // -1: none was sent
  std::string_view response() const { return response_; }
  // The next whole message that on_readable() has read from a stream.
  std::optional<std::string> take_message() { return gateway::grpc::take_message(received_); }

 private:
  void on_body(gateway::http::H2Reply& reply) override;
  void on_stream_close(gateway::http::H2Reply& reply) override;
  void flush();

  int socket_ = -1;
  std::string received_;  // gRPC frame
  std::string_view response_;
  int grpc_status_ = -1;
  bool ended_ = false;
  std::string authority_;
};

}  // namespace kahuna::bench
