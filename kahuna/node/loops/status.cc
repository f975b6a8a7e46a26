#include "kahuna/node/loops/status.h"

#include <algorithm>

namespace kahuna::node {
namespace {

std::string number(uint64_t v) {
  return std::to_string(v);
}

const char* name_of(raft::Role role) {
  static constexpr const char* kRoles[] = {"follower", "pre-candidate", "candidate", "leader"};
  return kRoles[static_cast<int>(role)];
}

// By name. By number, members that are in the roster no more, and removed ones whose name another
// has now.
std::string names_json(const NodeStatus& status, const std::vector<ReplicaId>& replicas) {
  std::string out;
  for (ReplicaId replica : replicas) {
    const RosterMember* member = find_member(status.roster, replica.node);
    const RosterMember* named = member ? find_member(status.roster, member->name) : nullptr;
    const bool by_name = member && (!named || named == member);
    out += std::string(out.empty() ? "\"" : ",\"") +
           (by_name ? member->name : number(replica.node.value())) + "\"";
  }
  return "[" + out + "]";
}

std::string members_json(const NodeStatus& status) {
  static constexpr const char* kStates[] = {"", "voter", "learner", "removed"};
  std::string out;
  for (const RosterMember& m : status.roster.members)
    out += std::string(out.empty() ? "" : ",") + "{\"name\":\"" + m.name + "\",\"node\":\"" +
           number(m.node.value()) + "\",\"address\":\"" + to_string(m.address) + "\",\"state\":\"" +
           kStates[static_cast<int>(m.state)] + "\"}";
  return "[" + out + "]";
}

std::string certificates_json(const NodeStatus& status) {
  std::string out;
  for (const NodeStatus::Certificate& each : status.certificates)
    out += std::string(out.empty() ? "" : ",") + "{\"port\":\"" + each.port + "\",\"kind\":\"" +
           (each.is_of_issuer ? "issuer" : "own") +
           "\",\"expires_at\":" + std::to_string(each.expires_at) + "}";
  return "[" + out + "]";
}

std::string partitions_json(const NodeStatus& status) {
  std::vector<std::pair<const ReplicaStatus*, size_t>> replicas;
  for (const LoopStatus& part : status.parts)
    for (const ReplicaStatus& replica : part.replicas) replicas.emplace_back(&replica, part.loop);
  std::sort(replicas.begin(), replicas.end(),
            [](const auto& a, const auto& b) { return a.first->raft.group < b.first->raft.group; });
  std::string out;
  for (const auto& [replica, loop] : replicas) {
    const raft::Status& s = replica->raft;
    const auto coming = status.coming.find(s.group);
    const RosterMember* leader = find_member(status.roster, s.leader.node);
    out += std::string(out.empty() ? "" : ",") + "{\"id\":" + number(s.group.value()) +
           ",\"loop\":" + number(loop) + ",\"role\":\"" + name_of(s.role) + "\",\"leader\":\"" +
           (leader ? leader->name : "") + "\",\"term\":" + number(s.hard_state.term.value()) +
           ",\"last\":" + number(s.last.index.value()) + ",\"commit\":" + number(s.commit.value()) +
           ",\"applied\":" + number(s.applied.value()) +
           ",\"log_time_ms\":" + number(replica->log_time.value()) +
           ",\"base\":" + number(s.base.index.value()) + ",\"lost\":" + number(s.lost) +
           ",\"installing\":" + (s.stateless ? "true" : "false") +
           ",\"quiet\":" + (s.quiet ? "true" : "false") +
           (status.passing.contains(s.group) ? ",\"passing\":true" : "") +
           (coming == status.coming.end() ? "" : ",\"coming\":" + names_json(status, coming->second)) +
           ",\"voters\":" + names_json(status, s.configuration->voters) +
           ",\"leaving\":" + names_json(status, s.configuration->outgoing) +
           ",\"learners\":" + names_json(status, s.configuration->learners) + "}";
  }
  return out;
}

template <size_t N>
std::string list_json(const std::array<uint64_t, N>& numbers) {
  std::string out;
  for (const uint64_t each : numbers) out += (out.empty() ? "" : ",") + number(each);
  return "[" + out + "]";
}

std::string requests_json(const NodeStatus& status) {
  std::string out;
  for (const NodeStatus::Requests& requests : status.requests) {
    out += std::string(out.empty() ? "" : ",") + "{\"protocol\":\"" + requests.protocol + "\"";
    for (size_t i = 0; i < kEndings.size(); ++i)
      out += ",\"" + std::string(kEndings[i]) + "\":" + number(requests.endings[i]);
    out += ",\"latencies\":" + list_json(requests.latencies.counts) + "}";
  }
  return "[" + out + "]";
}

}  // namespace

StageTimes stages_of(const NodeStatus& status) {
  StageTimes all;
  for (const LoopStatus& part : status.parts)
    for (size_t i = 0; i < all.size(); ++i) all[i].add(part.counters.stages[i]);
  all[static_cast<size_t>(Stage::kSent)].add(status.writes_sent);
  return all;
}

std::string to_json(const NodeStatus& status) {
  std::string out = "{\"name\":\"" + status.name + "\",\"node\":\"" + number(status.node.value()) +
                    "\",\"boot\":" + number(status.boot) +
                    ",\"serving\":" + (status.serving ? "true" : "false") +
                    ",\"waiting\":" + (status.waiting ? "true" : "false") +
                    ",\"disk_full\":" + (status.disk_full ? "true" : "false") +
                    ",\"loops\":" + number(status.loops) + ",\"cluster\":\"" +
                    number(status.cluster.value()) + "\"";
  out += ",\"zone\":\"" + status.zone + "\",\"drained\":" + (status.drained ? "true" : "false") +
         ",\"cluster_partitions\":" + number(status.cluster_partitions);
  out += ",\"level\":" + number(status.level.value());
  out += ",\"watermark\":" + number(status.watermark.value()) +
         ",\"in_flight\":" + number(status.in_flight) + ",\"sessions\":" + number(status.sessions) +
         ",\"peers\":[";
  for (size_t i = 0; i < status.peers.size(); ++i) {
    const NodeStatus::Peer& p = status.peers[i];
    out += std::string(i ? "," : "") + "{\"name\":\"" + p.name + "\",\"address\":\"" +
           to_string(p.address) + "\",\"connected\":" + (p.connected ? "true" : "false") +
           (p.relay.empty() ? "" : ",\"relay\":\"" + p.relay + "\"") + "}";
  }
  out += "],\"certificates\":" + certificates_json(status);
  out += ",\"members\":" + members_json(status) + ",\"partitions\":[" + partitions_json(status) +
         "],\"damaged\":[";
  bool first = true;
  journal::Statistics j;
  Latencies syncs;
  uint64_t store_bytes = 0;
  for (const LoopStatus& part : status.parts) {
    for (const Damage& log : part.damaged) {
      out += std::string(first ? "" : ",") + "{\"id\":" + number(log.partition.value()) +
             ",\"text\":\"" + log.text + "\",\"stopped\":" + (log.stopped ? "true" : "false") + "}";
      first = false;
    }
    syncs.add(part.counters.syncs);
    store_bytes += part.counters.store_bytes;
    j.batches += part.journal.batches;
    j.bytes += part.journal.bytes;
    j.records += part.journal.records;
    j.segments += part.journal.segments;
  }
  out += "],\"journal\":{\"batches\":" + number(j.batches) + ",\"bytes\":" + number(j.bytes) +
         ",\"records\":" + number(j.records) + ",\"segments\":" + number(j.segments) +
         "},\"store_bytes\":" + number(store_bytes) + ",\"requests\":" + requests_json(status) +
         ",\"sync_latencies\":" + list_json(syncs.counts);
  out += ",\"stages\":" + stages_json(stages_of(status));
  return out + "}";
}

}  // namespace kahuna::node
