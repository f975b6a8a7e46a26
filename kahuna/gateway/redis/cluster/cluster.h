// The cluster client of the Redis frontend, and the translation of errors into Redis replies.
//
//   RE1 an error that makes clients resend a command (CLUSTERDOWN, TRYAGAIN, LOADING) means that
//       the command had no effect. An unknown outcome is reported as "ERR outcome unknown";
//   RE2 a command has no timeout of its own. A round that ends in a queue is sent again with its
//       age, until the client leaves. Any other wait ends after timeout() without progress.
//
// Runs on one loop, and lives as long as the port.
#pragma once

#include "kahuna/gateway/redis/cluster/counters.h"
#include "kahuna/gateway/redis/protocol/limits.h"
#include "kahuna/gateway/redis/protocol/reply.h"
#include "kahuna/gateway/server/requests.h"
#include "kahuna/partition/format/hidden_keys.h"
#include "runtime/sync.h"

namespace kahuna::gateway::redis {

// The outcome in metrics of a command with that reply.
node::Ending ending_of(const Reply& reply);

class Cluster : public Requests {
 public:
  // A command waits for a leader for `timeout`.
  Cluster(Host& its_host, Fibers& its_fibers, node::FrontendApi& its_service, Duration timeout,
          PortCounters& its_counters)
      : Requests(its_host, its_fibers, its_service, "redis", timeout),
        counters(its_counters),
        leader_timeout_(timeout) {
    router.wait_in_queues();
  }

  Duration timeout() const { return leader_timeout_; }
  bool has_level(SemanticLevel level) const { return service.view().level() >= level; }
  // The fiber keeps `owner` alive.
  template <class Body>
  void spawn(const char* name, Body body) {
    fibers.spawn(name,
                 [kept = owner.lock(), body = std::move(body)](Suspend s) mutable { body(s); });
  }

  PortCounters& counters;     // of this loop
  std::weak_ptr<void> owner;  // of this object
  RandomStream random = host.random("redis choices");

 private:
  const Duration leader_timeout_;
};

Reply reply_of(const Error& error);
// The error is that of a command, and not of the cluster. Nothing was done.
inline bool is_own_fault(const Error& error) {
  return error.code == ErrorCode::kInvalid || error.code == ErrorCode::kTooLarge ||
         error.code == ErrorCode::kVersion;
}

}  // namespace kahuna::gateway::redis
