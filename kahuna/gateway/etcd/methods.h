// The methods of etcd's services. methods.cc has the table.
#pragma once

#include "kahuna/gateway/etcd/call.h"
#include "net/codec/grpc/call.h"

namespace kahuna::gateway::etcd {

// A call that is not short ends when the node stops.
enum class Span : uint8_t { kShort, kWaits, kStream };

struct Method {
  std::string_view name;                               // in metrics
  std::string_view grpc_path, json_path;               // the latter below /v3/
  std::string_view request = "Empty", reply = "Done";  // schemas/etcd.proto
  Right right = Right::kNone;  // on some key of the keyspace; the method authorizes its own keys
  // A method takes one message, or a stream of them, or is refused with advice.
  void (*run)(Call&) = nullptr;
  Span span = Span::kShort;
  std::shared_ptr<grpc::Handler> (*open_stream)(CallPtr) = nullptr;
  std::string_view advice = {};

  // A renewal or release passes admission, and the limits of its user.
  bool is_urgent() const;
};

// Null: there is none.
const Method* find_method(std::string_view path, bool is_grpc);
std::span<const Method> served_methods();
// Whether a method of that gRPC service is served.
bool has_service(std::string_view name);

// keys.cc
void range(Call& call);
void stream_range(Call& call);
void put(Call& call);
void delete_range(Call& call);
void transact(Call& call);
void compact(Call& call);

// watches.cc
std::shared_ptr<grpc::Handler> watch(CallPtr call);

// leases.cc
void grant_lease(Call& call);
void revoke_lease(Call& call);
void show_lease(Call& call);
void list_leases(Call& call);
std::shared_ptr<grpc::Handler> keep_alive(CallPtr call);

// snapshot.cc and hashes.cc
void send_snapshot(Call& call);
void hash_keys(Call& call);

// locks.cc
void lock(Call& call);
void unlock(Call& call);
void campaign(Call& call);

// elections.cc
void proclaim(Call& call);
void resign(Call& call);
void show_leader(Call& call);
void observe(Call& call);

}  // namespace kahuna::gateway::etcd
