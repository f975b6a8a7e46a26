// Carries connections between two other nodes whose direct link is cut. Peers decides which nodes may use it
// (peers/dialers.h). Lives on the main loop.
//
// The dialing node sends a kRelay frame in place of its handshake. The relay connects to the target, answers with an
// empty kRelay frame, and then copies bytes in both directions. The target sees an ordinary connection, so Raft
// messages and forwarded requests need no routing of their own.
//
//   RL1 the relay does not read the bytes. With TLS the two ends verify each other's certificates;
//   RL2 the relay stops reading from one side while the other side takes no bytes;
//   RL3 a relayed connection ends when either side closes.
#pragma once

#include <map>
#include <memory>
#include <string>

#include "kahuna/node/transport/wire.h"
#include "runtime/host.h"

namespace kahuna::node {

// The payload of a kRelay frame: the target's id in 8 bytes, then the sender's handshake.
struct RelayRequest {
  NodeId target;
  Hello sender;
};
std::string encode_relay_request(const RelayRequest& request);
Result<RelayRequest> decode_relay_request(ByteView payload);

class Relays {
 public:
  // One cut link needs four connections.
  static constexpr size_t kConnectionsMax = 16;
  // Nodes ping every few seconds. A connection that was silent for this long makes room.
  static constexpr Duration kSilenceMax = Duration::seconds(30);
  static constexpr Duration kConnectTimeout = Duration::seconds(1);

  // `plain` connects without TLS, and outlives this.
  explicit Relays(Host& plain);
  ~Relays();

  // Takes over a stream whose request was accepted. Closes it if there is no room, or if the target
  // does not accept a connection.
  void open(std::unique_ptr<Stream> sender, const Address& target);

 private:
  class Side;
  struct Pipe;

  Host& host_;
  std::map<uint64_t, std::shared_ptr<Pipe>> pipes_;
  uint64_t next_ = 1;
};

}  // namespace kahuna::node
