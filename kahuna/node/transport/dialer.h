// Keeps one outgoing connection to one peer: connects, greets, reconnects with back-off. Messages
// go out on it and nothing need come back, so it asks for a sign of life (net/codec/liveness.h) and
// drops a connection that gives none.
//
// A peer has two: one for what replicas say to each other, and one for requests that its clients
// asked of this node and the peer is to answer. So however much clients ask for, no vote or
// heartbeat waits behind it. The second is dropped when the first is.
//
// When the peer stays unreachable at all its addresses, the dialer asks another node to relay the
// connection (relays.h). It returns to the direct link once that works again (link_check.h).
#pragma once

#include <memory>
#include <optional>
#include <string>

#include "kahuna/node/api/latencies.h"
#include "kahuna/node/transport/link_check.h"
#include "kahuna/node/transport/send_bound.h"
#include "kahuna/node/transport/wire.h"
#include "net/codec/frame.h"
#include "net/codec/liveness.h"
#include "runtime/backoff.h"
#include "runtime/timer.h"

namespace kahuna::node {

class Dialer final : public codec::FrameConnection::Owner {
 public:
  class Hooks {
   public:
    virtual ~Hooks() = default;
    virtual Hello greeting(const Dialer& dialer) const = 0;
    // Why the connection may not speak for the node that has answered (auth/gate.h).
    virtual Result<> validate_certificate(const Hello& hello,
                                          const codec::FrameConnection& connection) = 0;
    // The peer's answer to our greeting; an error closes the connection (and is tried again).
    virtual Result<> on_greeted(Dialer& dialer, const Hello& hello) = 0;
    // The peer will not talk to us, and said why; it is asked again later.
    virtual void on_refused(Dialer& dialer, const Hello& hello) = 0;
    virtual void on_response(Dialer& dialer, ByteView payload) = 0;
    virtual void on_heard(Dialer& dialer) = 0;  // a frame came, of any kind
    virtual void on_down(Dialer& dialer) = 0;   // was up; reconnecting by itself
    // The dialers of the nodes that may relay this one's connection.
    virtual std::vector<const Dialer*> relays_for(const Dialer& dialer) const = 0;
    // Adds TLS between the two ends of a relayed stream, if the cluster uses it.
    virtual std::unique_ptr<Stream> secure(std::unique_ptr<Stream> stream) = 0;
  };
  static constexpr Duration kBackOffMin = Duration::millis(20), kBackOffMax = Duration::seconds(1);
  static constexpr Backoff kFastRetries{kBackOffMin, kBackOffMax};
  static constexpr Backoff kSlowRetries{kBackOffMax, kBackOffMax};
  static constexpr Duration kConnectTimeout = Duration::seconds(1);
  static constexpr Duration kGreetTimeout = Duration::seconds(2);
  // A shorter outage is a restart or a reset, and needs no relay.
  static constexpr Duration kRelayAfter = Duration::seconds(1);

  // `addresses`: where the peer may be, the likeliest first; they are tried in turn, for it may
  // have moved. `patience`: for requests; what cannot leave within it is refused.
  Dialer(Host& host, Hooks& hooks, std::string name, std::vector<Address> addresses,
         std::optional<Duration> patience = std::nullopt);

  const std::string& name() const { return name_; }
  // Where it is, or is looked for at the moment.
  const Address& address() const { return addresses_[at_]; }
  // When the likeliest place has changed, it connects there anew.
  void look_at(std::vector<Address> addresses);
  bool up() const { return up_; }
  // The node that relays the connection, or is asked to; "": the connection is direct.
  const std::string& relay() const { return relay_; }
  // Why it is not up, as far as it was tried, for people.
  const std::string& trouble() const { return trouble_; }
  // Of pings: about one a second while the connection is in use.
  const Latencies& round_trips() const { return round_trips_; }
  // When it began its last handshake.
  Time handshake_began() const { return handshake_began_; }
  bool for_requests() const { return bound_.has_value(); }
  // kUnavailable when not up, kOverloaded when too much is unsent.
  Result<> send(codec::FrameKind kind, ByteView payload);
  // Asks the peer for a sign of life, if nothing has come for a while.
  void probe();
  // The peer is gone, as another connection tells.
  void hang_up();
  // The peer has given a sign of life: ends the pause before the next attempt.
  void retry_now();

  NodeId node;                       // the peer, once known
  NodeId member;                     // who it must be; none: whoever has the name
  SemanticLevel level;               // the highest that its program knows, once it greeted
  Revision roster;                   // the peer is known to go by this one, or a later one
  PeerBatchBuilder outbox;           // this turn's messages; the owner sends it
  std::unique_ptr<Dialer> requests;  // null: it is for requests itself

  void on_partial_frame(codec::FrameConnection& connection) override;
  void on_frame(codec::FrameConnection& connection, codec::FrameKind kind,
                ByteView payload) override;
  void on_disconnect(codec::FrameConnection& connection, Error reason) override;

 private:
  bool admits();
  void connect();
  void connect_to(const Address& address);
  // False: no relay is due, or none is available.
  bool connect_by_relay();
  // Sends the first frame of a new connection, and awaits its answer.
  void begin(std::unique_ptr<Stream> stream, codec::FrameKind kind, const std::string& payload);
  void greet(std::unique_ptr<Stream> stream);
  void check_direct_link();
  void retry_later();
  void look_elsewhere();
  void drop(std::string why);

  Host& host_;
  Hooks& hooks_;
  const std::string name_;
  std::vector<Address> addresses_;
  size_t at_ = 0;  // of addresses_
  RandomStream random_;
  std::unique_ptr<codec::FrameConnection> connection_;
  codec::Liveness liveness_;  // while up
  Latencies round_trips_;
  bool up_ = false;
  Time down_since_, handshake_began_;
  std::string relay_;
  bool awaits_relay_ = false;          // the relay has not answered yet
  size_t relay_attempts_ = 0;          // relays take turns
  std::unique_ptr<LinkCheck> direct_;  // while up through a relay
  std::string trouble_;
  std::optional<SendBound> bound_;  // of requests
  Backoff back_off_ = kFastRetries;
  Timer timer_{*host_.clock};
  std::optional<Lifetime> attempt_{std::in_place};  // of the connect under way
};

}  // namespace kahuna::node
