#include "tests/cluster/ports.h"

#include <netinet/in.h>
#include <sys/socket.h>
#include <unistd.h>

#include <optional>
#include <random>

#include "runtime/check.h"

namespace kahuna::testing {
namespace {

// Port 0 lets the kernel choose. Returns nothing if the port is taken.
std::optional<uint16_t> reserve_port(uint16_t port) {
  const int socket = ::socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
  CHECK_GE(socket, 0);
  sockaddr_in address{
      .sin_family = AF_INET, .sin_port = htons(port), .sin_addr = {htonl(INADDR_LOOPBACK)}};
  socklen_t size = sizeof address;
  if (::bind(socket, reinterpret_cast<sockaddr*>(&address), size) != 0) {
    ::close(socket);
    return std::nullopt;
  }
  // The option comes after the bind, which has to be exclusive.
  const int on = 1;
  CHECK_EQ(::setsockopt(socket, SOL_SOCKET, SO_REUSEADDR, &on, sizeof on), 0);
  CHECK_EQ(::getsockname(socket, reinterpret_cast<sockaddr*>(&address), &size), 0);
  return ntohs(address.sin_port);
}

}  // namespace

std::vector<uint16_t> reserve_ports(size_t count) {
  std::vector<uint16_t> ports;
  while (ports.size() < count) {
    const std::optional<uint16_t> port = reserve_port(0);
    CHECK(port.has_value());
    ports.push_back(*port);
  }
  return ports;
}

uint16_t reserve_base_port(size_t nodes) {
  constexpr size_t kPortsPerNode = 10;
  // Outgoing connections leave few long gaps among the ephemeral ports, which begin at 32768.
  constexpr uint16_t kFirst = 10'000, kStarts = 20'000, kEnd = 32'768;
  uint16_t base = kFirst + std::random_device()() % kStarts;
  for (size_t port = base; port < base + nodes * kPortsPerNode; ++port) {
    CHECK_LT(port, kEnd);
    if (!reserve_port(port)) base = port + 1;
  }
  return base;
}

}  // namespace kahuna::testing
