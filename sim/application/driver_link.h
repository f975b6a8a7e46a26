// The frames between the simulator and a driver, on a Unix socket (docs/reference/driver-protocol.md).
// The calls block, and use the real machine even inside a turn.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "runtime/error.h"

namespace kahuna::sim {

struct DriverEvent {
  std::string_view verb;
  uint64_t machine = 0, id = 0;
  int64_t true_ns = 0, monotonic_ns = 0, wall_ns = 0;
  std::string_view payload;
};

struct DriverCommand {
  std::string verb;
  uint64_t id = 0, number = 0;
  std::string payload;
};

class DriverLink {
 public:
  static constexpr size_t kPayloadBytesMax = size_t{64} << 20;

  DriverLink() = default;
  ~DriverLink();
  DriverLink(const DriverLink&) = delete;
  DriverLink& operator=(const DriverLink&) = delete;

  Result<> connect(const std::string& path);
  Result<> send(const DriverEvent& event);
  Result<DriverCommand> receive();

 private:
  Result<> read_more();

  int socket_ = -1;
  std::string received_;
  size_t taken_ = 0;  // of received_
};

}  // namespace kahuna::sim
