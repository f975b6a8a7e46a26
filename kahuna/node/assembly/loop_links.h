// The connections of one of the other loops to the peers: two to each, as those of the main loop (dialer.h).
//
// They only save the way through the main loop. It takes what they cannot send: through relays, and
// while they connect. So they need no part in founding, membership or the search for an address.
//
//   LNK1 a link is dialed at its first use, and only while the main loop has a direct connection to the peer;
//   LNK2 a link that breaks fails the requests that were forwarded to its peer. Raft finds lost messages by itself.
#pragma once

#include <map>
#include <memory>

#include "kahuna/node/auth/gate.h"
#include "kahuna/node/loops/main_loop.h"
#include "kahuna/node/routing/service.h"
#include "kahuna/node/transport/dialer.h"
#include "kahuna/node/transport/options.h"
#include "kahuna/node/transport/peer_table.h"

namespace kahuna::node {

class LoopLinks final : public Forwarder, private Dialer::Hooks {
 public:
  // All outlive it.
  LoopLinks(const ConnectionOptions& options, Service& service, MainLoop& main_loop);

  void set_table(std::shared_ptr<const PeerTable> table);
  const PeerTable& table() const { return *table_; }
  std::vector<NodeId> connected() const;
  Hello own_hello() const;

  Result<> forward(NodeId to, Token token, const Request& request) override;
  void send_frame(NodeId to, ByteView frame) override;
  std::string address_of(NodeId node) const override;

 private:
  // Null: the main loop has to send.
  Dialer* link_to(NodeId node, bool for_requests);

  Hello greeting(const Dialer& dialer) const override;
  Result<> validate_certificate(const Hello& hello,
                                const codec::FrameConnection& connection) override;
  Result<> on_greeted(Dialer& dialer, const Hello& hello) override;
  void on_refused(Dialer& /*dialer*/, const Hello& /*hello*/) override {}
  void on_response(Dialer& dialer, ByteView payload) override;
  void on_heard(Dialer& /*dialer*/) override {}
  void on_down(Dialer& dialer) override;
  std::vector<const Dialer*> relays_for(const Dialer& /*dialer*/) const override { return {}; }
  std::unique_ptr<Stream> secure(std::unique_ptr<Stream> stream) override { return stream; }

  const ConnectionOptions& options_;
  Service& service_;
  MainLoop& main_loop_;
  std::shared_ptr<const PeerTable> table_ = std::make_shared<PeerTable>();
  std::map<std::pair<NodeId, bool>, std::unique_ptr<Dialer>> links_;  // by peer and for_requests
  flatbuffers::FlatBufferBuilder builder_{1024};
};

}  // namespace kahuna::node
