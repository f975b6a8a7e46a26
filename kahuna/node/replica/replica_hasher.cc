#include "kahuna/node/replica/replica_hasher.h"

#include "runtime/probe.h"

namespace kahuna::node {

Result<Index> ReplicaHasher::request(PartitionId id) {
  Group* group = groups_.find(id);
  if (groups_.stopped() || group == nullptr || !group->leads() || !group->replica.can_serve())
    return fail(ErrorCode::kNotLeader, "this node does not lead the partition");
  ASSIGN_OR_RETURN(
      const raft::LogPosition position,
      group->replica.propose(clock_.now(), raft::EntryKind::kNoop,
                             Payload(std::string(partition::kStateHashVersion)), kOldestLiveLevel));
  groups_.touch(*group);
  return position.index;
}

void ReplicaHasher::on_applied(Group& group, const raft::Entry& request) {
  std::erase_if(jobs_, [&](const Job& job) { return job.partition == group.id; });
  // Nobody waits for the hash of an entry that a restarted replica applies again.
  const bool is_wanted = request.payload.text() == partition::kStateHashVersion &&
                         !group.replica.is_behind() && jobs_.size() < kJobsMax;
  auto hash = is_wanted ? partition::StateHash::begin(group.state) : nullptr;
  groups_.publish(
      ReplicaHashed{group.id, request.index,
                    hash ? ReplicaHashed::Stage::kBegun : ReplicaHashed::Stage::kSkipped});
  if (!hash) return;
  jobs_.push_back({group.id, request.index, std::move(hash)});
  if (!timer_.is_pending()) timer_.start_after({}, [this] { work(); });
}

void ReplicaHasher::work() {
  if (jobs_.empty() || groups_.stopped()) return jobs_.clear();
  Job job = std::move(jobs_.front());
  jobs_.pop_front();
  const Result<size_t> read =
      job.hash->advance(FAULT_POINT(hash_takes_a_short_slice) ? 1 : kSliceBytes);
  // The scrub of the engine reports what cannot be read.
  if (!read)
    groups_.publish(ReplicaHashed{job.partition, job.index, ReplicaHashed::Stage::kSkipped});
  else if (job.hash->is_done())
    groups_.publish(
        ReplicaHashed{job.partition, job.index, ReplicaHashed::Stage::kDone, job.hash->value()});
  else
    jobs_.push_back(std::move(job));
  timer_.start_after(engine::time_to_read(read.value_or(0), options_.scrub_bytes_per_second),
                     [this] { work(); });
}

}  // namespace kahuna::node
