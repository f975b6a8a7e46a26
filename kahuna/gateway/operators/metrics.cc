#include "kahuna/gateway/operators/metrics.h"

#include "kahuna/gateway/operators/exposition.h"
#include "kahuna/node/api/meter.h"
#include "kahuna/node/loops/status.h"

namespace kahuna::gateway::operators {
namespace {

using Kind = Exposition::Kind;

void add_requests(Exposition& out, const node::NodeStatus& status) {
  out.family("kahuna_request_duration_seconds", Kind::kHistogram,
             "Requests of clients, by protocol, operation and outcome, from their arrival to their "
             "answer.");
  for (const node::Meter::Operation& operation : status.operations)
    for (size_t i = 0; i < operation.endings.size(); ++i)
      if (operation.endings[i].count() > 0)
        out.sample(operation.endings[i], {{"protocol", operation.protocol},
                                          {"operation", operation.name},
                                          {"outcome", node::kEndings[i]}});
}

void add_contention(Exposition& out, const node::NodeStatus& status) {
  using node::Contention;
  const auto total = [&status](uint64_t Contention::* counter) {
    uint64_t sum = 0;
    for (const node::LoopStatus& part : status.parts) sum += part.contention.*counter;
    return sum;
  };
  out.family("kahuna_transaction_attempts_total", Kind::kCounter,
             "Attempts at transactions that have reached their commit or a conflict.");
  out.sample(total(&Contention::attempts));
  out.family("kahuna_transaction_conflicts_total", Kind::kCounter,
             "Refusals of an attempt because of another request's write or lock.");
  out.sample(total(&Contention::conflicts));
  out.family("kahuna_transaction_waits_total", Kind::kCounter,
             "Waits of requests for a key that a transaction has locked.");
  out.sample(total(&Contention::waits));
  out.family("kahuna_transaction_wait_seconds_total", Kind::kCounter,
             "The time of the waits for locked keys.");
  out.sample(static_cast<double>(total(&Contention::wait_nanos)) / 1e9);
  out.family("kahuna_transaction_wait_timeouts_total", Kind::kCounter,
             "Waits for a locked key that have timed out.");
  out.sample(total(&Contention::timeouts));
  out.family("kahuna_transactions_batched_total", Kind::kCounter,
             "Scripts and Redis commands that have shared a commit with others.");
  out.sample(total(&Contention::shared));
}

void add_admission(Exposition& out, const node::NodeStatus& status) {
  using node::AdmissionFigures;
  const auto total = [&status](uint64_t AdmissionFigures::* counter) {
    uint64_t sum = 0;
    for (const node::LoopStatus& part : status.parts) sum += part.admission.*counter;
    return sum;
  };
  out.gauge("kahuna_admission_queued_requests", "Requests that wait for admission.",
            total(&AdmissionFigures::queued));
  out.family("kahuna_admission_waits_total", Kind::kCounter,
             "Requests that have waited for admission.");
  out.sample(total(&AdmissionFigures::waits));
  out.family("kahuna_admission_wait_seconds_total", Kind::kCounter,
             "The time of the waits for admission.");
  out.sample(static_cast<double>(total(&AdmissionFigures::wait_nanos)) / 1e9);
  out.family("kahuna_admission_timeouts_total", Kind::kCounter,
             "Requests that were refused, because they waited too long for admission.");
  out.sample(total(&AdmissionFigures::timeouts));
}

void add_certificates(Exposition& out, const node::NodeStatus& status) {
  out.family("kahuna_certificate_expiry_timestamp_seconds", Kind::kGauge,
             "When the certificate of a port expires (own), or the first of its issuers (issuer).");
  for (const node::NodeStatus::Certificate& each : status.certificates)
    out.sample(each.expires_at,
               {{"port", each.port}, {"kind", each.is_of_issuer ? "issuer" : "own"}});
}

void add_health(Exposition& out, const node::NodeStatus& status) {
  out.family("kahuna_build_info", Kind::kGauge, "The version of this node's program; always 1.");
  out.sample(1, {{"version", status.version}});
  out.family("kahuna_condition", Kind::kGauge, "1: the condition is active; /readyz has advice.");
  for (const node::HealthCondition& each : node::evaluate_conditions(status.health))
    out.sample(each.text.empty() ? 0 : 1, {{"condition", each.name}});
  out.gauge("kahuna_clock_offset_seconds", "This machine's clock minus the members' time of day.",
            static_cast<double>(status.health.clock_error_ms) / 1000);
  if (status.disk_total_bytes == 0) return;
  out.gauge("kahuna_disk_free_bytes", "Free space on the data volume.", status.disk_free_bytes);
  out.gauge("kahuna_disk_size_bytes", "Size of the data volume.", status.disk_total_bytes);
}

void add_partitions(Exposition& out, const node::NodeStatus& status) {
  size_t leader = 0, follower = 0, learner = 0, without = 0, damaged = 0;
  for (const node::LoopStatus& part : status.parts) {
    for (const node::ReplicaStatus& replica : part.replicas) {
      const raft::Status& raft = replica.raft;
      const bool learns = std::ranges::find(raft.configuration->learners, raft.self) !=
                          raft.configuration->learners.end();
      ++(raft.role == raft::Role::kLeader ? leader : learns ? learner : follower);
      without += !raft.leader.node && !status.passing.contains(raft.group);
    }
    damaged += part.damaged.size();
  }
  out.family("kahuna_partitions", Kind::kGauge, "Replicas on this node, by role.");
  out.sample(leader, {{"role", "leader"}});
  out.sample(follower, {{"role", "follower"}});
  out.sample(learner, {{"role", "learner"}});
  out.family("kahuna_partitions_leaderless", Kind::kGauge,
             "Replicas on this node that know of no leader.");
  out.sample(without);
  out.family("kahuna_partitions_damaged", Kind::kGauge,
             "Replicas on this node with lost data that is not repaired yet.");
  out.sample(damaged);
  out.family("kahuna_partitions_moving", Kind::kGauge,
             "Partitions that this node leads and that wait for a new replica.");
  out.sample(status.coming.size());
  out.family("kahuna_cluster_partitions", Kind::kGauge,
             "Partitions of the whole cluster, meta included.");
  out.sample(status.cluster_partitions);
  out.family("kahuna_drained", Kind::kGauge, "1: this node is drained.");
  out.sample(status.drained ? 1 : 0);
}

void add_writes(Exposition& out, const node::NodeStatus& status) {
  node::LoopCounters all;
  journal::Statistics journal;
  for (const node::LoopStatus& part : status.parts) {
    all.syncs.add(part.counters.syncs);
    all.elections += part.counters.elections;
    all.writes_pending += part.counters.writes_pending;
    all.store_bytes += part.counters.store_bytes;
    journal.batches += part.journal.batches;
    journal.writes += part.journal.writes;
    journal.bytes += part.journal.bytes;
    journal.segments += part.journal.segments;
  }
  out.family("kahuna_write_stage_seconds", Kind::kHistogram,
             "Time from the arrival of a write at this leader to each stage.");
  const node::StageTimes stages = node::stages_of(status);
  for (size_t i = 0; i < node::kStages.size(); ++i)
    out.sample(coarse(stages[i]), {{"stage", node::kStages[i]}});
  out.family("kahuna_journal_sync_seconds", Kind::kHistogram,
             "From an append to the journal until it is on the disk.");
  out.sample(all.syncs);
  out.family("kahuna_journal_syncs_total", Kind::kCounter, "Batches that the journal has synced.");
  out.sample(journal.batches);
  out.family("kahuna_journal_writes_total", Kind::kCounter, "Durable writes of the journal.");
  out.sample(journal.writes);
  out.family("kahuna_journal_bytes_total", Kind::kCounter, "Bytes that the journal has written.");
  out.sample(journal.bytes);
  out.family("kahuna_journal_segments", Kind::kGauge, "Files of the journal that are in use.");
  out.sample(journal.segments);
  out.family("kahuna_store_bytes", Kind::kGauge, "Size of the store's files.");
  out.sample(all.store_bytes);
  out.family("kahuna_writes_pending", Kind::kGauge,
             "Writes that are proposed and not answered yet.");
  out.sample(all.writes_pending);
  out.family("kahuna_elections_won_total", Kind::kCounter,
             "Elections that replicas on this node have won.");
  out.sample(all.elections);
}

// Of all loops together.
template <class Of>
uint64_t total(const node::NodeStatus& status, Of of) {
  uint64_t sum = 0;
  for (const node::LoopStatus& part : status.parts) sum += of(part.counters);
  return sum;
}

void add_memory(Exposition& out, const node::NodeStatus& status, const MemoryBudget& budget) {
  using Counters = node::LoopCounters;
  using Usage = engine::Engine::Usage;
  const auto of_loops = [&](uint64_t Counters::* member) {
    return total(status, [member](const Counters& each) { return each.*member; });
  };
  const auto of_store = [&](uint64_t Usage::* member) {
    return total(status, [member](const Counters& each) { return each.store.*member; });
  };
  out.family("kahuna_memory_limit_bytes", Kind::kGauge, "The memory that this node may use.");
  out.sample(status.memory_bytes);
  out.family("kahuna_memory_bytes", Kind::kGauge, "The memory of each part of this node.");
  for (const auto& [part, member] : {std::pair("keys", &Counters::Memory::keys),
                                     {"operations", &Counters::Memory::operations},
                                     {"log", &Counters::Memory::log},
                                     {"events", &Counters::Memory::events},
                                     {"ephemeral", &Counters::Memory::ephemeral}})
    out.sample(total(status, [member](const Counters& each) { return each.memory.*member; }),
               {{"part", part}});
  out.sample(of_store(&Usage::cache_bytes), {{"part", "blocks"}});
  out.sample(of_store(&Usage::index_bytes), {{"part", "indexes"}});
  out.sample(of_store(&Usage::buffer_bytes), {{"part", "write-buffers"}});
  out.sample(budget.used(), {{"part", "requests"}});
  out.family("kahuna_cache_hits_total", Kind::kCounter,
             "Hits in the caches of keys and of blocks.");
  out.sample(of_loops(&Counters::key_hits), {{"cache", "keys"}});
  out.sample(of_store(&Usage::cache_hits), {{"cache", "blocks"}});
  out.family("kahuna_cache_misses_total", Kind::kCounter,
             "Misses in the caches of keys and of blocks.");
  out.sample(of_loops(&Counters::key_misses), {{"cache", "keys"}});
  out.sample(of_store(&Usage::cache_misses), {{"cache", "blocks"}});
  out.family(
      "kahuna_disk_reads_total", Kind::kCounter,
      "Reads of the store that needed the disk. A loop waits only if the caches are too small.");
  out.sample(of_loops(&Counters::disk_fetches), {{"by", "worker"}});
  out.sample(of_loops(&Counters::disk_waits), {{"by", "loop"}});
  out.family("kahuna_store_garbage_bytes", Kind::kGauge,
             "Estimated size of deleted values that the store has not reclaimed yet.");
  out.sample(of_store(&Usage::garbage_bytes));
}

}  // namespace

void add_limited_users(Exposition& out, const node::NodeStatus& status, bool shows_names) {
  using Figures = node::UserState::Figures;
  const auto add = [&](std::string_view name, Kind kind, std::string_view help,
                       uint64_t Figures::* figure) {
    out.family(name, kind, help);
    uint64_t sum = 0;
    for (const Figures& each : status.limited_users) {
      if (shows_names) out.sample(each.*figure, {{"user", each.user}});
      sum += each.*figure;
    }
    if (!shows_names) out.sample(sum);
  };
  add("kahuna_user_connections", Kind::kGauge, "Connections of a user that has a limit.",
      &Figures::connections);
  add("kahuna_user_refused_connections_total", Kind::kCounter,
      "Refusals of a connection, because its user had reached its limit.",
      &Figures::refused_connections);
  add("kahuna_user_throttled_requests_total", Kind::kCounter,
      "Requests that have waited for the rate limit of their user.", &Figures::throttled_requests);
}

std::string metrics_of(const node::NodeStatus& status, const MemoryBudget& budget) {
  Exposition out;
  out.family("kahuna_node_info", Kind::kGauge, "This node; always 1.");
  out.sample(1, {{"name", status.name},
                 {"node", std::to_string(status.node.value())},
                 {"cluster", std::to_string(status.cluster.value())}});
  out.family("kahuna_serving", Kind::kGauge, "1: this node takes requests.");
  out.sample(status.serving ? 1 : 0);
  out.family("kahuna_disk_full", Kind::kGauge, "1: the disk of this node is full.");
  out.sample(status.disk_full ? 1 : 0);
  out.family("kahuna_peer_connected", Kind::kGauge, "1: this node is connected to the peer.");
  for (const node::NodeStatus::Peer& peer : status.peers)
    out.sample(peer.connected ? 1 : 0, {{"peer", peer.name}});
  out.family("kahuna_peer_relayed", Kind::kGauge,
             "1: this node reaches the peer only through a relay.");
  for (const node::NodeStatus::Peer& peer : status.peers)
    out.sample(peer.relay.empty() ? 0 : 1, {{"peer", peer.name}});
  out.family("kahuna_peer_round_trip_seconds", Kind::kHistogram, "Round-trip time to the peer.");
  for (const node::NodeStatus::Peer& peer : status.peers)
    out.sample(peer.round_trips, {{"peer", peer.name}});
  out.family("kahuna_connections", Kind::kGauge,
             "Connections of clients and nodes to the native port.");
  out.sample(status.sessions);
  out.family("kahuna_requests_in_flight", Kind::kGauge, "Requests that are not answered yet.");
  out.sample(status.in_flight);
  out.family("kahuna_request_memory_bytes", Kind::kGauge,
             "Memory used by the requests, replies and open transactions of clients.");
  out.sample(budget.used());
  out.family("kahuna_request_memory_limit_bytes", Kind::kGauge, "The memory budget for requests.");
  out.sample(budget.capacity());
  add_memory(out, status, budget);
  out.family("kahuna_request_memory_refusals_total", Kind::kCounter,
             "Requests that waited or were refused because the memory budget was full.");
  out.sample(budget.refusals());
  add_certificates(out, status);
  add_health(out, status);
  add_partitions(out, status);
  add_writes(out, status);
  add_contention(out, status);
  add_admission(out, status);
  add_requests(out, status);
  return out.text();
}

}  // namespace kahuna::gateway::operators
