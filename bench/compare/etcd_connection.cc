#include "bench/compare/etcd_connection.h"

#include <arpa/inet.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <sys/socket.h>
#include <unistd.h>

#include <cerrno>
#include <cstdio>
#include <cstdlib>
#include <cstring>
#include <protozero/pbf_reader.hpp>
#include <protozero/pbf_writer.hpp>

#include "schemas/protobuf_generated.h"

namespace kahuna::bench {
namespace {

constexpr size_t kFramePrefixBytes = 5;  // gRPC: a flag, then the length, big endian

[[noreturn]] void die(const char* what, const char* why) {
  std::fprintf(stderr, "etcd_load: %s: %s\n", what, why);
  std::exit(1);
}

}  // namespace

std::string put_request(std::string_view key, std::string_view value) {
  std::string message;
  protozero::pbf_writer writer(message);
  writer.add_bytes(etcdpb::Put::kKey, key.data(), key.size());
  writer.add_bytes(etcdpb::Put::kValue, value.data(), value.size());
  return message;
}

std::string range_request(std::string_view key) {
  std::string message;
  protozero::pbf_writer writer(message);
  writer.add_bytes(etcdpb::Range::kKey, key.data(), key.size());
  return message;
}

std::string lease_request() {
  std::string message;
  protozero::pbf_writer(message).add_int64(etcdpb::Grant::kTtl, 60);
  return message;
}
std::string lock_request(std::string_view name, int64_t lease) {
  std::string message;
  protozero::pbf_writer writer(message);
  writer.add_bytes(etcdpb::Lock::kName, name.data(), name.size());
  writer.add_int64(etcdpb::Lock::kLease, lease);
  return message;
}
std::string unlock_request(std::string_view key) {
  return range_request(key);
}
std::string txn_request(std::string_view first, std::string_view second, std::string_view value) {
  std::string message;
  protozero::pbf_writer writer(message);
  for (const std::string_view key : {first, second}) {
    protozero::pbf_writer compare(writer, etcdpb::Txn::kCompare);
    compare.add_enum(etcdpb::Compare::kTarget, etcdpb::CompareTarget::kLease);
    compare.add_bytes(etcdpb::Compare::kKey, key.data(), key.size());
    compare.add_int64(etcdpb::Compare::kLease, 0);
  }
  for (const std::string_view key : {first, second}) {
    protozero::pbf_writer step(writer, etcdpb::Txn::kSuccess);
    step.add_message(etcdpb::Step::kRequestPut, put_request(key, value));
  }
  return message;
}
std::string puts_request(const std::vector<std::string>& keys, std::string_view value) {
  std::string message;
  protozero::pbf_writer writer(message);
  for (const std::string& key : keys) {
    protozero::pbf_writer step(writer, etcdpb::Txn::kSuccess);
    step.add_message(etcdpb::Step::kRequestPut, put_request(key, value));
  }
  return message;
}
std::string watch_request(std::string_view key) {
  std::string message;
  protozero::pbf_writer(message).add_message(etcdpb::Watch::kCreateRequest, range_request(key));
  return message;
}
bool has_event(std::string_view watch_response) {
  return protozero::pbf_reader(watch_response.data(), watch_response.size())
      .next(etcdpb::WatchReply::kEvents);
}
int64_t lease_id(std::string_view response) {
  protozero::pbf_reader reader(response.data(), response.size());
  return reader.next(etcdpb::LeaseReply::kId) ? reader.get_int64() : 0;
}
std::string locked_key(std::string_view response) {
  protozero::pbf_reader reader(response.data(), response.size());
  return reader.next(etcdpb::LockReply::kKey) ? reader.get_bytes() : std::string();
}

uint64_t range_count(std::string_view response) {
  protozero::pbf_reader reader(response.data(), response.size());
  return reader.next(etcdpb::RangeReply::kCount) ? reader.get_uint64() : 0;
}

EtcdConnection::EtcdConnection(uint16_t port) : authority_("127.0.0.1:" + std::to_string(port)) {
  socket_ = ::socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
  sockaddr_in address{};
  address.sin_family = AF_INET;
  address.sin_port = htons(port);
  address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
  if (::connect(socket_, reinterpret_cast<sockaddr*>(&address), sizeof address) != 0) {
    die(("connecting to " + authority_).c_str(), std::strerror(errno));
  }
  const int on = 1;
  ::setsockopt(socket_, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
  flush();
}

EtcdConnection::~EtcdConnection() {
  ::close(socket_);
}

void EtcdConnection::call(const char* path, std::string_view message) {
  received_.clear();
  response_ = {};
  grpc_status_ = -1;
  ended_ = false;
  std::string body = gateway::grpc::frame_head(message.size());
  body += message;
  if (start({.path = path, .authority = authority_, .is_grpc = true, .body = std::move(body)}) < 0)
    die("call", "cannot submit");
  flush();
}

void EtcdConnection::flush() {
  // All frames in one write: otherwise Nagle and delayed acknowledgements meet.
  std::string out;
  append_output(out);
  for (size_t done = 0; done < out.size();) {
    const ssize_t n = ::send(socket_, out.data() + done, out.size() - done, MSG_NOSIGNAL);
    if (n > 0) {
      done += static_cast<size_t>(n);
    } else if (errno == EAGAIN) {
      pollfd wait{.fd = socket_, .events = POLLOUT, .revents = 0};
      ::poll(&wait, 1, -1);
    } else {
      die("send", std::strerror(errno));
    }
  }
}

void EtcdConnection::on_body(gateway::http::H2Reply& reply) {
  received_ += reply.body;
  reply.body.clear();
}

void EtcdConnection::on_stream_close(gateway::http::H2Reply& reply) {
  grpc_status_ = reply.grpc_status;
  ended_ = true;
}

bool EtcdConnection::on_readable() {
  char buffer[16 * 1024];
  const ssize_t n = ::recv(socket_, buffer, sizeof buffer, MSG_DONTWAIT);
  if (n == 0) die("receive", "the member closed the connection");
  if (n < 0) {
    if (errno == EAGAIN) return false;
    die("receive", std::strerror(errno));
  }
  if (!feed({buffer, static_cast<size_t>(n)})) die("receive", "not HTTP/2");
  if (!ended_) {
    flush();
    return false;
  }
  // Acknowledgements and window updates leave with the next call.
  ended_ = false;
  if (received_.size() >= kFramePrefixBytes) {
    response_ = std::string_view(received_).substr(kFramePrefixBytes);
  }
  return true;
}

}  // namespace kahuna::bench
