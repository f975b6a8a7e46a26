#include "kahuna/gateway/redis/cluster/txn_database.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "kahuna/collections/collection.h"
#include "kahuna/collections/key_expiry.h"
#include "kahuna/collections/stream.h"
#include "kahuna/gateway/redis/cluster/cluster.h"
#include "kahuna/gateway/redis/protocol/limits.h"
#include "kahuna/partition/format/hidden_keys.h"
#include "kahuna/txn/upload.h"
#include "runtime/check.h"
#include "runtime/probe.h"
#include "runtime/sync.h"

namespace kahuna::gateway::redis {
namespace {

// Reads at once: few until it is known that the values are small.
size_t reads_at_once(size_t reads, size_t bytes) {
  constexpr size_t kAtOnceMin = 64, kAtOnceMax = 1024, kBytesAtOnce = size_t{4} << 20;
  return std::clamp(std::min(4 * reads, reads * kBytesAtOnce / (bytes + 1)), kAtOnceMin,
                    kAtOnceMax);
}

// A command that ignores values keeps all of them up to this sum, and then only short ones.
constexpr size_t kPeekedBytesMax = size_t{1} << 20, kShortValueBytes = 128;
constexpr Duration kNameWork = Duration::nanos(500);

std::optional<Duration> duration_of(std::optional<int64_t> ttl_ms) {
  if (!ttl_ms) return std::nullopt;
  return Duration::millis(std::max<int64_t>(*ttl_ms, 1));
}

Error too_long(const std::string& limit) {
  return {ErrorCode::kTooLarge, "the command, script or transaction did not end within " + limit +
                                    "; nothing was done; do it in parts"};
}

}  // namespace

// Every command may name kKeysMax short keys, and its request has paid for them.
void TxnDatabase::count_read(std::string_view key) {
  constexpr size_t kReadKeyBytes = 400, kShortKeyBytes = 128;
  const size_t bytes = (++reads_ > kKeysMax ? kReadKeyBytes : 0) +
                       (key.size() > kShortKeyBytes ? 2 * key.size() : 0);
  key_charge_ += bytes;
  charge_.add(bytes);
}

Result<> TxnDatabase::note_found(std::string_view key, txn::Attempt::Seen&& its, bool keeps_value) {
  const size_t size = its.value.value.size();
  const bool drops = !keeps_value && !its.value.value.starts_with(partition::kCollectionBegin) &&
                     ((size > kShortValueBytes && bytes_ > kPeekedBytesMax) ||
                      FAULT_POINT(redis_peeked_value_is_dropped));
  (drops ? dropped_bytes_ : bytes_) += size;
  progress_.count(1, size);
  has_read_ = true;
  if (drops) {
    std::string().swap(its.value.value);
    charge_.set(charge_.bytes() - std::min(charge_.bytes(), kReplyCopies * size));
  }
  std::optional<Found>& stored = slot_of(key).found;
  if (!stored) count_read(key);
  Found& found = stored.emplace(
      Found{.state = {its.exists, its.value.revision, its.exists ? its.value.version : Timestamp()},
            .flushable = its.flushable,
            .lacks_value = drops && size > 0});
  if (its.exists) found.seen = {.exists = true, .value = std::move(its.value.value), .ttl_ms = {}};
  found.seen.has_lease = its.lease != 0;
  if (its.exists && its.ttl > Duration()) found.seen.ttl_ms = its.ttl.millis();
  if (its.exists &&
      (holds_keys_ || collections::needs_translation(found.seen.value, found.seen.ttl_ms)))
    translate_found(key, found);
  if (reads_ > kReadsWithoutSnapshotMax && !attempt_.snapshot()) {
    is_overtaken_ = true;
    return fail(ErrorCode::kTimeout, "the transaction reads too many keys without a snapshot");
  }
  if (reads_ > kReadKeysMax)
    return fail(ErrorCode::kTooLarge, "one command or transaction may read " +
                                          std::to_string(kReadKeysMax) +
                                          " keys at most; do it in parts");
  if (bytes_ <= kReadBytesMax) return {};
  return fail(ErrorCode::kTooLarge, "the values that are read have more than " +
                                        std::to_string(kReadBytesMax) +
                                        " bytes together; request fewer keys");
}

TxnDatabase::Slot& TxnDatabase::slot_to_write(std::string_view key) {
  ++writes_;
  pacer_.spend(kSlotWork);
  Slot& slot = slot_of(key);
  if (!slot.is_written()) progress_.count(1, 0);
  if (quotas_) note_for_quotas(key, slot);
  return slot;
}

TxnDatabase::Slot& TxnDatabase::slot_of(std::string_view key) {
  const auto slot = slots_.lower_bound(key);
  if (slot != slots_.end() && slot->first == key) return slot->second;
  return slots_.try_emplace(slot, std::string(key))->second;
}

Result<> TxnDatabase::fetch(const Names& keys, bool keeps_values) {
  // Many keys are worth a round trip of their own.
  const bool may_skip = is_void() || keys.size() <= Reconnaissance::kSkipsOfACommand;
  size_t count = 0;
  for (auto next = keys.begin(); next != keys.end();) {
    const size_t at_once = reads_at_once(count, bytes_ + dropped_bytes_);
    std::vector<std::string_view> some;
    for (; next != keys.end() && some.size() < at_once; ++next)
      if (const auto known = slots_.find(*next);
          known == slots_.end()
              ? !may_skip || !skips(*next)
              : keeps_values && known->second.found && known->second.found->lacks_value)
        some.push_back(*next);
    count += some.size();
    RETURN_IF_ERROR(fetch_at_once(some, keeps_values));
  }
  return {};
}

Result<> TxnDatabase::prefetch(std::span<const std::string> keys) {
  Names unknown;
  for (const std::string& key : keys) {
    pacer_.spend(kSlotWork);
    if (!key.empty()) unknown.insert(key);
  }
  return fetch(unknown);
}

Result<> TxnDatabase::fetch_at_once(const std::vector<std::string_view>& keys, bool keeps_values) {
  constexpr Duration kReadWork = Duration::micros(1);
  RETURN_IF_ERROR(spend(kReadWork * std::ssize(keys)));
  if (keys.empty()) return {};
  const Time sent = cluster_.host.clock->now();
  ASSIGN_OR_RETURN(auto seen, attempt_.look_all(s_, keys, keys.size()));
  progress_.count(0, 0, cluster_.host.clock->now() - sent);
  for (size_t i = 0; i < keys.size(); ++i)
    RETURN_IF_ERROR(note_found(keys[i], std::move(seen[i]), keeps_values));
  return {};
}

std::optional<KeyState> TxnDatabase::state_of(std::string_view key) const {
  const Slot& slot = slots_.find(key)->second;
  return slot.is_written() ? std::nullopt : std::optional(slot.found->state);
}

bool TxnDatabase::is_flushable(std::string_view key) const {
  const Slot& slot = slots_.find(key)->second;
  return slot.value || (slot.found && (slot.found->flushable || slot.found->seen.value.starts_with(
                                                                    partition::kCollectionBegin)));
}

Result<std::vector<TxnDatabase::Change>> TxnDatabase::changes(std::string_view prefix) {
  std::vector<Change> changes;
  std::vector<std::string_view> unread;
  for (auto it = slots_.lower_bound(prefix); it != slots_.end() && it->first.starts_with(prefix);
       ++it) {
    pacer_.spend(kNameWork);
    if (!it->second.is_written() || !partition::lies_below(it->first, prefix)) continue;
    changes.push_back({.name = it->first});
    if (!it->second.found) unread.push_back(it->first);
    if (unread.size() == reads_at_once(0, 0))
      RETURN_IF_ERROR(fetch_at_once(std::exchange(unread, {}), /*keeps_values=*/false));
  }
  RETURN_IF_ERROR(fetch_at_once(unread, /*keeps_values=*/false));
  for (Change& change : changes) {
    const Slot& slot = slot_of(change.name);
    change.existed = slot.found->state.exists;
    change.exists = !slot.removes && (slot.value || change.existed);
    change.is_created = change.exists && (!change.existed || slot.was_removed);
    change.ttl_before_ms = slot.found->seen.ttl_ms;
    if (change.exists) change.ttl_ms = slot.sets_expiry ? slot.ttl_ms : change.ttl_before_ms;
  }
  return changes;
}

Result<txn::Attempt*> TxnDatabase::attempt_to_list() {
  RETURN_IF_ERROR(spend({}));
  if (progress_.is_fixed()) return fail(ask_for_more_time());
  if (has_snapshot_) return &attempt_;
  needs_snapshot_ = true;
  return fail(ErrorCode::kTimeout, "the transaction lists keys without a snapshot");
}

Result<Database::Seen> TxnDatabase::read(std::string_view key, bool needs_value) {
  Slot& slot = slot_of(key);
  const bool reads_again = needs_value && slot.found && slot.found->lacks_value && !slot.value;
  if (!slot.is_whole() && (slot.found ? reads_again : !skips(key))) {
    const Time sent = cluster_.host.clock->now();
    ASSIGN_OR_RETURN(auto seen, attempt_.look(s_, key));
    progress_.count(0, 0, cluster_.host.clock->now() - sent);
    RETURN_IF_ERROR(note_found(key, std::move(seen), needs_value));
  }
  if (slot.found && slot.found->has_expired_fields && !slot.is_written())
    RETURN_IF_ERROR(record_expiry(key, *slot.found));
  if (counts_lookups_)
    ++(!slot.removes && (slot.value || slot.found->seen.exists) ? lookups_.hits : lookups_.misses);
  if (slot.removes) return Seen();
  Seen seen =
      slot.value ? Seen{.exists = true, .value = *slot.value, .ttl_ms = {}} : slot.found->seen;
  seen.ttl_ms = slot.sets_expiry || !slot.found ? slot.ttl_ms : slot.found->seen.ttl_ms;
  seen.has_lease = !slot.leaves_lease && slot.found && slot.found->seen.has_lease;
  RETURN_IF_ERROR(spend(collections::work_of_bytes(seen.value.size())));
  return seen;
}

Result<> TxnDatabase::spend(Duration work) {
  pacer_.spend(work);
  if (reconnaissance_.is_lost(this->work())) return fail(end_of_void_command());
  // Writes cannot fail, so their charge is checked here.
  constexpr size_t kUncheckedBytes = size_t{4} << 20;
  if (charge_.bytes() > admitted_ + kUncheckedBytes) {
    RETURN_IF_ERROR(charge_.admit(0));
    admitted_ = charge_.bytes();
  }
  const Time now = cluster_.host.clock->now();
  const Duration taken = now - progress_.began();
  if (this->work() > kWorkMax)
    return fail(too_long(std::to_string(kWorkMax.millis()) + " ms of work"));
  if (taken > kAttemptMax) return fail(too_long(std::to_string(kAttemptMax.millis()) + " ms"));
  if (needs_more_time_ || !progress_.advance(now)) return fail(ask_for_more_time());
  // A small attempt keeps its claims only while it reads.
  constexpr Duration kRenewal = Duration::millis(100);
  const bool renews = progress_.is_large() || (!progress_.is_fixed() && has_read_);
  if (renews && taken >= kRenewal && now >= renews_at_) {
    renews_at_ = now + kRenewal;
    has_read_ = false;
    attempt_.renew_claims();
  }
  return {};
}

Error TxnDatabase::ask_for_more_time() {
  needs_more_time_ = true;
  return too_long("the time of its batch");
}

Result<> TxnDatabase::take_for_reply(size_t bytes) {
  Result<> taken = charge_.take(kReplyCopies * bytes);
  if (!taken) refused_bytes_ = kReplyCopies * bytes;
  return taken;
}

Result<> TxnDatabase::reserve(size_t bytes) {
  RETURN_IF_ERROR(take_for_reply(bytes));
  reserved_ += bytes;
  return spend(collections::work_of_bytes(bytes));
}

Result<> TxnDatabase::charge_for(const Reply& reply) {
  release_reserved();
  return take_for_reply(reply_bytes(reply));
}

size_t TxnDatabase::release_reserved() {
  charge_.set(charge_.bytes() - (kReplyCopies * reserved_));
  return std::exchange(reserved_, 0);
}

void TxnDatabase::set_value(Slot& slot, std::string_view value) {
  pacer_.spend(collections::work_of_bytes(value.size()));
  const size_t before = slot.value ? slot.value->capacity() : 0;
  slot.value = value;
  charge_.add(slot.value->capacity() - before);
  progress_.count(0, slot.value->capacity() - before);
}

void TxnDatabase::put(std::string_view key, std::string_view value, std::optional<int64_t> ttl_ms) {
  Slot& slot = slot_to_write(key);
  set_value(slot, value);
  slot.ttl_ms = ttl_ms;
  slot.sets_expiry = slot.leaves_lease = true;
  slot.removes = false;
  events_.on_change(key, ttl_ms ? KeyChange::kValueAndExpiry : KeyChange::kValue);
}

void TxnDatabase::replace(std::string_view key, std::string_view value) {
  Slot& slot = slot_to_write(key);
  events_.on_change(key, KeyChange::kValue);
  // There is no expiry left to keep.
  if (std::exchange(slot.removes, false)) slot.sets_expiry = true;
  set_value(slot, value);
}

void TxnDatabase::expire(std::string_view key, std::optional<int64_t> ttl_ms) {
  Slot& slot = slot_to_write(key);
  if (slot.removes) return;
  events_.on_change(key, ttl_ms ? KeyChange::kExpiry : KeyChange::kNoExpiry);
  slot.ttl_ms = ttl_ms;
  slot.sets_expiry = true;
}

void TxnDatabase::remove(std::string_view key) {
  Slot& slot = slot_to_write(key);
  const bool is_absent = slot.removes || (!slot.value && slot.found && !slot.found->seen.exists);
  if (!is_absent) events_.on_change(key, KeyChange::kRemoval);
  if (slot.value && !(slot.found && slot.found->state.exists))
    slot.removed_value = std::move(slot.value);
  slot.value.reset();
  slot.ttl_ms.reset();
  slot.sets_expiry = false;
  slot.removes = slot.was_removed = slot.leaves_lease = true;
}

std::shared_ptr<const node::Quotas> TxnDatabase::full_quotas() const {
  const node::SharedQuotas& quotas = cluster_.service.view().quotas();
  return quotas.has_full_prefix() ? quotas.get() : nullptr;
}

void TxnDatabase::note_for_quotas(std::string_view key, const Slot& slot) {
  if (!unadmitted_.contains(key) && !quotas_->admit(key))
    unadmitted_.emplace(key, slot.removes ? std::optional(std::string()) : slot.value);
}

// Below full prefixes a unit may remove elements and move them, so that queues can drain.
Result<> TxnDatabase::admit_by_quotas() {
  Result<> refusal;
  uint64_t added = 0, removed = 0;
  for (const auto& [key, earlier] : std::exchange(unadmitted_, {})) {
    const Slot& slot = slot_of(key);
    const std::string* old = earlier ? &*earlier : slot.found ? &slot.found->seen.value : nullptr;
    // Only its expiry has changed.
    if ((!slot.value && !slot.removes) || (earlier && !earlier->empty() && slot.value == earlier))
      continue;
    Result<> admitted = quotas_->admit(key);
    if (old && slot.value && collections::only_drains(*old, *slot.value)) continue;
    const uint64_t before = old ? collections::size_of(*old) : 0;
    const uint64_t after = slot.value ? collections::size_of(*slot.value) : 0;
    if (slot.value && (after == 0 || after == before)) return admitted;
    (after > before ? added : removed) += std::max(after, before) - std::min(after, before);
    refusal = std::move(admitted);
  }
  return added > removed ? refusal : Result<>();
}

// As admit_by_quotas(), for all units together.
bool TxnDatabase::only_drains() const {
  const auto is_collection = [](const std::string& value) {
    return value.starts_with(partition::kCollectionBegin);
  };
  // Counting elements takes time, and most commits show sooner that they add some.
  bool may_shrink = false;
  for (const auto& [key, slot] : slots_) {
    if (slot.value && (!slot.found || !is_collection(*slot.value))) return false;
    if (!slot.found || (!slot.value && !slot.removes)) continue;
    const std::string& old = slot.found->seen.value;
    may_shrink |= is_collection(old) && (!slot.value || slot.value->size() <= old.size() ||
                                         slot.value->starts_with(partition::kTreeBegin));
  }
  uint64_t added = 0, removed = 0;
  for (const auto& [key, slot] : slots_) {
    if (!may_shrink || !slot.found || (!slot.value && !slot.removes)) continue;
    const std::string& old = slot.found->seen.value;
    if (slot.value && collections::only_drains(old, *slot.value)) continue;
    const uint64_t before = collections::size_of(old);
    const uint64_t after = slot.value ? collections::size_of(*slot.value) : 0;
    if (slot.value && (after == 0 || after == before)) return false;
    (after > before ? added : removed) += std::max(after, before) - std::min(after, before);
  }
  return may_shrink && added <= removed;
}

void TxnDatabase::write_value(std::string_view key, const Slot& slot) {
  if (slot.sets_expiry && slot.leaves_lease)
    return attempt_.put(key, *slot.value, duration_of(slot.ttl_ms));
  if (slot.sets_expiry)
    return attempt_.put_keeping_lease(key, *slot.value, duration_of(slot.ttl_ms));
  attempt_.replace(key, *slot.value);
}

size_t TxnDatabase::write_earlier(std::string_view key, Slot& slot) {
  const bool existed = slot.found && slot.found->state.exists;
  std::optional<std::string> value = std::exchange(slot.removed_value, std::nullopt);
  if (slot.removes && value && !existed) {
    // A removal alone would change nothing that WATCH could notice.
    SOMETIMES(redis_commit_creates_and_deletes_a_key);
    if (partition::is_tree_of(partition::kStringTree, *value) ||
        value->size() > partition::kValueBytesMax)
      value->clear();  // its pages are not written
    attempt_.put(key, *value);
  } else if (slot.value && slot.was_removed && existed && !slot.found->flushable &&
             cluster_.has_level(kCreatorMarkLevel)) {
    // A put alone would leave the key to its earlier creator.
    value.reset();
    attempt_.remove(key);
  } else {
    return 0;
  }
  attempt_.keep_writes();
  return key.size() + (value ? value->size() : 0);
}

Result<> TxnDatabase::finish(size_t other_bytes) {
  CHECK(!is_void());           // REC1
  RETURN_IF_ERROR(spend({}));  // a command may have turned such an error into its reply
  CHECK(unadmitted_.empty());
  if (only_drains()) attempt_.mark_as_draining();
  size_t keys = 0, pages = 0, earlier = 0, bytes = 0;
  txn::CommitSize commit;  // as the attempt will count it
  for (auto& [key, slot] : slots_) {
    if (slot.found) commit.add(key.size());
    if (!slot.is_written()) continue;
    translate_written(key, slot);
    const size_t size = slot.value ? slot.value->size() : 0;
    if (size > partition::kValueBytesMax)
      return fail(ErrorCode::kTooLarge, "a value without pages has 1 MiB at most");
    pacer_.spend(kSlotWork + collections::work_of_bytes(size));
    ++keys;
    commit.add(key.size());
    for (size_t left = finish_pages(key, slot, bytes); left > 0; --left, ++pages)
      commit.add(partition::kPagePrefix.size() + partition::kPageDigits + key.size());
    bytes += key.size() + size;
    if (const size_t more = write_earlier(key, slot); more > 0) {
      ++earlier;
      commit.add(key.size());
      bytes += more;
    }
    if (slot.removes)
      attempt_.remove(key);
    else if (slot.value)
      write_value(key, slot);
    else if (slot.sets_expiry)
      attempt_.extend(key, duration_of(slot.ttl_ms));
    if (slot.value) std::string().swap(*slot.value);
  }
  commit.bytes += bytes;
  const size_t table_bytes = ((keys + earlier) * kPerKeyBytes) + (pages * kPerPageBytes);
  return check_size(keys, bytes, bytes + other_bytes + table_bytes, commit.is_large());
}

Result<> TxnDatabase::check_size(size_t keys, size_t bytes, size_t entry_bytes, bool needs_pieces) {
  const auto too_large = [&](size_t keys_max, size_t bytes_max) {
    return fail(ErrorCode::kTooLarge,
                "one command or transaction may write " + std::to_string(keys_max) + " keys and " +
                    std::to_string(bytes_max) + " bytes at most; do it in parts (this one has " +
                    std::to_string(keys) + " keys and " + std::to_string(bytes) + " bytes)");
  };
  if (keys > kWrittenKeysMax || bytes > kWrittenBytesMax)
    return too_large(kWrittenKeysMax, kWrittenBytesMax);
  if (!progress_.is_fixed()) return {};
  // A commit in pieces would outlast a fixed deadline.
  if (keys <= txn::kEntryKeysMax && entry_bytes <= txn::kEntryBytesMax && !needs_pieces) return {};
  needs_more_time_ = true;
  return too_large(txn::kEntryKeysMax, txn::kEntryBytesMax);
}

void TxnDatabase::clear() {
  for (; !slots_.empty(); slots_.erase(slots_.begin())) pacer_.spend(kSlotWork);
}

std::string NumberedDatabase::name(std::string_view key) const {
  return partition::database_key(number_, key);
}

Result<> NumberedDatabase::prefetch(std::span<const std::string> keys) {
  std::vector<std::string> names;
  for (const std::string& key : keys)
    if (!key.empty()) names.push_back(name(key));
  return all_.prefetch(names);
}

void add_keys_read(const Job& job, TxnDatabase::Names& keys, Pacer* pacer) {
  const Command& command = *job.command;
  if (!command.run) return;
  if (!command.may_be_blind) {
    each_key(command, job.args, [&](std::string_view key) {
      if (pacer) pacer->spend(kNameWork);
      keys.insert(partition::database_key(job.database, key));
    });
    return;
  }
  KeyRecorder recorder;
  NumberedDatabase db(recorder, job.database);
  (void)command.run(job.args, db);
  keys.merge(recorder.keys);
}

}  // namespace kahuna::gateway::redis
