// The C++ client: one connection per node, pipelined, over any host. Asynchronous: completions run
// on the loop of `host`; use it from that thread only.
//
// C1 every write carries an operation id (client, sequence, birth watermark), the same on every
//    attempt; so a retry after an unknown outcome never executes twice (docs/internals/architecture.md,
//    "Exactly once");
// C2 an error whose did_it_happen() is kNo means: provably not executed and it never will be;
//    when some attempt may have been executed and no answer came in time, the error is kUnknown;
// C3 the watermark of every reply is remembered and sent with every later request, as is the highest
//    version that was read or written: what this client writes next comes after it in every snapshot;
// C4 leaders are learned from Response.route (ranges of positions) and asked directly the next time;
// C5 at most `in_flight_max` operations; beyond it kOverloaded, except for watches, renewals and releases;
// C6 requests leave a silent node (net/codec/silence.h) for one that answers, twice at most;
// C7 one reachable endpoint is enough. While a connection works, a request waits 50 ms at most for
//    another, and not at all for an address that has failed;
// C8 all requests go to the cluster that has answered first. A node without one gets only status requests;
// C9 a node below kOldestLiveLevel gets no request. If all nodes are such, operations fail at once with kVersion;
// C10 requests beyond the credit of a connection (credit.h) wait in the client. Locks, leases and watches need none;
// C11 a write that has not been executed is not sent in the last fifth of its timeout, or in its last second if that
//    is shorter. Nodes end their waits then too. So load alone leaves no outcome unknown;
// C12 each attempt has the whole timeout. If its connection makes no progress, a copy goes to another node.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "kahuna/access/credentials.h"
#include "kahuna/txn/request_sender.h"
#include "net/codec/tls.h"
#include "runtime/callback.h"
#include "runtime/error.h"
#include "runtime/host.h"
#include "runtime/ids.h"

namespace kahuna::client {

struct Options {
  std::vector<Address> endpoints;            // at least one; more are learned, while connected
  Duration timeout = Duration::seconds(10);  // per operation, over all its attempts
  // After so long without an answer or moving bytes, a copy of the request goes to another node (C12).
  Duration attempt_timeout = Duration::seconds(2);
  Duration connect_timeout = Duration::seconds(1);
  size_t in_flight_max = 65'536;
  // Requests to one node that its connection has not taken yet; beyond it they wait. The largest
  // request must fit.
  size_t unsent_bytes_max = size_t{16} << 20;
  // Selects the endpoint of a client with one connection. Operation ids are unique without it.
  uint64_t entity = 0;
  // All that this client asks for is about ephemeral keys and locks. They have names of their own, live in
  // the memory of the nodes that lead their partitions, and are lost when such a node dies.
  bool ephemeral = false;
  // The authorities to trust, and perhaps a certificate of this client. Null: no TLS.
  std::shared_ptr<const tls::Context> tls;
  // Refusals end operations with kUnauthenticated or kDenied.
  access::Credentials credentials;
  // The cluster of C8, for clients of one thread that must agree on it. The first handshake sets a
  // value of 0. Null: this client decides alone.
  std::shared_ptr<ClusterId> cluster = nullptr;
  // For export and import. Its reads leave the order of a cache's eviction alone. They get a collection
  // or a large string of Redis in its stored form, where other reads fail with Reason::kWrongType.
  bool inspects = false;
};

// Part of the error of a node that C8 excludes.
inline constexpr const char* kOtherClusterText = " belongs to another cluster";

using txn::Item;
using txn::Page;
using txn::Reply;
using txn::Request;
using txn::SetOptions;
using txn::Value;
using txn::WriteReply;

struct ExistsReply {
  bool exists = false;
  Revision revision;
};

class Client : public txn::RequestSender {
 public:
  static std::unique_ptr<Client> create(Host& host, Options options);
  // The destructor drops the callbacks of operations in flight: call close() first to be told. A
  // client may be destroyed inside any of its callbacks. A callback never runs inside the call that
  // started its operation.
  ~Client() override = default;

  virtual void set(std::string_view key, std::string_view value, SetOptions options,
                   Callback<void(Result<WriteReply>)> done) = 0;
  virtual void remove(std::string_view key, std::optional<Duration> timeout,
                      Callback<void(Result<WriteReply>)> done) = 0;
  // Linearizable.
  virtual void get(std::string_view key, std::optional<Duration> timeout,
                   Callback<void(Result<std::optional<Value>>)> done) = 0;
  virtual void exists(std::string_view key, std::optional<Duration> timeout,
                      Callback<void(Result<ExistsReply>)> done) = 0;
  // One page of the keys directly inside `bucket` (text before the last '/').
  virtual void scan(std::string_view bucket, std::string_view cursor, uint32_t limit,
                    std::optional<Duration> timeout, Callback<void(Result<Page>)> done) = 0;
  // For the code that knows the request's kind, such as add() of counters.h.
  void ask(Request request, Callback<void(Result<Reply>)> done) override = 0;
  // Who belongs to the cluster: a wish of kahuna/node/cluster/roster.h. Done once it is recorded; the
  // replicas follow. Not done: somebody else changed members at that moment.
  virtual void members(std::string_view wish, std::optional<Duration> timeout,
                       Callback<void(Result<WriteReply>)> done) = 0;
  // Status of the node at one endpoint, JSON. Tried once: kUnavailable, kTimeout. Another node
  // relays the request to a member that this client cannot reach.
  virtual void status(const Address& endpoint, Callback<void(Result<std::string>)> done) = 0;

  // Asks the node at that endpoint to read back what it has on its disk, if `node` is its name;
  // either way, what it has to say of its last scrub, or of the one under way, as JSON. As
  // status().
  virtual void scrub(const Address& endpoint, std::string_view node,
                     Callback<void(Result<std::string>)> done) = 0;

  // Hands leadership of a partition to the node of that name; done when it leads.
  virtual void move_leader(PartitionId partition, std::string_view node,
                           Callback<void(Result<>)> done) = 0;

  // Completes everything in flight before it returns: kUnknown for writes that may have happened,
  // kClosed otherwise. Every later operation completes with kClosed.
  virtual void close() = 0;
  virtual Watermark watermark() const = 0;
  virtual bool is_ephemeral() const { return false; }  // Options::ephemeral
  virtual bool has_open_operations() const { return false; }
  // Expires with the client, for timers that would use it.
  std::weak_ptr<const char> alive() const { return alive_; }
  // Roster as last heard; the configured endpoints before that.
  virtual std::vector<Address> known_nodes() const = 0;

 private:
  const std::shared_ptr<const char> alive_ = std::make_shared<const char>();
};

}  // namespace kahuna::client
