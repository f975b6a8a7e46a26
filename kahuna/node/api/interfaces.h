// The interfaces through which the path of a request calls parts that lie in higher folders.
#pragma once

#include <string>
#include <string_view>

#include "kahuna/node/api/request.h"
#include "kahuna/node/api/waiting.h"
#include "runtime/callback.h"

namespace kahuna::node {

// The connections to other nodes. Peers implements it on the main loop, and LoopLinks on the others.
class Forwarder {
 public:
  virtual ~Forwarder() = default;
  // Ends in Service::on_response(token) or on_node_down(). kUnavailable: there is no connection.
  // kOverloaded: the request would wait in it.
  virtual Result<> forward(NodeId to, Token token, const Request& request) = 0;
  // Sends an encoded PeerBatch, or drops it.
  virtual void send_frame(NodeId to, ByteView frame) = 0;
  virtual std::string address_of(NodeId node) const = 0;
};

// The other event loops of this node. Siblings implements it.
class LoopSender {
 public:
  virtual ~LoopSender() = default;
  // The Service of that loop takes the request, or sends it to `via` if that names a node. Ends in
  // Service::on_loop_response(token). kOverloaded: too many bytes wait for that loop. `client` tells the requests of
  // one connection from those of others, or is null.
  virtual Result<> send(size_t loop, NodeId via, Token token, Request&& request,
                        const void* client) = 0;
};

// The cluster's clock. Timestamps implements it.
class TimeSource {
 public:
  virtual ~TimeSource() = default;
  // `done` gets a timestamp that is issued after this call, in a later turn. It is dropped after `until`.
  virtual void request(Callback<void(Timestamp)> done, Time until) = 0;
  // The same for the first timestamp of a new leader, without a deadline.
  virtual void request_after_election(Callback<void(Timestamp)> done) = 0;
  // False: the node's last timestamp is old, and a write should wait until freshen() runs `done`.
  virtual bool is_fresh() const = 0;
  virtual void freshen(Callback<void()> done) = 0;
  // A write is proposed on this node.
  virtual void on_proposed() = 0;
};

// The locks and intents of transactions, which block other requests. WriteQueue implements it.
class WriteBarrier {
 public:
  virtual ~WriteBarrier() = default;
  struct Write {
    PartitionId partition;
    bool ephemeral = false;
    partition::Command command;
    Timestamp age;  // its place in the queues; admit() assigns one
    Time until;     // of its wait
    // Set by admit(), and called with the partition's reply. It may be empty.
    Callback<void(const Result<partition::Reply>&)> on_reply;
  };
  // Whether an explicit lock of a transaction blocks the command.
  virtual bool is_locked(PartitionId partition, const partition::Command& command,
                         bool ephemeral) = 0;
  // Whether a transaction has locked, claimed or reserved the durable key at that position.
  virtual bool is_held(PartitionId partition, const std::string& position) const = 0;
  // False: the command needs no admit().
  virtual bool concerns(PartitionId partition, const partition::Command& command,
                        bool ephemeral) const = 0;
  // `then` runs when it is the write's turn, perhaps inside this call, or with the write's refusal.
  // `write` lives until then, and as long as its `on_reply`.
  virtual void admit(Write& write, Callback<void(std::optional<Response>)> then) = 0;
  // `retry` runs when the request may pass. False: too many requests wait already. `age` is that of
  // the waiting transaction, if any. `bytes` stay in memory meanwhile.
  virtual bool await_intent(std::string_view intent, Timestamp age, size_t bytes,
                            Callback<void()> retry) = 0;
  // False: the outcome of an awaited intent cannot be learned now.
  virtual bool is_in_progress(std::string_view intent) const = 0;
};

}  // namespace kahuna::node
