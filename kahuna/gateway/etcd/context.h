// The state that all ports and calls of the etcd frontend share. It outlives the connections, and
// runs on one loop.
#pragma once

#include <map>

#include "kahuna/gateway/etcd/directory.h"
#include "kahuna/gateway/etcd/frontend.h"
#include "kahuna/gateway/etcd/space.h"
#include "kahuna/node/auth/caller.h"
#include "runtime/timer.h"

namespace kahuna::gateway::etcd {

struct Method;  // methods.h

// The frontend behaves like this release of etcd. Clients choose features by it.
inline constexpr std::string_view kEtcdVersion = "3.6.8", kEtcdSeries = "3.6.0";
// Between two attempts of a request that the frontend repeats.
inline constexpr Duration kRetryPause = Duration::millis(50);

class ServerContext {
 public:
  ServerContext(Host& its_host, node::FrontendApi& its_service, Options its_options);
  // No request is sent before this call. `on_directory` is that of Directory::follow().
  void start(std::function<void()> on_directory);

  // The reference stays valid.
  Space& space(std::string_view name);
  Time now() const { return host.clock->now(); }
  // Both drop the task when the context ends first. A deferred task must own no call.
  void later(Duration pause, Callback<void()> task);
  Callback<void()> guard(Callback<void()> task) { return alarm_.guard(std::move(task)); }
  void defer(Callback<void()> task) { host.scheduler->defer(alarm_.guard(std::move(task))); }

  Host& host;
  node::FrontendApi& service;
  const Options options;
  node::Keyspaces keyspaces;
  Directory directory{*this};
  NodeId self;  // none until the node serves
  ClusterId cluster;
  bool is_closing = false;
  std::map<NodeId, std::string> notices;  // the last one from each member's frontend
  std::map<std::string, std::shared_ptr<node::Caller>> callers;  // by address and token
  std::map<const Method*, node::Meter::Operation*> counted;

 private:
  void run_due_tasks();

  std::map<std::string, Space, std::less<>> spaces_;
  std::multimap<Time, Callback<void()>> tasks_;
  Alarm alarm_;
};

}  // namespace kahuna::gateway::etcd
