#include "sim/cluster/endings/operator_machine.h"

#include <fmt/core.h>

#include "kahuna/client/locks.h"

namespace kahuna::sim {

OperatorMachine::OperatorMachine(World& its_world, Cluster& its_cluster,
                                 WorkloadState& its_workload)
    : world(its_world),
      cluster(its_cluster),
      workload(its_workload),
      machine_(world.add_node("operator", {.client = true})) {}

void OperatorMachine::start() {
  host_ = &world.start(machine_);
  fibers_ = std::make_unique<Fibers>(*host_->clock, *host_->scheduler);
}

void OperatorMachine::stop(const std::function<void()>& destroy) {
  if (!fibers_) return;
  world.crash(machine_, CrashKind::kProcess, [&] {
    fibers_->cancel_all();
    destroy();
    fibers_.reset();
  });
}

void OperatorMachine::spawn(std::string_view name, std::function<void(Suspend)> task) {
  world.in_turn(machine_, [&] { fibers_->spawn(std::string(name), std::move(task)); });
}

Result<> OperatorMachine::perform(std::function<Result<>(Suspend)> task) {
  const auto result = std::make_shared<std::optional<Result<>>>();
  spawn("operator", [result, task = std::move(task)](Suspend s) { result->emplace(task(s)); });
  world.run_until([&] { return cluster.run.stuck() || result->has_value(); },
                  world.now() + kTimeout);
  return result->value_or(
      fail(ErrorCode::kTimeout, "a healed cluster does not serve the operator: " + last_error_));
}

std::unique_ptr<client::Client> OperatorMachine::connect(bool ephemeral,
                                                         access::Credentials credentials) {
  client::Options options{.endpoints = cluster.nodes.addresses(),
                          .timeout = Duration::seconds(30),
                          .attempt_timeout = Duration::seconds(3),
                          .entity = ++clients_,
                          .ephemeral = ephemeral,
                          .credentials = std::move(credentials)};
  if (workload.authority) options.tls = workload.authority->context({.name = "root"});
  return client::Client::create(*host_, std::move(options));
}

Result<int64_t> OperatorMachine::take_token(Suspend s, client::Client& client,
                                            std::string_view lock) {
  const client::LockOptions options{.owner = std::to_string(++owners_),
                                    .ttl = Duration::millis(100)};
  ASSIGN_OR_RETURN(const client::Grant grant, await<Result<client::Grant>>(s, [&](auto done) {
                     client::acquire_lock(client, lock, options, std::move(done));
                   }));
  if (!grant.granted) return fail(ErrorCode::kInUse, fmt::format("{} is taken", lock));
  return grant.token.value();
}

Result<client::Reply> ask_cluster(Suspend s, client::Client& client, client::Request request) {
  return await<Result<client::Reply>>(
      s, [&](auto done) { client.ask(std::move(request), std::move(done)); });
}

client::Request keyspace_request(std::string_view name, const keyspace::Request& request) {
  const uint8_t kind = keyspace::kind_of(request);
  return {.kind = kind,
          .writes = kind == keyspace::kWriteKind,
          .key = std::string(keyspace::kNamePrefix).append(name),
          .body = keyspace::encode(request)};
}

Result<keyspace::Reply> ask_keyspace(Suspend s, client::Client& client, std::string_view name,
                                     const keyspace::Request& request) {
  ASSIGN_OR_RETURN(const client::Reply reply,
                   ask_cluster(s, client, keyspace_request(name, request)));
  auto decoded = keyspace::decode_reply(reply.body);
  if (!decoded) return fail(ErrorCode::kUnknown, "the keyspace's reply was lost");
  return *std::move(decoded);
}

}  // namespace kahuna::sim
