// Decides which nodes may connect, in both directions, and notifies the other parts of each new
// connection.
#pragma once

#include <memory>
#include <vector>

#include "kahuna/node/peers/bootstrap.h"
#include "kahuna/node/peers/copy_guard.h"
#include "kahuna/node/peers/member_updates.h"
#include "kahuna/node/peers/peer_health.h"
#include "kahuna/node/peers/release_guard.h"
#include "kahuna/node/transport/relays.h"
#include "kahuna/node/transport/signs_of_life.h"

namespace kahuna::node {

class PeerHandshakes final : public Arrivals::Handshakes,
                             public Dialer::Hooks,
                             public OtherClusters::Hooks {
 public:
  struct Parts {
    const MemberList& members;
    Dialers& dialers;
    AddressUpdates& addresses;
    CopyGuard& copies;
    ReleaseGuard& releases;
    OtherClusters& other_clusters;
    Bootstrap& bootstrap;
    PeerHealth& health;
    MemberUpdates& updates;
    SignsOfLife& signs;
    Relays& relays;
  };

  // All outlive it.
  PeerHandshakes(const PeerContext& context, const Parts& parts)
      : context_(context), parts_(parts) {}

  Hello own_hello() const;
  Result<> validate_certificate(const Hello& hello,
                                const codec::FrameConnection& connection) override;

 private:
  // Incoming connections.
  Result<> admit(const Hello& hello) override { return admit_from(hello, nullptr); }
  bool has_newer_members(const Hello& hello) const override;
  void on_node_connected(const Hello& hello) override;
  bool on_stranger_batch(const wire::PeerBatch& batch) override {
    return parts_.updates.take_from_stranger(batch);
  }
  void on_relay_request(codec::FrameConnection& connection, ByteView payload) override;
  void observe(const Hello& hello) override;

  // Outgoing connections.
  Hello greeting(const Dialer& dialer) const override;
  Result<> on_greeted(Dialer& dialer, const Hello& hello) override;
  void on_refused(Dialer& dialer, const Hello& hello) override;
  void on_response(Dialer& dialer, ByteView payload) override;
  void on_heard(Dialer& dialer) override {
    if (dialer.node) parts_.signs.heard(dialer.node);
  }
  void on_down(Dialer& dialer) override { parts_.dialers.on_down(dialer); }
  std::vector<const Dialer*> relays_for(const Dialer& dialer) const override {
    return parts_.dialers.relays_for(dialer);
  }
  std::unique_ptr<Stream> secure(std::unique_ptr<Stream> stream) override;

  // Other clusters.
  const Roster& roster() const override { return parts_.members.roster(); }
  Address advertised() const override { return parts_.members.advertised(); }
  void on_second_cluster(Error reason) override { context_.hooks.stop(std::move(reason)); }

  Result<> validate(const Hello& hello) const;
  // `dialer` is set if this node made the connection. kInUse: the sender may try again soon.
  Result<> admit_from(const Hello& hello, const Dialer* dialer);

  const PeerContext& context_;
  const Parts parts_;
};

}  // namespace kahuna::node
