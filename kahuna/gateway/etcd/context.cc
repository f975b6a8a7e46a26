#include "kahuna/gateway/etcd/context.h"

#include "kahuna/node/loops/status.h"

namespace kahuna::gateway::etcd {

ServerContext::ServerContext(Host& its_host, node::FrontendApi& its_service, Options its_options)
    : host(its_host),
      service(its_service),
      options(std::move(its_options)),
      keyspaces(host, service),
      alarm_(*host.clock, [this] { run_due_tasks(); }) {}

void ServerContext::start(std::function<void()> on_directory) {
  if (!service.view().is_open())
    return later(kRetryPause, [this, on_directory] { start(on_directory); });
  service.collect_status([this, on_directory](const node::NodeStatus& status) {
    self = status.node;
    cluster = status.cluster;
    directory.follow(on_directory);
  });
}

Space& ServerContext::space(std::string_view name) {
  if (const auto found = spaces_.find(name); found != spaces_.end()) return found->second;
  return spaces_.try_emplace(std::string(name), *this, name).first->second;
}

void ServerContext::later(Duration pause, Callback<void()> task) {
  tasks_.emplace(now() + pause, std::move(task));
  alarm_.within(pause);
}

void ServerContext::run_due_tasks() {
  // Tasks that these add wait for another turn.
  for (auto due = std::distance(tasks_.begin(), tasks_.upper_bound(now())); due > 0; --due)
    tasks_.extract(tasks_.begin()).mapped()();
  if (!tasks_.empty()) alarm_.by(tasks_.begin()->first);
}

}  // namespace kahuna::gateway::etcd
