#include "kahuna/backup/recovery/settlement.h"

#include <algorithm>

#include "kahuna/backup/place.h"
#include "kahuna/keyspace/messages.h"
#include "kahuna/node/clock/horizon.h"
#include "kahuna/node/clock/oracle.h"
#include "kahuna/partition/format/hidden_keys.h"
#include "kahuna/partition/format/lock.h"
#include "kahuna/partition/format/sequence.h"
#include "kahuna/txn/timeline.h"
#include "runtime/probe.h"

namespace kahuna::backup {
namespace {

using Replica = SurvivingStore::Replica;
using EachPage = std::function<Result<>(const partition::DumpPage&, partition::DumpPage::Records)>;

// 0: the replica is not of meta, or has no such record.
Timestamp time_in_meta(Replica& replica, std::string_view key) {
  const auto record = replica.state.get(key);
  return record && *record ? node::read_timestamp((*record)->value) : Timestamp();
}

// Every replica keeps the last write of a block of versions (HTH1 of history_thinning.h).
Timestamp cut_before(Timestamp commit) {
  return partition::block_start(commit).prev();
}

// STL4: the users, locks, sequences and keyspaces.
bool ignores_cut(std::string_view position) {
  if (position < partition::user_positions() || partition::is_lock(position)) return true;
  const std::string_view name = position.substr(partition::space_start(position).size());
  return name.starts_with(partition::kSequencePrefix) || name.starts_with(keyspace::kNamePrefix);
}

Result<> read_range(Replica& replica, const partition::Descriptor& range, Timestamp at,
                    const EachPage& each) {
  partition::DumpRequest request{.from = range.start, .shows_markers = at != kLatest};
  do {
    ASSIGN_OR_RETURN(const auto page, partition::dump_page(replica.state, request, at));
    ASSIGN_OR_RETURN(auto records, page.records());
    std::erase_if(records, [&](const auto& record) { return !range.contains(record.first); });
    RETURN_IF_ERROR(each(page, std::move(records)));
    request.from = page.next;
  } while (!request.from.empty() && range.contains(request.from));
  return {};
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
  std::string sequence;
  for (const partition::LaterWrite& write : writes) {
    if (record.tombstone && (write.deletes || write.keeps == Keeps::kValue)) continue;
    if (write.keeps == Keeps::kTaken) {
      if (!found) continue;
      record.version = commit;
      record.revision = record.revision.next();
      record.value = sequence =
          partition::after_taking(found->value, partition::count_taken(write.value));
      continue;
    }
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

}  // namespace

// STL1.
Settlement::Settlement(const std::vector<SurvivingStore*>& stores, Traces& traces)
    : traces_(traces) {
  const auto progress = [](const Replica* of) {
    return std::pair(of->state.applied().term, of->state.applied().index);
  };
  std::map<PartitionId, Replica*> latest;
  std::map<PartitionId, Timestamp> heard;  // the newest version of the nodes that have it
  for (SurvivingStore* store : stores)
    for (Replica& replica : store->replicas()) {
      const PartitionId id = replica.state.descriptor().id;
      if (Replica*& best = latest[id]; !best || progress(best) < progress(&replica))
        best = &replica;
      heard[id] = std::max(heard[id], store->newest());
      newest_ = std::max(newest_, store->newest());
      horizon_ = std::max(horizon_, time_in_meta(replica, node::kHorizonKey));
    }
  ranges_[""];
  for (const auto& [id, replica] : latest) {
    ranges_[replica->state.descriptor().start];
    ranges_[replica->state.descriptor().end];
  }
  for (const auto& [id, replica] : latest) {
    const partition::Descriptor& its = replica->state.descriptor();
    for (auto each = ranges_.find(its.start); each != ranges_.end() && its.contains(each->first);
         ++each)
      if (Replica*& owner = each->second.replica;
          !owner || owner->state.descriptor().generation < its.generation)
        owner = replica;
  }
  for (auto each = ranges_.begin(); each != ranges_.end(); ++each) {
    Range& range = each->second;
    range.bounds.start = each->first;
    if (std::next(each) != ranges_.end()) range.bounds.end = std::next(each)->first;
    if (!range.replica) continue;
    horizon_ = std::max(horizon_, range.replica->state.horizon());
    behind_since_ = std::min(behind_since_, heard[range.replica->state.descriptor().id]);
  }
}

std::vector<partition::PositionRange> Settlement::lost() const {
  std::vector<partition::PositionRange> lost;
  for (const auto& [start, range] : ranges_)
    if (!range.replica) lost.push_back({start, range.bounds.end});
  return lost;
}

Settlement::Replica* Settlement::owner_of(const std::string& position) const {
  return std::prev(ranges_.upper_bound(position))->second.replica;
}

Result<> Settlement::settle(CutReach reach) {
  const uint64_t newest_ms = txn::millis_of(newest_);
  const Timestamp recent = txn::timestamp_of(
      newest_ms - std::min(static_cast<uint64_t>(kShortReach.millis()), newest_ms));
  if (!owner_of("")) horizon_ = std::max(horizon_, recent);  // only meta records it
  earliest_cut_ = reach == CutReach::kNone    ? kLatest
                  : reach == CutReach::kShort ? std::max(horizon_, recent)
                                              : horizon_;
  for (auto& [name, trace] : traces_.all()) {
    find_commit(trace);
    if (trace.commit) check_writes(trace);
  }
  for (const auto& [start, range] : ranges_)
    if (range.replica) RETURN_IF_ERROR(resolve_intents(range));
  for (const auto& [start, range] : ranges_)
    if (range.replica && behind_since_ < newest_) RETURN_IF_ERROR(check_untraced(range));
  if (settled_.cut != kLatest) SOMETIMES(recovery_cuts_a_partial_transaction);
  return {};
}

// The anchor forgets a transaction soon. A version at the time of its Decide then shows the commit.
void Settlement::find_commit(Trace& trace) const {
  if (trace.commit) return;
  if (const Replica* anchor = trace.anchor.empty() ? nullptr : owner_of(trace.anchor))
    if (const auto reply = anchor->state.executed(trace.id)) {
      trace.is_aborted = reply->outcome != partition::Outcome::kDone;
      if (!trace.is_aborted) trace.commit = reply->version;
      return;
    }
  if (!trace.proposed || trace.is_aborted) return;
  for (const std::string& position : trace.positions) {
    Replica* owner = owner_of(position);
    if (!owner) continue;
    if (const auto seen = owner->state.seen(position, trace.proposed);
        seen && seen->version == trace.proposed)
      trace.commit = trace.proposed;
  }
}

// STL3. A deposed anchor may have decided otherwise than its successor.
void Settlement::check_writes(const Trace& trace) {
  bool is_partial = trace.is_aborted;
  const auto note_lack = [&](const Replica& owner) {
    is_partial = true;
    lagging_.insert(owner.store);
    behind_since_ = std::min({behind_since_, owner.state.last_version(), trace.commit.prev()});
  };
  for (const std::string& position : trace.positions)
    if (const Replica* owner = owner_of(position); owner && !owner->has_write(trace, position))
      note_lack(*owner);
  if (const Replica* anchor = trace.anchor.empty() ? nullptr : owner_of(trace.anchor);
      anchor && !trace.has_record && anchor->state.last_version() < trace.commit)
    note_lack(*anchor);
  for (const std::string& position : trace.positions) {
    if (is_partial) note_partial(trace.commit, position);
    if (is_partial || trace.has_record) checked_.emplace(trace.commit, position);
  }
}

// STL3. Only a commit over several partitions writes at an even version.
Result<> Settlement::check_untraced(const Range& range) {
  using engine::RowKind;
  if (range.replica->state.last_version() <= behind_since_) return {};
  const std::string from = partition::rows_from(RowKind::kRecord, range.bounds.start);
  const std::string to = range.bounds.end.empty()
                             ? partition::rows_from(RowKind::kRecord, "\xff")
                             : partition::rows_from(RowKind::kRecord, range.bounds.end);
  return range.replica->store->engine().scan(
      from, to, [this](std::string_view row, std::string_view value) {
        const auto record = partition::read_record_row(row, value);
        const std::string_view position = partition::position_in_record_row(row);
        if (record && record->version > std::max(behind_since_, kTimelineBegins) &&
            record->version.value() % 2 == 0 && !ignores_cut(position) &&
            !checked_.contains({record->version, position})) {
          SOMETIMES(recovery_meets_an_untraced_commit);
          note_partial(record->version, position);
        }
        return true;
      });
}

void Settlement::note_partial(Timestamp commit, std::string_view position) {
  const Timestamp cut = cut_before(commit);
  if (cut >= earliest_cut_) {
    settled_.cut = std::min(settled_.cut, cut);
    return;
  }
  settled_.has_history &= cut >= horizon_;
  name_partial(commit, position);
}

void Settlement::name_partial(Timestamp since, std::string_view position) {
  settled_.partial_since = std::min(settled_.partial_since, since);
  const std::string key = partition::key_of(position);
  const std::string_view owner = partition::owner_of_page(key);
  if (settled_.partial_keys.size() < Settled::kPartialKeysMax)
    settled_.partial_keys.emplace(owner.empty() ? key : owner);
}

// STL2.
Result<> Settlement::resolve_intents(const Range& range) {
  for (const auto& [position, intent] : range.replica->state.transactions().intents()) {
    if (!range.bounds.contains(position)) continue;
    const Trace& trace = traces_.all().at(partition::name_of(intent.id));
    // An intent from after the commit belongs to a repetition of its transaction.
    const bool is_committed = trace.commit > intent.version;
    ++(is_committed ? settled_.committed_intents : settled_.dropped_intents);
    if (is_committed)
      RETURN_IF_ERROR(commit_intent(*range.replica, position, intent, trace.commit));
    if (!trace.commit && !trace.is_aborted) behind_since_ = std::min(behind_since_, intent.version);
  }
  return {};
}

Result<Timestamp> Settlement::copy(const AddPage& add) {
  Timestamp at = kTimelineBegins;
  for (const auto& [start, range] : ranges_) {
    if (!range.replica) continue;
    ASSIGN_OR_RETURN(const Timestamp latest, copy_range(range, add));
    at = std::max(at, latest);
  }
  return Timestamp((at.value() | 1) + 1);
}

// Returns the latest time that the replica knows.
Result<Timestamp> Settlement::copy_range(const Range& range, const AddPage& add) {
  Replica& replica = *range.replica;
  Timestamp latest =
      std::max(replica.state.last_version(), time_in_meta(replica, node::kTimelineKey));
  const PageTime read{.wall_ms = replica.state.downtime().wall_ms(replica.state.log_time())};
  // A prefix with a short retention may have dropped its value at the cut.
  std::set<std::string, std::less<>> without_history;
  if (settled_.cut != kLatest)
    RETURN_IF_ERROR(read_range(replica, range.bounds, settled_.cut, [&](auto& page, auto records) {
      std::erase_if(records, [&](const auto& each) {
        if (partition::is_history_gap(each.second.fields)) without_history.emplace(each.first);
        return ignores_cut(each.first) || without_history.contains(each.first);
      });
      return add(page, records, read);
    }));
  RETURN_IF_ERROR(read_range(replica, range.bounds, kLatest, [&](auto& page, auto records) {
    std::erase_if(records, [&](const auto& each) {
      latest = std::max(latest, each.second.version);
      if (settled_.cut == kLatest || ignores_cut(each.first)) return false;
      if (without_history.contains(each.first)) {
        settled_.has_history = false;
        name_partial(settled_.cut, each.first);
        return false;
      }
      settled_.undone_records += each.second.version > settled_.cut ? 1 : 0;
      return true;
    });
    return add(page, records, read);
  }));
  return latest;
}

}  // namespace kahuna::backup
