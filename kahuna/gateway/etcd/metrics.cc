#include "kahuna/gateway/etcd/metrics.h"

#include "kahuna/gateway/etcd/methods.h"
#include "kahuna/gateway/operators/exposition.h"
#include "kahuna/node/loops/status.h"

namespace kahuna::gateway::etcd {
namespace {

using operators::Exposition;
using MetricKind = Exposition::Kind;

constexpr Duration kSizeTimeout = Duration::millis(500);
// For each node::Ending.
constexpr std::array<std::string_view, 5> kGrpcCodes{"OK", "Aborted", "InvalidArgument",
                                                     "Unavailable", "DeadlineExceeded"};

void add_counter(Exposition& out, std::string_view name, std::string_view help, uint64_t value) {
  out.family(name, MetricKind::kCounter, help);
  out.sample(value);
}

operators::Labels labels_of(const Method& method) {
  const std::string_view path = method.grpc_path.substr(1);
  std::string_view type = method.span == Span::kStream ? "server_stream" : "unary";
  if (method.open_stream) type = "bidi_stream";
  return {{"grpc_type", type},
          {"grpc_service", path.substr(0, path.find('/'))},
          {"grpc_method", path.substr(path.find('/') + 1)}};
}

void add_calls(Exposition& out, const node::NodeStatus& status) {
  std::vector<std::pair<const Method*, node::Meter::Operation>> all;
  uint64_t received = 0;
  uint64_t sent = 0;
  uint64_t unknown = 0;
  for (const Method& method : served_methods()) {
    node::Meter::Operation& its = all.emplace_back(&method, node::Meter::Operation()).second;
    for (const node::Meter::Operation& each : status.operations)
      if (each.protocol == "etcd" && each.name == method.name) its = each;
    received += its.received_bytes;
    sent += its.sent_bytes;
    unknown += its.endings[static_cast<size_t>(node::Ending::kUnknown)].count();
  }
  out.family("grpc_server_started_total", MetricKind::kCounter,
             "Calls that have begun, of all keyspaces.");
  for (const auto& [method, its] : all) out.sample(its.begun, labels_of(*method));
  out.family("grpc_server_handled_total", MetricKind::kCounter,
             "Calls that have ended. Every refusal counts as InvalidArgument.");
  for (const auto& [method, its] : all)
    for (size_t i = 0; i < kGrpcCodes.size(); ++i) {
      operators::Labels labels = labels_of(*method);
      labels.emplace_back("grpc_code", kGrpcCodes[i]);
      if (i == 0 || its.begun > 0) out.sample(its.endings[i].count(), labels);
    }
  out.family("grpc_server_handling_seconds", MetricKind::kHistogram,
             "Durations of non-blocking calls.");
  for (const auto& [method, its] : all) {
    node::Latencies together;
    for (const node::Latencies& each : its.endings) together.add(each);
    if (method->span == Span::kShort && its.begun > 0) out.sample(together, labels_of(*method));
  }
  add_counter(out, "etcd_network_client_grpc_received_bytes_total",
              "Bytes of the messages of clients.", received);
  add_counter(out, "etcd_network_client_grpc_sent_bytes_total", "Bytes of the messages to clients.",
              sent);
  add_counter(out, "etcd_server_proposals_failed_total",
              "Writes that have ended with an unknown outcome.", unknown);
}

void add_replica(Exposition& out, const node::NodeStatus& status, PartitionId partition) {
  node::Latencies syncs;
  uint64_t pending = 0;
  for (const node::LoopStatus& part : status.parts) {
    syncs.add(part.counters.syncs);
    pending += part.counters.writes_pending;
    for (const node::ReplicaStatus& replica : part.replicas) {
      const raft::Status& raft = replica.raft;
      if (raft.group != partition) continue;
      add_counter(out, "etcd_server_leader_changes_seen_total",
                  "The term of the keyspace's partition.", raft.hard_state.term.value());
      out.gauge("etcd_server_proposals_committed_total", "The partition's commit index.",
                raft.commit.value());
      out.gauge("etcd_server_proposals_applied_total", "The partition's applied index.",
                raft.applied.value());
    }
  }
  out.gauge("etcd_server_proposals_pending", "Writes of this node that are not answered yet.",
            pending);
  out.family("etcd_disk_wal_fsync_duration_seconds", MetricKind::kHistogram,
             "From an append to the journal until it is on the disk.");
  out.sample(syncs);
  out.family("etcd_disk_backend_commit_duration_seconds", MetricKind::kHistogram,
             "From the arrival of a write at its leader until it is applied.");
  out.sample(coarse(node::stages_of(status)[static_cast<size_t>(node::Stage::kApplied)]));
  out.family("etcd_network_peer_round_trip_time_seconds", MetricKind::kHistogram,
             "Round-trip time to the peer.");
  for (const node::NodeStatus::Peer& peer : status.peers)
    out.sample(peer.round_trips, {{"To", peer.name}});
  out.family("etcd_network_active_peers", MetricKind::kGauge,
             "1: this node is connected to the peer.");
  for (const node::NodeStatus::Peer& peer : status.peers)
    out.sample(peer.connected ? 1 : 0, {{"Local", status.name}, {"Remote", peer.name}});
}

void add_keyspace(Exposition& out, ServerContext& context, const Space& space, bool has_leader) {
  const keyspace::Status& known = space.known();
  out.family("etcd_server_version", MetricKind::kGauge,
             "The version of etcd that this port emulates.");
  out.sample(1, {{"server_version", kEtcdVersion}, {"keyspace", space.name}});
  out.gauge("etcd_server_has_leader", "1: the leader of the keyspace has answered.",
            has_leader ? 1 : 0);
  const bool leads = context.self && context.service.leader_of(space.partition()) == context.self;
  out.gauge("etcd_server_is_leader", "1: this node leads the keyspace.", leads ? 1 : 0);
  for (const char* name :
       {"etcd_mvcc_db_total_size_in_bytes", "etcd_mvcc_db_total_size_in_use_in_bytes"})
    out.gauge(name, "The keyspace's keys, values and history.", known.bytes);
  if (const uint64_t quota = space.quota(); quota > 0)
    out.gauge("etcd_server_quota_backend_bytes", "The keyspace's quota.", quota);
  out.gauge("etcd_debugging_mvcc_keys_total", "The keyspace's keys.", known.keys);
  out.gauge("etcd_debugging_mvcc_current_revision", "The keyspace's revision.", known.revision);
  out.gauge("etcd_debugging_mvcc_compact_revision", "The keyspace's compact revision.",
            std::max<int64_t>(known.compacted, 0));
}

}  // namespace

operators::MoreMetrics metrics_of(ServerContext& context, Space& space) {
  return [&context, &space](const node::NodeStatus& status, auto done) {
    Exposition out;
    add_calls(out, status);
    add_replica(out, status, space.partition());
    auto on_status = [&context, &space, out, done](const Result<Reply>& reply) mutable {
      add_keyspace(out, context, space, reply.has_value());
      done(out.text());
    };
    space.submit({.what = Request::What::kStatus}, std::move(on_status), kSizeTimeout);
  };
}

}  // namespace kahuna::gateway::etcd
