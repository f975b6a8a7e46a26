// Pairs the requests of one HTTP/1.1 connection with their responses. A watch ends with its first
// chunk, and each later chunk gets a line. In another protocol, such as HTTP/2, a call lasts from a
// write to the next data.
#pragma once

#include <memory>

#include "sim/application/protocols/wire_protocol.h"

namespace kahuna::sim {

// `server` stands before each path. It is empty for a node, whose paths have their known meanings.
std::unique_ptr<WireProtocol> http_calls(Timeline& timeline, std::string server = {});

}  // namespace kahuna::sim
