// TCP ports of 127.0.0.1 that belong to this process until it ends.
//
// A bound socket that never listens holds each port, so the kernel gives it to no other test. A
// server with SO_REUSEADDR can listen there, also after a restart. Without a server, connections
// are refused.
#pragma once

#include <cstddef>
#include <cstdint>
#include <vector>

namespace kahuna::testing {

std::vector<uint16_t> reserve_ports(size_t count);
// Reserves the consecutive ports of `kahuna local` with that many nodes; returns its --base-port.
uint16_t reserve_base_port(size_t nodes);

}  // namespace kahuna::testing
