// Pairs the requests of one HTTP/1.1 connection with their responses. A watch ends with its first
// chunk, and each later chunk gets a line. In another protocol, such as HTTP/2, a call lasts from a
// write to the next data.
#pragma once

#include <memory>

#include "sim/application/wire_protocol.h"

namespace kahuna::sim {

std::unique_ptr<WireProtocol> http_calls(Timeline& timeline);

}  // namespace kahuna::sim
