// A connection between two machines of an application, such as from a process to a test's server.
//
// The simulated network carries one byte for each write, and the data waits in the link. So faults
// delay and lose data as on any connection, while a write of any size is whole before a close.
#pragma once

#include <array>
#include <deque>
#include <memory>
#include <optional>
#include <string>

#include "runtime/host.h"

namespace kahuna::sim {

struct ProcessLink {
  enum End : uint8_t { kClient, kServer };
  // The writes of each end that have not arrived. Nothing stands for the end of its data.
  std::array<std::deque<std::optional<std::string>>, 2> in_flight;
};

// The stream of one end, on the network's stream `carrier`. It supports half-close.
std::unique_ptr<Stream> link_stream(std::shared_ptr<ProcessLink> link, ProcessLink::End end,
                                    std::unique_ptr<Stream> carrier);

}  // namespace kahuna::sim
