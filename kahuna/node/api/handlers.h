// The table of request handlers. Each feature adds its handlers when it is constructed, and Service calls them.
//
// A kind of partition/state/kinds.cc needs no handler: Service proposes or reads it at its key's leader. A handler for such a
// kind takes some of these requests, or observes them. Any other kind exists only through its handler.
//
// A handler for kKeyLeader runs on the loop of the key's partition. Others run on the main loop, unless they say otherwise.
#pragma once

#include <array>
#include <functional>
#include <memory>
#include <optional>
#include <string_view>

#include "kahuna/node/api/request.h"
#include "kahuna/partition/state/kinds.h"
#include "runtime/callback.h"
#include "runtime/check.h"
#include "runtime/counted.h"

namespace kahuna::node {

// Receives responses: a client's connection, or a part of this node. `id` distinguishes its requests.
class Responder : public Counted {
 public:
  // Runs once for each request, perhaps inside Service::ask(), unless the node ends.
  virtual void answer(uint64_t id, Response&& response) = 0;
  // Fails if it has no room for a read's result, whose memory_of() is `bytes`; 0 before the read. The error
  // becomes the response.
  virtual Result<> admit_answer(size_t /*bytes*/) const { return {}; }
  // False: the client has gone.
  virtual bool is_there() const { return true; }
  // True: nobody will take the response. Unlike is_there(), a half-closed connection does not count.
  virtual bool is_abandoned() const { return false; }
  // True: Service counts its requests under the native protocol. Other frontends count their own.
  virtual bool is_counted() const { return false; }
  // The account of the client's connection, by which Service admits its requests. Null: the
  // requests are the node's own, or another node has forwarded them.
  virtual const MemoryAccount* account() const { return nullptr; }
};

using Respond = Callback<void(Response&&)>;

struct Call {
  Request request;  // with its deadline
  Respond done;     // call it once; a response after the deadline is dropped
  CountedPtr<Responder> responder;
};

enum class Place : uint8_t {
  kAnyNode,
  kMetaLeader,
  kPartitionLeader,  // of Request::partition
  kKeyLeader
};
enum class Sender : uint8_t { kClient, kNode, kOtherNode };  // kClient includes the nodes
enum class Effect : uint8_t {
  kReads,    // the response needs room at its responder
  kWrites,   // a lost response means an unknown outcome
  kControls  // the response is small, and is sent also to a responder without room
};

struct Handler {
  // For a kind of partition/state/kinds.cc, its row replaces these six, except for Effect::kControls.
  std::string_view name = "other";  // in metrics and the audit log
  partition::Permission permission = partition::Permission::kUnset;
  Place runs_on = Place::kKeyLeader;
  Sender sender = Sender::kClient;
  Effect effect = Effect::kReads;
  SemanticLevel level = kOldestLiveLevel;  // a cluster of a lower level does not forward it

  bool serves_while_starting = false;
  bool on_every_loop = false;  // kAnyNode: it runs on the request's loop, and not on the main loop
  bool is_limited = false;     // kAnyNode: a stopping or overloaded node refuses it
  bool has_deadline = true;    // kAnyNode: Service tracks it, and ends it on time
  bool reads_meta = false;     // kMetaLeader: it runs after a linearizable read of meta
  bool is_long_poll = false;   // a node that stops ends it at once
  bool ends_with_leader = false;  // a forwarded one ends when its partition has another leader

  // All of these may be empty. `check` runs first, and may respond at once.
  std::function<std::optional<Response>(const Request&, PartitionId)> check;
  // kKeyLeader. False: Service proposes or reads the request itself. Empty: true.
  std::function<bool(const Request&, PartitionId)> accepts;
  std::function<void(Call&&)> serve;
  // These two observe a request that Service reads or proposes itself.
  std::function<void(partition::Query&, bool ephemeral)> before_read;
  std::function<void(const std::string& key, const std::string& body, bool ephemeral)> on_proposed;
};

class Handlers {
 public:
  void add(partition::CommandKind kind, Handler handler) {
    CHECK(!find(kind));
    CHECK(partition::find_kind(kind) || handler.permission != partition::Permission::kUnset);
    table_[static_cast<uint8_t>(kind)] = std::make_unique<Handler>(std::move(handler));
  }
  // Describes the kinds that only the main loop serves, so that this loop can authorize and route them.
  void add_those_of(const Handlers& main) {
    for (size_t kind = 0; kind < table_.size(); ++kind) {
      if (table_[kind] || !main.table_[kind]) continue;
      table_[kind] = std::make_unique<Handler>(*main.table_[kind]);
      table_[kind]->check = nullptr;
      table_[kind]->serve = nullptr;
    }
  }
  // Null: there is none.
  const Handler* find(partition::CommandKind kind) const {
    return table_[static_cast<uint8_t>(kind)].get();
  }

  bool controls(partition::CommandKind kind) const {
    return find(kind) && find(kind)->effect == Effect::kControls;
  }

  // These three consult both tables. An unknown kind is "other", reads, and needs admin.
  std::string_view name_of(partition::CommandKind kind) const {
    if (const partition::Kind* row = partition::find_kind(kind)) return row->name;
    return find(kind) ? find(kind)->name : "other";
  }
  bool writes(partition::CommandKind kind) const {
    if (const partition::Kind* row = partition::find_kind(kind)) return row->writes();
    return find(kind) && find(kind)->effect == Effect::kWrites;
  }
  partition::Permission permission_of(partition::CommandKind kind) const {
    if (const partition::Kind* row = partition::find_kind(kind)) return row->permission;
    return find(kind) ? find(kind)->permission : partition::Permission::kAdmin;
  }

 private:
  std::array<std::unique_ptr<Handler>, 256> table_;
};

}  // namespace kahuna::node
