// The machine of an operator, whose tasks run in fibers and in direct style.
#pragma once

#include <functional>
#include <memory>
#include <string>

#include "kahuna/keyspace/messages.h"
#include "sim/cluster/cluster.h"

namespace kahuna::sim {

class OperatorMachine {
 public:
  static constexpr Duration kRetryPause = Duration::millis(300), kTimeout = Duration::seconds(300);

  // Adds the machine to the world. All three outlive this object.
  OperatorMachine(World& its_world, Cluster& its_cluster, WorkloadState& its_workload);
  ~OperatorMachine() {
    stop([] {});
  }
  OperatorMachine(const OperatorMachine&) = delete;
  OperatorMachine& operator=(const OperatorMachine&) = delete;

  // Starts the process. The functions below need it.
  void start();
  // Ends the process and its fibers. `destroy` ends the objects that use its host.
  void stop(const std::function<void()>& destroy);
  NodeHandle handle() const { return machine_; }
  Host& host() { return *host_; }
  void spawn(std::string_view name, std::function<void(Suspend)> task);
  // Runs the world until the task has ended, or for kTimeout.
  Result<> perform(std::function<Result<>(Suspend)> task);

  // It signs in as root if the cluster has users.
  std::unique_ptr<client::Client> connect(bool ephemeral = false,
                                          access::Credentials credentials = {});
  template <class T, class Attempt>
  T retried(Suspend s, Attempt attempt) {
    while (true) {
      Result<T> result = attempt();
      if (result) return *std::move(result);
      last_error_ = result.error().text;
      s.sleep_until(host_->clock->now() + kRetryPause);
    }
  }
  // Takes the lock for a moment, and returns its fencing token.
  Result<int64_t> take_token(Suspend s, client::Client& client, std::string_view lock);

  World& world;
  Cluster& cluster;
  WorkloadState& workload;

 private:
  const NodeHandle machine_;
  Host* host_ = nullptr;
  std::unique_ptr<Fibers> fibers_;
  uint64_t clients_ = 0, owners_ = 0;
  std::string last_error_;
};

inline std::unexpected<Error> broken_promise(std::string text) {
  return fail(ErrorCode::kDamaged, std::move(text));
}

Result<client::Reply> ask_cluster(Suspend s, client::Client& client, client::Request request);
client::Request keyspace_request(std::string_view name, const keyspace::Request& request);
Result<keyspace::Reply> ask_keyspace(Suspend s, client::Client& client, std::string_view name,
                                     const keyspace::Request& request);

}  // namespace kahuna::sim
