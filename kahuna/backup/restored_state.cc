#include "kahuna/backup/restored_state.h"

#include <algorithm>

#include "kahuna/backup/place.h"
#include "kahuna/node/clock/horizon.h"
#include "kahuna/node/clock/oracle.h"
#include "kahuna/partition/format/lease.h"
#include "kahuna/partition/format/lock.h"
#include "kahuna/partition/format/map.h"
#include "kahuna/partition/format/restored.h"
#include "kahuna/partition/format/sequence.h"
#include "kahuna/partition/state/due_keys.h"
#include "kahuna/partition/state/keyspaces.h"
#include "kahuna/txn/timeline.h"

namespace kahuna::backup {
namespace {

constexpr raft::LogPosition kRestoredBase{Index(1000), raft::kFoundingBase.term};  // NC3
constexpr LogTime kRestoredLogTime{1000};
constexpr size_t kRestoredReplicas = 3;

// The old clock showed `read_at` so long after the time at which the new one begins. A deadline
// that has passed by then lies just before that.
LogTime restored_deadline(LogTime read_at, int64_t late_ms, LogTime deadline) {
  if (deadline <= partition::kLeaseEnded) return deadline;
  const int64_t left_ms = static_cast<int64_t>(deadline.value() - read_at.value()) + late_ms;
  return LogTime(kRestoredLogTime.value() + static_cast<uint64_t>(std::max<int64_t>(left_ms, -1)));
}

}  // namespace

RestoredState::RestoredState(Target target, Host& host) : target_(std::move(target)) {
  founded_.cluster = ClusterId(host.random("cluster").next() | 1);
  // A time before 1970 would wrap to a timestamp that every replica refuses.
  wall_ms_ = std::max<int64_t>(host.clock->wall().nanos() / 1'000'000, 0);
  // After a crash a cluster's clock is up to one window ahead.
  now_ = txn::timestamp_of(static_cast<uint64_t>(wall_ms_) + txn::Timeline::kWindowMillis);
}

Result<> RestoredState::add(const partition::DumpPage& page,
                            const partition::DumpPage::Records& records, PageTime read,
                            engine::WriteBatch& batch) {
  if (target_.resets_clock && partition::millis_since_2025(now_) == 0)
    return fail(ErrorCode::kInvalid,
                "this machine's clock is before 2025; set it before you use --reset-clock");
  state_.first_token = std::max(state_.first_token, page.first_token);
  state_.ephemeral_begins = std::max<uint64_t>(
      state_.ephemeral_begins, partition::first_ephemeral_revision(page.ephemeral_begins).value());
  // The newest backup of a chain comes first.
  if (page.replicas >= 0 && !founded_.replicas) {
    founded_.replicas = std::min(static_cast<size_t>(page.replicas), raft::kVotersMax);
    founded_.schedule =
        node::decode_backup_schedule(page.backup_schedule).value_or(node::BackupSchedule());
  }
  const auto convert = std::bind_front(restored_deadline, page.log_time, read.late_ms);
  int64_t keys_late_ms = read.late_ms;  // NC8
  if (read.wall_ms && !target_.keeps_ttls)
    keys_late_ms =
        std::min(keys_late_ms, *read.wall_ms + partition::Downtime::kMarginMs - wall_ms_);
  std::string value;
  for (auto [position, record] : records) {
    const int64_t late_ms = partition::keeps_log_time(record.fields) ? read.late_ms : keys_late_ms;
    record.fields.deadline = restored_deadline(page.log_time, late_ms, record.fields.deadline);
    if (!record.tombstone && partition::is_due(record.fields, kRestoredLogTime) &&
        partition::owner_bytes_of_page(position) == 0)
      ++founded_.expired_keys;
    if (partition::is_lock(position)) {
      record.revision = Revision(next_token(record.revision.next()).value() - 1);
      if (!record.tombstone)
        record.value = value = partition::with_deadlines(record.value, convert);
    }
    ASSIGN_OR_RETURN(const auto moved, moved_ahead(position, record));
    if (moved) record.value = *moved;
    for (Timestamp* version : {&record.version, &record.created.version})
      if (is_reset(*version)) *version = Timestamp(now_.value() - 1);
    if (partition::is_record_of_users(position)) founded_.has_users = true;
    put_record(batch, position, record, kRestoredBase.index);
  }
  founded_.records += records.size();
  return {};
}

Revision RestoredState::next_token(Revision in_backup) const {
  // A token far above the floor stems from a restore with a clock in the future. It rises at the
  // highest rate that a partition may average.
  constexpr int64_t kUsedPerMilliMax = 256, kWeekMs = int64_t{7} * 86'400'000;
  const int64_t floor = partition::token_floor_at(now_);
  const int64_t margin = target_.resets_clock ? 0 : kWeekMs * partition::kTokensPerMilli;
  const int64_t rise = in_backup.value() > floor + margin
                           ? partition::millis_since_2025(now_) * kUsedPerMilliMax
                           : 0;
  return Revision(
      std::max(in_backup.value() + rise + static_cast<int64_t>(target_.skipped_tokens), floor));
}

// The ephemeral tokens of a restored cluster follow its clock, also into the future.
uint64_t RestoredState::next_ephemeral_token(Timestamp at) const {
  using partition::token_floor_at;
  auto last = static_cast<int64_t>(state_.ephemeral_begins);
  if (last >= partition::kTokenFloorMin || !is_reset(at)) last = std::max(last, token_floor_at(at));
  const int64_t rise = std::max<int64_t>(token_floor_at(now_) - token_floor_at(earliest(at)), 0);
  return static_cast<uint64_t>(std::max(last + rise, token_floor_at(now_)));
}

Result<std::optional<std::string>> RestoredState::moved_ahead(std::string_view position,
                                                              const partition::RecordRow& record) {
  if (record.tombstone) return std::nullopt;
  if (record.fields.type == partition::kKeyspaceType && partition::is_keyspace_root(position))
    return partition::restored_keyspace_root(record.value, earliest(record.version), now_);
  // The records of idempotency keys have the type of sequences, and a deadline.
  if (record.fields.type != partition::kSequenceType || record.fields.deadline) return std::nullopt;
  const std::string key = partition::key_of(position);
  if (!key.starts_with(partition::kSequencePrefix)) return std::nullopt;
  return skip_numbers(key.substr(partition::kSequencePrefix.size()), record.value);
}

std::optional<std::string> RestoredState::skip_numbers(std::string_view name,
                                                       std::string_view value) {
  auto sequence = partition::read_sequence(value);
  // A sequence that cycles repeats its numbers anyway.
  if (!sequence || sequence->cycle) return std::nullopt;
  // The old cluster may have raised the bound of an exhausted one.
  sequence->is_unconfirmed = !target_.skipped_numbers;
  if (sequence->is_unconfirmed && !sequence->exhausted)
    founded_.repeating_sequences.emplace_back(name);
  if (target_.skipped_numbers.value_or(0) > 0 && !sequence->exhausted) {
    partition::take(*sequence, target_.skipped_numbers.value_or(0), /*as_many=*/true);
    if (sequence->exhausted) founded_.exhausted_sequences.emplace_back(name);
  }
  return partition::write_sequence(*sequence);
}

const Founded& RestoredState::finish(Timestamp at, engine::WriteBatch& batch) {
  constexpr uint64_t kClockSkewMaxMs = 60'000;
  founded_.at = at;
  state_.ephemeral_begins = next_ephemeral_token(at);
  if (is_reset(at)) at = founded_.reset_to = now_;
  founded_.is_clock_behind = txn::millis_of(at) > txn::millis_of(now_) + kClockSkewMaxMs;
  const Timestamp begins = std::max(at, now_);
  state_.log_time = kRestoredLogTime;
  state_.level = kCurrentSemanticLevel;
  state_.version = at;
  state_.first_token = next_token(state_.first_token);
  const auto put = [&](std::string_view key, const std::string& text) {
    put_record(
        batch, partition::position_of(key),
        {.revision = Revision(0), .version = at, .created = {at, Revision(0)}, .value = text},
        kRestoredBase.index);
  };
  put(node::kTimelineKey, std::to_string(begins.value()));
  put(partition::kRestoredKey, std::to_string(begins.value()));
  put(node::kHorizonKey, std::to_string(at.value()));
  if (!founded_.schedule.target.empty()) {
    founded_.schedule.is_paused = true;
    founded_.schedule.set_ms = static_cast<int64_t>(txn::millis_of(now_));
    put("__kahuna:setting:backup-schedule", node::encode(founded_.schedule));
  }
  // NC8. A clock that is behind the data has subtracted no age. The age has lost the margin already.
  if (!target_.keeps_ttls)
    state_.downtime.origins[partition::Downtime::kAnyMember] =
        std::max(wall_ms_, static_cast<int64_t>(txn::millis_of(at))) -
        static_cast<int64_t>(kRestoredLogTime.value()) - partition::Downtime::kMarginMs;
  std::string value;
  partition::make_state_value(state_, value);
  for (const partition::Descriptor& each : partition::founding_descriptors(target_.partitions)) {
    batch.put(partition::make_state_row(each.id), value);
    partition::put_descriptor(each, batch);
    batch.set_applied({each.id, kRestoredBase});
  }
  return founded_;
}

node::Founding RestoredState::founding() const {
  return {.cluster = founded_.cluster,
          .partitions = target_.partitions,
          .level = kCurrentSemanticLevel,
          .replicas = founded_.replicas.value_or(kRestoredReplicas)};
}

}  // namespace kahuna::backup
