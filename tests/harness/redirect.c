// The library that delay.py preloads into servers. It sends their connections to the relay.
// ROUTES lists pairs of a server's port and the relay's port, both on 127.0.0.1.
#include <netinet/in.h>
#include <sys/syscall.h>
#include <unistd.h>

static const in_port_t kRoutes[][2] = {ROUTES};

int connect(int descriptor, const struct sockaddr* address, socklen_t length) {
  if (address->sa_family != AF_INET) return (int)syscall(SYS_connect, descriptor, address, length);
  struct sockaddr_in target = *(const struct sockaddr_in*)address;
  for (size_t i = 0; i < sizeof kRoutes / sizeof kRoutes[0]; ++i) {
    if (ntohl(target.sin_addr.s_addr) == INADDR_LOOPBACK && ntohs(target.sin_port) == kRoutes[i][0])
      target.sin_port = htons(kRoutes[i][1]);
  }
  return (int)syscall(SYS_connect, descriptor, &target, sizeof target);
}
