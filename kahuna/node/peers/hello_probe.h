// Finds out which node listens at an address. It uses a client's handshake, which changes nothing
// there, and which every version answers.
#pragma once

#include <functional>
#include <optional>
#include <vector>

#include "kahuna/node/transport/wire.h"
#include "net/codec/frame.h"

namespace kahuna::node {

using IsAuthentic = std::function<bool(const Hello&, const codec::FrameConnection&)>;

// None: no authentic answer came within two seconds.
std::optional<Hello> probe_hello(Suspend s, Host& host, const Address& address,
                                 const IsAuthentic& is_authentic);
// Calls all addresses at once, and returns the authentic answers of those two seconds.
std::vector<Hello> probe_hellos(Suspend s, Host& host, const std::vector<Address>& addresses,
                                const IsAuthentic& is_authentic);

}  // namespace kahuna::node
