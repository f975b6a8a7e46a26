// Accepts incoming connections and runs their handshake. It passes the frames of clients to the native frontend, and
// those of nodes to its hooks. Each loop has one. That of the main loop runs all handshakes, and then moves clients to
// the loops in turn, and the connection of a peer's loop to the loop of the same number. With TLS a connection first visits
// the loops in turn for its TLS handshake, and returns with its first frame.
//
//   ARR1 any frame before the handshake ends the connection, except an accepted relay request;
//   ARR2 a node that dials again has lost its earlier connection, which is closed;
//   ARR3 at the limit, connections that may be dead are closed first. Then clients are refused, while nodes still
//        have spare slots.
#pragma once

#include <map>
#include <memory>
#include <optional>

#include "kahuna/node/api/frontend.h"
#include "kahuna/node/transport/options.h"
#include "kahuna/node/transport/wire.h"
#include "net/codec/slow_frame.h"
#include "net/codec/tls.h"
#include "runtime/shared_count.h"
#include "runtime/timer.h"

namespace kahuna::node {

class Arrivals final : public codec::FrameConnection::Owner {
 public:
  class Hooks {
   public:
    virtual ~Hooks() = default;
    virtual Hello own_hello() const = 0;
    virtual Revision roster_revision() const = 0;
    // An accepted node has sent a frame of any kind.
    virtual void on_node_active(NodeId node) = 0;
    // False: the node must reconnect.
    virtual bool on_batch(NodeId from, const wire::PeerBatch& batch, ByteView bytes) = 0;
    // The node's last connection of that boot has ended. Without `boot`: the node has restarted.
    virtual void on_node_gone(NodeId node, std::optional<uint64_t> boot) = 0;
    virtual CountedPtr<MemoryBudget> budget() const = 0;
  };
  class Handshakes {
   public:
    virtual ~Handshakes() = default;
    // Fails unless the connection's certificate belongs to the node that `hello` names (auth/gate.h).
    virtual Result<> validate_certificate(const Hello& hello,
                                          const codec::FrameConnection& connection) = 0;
    // Fails if the node is refused.
    virtual Result<> admit(const Hello& hello) = 0;
    // Whether the sender is an unknown node with a newer member list.
    virtual bool has_newer_members(const Hello& hello) const = 0;
    // The node was accepted. Its earlier connection of the same role, if any, is closed next.
    virtual void on_node_connected(const Hello& hello) = 0;
    // False: the node must reconnect.
    virtual bool on_stranger_batch(const wire::PeerBatch& batch) = 0;
    // A kRelay frame came in place of a handshake. The connection is closed next, unless its stream was released.
    virtual void on_relay_request(codec::FrameConnection& connection, ByteView payload) = 0;
    // Observes the watermark and the clock of an accepted handshake.
    virtual void observe(const Hello& hello) = 0;
  };

  // A connection on its way to another loop.
  struct HandshakeResult {
    enum class Stage : uint8_t {
      kAccepted,  // `answer` is still to be sent
      kPlain,     // nothing was read yet
      kSecured,   // `unread` begins with the first frame
    };
    Hello hello, answer;
    std::string unread;  // what has followed the handshake
    SharedCount::Unit counted;
    Stage stage = Stage::kAccepted;
  };
  struct OtherLoops {
    // Ends in adopt() on that loop.
    std::function<void(size_t loop, std::unique_ptr<Stream>, HandshakeResult)> move;
    // Calls make_room() on all of them. Only the main loop has it.
    std::function<void()> make_room;
  };

  // All outlive it. `handshakes` is null on all loops but the main loop. It owns the frontend.
  Arrivals(Host& host, Hooks& hooks, Handshakes* handshakes, const ConnectionOptions& options);
  ~Arrivals() override;

  void set_frontend(std::unique_ptr<NativeFrontend> frontend) { frontend_ = std::move(frontend); }
  void set_other_loops(OtherLoops loops) { other_loops_ = std::move(loops); }
  // `tls` outlives it; null: the port has none.
  void set_tls(const tls::SecuredHost* tls) { tls_ = tls; }
  // On the main loop, once the other loops can adopt connections.
  void share_tls_handshakes() { shares_tls_handshakes_ = true; }
  void accept(std::unique_ptr<Stream> plain);
  void adopt(std::unique_ptr<Stream> stream, HandshakeResult completed);
  // Closes the connection that is likeliest dead; false: none may be.
  bool make_room();
  // Sends the member list to the clients that have subscribed to it.
  void notify_of_members();
  // Whether the node has a connection for replica messages.
  bool has_node(NodeId node) const;
  // Closes the connections of the nodes for which `stranger` is true.
  void close_nodes(const std::function<bool(NodeId)>& stranger);
  size_t size() const { return sessions_.size(); }

 private:
  struct Session {
    std::unique_ptr<codec::FrameConnection> connection;
    std::unique_ptr<NativeFrontend::Session> client;  // goes before its connection
    bool is_established = false;
    wire::Role role = wire::Role::Client;
    NodeId node;  // none: a client, or an unknown node that brings a newer member list
    bool is_peer() const { return node && role == wire::Role::Node; }
    uint64_t boot = 0;
    uint32_t loop = 0;  // Hello::loop
    SharedCount::Unit counted;
    std::unique_ptr<HandshakeResult> leaving;  // it moves at the end of this turn
    Time last_frame;                           // last frame, or when it was accepted
    codec::SlowFrame slow_frame;
    bool hears_members = false;
    // The revision of the last member list sent, if any.
    std::optional<Revision> notified;
  };

  void on_frame(codec::FrameConnection& connection, codec::FrameKind kind,
                ByteView payload) override;
  void on_partial_frame(codec::FrameConnection& connection) override;
  void on_disconnect(codec::FrameConnection& connection, Error reason) override;
  // False: the connection is to be closed.
  bool take(Session& session, codec::FrameKind kind, ByteView payload, Time began);
  void handshake(Session& session, uint64_t id, ByteView payload);
  Session& add(std::unique_ptr<Stream> stream, SharedCount::Unit counted);
  size_t choose_loop(const Hello& hello);
  void move_later(Session& session, size_t loop, HandshakeResult completed);
  // `is_known`: the sender is a client or a member.
  void establish(Session& session, const Hello& hello, const Hello& answer, bool is_known);
  Result<> validate(const Hello& hello, const Hello& own, bool has_newer_members);
  void close_earlier(const Session& session, uint64_t id);
  void report_crowded();
  void close_soon(uint64_t session);

  Host& host_;
  Hooks& hooks_;
  Handshakes* const handshakes_;
  OtherLoops other_loops_;
  const tls::SecuredHost* tls_ = nullptr;
  bool shares_tls_handshakes_ = false;
  size_t next_loop_ = 0, next_tls_loop_ = 0;
  // On the main loop, for all loops: the links of peers' other loops, and all other sessions.
  SharedCount links_, count_;
  const ConnectionOptions& options_;
  std::unique_ptr<NativeFrontend> frontend_;  // null: clients are not served
  std::map<uint64_t, Session> sessions_;
  uint64_t next_session_ = 1;
  bool crowded_ = false;  // reported once
  Lifetime lifetime_;
};

}  // namespace kahuna::node
