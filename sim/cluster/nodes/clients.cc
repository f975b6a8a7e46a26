#include "sim/cluster/nodes/clients.h"

#include <fmt/core.h>

#include <algorithm>

#include "sim/workloads/family.h"

namespace kahuna::sim {

Clients::Clients(World& world, const ClusterOptions& options, WorkloadState& workload,
                 RunState& run)
    : world_(world), options_(options), workload_(workload), run_(run) {
  for (size_t i = 0; i <= checker_; ++i) {
    const std::string name = i == checker_ ? "judge" : fmt::format("c{}", i + 1);
    clients_.push_back({.handle = world_.add_node(name, {.client = true})});
  }
}

void Clients::start(const std::vector<Address>& nodes) {
  for (size_t i = 0; i < clients_.size(); ++i) {
    Host& host = world_.start(clients_[i].handle);
    world_.in_turn(clients_[i].handle, [&] {
      ClientDriver::Patience timeouts{workload_.workload.timeout,
                                      workload_.workload.attempt_timeout};
      if (i == checker_) timeouts = {Duration::seconds(30), Duration::seconds(3)};
      if (i == checker_ && options_.check_timeout.nanos() > 0)
        timeouts = {options_.check_timeout, options_.check_timeout + Duration::seconds(1)};
      clients_[i].driver = std::make_unique<ClientDriver>(host, workload_, nodes, i, timeouts);
    });
  }
}

void Clients::run(const std::vector<std::string>& keys) {
  for (size_t i = 0; i < checker_; ++i)
    world_.in_turn(clients_[i].handle, [this, i] { clients_[i].driver->run(); });
  if (options_.check_timeout.nanos() == 0) return;
  world_.in_turn(checker_handle(), [&] {
    for (const std::string& key : keys) checker().get(key, {});
  });
}

void Clients::pause() {
  for (size_t i = 0; i < checker_; ++i)
    world_.in_turn(clients_[i].handle, [this, i] { clients_[i].driver->pause(); });
}

void Clients::resume() {
  for (size_t i = 0; i < checker_; ++i)
    world_.in_turn(clients_[i].handle, [this, i] { clients_[i].driver->resume(); });
}

void Clients::replace(const std::vector<Address>& nodes) {
  for (size_t i = 0; i < checker_; ++i)
    world_.in_turn(clients_[i].handle, [&] {
      clients_[i].driver->replace(nodes, i % 2 == 0 ? client::Options().timeout : Duration());
    });
}

void Clients::stop() {
  for (ClientSlot& client : clients_) world_.in_turn(client.handle, [&] { client.driver->stop(); });
}

void Clients::close() {
  for (ClientSlot& client : clients_)
    if (world_.running(client.handle))
      world_.crash(client.handle, CrashKind::kProcess, [&] { client.driver.reset(); });
  // Redis and etcd's JSON watches have no ping, so only TCP can tell a node that their client has gone.
  for (const uint16_t port : {kRedisPort, kEtcdPort}) world_.network().break_accepted(port);
}

void Clients::on_node_start(size_t client, const std::string& host) {
  const ClientSlot& its = clients_[client];
  if (its.driver) world_.in_turn(its.handle, [&] { its.driver->on_node_start(host); });
}

size_t Clients::open_operations() const {
  size_t open = 0;
  for (const ClientSlot& client : clients_) open += client.driver->open_operations();
  return open;
}

bool Clients::is_open(OperationNumber number) const {
  const Operation& operation = workload_.history.operations()[number];
  if (operation.completion != Completion::kOpen) return false;
  return std::any_of(clients_.begin(), clients_.end(), [&](const ClientSlot& client) {
    return client.driver->has_client(operation.client);
  });
}

std::string Clients::draw_busy_key(RandomStream& dice) const {
  constexpr size_t kRecent = 30;
  const History& history = workload_.history;
  const size_t count = history.operations().size();
  std::string key = workload_.workload.key(dice.below(workload_.workload.keys));
  if (count == 0) return key;
  const Operation& op = history.operations()[count - 1 - dice.below(std::min(count, kRecent))];
  if (!op.is_transaction())
    key = history.text(op.key);
  else if (const auto& steps = history.transactions()[op.transaction]; !steps.empty())
    key = history.text(steps[dice.below(steps.size())].key);
  const std::string_view family = op.family ? op.family->name() : "";
  if (family == "locks") return std::string(partition::kLockPrefix) + key;
  if (family == "sequences") return std::string(partition::kSequencePrefix) + key;
  return dice.chance(1, 4) ? std::string(partition::space_of(key)) + "/" : key;
}

void Clients::ask(std::string command, std::function<bool()> wanted, std::function<void()> done) {
  world_.in_turn(checker_handle(), [&] {
    checker().members(command, [=, this](bool recorded) {
      // Outside the checker's turn.
      world_.call_at(world_.now() + (recorded ? Duration::nanos(1) : kAskAgain), [=, this] {
        if (run_.violation() || !wanted()) return;
        if (recorded) return done();
        renew_checker();
        ask(command, wanted, done);
      });
    });
  });
}

}  // namespace kahuna::sim
