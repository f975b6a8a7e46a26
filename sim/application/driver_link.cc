#include "sim/application/driver_link.h"

#include <fmt/core.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include <cerrno>
#include <cstring>

#include "kahuna/text/encoding.h"
#include "sim/faults/spec.h"
#include "sim/world/libc_guard.h"

namespace kahuna::sim {

DriverLink::~DriverLink() {
  if (socket_ >= 0) close(socket_);
}

Result<> DriverLink::connect(const std::string& path) {
  sockaddr_un address{.sun_family = AF_UNIX};
  if (path.size() >= sizeof address.sun_path)
    return fail(ErrorCode::kInvalid, "--drive: the path of a socket has at most 107 bytes");
  path.copy(address.sun_path, path.size());
  socket_ = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);
  if (::connect(socket_, reinterpret_cast<const sockaddr*>(&address), sizeof address) == 0)
    return {};
  return fail(ErrorCode::kInvalid, fmt::format("--drive: no driver listens at {}: {}",
                                               text::printable(path), std::strerror(errno)));
}

Result<> DriverLink::send(const DriverEvent& event) {
  const LibcGuard::Allow allow;
  const std::string frame =
      fmt::format("{} {} {} {} {} {} {}\n{}", event.verb, event.machine, event.id, event.true_ns,
                  event.monotonic_ns, event.wall_ns, event.payload.size(), event.payload);
  for (size_t sent = 0; sent < frame.size();) {
    const ssize_t bytes = ::send(socket_, frame.data() + sent, frame.size() - sent, MSG_NOSIGNAL);
    if (bytes < 0 && errno != EINTR) return fail(ErrorCode::kClosed, "the driver has gone");
    sent += static_cast<size_t>(std::max<ssize_t>(bytes, 0));
  }
  return {};
}

Result<DriverCommand> DriverLink::receive() {
  constexpr size_t kLineBytesMax = 100;
  while (received_.find('\n', taken_) == std::string::npos &&
         received_.size() - taken_ < kLineBytesMax)
    RETURN_IF_ERROR(read_more());
  std::string line = received_.substr(taken_, kLineBytesMax);
  line.resize(std::min(line.find('\n'), line.size()));
  const std::vector<std::string> words = split_list(line, ' ');
  uint64_t numbers[3] = {};
  for (size_t i = 0; i < 3; ++i) {
    const auto number = parse_number(words.size() == 4 ? words[i + 1] : "");
    if (!number || *number > INT64_MAX || line.size() == kLineBytesMax)
      return fail(ErrorCode::kInvalid,
                  fmt::format("the driver's line '{}' is not VERB ID NUMBER LENGTH",
                              text::printable(line)));
    numbers[i] = *number;
  }
  const size_t length = numbers[2];
  if (length > kPayloadBytesMax)
    return fail(ErrorCode::kInvalid, "the payload of a driver's command has at most 64 MiB");
  taken_ += line.size() + 1;
  while (received_.size() - taken_ < length) RETURN_IF_ERROR(read_more());
  DriverCommand command{words[0], numbers[0], numbers[1], received_.substr(taken_, length)};
  taken_ += length;
  return command;
}

Result<> DriverLink::read_more() {
  const LibcGuard::Allow allow;
  received_.erase(0, std::exchange(taken_, 0));
  char buffer[16384];
  const ssize_t bytes = read(socket_, buffer, sizeof buffer);
  if (bytes > 0) received_.append(buffer, static_cast<size_t>(bytes));
  if (bytes > 0 || (bytes < 0 && errno == EINTR)) return {};
  return fail(ErrorCode::kClosed, "the driver has gone before the end of the run");
}

}  // namespace kahuna::sim
