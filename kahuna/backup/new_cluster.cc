#include "kahuna/backup/new_cluster.h"

#include <algorithm>

#include "kahuna/backup/catalog.h"
#include "kahuna/backup/place.h"
#include "kahuna/node/horizon.h"
#include "kahuna/node/oracle.h"
#include "kahuna/partition/keyspaces.h"
#include "kahuna/partition/lease.h"
#include "kahuna/partition/lock.h"
#include "kahuna/partition/map.h"
#include "kahuna/partition/restored.h"
#include "kahuna/partition/sequence.h"
#include "kahuna/txn/timeline.h"

namespace kahuna::backup {
namespace {

constexpr const char* kUnfinished = "unfinished-restore";
constexpr raft::LogPosition kRestoredBase{Index(1000), raft::kFoundingBase.term};  // N3
constexpr LogTime kRestoredLogTime{1000};
constexpr size_t kRestoredReplicas = 3;

}  // namespace

NewCluster::NewCluster(Target target) : target_(std::move(target)) {}

NewCluster::~NewCluster() {
  store_.reset();
  for (size_t i = 0; has_begun_ && i < target_.founders.size(); ++i)
    for (const char* part : {"/store", "/node", "/scratch"}) remove_tree(staging(i) + part);
}

std::string NewCluster::staging(size_t founder) const {
  return target_.home_of(target_.founders[founder].first) + "/" + kUnfinished;
}

Result<> NewCluster::begin() {
  ASSIGN_OR_RETURN(lock_, lock_directory(target_.directory));
  for (const auto& [name, address] : target_.founders) {
    const std::string home = target_.home_of(name);
    RETURN_IF_ERROR(make_directories(home));
    ASSIGN_OR_RETURN(const auto names, names_in(home));
    for (const std::string& found : names)
      if (found != kUnfinished && found != "lock" && found != "lost+found")
        return fail(ErrorCode::kInUse,
                    home + " holds '" + found + "'; a new cluster needs an empty directory");
  }
  has_begun_ = true;
  for (size_t i = 0; i < target_.founders.size(); ++i) {
    remove_tree(staging(i));
    RETURN_IF_ERROR(make_directories(staging(i)));
  }
  ASSIGN_OR_RETURN(store_, Place::open(staging(0) + "/store"));
  founded_.cluster = ClusterId(store_->host().random("cluster").next() | 1);
  // After a crash a cluster's clock is up to one window ahead.
  const auto wall_ms = static_cast<uint64_t>(store_->host().clock->wall().nanos() / 1'000'000);
  now_ = txn::timestamp_of(wall_ms + txn::Timeline::kWindowMillis);
  return store_->open_engine(/*is_rocks=*/true);
}

Result<bool> NewCluster::has(std::string_view position) {
  std::string row, value;
  return store_->engine().first(partition::rows_from(engine::RowKind::kRecord, position),
                                partition::rows_after(engine::RowKind::kRecord, position), row,
                                value);
}

Result<> NewCluster::add(const partition::DumpPage& page,
                         const partition::DumpPage::Records& records, int64_t late_ms) {
  state_.first_token = std::max(state_.first_token, page.first_token);
  state_.ephemeral_begins = std::max<uint64_t>(
      state_.ephemeral_begins, partition::first_ephemeral_revision(page.ephemeral_begins).value());
  const auto convert = [&](LogTime deadline) {
    if (deadline <= partition::kLeaseEnded) return deadline;
    const int64_t left_ms =
        static_cast<int64_t>(deadline.value() - page.log_time.value()) + late_ms;
    return LogTime(kRestoredLogTime.value() + static_cast<uint64_t>(std::max<int64_t>(left_ms, 0)));
  };
  engine::WriteBatch batch;
  std::string value;
  for (auto [position, record] : records) {
    record.fields.deadline = convert(record.fields.deadline);
    if (partition::is_lock(position)) {
      record.revision = Revision(next_token(record.revision.next()).value() - 1);
      if (!record.tombstone)
        record.value = value = partition::with_deadlines(record.value, convert);
    }
    ASSIGN_OR_RETURN(const auto moved, moved_ahead(position, record));
    if (moved) record.value = *moved;
    if (position < partition::user_positions()) founded_.has_users = true;
    put_record(batch, position, record, kRestoredBase.index);
  }
  founded_.records += records.size();
  return batch.empty() ? Result<>() : store_->write(batch);
}

Revision NewCluster::next_token(Revision in_backup) const {
  return Revision(std::max(in_backup.value() + static_cast<int64_t>(target_.skipped_tokens),
                           partition::token_floor_at(now_)));
}

Result<std::optional<std::string>> NewCluster::moved_ahead(std::string_view position,
                                                           const partition::RecordRow& record) {
  if (record.tombstone) return std::nullopt;
  if (record.fields.type == partition::kKeyspaceType && partition::is_keyspace_root(position))
    return partition::restored_keyspace_root(record.value, record.version, now_);
  // The records of idempotency keys have the type of sequences, and a deadline.
  if (record.fields.type != partition::kSequenceType || record.fields.deadline) return std::nullopt;
  const std::string key = partition::key_of(position);
  if (!key.starts_with(partition::kSequencePrefix)) return std::nullopt;
  return skip_numbers(key.substr(partition::kSequencePrefix.size()), record.value);
}

std::optional<std::string> NewCluster::skip_numbers(std::string_view name, std::string_view value) {
  auto sequence = partition::read_sequence(value);
  // A sequence that cycles repeats its numbers anyway.
  if (!sequence || sequence->cycle || sequence->exhausted) return std::nullopt;
  if (target_.skipped_numbers == 0) {
    founded_.repeating_sequences.emplace_back(name);
    return std::nullopt;
  }
  partition::take(*sequence, target_.skipped_numbers, /*as_many=*/true);
  if (sequence->exhausted) founded_.exhausted_sequences.emplace_back(name);
  return partition::write_sequence(*sequence);
}

Result<> NewCluster::write_states() {
  const Timestamp at = founded_.at, begins = std::max(at, now_);
  state_.log_time = kRestoredLogTime;
  state_.level = kCurrentSemanticLevel;
  state_.version = at;
  state_.first_token = next_token(state_.first_token);
  state_.ephemeral_begins =
      std::max<uint64_t>(state_.ephemeral_begins, partition::token_floor_at(begins));
  engine::WriteBatch batch;
  std::string value;
  for (const auto& [key, time] : {std::pair(node::kTimelineKey, begins),
                                  {partition::kRestoredKey, begins},
                                  {node::kHorizonKey, at}}) {
    value = std::to_string(time.value());
    put_record(
        batch, partition::position_of(key),
        {.revision = Revision(0), .version = at, .created = {at, Revision(0)}, .value = value},
        kRestoredBase.index);
  }
  partition::make_state_value(state_, value);
  for (const partition::Descriptor& each : partition::founding_descriptors(target_.partitions)) {
    batch.put(partition::make_state_row(each.id), value);
    partition::put_descriptor(each, batch);
    batch.set_applied({each.id, kRestoredBase});
  }
  RETURN_IF_ERROR(store_->write(batch));
  return store_->flush();
}

Result<> NewCluster::write_identities() {
  node::Founding founding{.cluster = founded_.cluster,
                          .partitions = target_.partitions,
                          .level = kCurrentSemanticLevel,
                          .replicas = kRestoredReplicas};
  std::vector<std::unique_ptr<Place>> places;
  for (const auto& [name, address] : target_.founders) {
    ASSIGN_OR_RETURN(auto place, Place::open(staging(places.size()) + "/node"));
    RETURN_IF_ERROR(place->load_identity(name));
    founding.members.push_back({place->identity().node(), name, address});
    places.push_back(std::move(place));
  }
  for (const auto& place : places) {
    RETURN_IF_ERROR(place->create_journal());
    RETURN_IF_ERROR(
        place->run([&](Suspend s) { return place->identity().found(s, place->host(), founding); }));
  }
  return {};
}

Result<Founded> NewCluster::finish(Timestamp at) {
  constexpr uint64_t kClockSkewMaxMs = 60'000;
  founded_.at = at;
  founded_.is_clock_behind = txn::millis_of(at) > txn::millis_of(now_) + kClockSkewMaxMs;
  RETURN_IF_ERROR(write_states());
  store_.reset();
  RETURN_IF_ERROR(write_identities());
  const std::string engine = staging(0) + "/store/engine";
  for (size_t i = 1; i < target_.founders.size(); ++i)
    RETURN_IF_ERROR(copy_engine(engine, staging(i) + "/node/engine", /*links=*/false));
  RETURN_IF_ERROR(move_durably(engine, staging(0) + "/node/engine"));
  for (size_t i = 0; i < target_.founders.size(); ++i) {
    for (const char* part : {"/engine", "/journal", "/identity"})  // N2
      RETURN_IF_ERROR(move_durably(staging(i) + "/node" + part,
                                   target_.home_of(target_.founders[i].first) + part));
    remove_tree(staging(i));
  }
  return founded_;
}

}  // namespace kahuna::backup
