#include "kahuna/backup/recover.h"

#include <algorithm>

#include "kahuna/backup/survivor.h"
#include "kahuna/node/clock/oracle.h"
#include "kahuna/partition/format/hidden_keys.h"
#include "kahuna/partition/indexes/transactions.h"

namespace kahuna::backup {
namespace {

using Replica = Survivor::Replica;
// Each replica counts from its position up to the next one. Null: that range is lost.
using Owners = std::map<std::string, Replica*>;

// RCV1.
Owners choose_owners(std::deque<Survivor>& survivors) {
  const auto progress = [](const Replica* of) {
    return std::pair(of->state.applied().term, of->state.applied().index);
  };
  std::map<PartitionId, Replica*> latest;
  for (Survivor& survivor : survivors)
    for (Replica& replica : survivor.replicas())
      if (Replica*& best = latest[replica.state.descriptor().id];
          !best || progress(best) < progress(&replica))
        best = &replica;
  Owners owners{{"", nullptr}};
  for (const auto& [id, replica] : latest) {
    owners.emplace(replica->state.descriptor().start, nullptr);
    owners.emplace(replica->state.descriptor().end, nullptr);
  }
  for (const auto& [id, replica] : latest) {
    const partition::Descriptor& its = replica->state.descriptor();
    for (auto each = owners.find(its.start); each != owners.end() && its.contains(each->first);
         ++each)
      if (!each->second || each->second->state.descriptor().generation < its.generation)
        each->second = replica;
  }
  return owners;
}

// 0: no survivor knows of a commit.
Timestamp commit_of(const partition::Intent& intent, const Owners& owners) {
  const Replica* anchor =
      std::prev(owners.upper_bound(partition::position_of(intent.anchor)))->second;
  if (!anchor) return {};
  if (const auto reply = anchor->state.executed(intent.id))
    return reply->outcome == partition::Outcome::kDone ? reply->version : Timestamp();
  const auto* record = anchor->state.transactions().record(partition::name_of(intent.id));
  return record && record->verdict == partition::Verdict::kCommitted ? record->commit : Timestamp();
}

Result<> commit_intent(Replica& replica, const std::string& position,
                       const partition::Intent& intent, Timestamp commit) {
  using partition::Keeps;
  ASSIGN_OR_RETURN(const auto seen, replica.state.seen(position, kLatest));
  ASSIGN_OR_RETURN(const auto found, replica.state.record_at(position));
  std::vector<partition::LaterWrite> writes{
      {intent.value, intent.deletes, intent.ttl_ms, intent.keeps}};
  writes.insert(writes.end(), intent.later.begin(), intent.later.end());
  partition::RecordRow record{.tombstone = !found, .revision = seen.revision};
  if (found) {
    record.fields = found->fields;
    record.created = found->created;
    record.value = found->value;
  }
  for (const partition::LaterWrite& write : writes) {
    if (record.tombstone && (write.deletes || write.keeps == Keeps::kValue)) continue;
    const bool keeps_mark = !record.tombstone && replica.state.level() >= kCreatorMarkLevel;
    const bool is_marked =
        keeps_mark ? record.fields.type == partition::kFlushableType : intent.flushable;
    record.version = commit;
    record.fields = kept_fields(record.fields, record.tombstone ? Keeps::kNothing : write.keeps);
    if (write.keeps == Keeps::kNewLease) record.fields.lease = intent.lease;
    if (write.keeps != Keeps::kValue) {
      record.revision = record.revision.next();
      record.value = write.value;
      record.fields.type = is_marked && !write.deletes ? partition::kFlushableType : 0;
    }
    if (std::exchange(record.tombstone, write.deletes)) record.created = {commit, record.revision};
    const uint64_t ttl_ms = write.deletes ? partition::Limits().forget_after_ms : write.ttl_ms;
    const LogTime now = replica.state.key_time(replica.state.log_time());
    if (ttl_ms > 0) record.fields.deadline = LogTime(now.value() + ttl_ms);
  }
  if (!record.version) return {};
  engine::WriteBatch batch;
  put_record(batch, position, record, replica.state.applied().index.next());
  return replica.store->write(batch);
}

// RCV2.
Result<> settle_range(Replica& replica, const partition::Descriptor& range, const Owners& owners,
                      Recovery& recovery) {
  for (const auto& [position, intent] : replica.state.transactions().intents()) {
    if (!range.contains(position)) continue;
    // An intent from after the commit belongs to a repetition of its transaction.
    const Timestamp commit = commit_of(intent, owners);
    const bool is_committed = commit > intent.version;
    ++(is_committed ? recovery.committed_intents : recovery.dropped_intents);
    if (is_committed) RETURN_IF_ERROR(commit_intent(replica, position, intent, commit));
  }
  return {};
}

// Returns the latest time that the replica knows.
Result<Timestamp> copy_range(Replica& replica, const partition::Descriptor& range,
                             NewCluster& cluster) {
  Timestamp latest = replica.state.last_version();
  if (const auto window = replica.state.get(node::kTimelineKey); window && *window)
    latest = std::max(latest, node::read_timestamp((*window)->value));
  const auto wall_ms = replica.state.downtime().wall_ms(replica.state.log_time());
  partition::DumpRequest request{.from = range.start};
  do {
    ASSIGN_OR_RETURN(const auto page, partition::dump_page(replica.state, request, kLatest));
    ASSIGN_OR_RETURN(auto records, page.records());
    std::erase_if(records, [&](const auto& each) { return !range.contains(each.first); });
    for (const auto& [position, record] : records) latest = std::max(latest, record.version);
    RETURN_IF_ERROR(cluster.add(page, records, {.wall_ms = wall_ms}));
    request.from = page.next;
  } while (!request.from.empty() && range.contains(request.from));
  return latest;
}

}  // namespace

Result<Recovery> recover(const std::vector<std::string>& directories, const Target& target,
                         bool accepts_loss) {
  NewCluster cluster(target);
  RETURN_IF_ERROR(cluster.begin());
  Recovery recovery;
  std::deque<Survivor> survivors;
  for (const std::string& directory : directories) {
    const std::string scratch = cluster.scratch() + "/" + std::to_string(survivors.size());
    if (const auto opened = survivors.emplace_back().open(directory, scratch); !opened)
      return fail(opened.error().code, directory + ": " + opened.error().text);
    if (survivors.back().cluster() != survivors.front().cluster())
      return fail(ErrorCode::kInvalid,
                  directory + " and " + directories.front() + " belong to different clusters");
    recovery.damaged_logs += survivors.back().damaged_logs();
  }
  const Owners owners = choose_owners(survivors);
  const auto end_of = [&](const std::string& start) {
    const auto next = owners.upper_bound(start);
    return next == owners.end() ? std::string() : next->first;
  };
  for (const auto& [start, replica] : owners)
    if (!replica) recovery.lost.push_back({start, end_of(start)});
  if (!recovery.lost.empty() && !accepts_loss) return recovery;
  Timestamp at = kTimelineBegins;
  for (const auto& [start, replica] : owners) {
    if (!replica) continue;
    const partition::Descriptor range{.start = start, .end = end_of(start)};
    RETURN_IF_ERROR(settle_range(*replica, range, owners, recovery));
    ASSIGN_OR_RETURN(const Timestamp latest, copy_range(*replica, range, cluster));
    at = std::max(at, latest);
  }
  for (Survivor& survivor : survivors) {
    survivor.close_store();
    RETURN_IF_ERROR(survivor.retire());  // RCV3
  }
  ASSIGN_OR_RETURN(recovery.founded, cluster.finish(Timestamp((at.value() | 1) + 1)));
  return recovery;
}

}  // namespace kahuna::backup
