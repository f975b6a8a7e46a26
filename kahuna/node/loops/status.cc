#include "kahuna/node/loops/status.h"

#include <algorithm>

#include "kahuna/text/writer.h"

namespace kahuna::node {
namespace {

const char* name_of(raft::Role role) {
  static constexpr const char* kRoles[] = {"follower", "pre-candidate", "candidate", "leader"};
  return kRoles[static_cast<int>(role)];
}

// By name. By number, members that are in the roster no more, and removed ones whose name another
// has now.
std::vector<std::string> replica_names(const NodeStatus& status,
                                       const std::vector<ReplicaId>& replicas) {
  std::vector<std::string> names;
  for (ReplicaId replica : replicas) {
    const RosterMember* member = find_member(status.roster, replica.node);
    const RosterMember* named = member ? find_member(status.roster, member->name) : nullptr;
    const bool by_name = member && (!named || named == member);
    names.push_back(by_name ? member->name : std::to_string(replica.node.value()));
  }
  return names;
}

std::vector<std::string> peers_json(const NodeStatus& status) {
  std::vector<std::string> all;
  for (const auto& peer : status.peers) {
    text::Object out;
    out.text("name", peer.name).text("address", to_string(peer.address));
    out.truth("connected", peer.connected);
    if (!peer.relay.empty()) out.text("relay", peer.relay);
    all.push_back(out.take());
  }
  return all;
}

std::vector<std::string> members_json(const NodeStatus& status) {
  static constexpr const char* kStates[] = {"", "voter", "learner", "removed"};
  std::vector<std::string> all;
  for (const RosterMember& m : status.roster.members) {
    text::Object out;
    out.text("name", m.name).text("node", std::to_string(m.node.value()));
    out.text("address", to_string(m.address)).text("state", kStates[static_cast<int>(m.state)]);
    all.push_back(out.take());
  }
  return all;
}

std::vector<std::string> certificates_json(const NodeStatus& status) {
  std::vector<std::string> all;
  for (const NodeStatus::Certificate& each : status.certificates) {
    text::Object out;
    out.text("port", each.port).text("kind", each.is_of_issuer ? "issuer" : "own");
    all.push_back(out.number("expires_at", each.expires_at).take());
  }
  return all;
}

std::vector<std::string> partitions_json(const NodeStatus& status) {
  std::vector<std::pair<const ReplicaStatus*, size_t>> replicas;
  for (const LoopStatus& part : status.parts)
    for (const ReplicaStatus& replica : part.replicas) replicas.emplace_back(&replica, part.loop);
  std::sort(replicas.begin(), replicas.end(),
            [](const auto& a, const auto& b) { return a.first->raft.group < b.first->raft.group; });
  std::vector<std::string> all;
  for (const auto& [replica, loop] : replicas) {
    const raft::Status& s = replica->raft;
    const auto coming = status.coming.find(s.group);
    const RosterMember* leader = find_member(status.roster, s.leader.node);
    text::Object out;
    out.number("id", s.group.value()).number("loop", loop).text("role", name_of(s.role));
    out.text("leader", leader ? leader->name : "").number("term", s.hard_state.term.value());
    out.number("last", s.last.index.value()).number("commit", s.commit.value());
    out.number("applied", s.applied.value()).number("log_time_ms", replica->log_time.value());
    out.number("base", s.base.index.value()).number("lost", s.lost);
    out.truth("installing", s.stateless).truth("quiet", s.quiet);
    if (s.is_behind) out.truth("behind", true);
    if (status.passing.contains(s.group)) out.truth("passing", true);
    if (coming != status.coming.end()) out.values("coming", replica_names(status, coming->second));
    out.values("voters", replica_names(status, s.configuration->voters));
    out.values("leaving", replica_names(status, s.configuration->outgoing));
    all.push_back(out.values("learners", replica_names(status, s.configuration->learners)).take());
  }
  return all;
}

std::vector<std::string> requests_json(const NodeStatus& status) {
  std::vector<std::string> all;
  for (const NodeStatus::Requests& requests : status.requests) {
    text::Object out;
    out.text("protocol", requests.protocol);
    for (size_t i = 0; i < kEndings.size(); ++i) out.number(kEndings[i], requests.endings[i]);
    all.push_back(out.values("latencies", requests.latencies.counts).take());
  }
  return all;
}

}  // namespace

void add_part(NodeStatus& status, LoopStatus part) {
  status.in_flight += part.in_flight;
  status.sessions += part.sessions;
  status.writes_sent.add(part.writes_sent);
  for (const Meter::Operation& operation : std::exchange(part.operations, {})) {
    auto same = std::ranges::find_if(status.operations, [&](const Meter::Operation& each) {
      return each.protocol == operation.protocol && each.name == operation.name;
    });
    if (same == status.operations.end())
      same = status.operations.insert(same, {operation.protocol, operation.name});
    same->begun += operation.begun;
    same->received_bytes += operation.received_bytes;
    same->sent_bytes += operation.sent_bytes;
    auto all = std::ranges::find(status.requests, operation.protocol, &NodeStatus::Requests::protocol);
    if (all == status.requests.end()) all = status.requests.insert(all, {.protocol = operation.protocol});
    for (size_t i = 0; i < kEndings.size(); ++i) {
      same->endings[i].add(operation.endings[i]);
      all->endings[i] += operation.endings[i].count();
      all->latencies.add(operation.endings[i]);
    }
  }
  status.parts.push_back(std::move(part));
}

StageTimes stages_of(const NodeStatus& status) {
  StageTimes all;
  for (const LoopStatus& part : status.parts)
    for (size_t i = 0; i < all.size(); ++i) all[i].add(part.counters.stages[i]);
  all[static_cast<size_t>(Stage::kSent)].add(status.writes_sent);
  return all;
}

std::string figures_json(const NodeStatus& status) {
  Latencies syncs;
  uint64_t store_bytes = 0, segments = 0;
  for (const LoopStatus& part : status.parts) {
    syncs.add(part.counters.syncs);
    store_bytes += part.counters.store_bytes;
    segments += part.journal.segments;
  }
  text::Object out;
  out.number("at_ms", status.wall_ms).number("boot", status.boot);
  out.number("store_bytes", store_bytes).number("journal_bytes", segments * status.segment_bytes);
  return out.list("requests", requests_json(status)).values("sync_latencies", syncs.counts).take();
}

std::string to_json(const NodeStatus& status) {
  std::vector<std::string> damaged;
  journal::Statistics j;
  Latencies syncs;
  uint64_t store_bytes = 0;
  for (const LoopStatus& part : status.parts) {
    for (const Damage& log : part.damaged) {
      text::Object its;
      its.number("id", log.partition.value()).text("text", log.text).truth("stopped", log.stopped);
      damaged.push_back(its.take());
    }
    syncs.add(part.counters.syncs);
    store_bytes += part.counters.store_bytes;
    j.batches += part.journal.batches;
    j.bytes += part.journal.bytes;
    j.records += part.journal.records;
    j.segments += part.journal.segments;
  }
  text::Object out, written;
  written.number("batches", j.batches).number("bytes", j.bytes);
  written.number("records", j.records).number("segments", j.segments);
  out.text("name", status.name).text("node", std::to_string(status.node.value()));
  out.number("boot", status.boot).truth("serving", status.serving).truth("waiting", status.waiting);
  out.truth("disk_full", status.disk_full).number("loops", status.loops);
  out.text("cluster", std::to_string(status.cluster.value())).text("zone", status.zone);
  out.truth("would_found_again", status.would_found_again);
  out.truth("drained", status.drained).number("cluster_partitions", status.cluster_partitions);
  const bool has_tls =
      std::ranges::count(status.certificates, "native", &NodeStatus::Certificate::port) > 0;
  out.text("tls", status.health.is_tls_optional ? "optional" : has_tls ? "required" : "off");
  out.number("plain_connections", status.health.plain_connections);
  out.number("factor", status.factor);
  out.truth("level_held", status.health.held_level > 0);
  out.number("level", status.level.value()).number("watermark", status.watermark.value());
  out.number("in_flight", status.in_flight).number("sessions", status.sessions);
  out.list("peers", peers_json(status)).list("certificates", certificates_json(status));
  out.list("members", members_json(status)).list("partitions", partitions_json(status));
  out.list("damaged", std::move(damaged)).object("journal", written);
  out.number("at_ms", status.wall_ms).number("journal_bytes", j.segments * status.segment_bytes);
  out.number("store_bytes", store_bytes).list("requests", requests_json(status));
  out.text("version", status.version);
  out.raw("conditions", conditions_json(conditions_of(status.health)));
  out.number("disk_free_bytes", status.disk_free_bytes);
  out.number("disk_total_bytes", status.disk_total_bytes);
  out.values("sync_latencies", syncs.counts).raw("stages", stages_json(stages_of(status)));
  return out.take();
}

}  // namespace kahuna::node
