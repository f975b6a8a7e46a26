// A client that sends raw bytes to a port of 127.0.0.1.
#pragma once

#include <arpa/inet.h>
#include <netinet/in.h>
#include <sys/socket.h>
#include <unistd.h>

#include <cstdint>
#include <string>
#include <string_view>

namespace kahuna::testing {

class Socket {
 public:
  explicit Socket(uint16_t port) : socket_(::socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0)) {
    sockaddr_in address = {};
    address.sin_family = AF_INET;
    address.sin_port = htons(port);
    address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    connected_ =
        ::connect(socket_, reinterpret_cast<const sockaddr*>(&address), sizeof address) == 0;
  }
  ~Socket() { ::close(socket_); }
  Socket(const Socket&) = delete;
  Socket& operator=(const Socket&) = delete;
  bool is_connected() const { return connected_; }
  void send(std::string_view text) {
    (void)::send(socket_, text.data(), text.size(), MSG_NOSIGNAL);
  }
  // Bytes that the server takes at once.
  size_t offer(std::string_view text) {
    const ssize_t size = ::send(socket_, text.data(), text.size(), MSG_NOSIGNAL | MSG_DONTWAIT);
    return size > 0 ? static_cast<size_t>(size) : 0;
  }
  // Until that text has come, or the server has closed.
  std::string read_to(std::string_view end) {
    std::string text;
    char bytes[4096];
    while (end.empty() || text.find(end) == text.npos) {
      const ssize_t size = ::recv(socket_, bytes, sizeof bytes, 0);
      if (size <= 0) break;
      text.append(bytes, static_cast<size_t>(size));
    }
    return text;
  }
  std::string read_all() { return read_to(""); }

 private:
  const int socket_;
  bool connected_ = false;
};

}  // namespace kahuna::testing
