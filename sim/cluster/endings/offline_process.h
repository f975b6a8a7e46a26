// The process of `restore` or `recover` on the machine of a node that does not run. Its calls block,
// as those of kahuna/backup/place.h do.
#pragma once

#include "kahuna/journal/journal.h"
#include "kahuna/node/cluster/identity.h"
#include "sim/cluster/cluster.h"

namespace kahuna::sim {

class OfflineProcess {
 public:
  struct Parts {
    explicit Parts(Host& host) : fibers(*host.clock, *host.scheduler) {}
    ~Parts() { fibers.cancel_all(); }
    Parts(const Parts&) = delete;
    Parts& operator=(const Parts&) = delete;

    Fibers fibers;
    std::unique_ptr<node::Identity> identity;
    std::unique_ptr<journal::Journal> journal;
    std::unique_ptr<engine::Engine> engine;
  };

  OfflineProcess(World& world, Cluster& cluster, size_t node)
      : world_(world),
        handle_(cluster.nodes.handle(node)),
        name_(cluster.nodes[node].name),
        host_(world.start(handle_)),
        open_engine_(cluster.engine_of(node)),
        parts_(std::make_unique<Parts>(host_)) {}
  ~OfflineProcess() {
    world_.crash(handle_, CrashKind::kProcess, [this] { parts_.reset(); });
  }
  OfflineProcess(const OfflineProcess&) = delete;
  OfflineProcess& operator=(const OfflineProcess&) = delete;

  Host& host() { return host_; }
  Parts& parts() { return *parts_; }

  // Formats an empty directory.
  Result<> load_identity() {
    return run([&](Suspend s) -> Result<> {
      ASSIGN_OR_RETURN(parts_->identity, node::Identity::load(s, host_, name_, /*loops=*/1));
      return {};
    });
  }
  Result<> open_engine() {
    return run([&](Suspend s) -> Result<> {
      ASSIGN_OR_RETURN(parts_->engine, open_engine_(s, host_, parts_->fibers, "engine"));
      return {};
    });
  }
  // After a timeout the task never runs again, since the caller ends the process.
  Result<> run(const std::function<Result<>(Suspend)>& task) {
    std::optional<Result<>> result;
    world_.in_turn(handle_, [&] {
      parts_->fibers.spawn("offline", [&](Suspend s) { result.emplace(task(s)); });
    });
    world_.run_until([&] { return result.has_value(); }, world_.now() + Duration::seconds(600));
    return result.value_or(fail(ErrorCode::kTimeout, "the work on a directory does not end"));
  }

 private:
  World& world_;
  const NodeHandle handle_;
  const std::string name_;
  Host& host_;
  const node::OpenEngine open_engine_;
  std::unique_ptr<Parts> parts_;
};

}  // namespace kahuna::sim
