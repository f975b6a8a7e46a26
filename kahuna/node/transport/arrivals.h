// The connections that others make to this node: greets them, and hands what they say to the front
// door for clients or to Peers for nodes. Lives on the home loop.
//
//   A1 whatever comes before a greeting ends the connection;
//   A2 a node that dials anew has lost its earlier connection, which is closed;
//   A3 when there are too many, connections make room that may be dead; then clients are refused,
//      and nodes still have some places.
#pragma once

#include <map>
#include <memory>
#include <optional>

#include "kahuna/node/api/door.h"
#include "kahuna/node/node.h"
#include "kahuna/node/transport/wire.h"
#include "runtime/timer.h"

namespace kahuna::node {

class Arrivals final : public codec::FrameConnection::Owner {
 public:
  class Hooks {
   public:
    virtual ~Hooks() = default;
    virtual Hello greeting() const = 0;
    virtual Revision roster_revision() const = 0;
    // Why the connection may not speak for the node that has greeted (gate/gate.h).
    virtual Result<> judge_certificate(const Hello& hello,
                                       const codec::FrameConnection& connection) = 0;
    // Why that node is not listened to.
    virtual Result<> judge(const Hello& hello) const = 0;
    // It is no member that this node knows, and knows of later members.
    virtual bool brings_news(const Hello& hello) const = 0;
    // It was accepted. Another connection of the same role, if there was one, is closed next.
    virtual void on_node_greeted(const Hello& hello) = 0;
    // A node that was greeted said something: anything at all; a batch.
    virtual void on_node_heard(NodeId node) = 0;
    // False: it has to greet again.
    virtual bool on_batch(NodeId from, const wire::PeerBatch& batch, ByteView bytes) = 0;
    virtual bool on_news(const wire::PeerBatch& batch) = 0;
    // Its last connection is gone, in that boot; or it was started again.
    virtual void on_node_gone(NodeId node, std::optional<uint64_t> boot) = 0;
    // A kRelay frame came in place of a greeting. The connection is closed next, unless its stream
    // was released.
    virtual void on_relay_request(codec::FrameConnection& connection, ByteView payload) = 0;
    virtual CountedPtr<MemoryBudget> budget() const = 0;
    // Of a client: what it has heard of (Service).
    virtual void hear(const Hello& hello) = 0;
  };

  // All outlive it, but the door, which it owns.
  Arrivals(Host& host, Hooks& hooks, const Options& options);
  ~Arrivals() override;

  void set_door(std::unique_ptr<Door> door) { door_ = std::move(door); }
  void accept(std::unique_ptr<Stream> stream);
  // Clients that want to know are told who the members are.
  void tell_members();
  // That node is connected, for what nodes say to each other.
  bool has_node(NodeId node) const;
  // Nodes of which `stranger` is true must greet again.
  void close_nodes(const std::function<bool(NodeId)>& stranger);
  size_t size() const { return sessions_.size(); }

 private:
  struct Session {
    std::unique_ptr<codec::FrameConnection> connection;
    std::unique_ptr<Door::Session> client;  // goes before its connection
    bool greeted = false;
    wire::Role role = wire::Role::Client;
    NodeId node;  // none: a client, or a node that is heard for its news of the members only
    bool is_peer() const { return node && role == wire::Role::Node; }
    uint64_t boot = 0;
    Time heard;  // last frame, or when it was accepted
    bool hears_members = false;
    std::optional<Revision>
        told;  // of the roster whose members it was told; none: it was told none
  };

  void on_frame(codec::FrameConnection& connection, codec::FrameKind kind,
                ByteView payload) override;
  void on_disconnect(codec::FrameConnection& connection, Error reason) override;
  // False: the connection is to be closed.
  bool take(Session& session, codec::FrameKind kind, ByteView payload);
  void greet(Session& session, uint64_t id, ByteView payload);
  Result<> judge(const Hello& hello, const Hello& own, bool news);
  void close_earlier(const Session& session, uint64_t id);
  // Closes the connection that is likeliest dead; false: none may be.
  bool make_room();
  void tell_crowded();
  void close_soon(uint64_t session);

  Host& host_;
  Hooks& hooks_;
  const Options& options_;
  std::unique_ptr<Door> door_;  // null: clients are not served
  std::map<uint64_t, Session> sessions_;
  uint64_t next_session_ = 1;
  bool crowded_ = false;  // which is told once
  Lifetime lifetime_;
};

}  // namespace kahuna::node
