#include "kahuna/gateway/redis/cluster/txn_database.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "kahuna/collections/collection.h"
#include "kahuna/gateway/redis/cluster/cluster.h"
#include "kahuna/gateway/redis/protocol/limits.h"
#include "kahuna/partition/format/hidden_keys.h"
#include "runtime/probe.h"
#include "runtime/sync.h"

namespace kahuna::gateway::redis {
namespace {

// Reads at once: few until it is known that the values are small.
constexpr size_t kFewAtOnce = 64, kManyAtOnce = 1'000;
constexpr size_t kSmallBytes = size_t{16} << 10;

// The reply, and its text in the protocol.
constexpr size_t kReplyCopies = 2;

size_t reply_bytes(const Reply& reply) {
  size_t bytes = reply.text.size();
  for (const Reply& item : reply.items) bytes += sizeof(Reply) + reply_bytes(item);
  return bytes;
}

std::optional<Duration> duration_of(std::optional<int64_t> ttl_ms) {
  if (!ttl_ms) return std::nullopt;
  return Duration::millis(*ttl_ms);
}

}  // namespace

Result<> TxnDatabase::note_found(std::string_view key, txn::Attempt::Seen&& its) {
  bytes_ += its.value.value.size();
  Found& found = slot_of(key).found.emplace(
      Found{.state = {its.exists, its.value.revision, its.exists ? its.value.version : Timestamp()},
            .flushable = its.flushable});
  if (its.exists) found.seen = {.exists = true, .value = std::move(its.value.value), .ttl_ms = {}};
  if (its.exists && its.ttl > Duration()) found.seen.ttl_ms = its.ttl.millis();
  if (found.seen.ttl_ms == 1 && attempt_.snapshot()) ending_.emplace_back(key);
  if (++reads_ > kReadsWithoutSnapshotMax && !attempt_.snapshot()) {
    is_overtaken_ = true;
    return fail(ErrorCode::kTimeout, "the transaction reads too many keys without a snapshot");
  }
  if (bytes_ <= kReadBytesMax) return {};
  return fail(ErrorCode::kTooLarge, "the values that are read have more than " +
                                        std::to_string(kReadBytesMax) +
                                        " bytes together; request fewer keys");
}

TxnDatabase::Slot& TxnDatabase::slot_to_write(std::string_view key) {
  ++writes_;
  return slot_of(key);
}

TxnDatabase::Slot& TxnDatabase::slot_of(std::string_view key) {
  const auto slot = slots_.lower_bound(key);
  if (slot != slots_.end() && slot->first == key) return slot->second;
  return slots_.try_emplace(slot, std::string(key))->second;
}

Result<> TxnDatabase::fetch(const Names& keys) {
  size_t count = 0;
  for (auto next = keys.begin(); next != keys.end();) {
    const size_t at_once = count > 0 && bytes_ / count < kSmallBytes ? kManyAtOnce : kFewAtOnce;
    std::vector<std::string_view> some;
    for (; next != keys.end() && some.size() < at_once; ++next) some.push_back(*next);
    count += some.size();
    RETURN_IF_ERROR(fetch_at_once(some));
  }
  return {};
}

Result<> TxnDatabase::prefetch(std::span<const std::string> keys) {
  Names unknown;
  for (const std::string& key : keys)
    if (!key.empty() && !slots_.contains(key)) unknown.insert(key);
  return fetch(unknown);
}

Result<> TxnDatabase::fetch_at_once(const std::vector<std::string_view>& keys) {
  constexpr Duration kReadWork = Duration::micros(1);
  pacer_.spend(kReadWork * std::ssize(keys));
  ASSIGN_OR_RETURN(auto seen, attempt_.look_all(s_, keys));
  for (size_t i = 0; i < keys.size(); ++i) RETURN_IF_ERROR(note_found(keys[i], std::move(seen[i])));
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

Result<std::map<std::string, bool>> TxnDatabase::changed_names(std::string_view prefix) {
  std::map<std::string, bool> names;
  for (auto it = slots_.lower_bound(prefix); it != slots_.end() && it->first.starts_with(prefix);
       ++it) {
    if (!it->second.removes && !it->second.value) continue;
    if (!it->second.found) RETURN_IF_ERROR(fetch_at_once({it->first}));
    if (it->second.found->seen.exists == it->second.removes) names[it->first] = !it->second.removes;
  }
  return names;
}

Result<Database::Seen> TxnDatabase::lookup(std::string_view key) {
  Slot& slot = slot_of(key);
  if (!slot.found && !slot.is_whole()) {
    ASSIGN_OR_RETURN(auto seen, attempt_.look(s_, key));
    RETURN_IF_ERROR(note_found(key, std::move(seen)));
  }
  if (slot.removes) return Seen();
  Seen seen =
      slot.value ? Seen{.exists = true, .value = *slot.value, .ttl_ms = {}} : slot.found->seen;
  seen.ttl_ms = slot.sets_expiry || !slot.found ? slot.ttl_ms : slot.found->seen.ttl_ms;
  RETURN_IF_ERROR(spend(collections::work_of_bytes(seen.value.size())));
  return seen;
}

Result<> TxnDatabase::spend(Duration work) {
  pacer_.spend(work);
  // With less work, the cluster has caused the delay, and the commit reports it.
  constexpr Duration kLongWork = Duration::millis(10);
  if (pacer_.done() < kLongWork || cluster_.host.clock->now() < deadline_) return {};
  return fail(ErrorCode::kTooLarge, "the command, script or transaction did not end within " +
                                        std::to_string(kRequestTimeout.millis()) +
                                        " ms; nothing was done; do it in parts");
}

Result<> TxnDatabase::reserve(size_t bytes) {
  RETURN_IF_ERROR(charge_.take(kReplyCopies * bytes));
  reserved_ += bytes;
  return spend(collections::work_of_bytes(bytes));
}

Result<> TxnDatabase::charge_for(const Reply& reply) {
  const size_t bytes = reply_bytes(reply);
  return charge_.take(kReplyCopies * (bytes - std::min(bytes, std::exchange(reserved_, 0))));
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
}

void TxnDatabase::put(std::string_view key, std::string_view value, std::optional<int64_t> ttl_ms) {
  Slot& slot = slot_to_write(key);
  set_value(slot, value);
  slot.ttl_ms = ttl_ms;
  slot.sets_expiry = slot.leaves_lease = true;
  slot.removes = false;
}

void TxnDatabase::replace(std::string_view key, std::string_view value) {
  Slot& slot = slot_to_write(key);
  // There is no expiry left to keep.
  if (std::exchange(slot.removes, false)) slot.sets_expiry = true;
  set_value(slot, value);
}

void TxnDatabase::put_keeping_ttl(std::string_view key, std::string_view value) {
  replace(key, value);
  slot_of(key).leaves_lease = true;
}

void TxnDatabase::expire(std::string_view key, std::optional<int64_t> ttl_ms) {
  Slot& slot = slot_to_write(key);
  if (slot.removes) return;
  slot.ttl_ms = ttl_ms;
  slot.sets_expiry = true;
}

void TxnDatabase::remove(std::string_view key) {
  Slot& slot = slot_to_write(key);
  slot.value.reset();
  slot.ttl_ms.reset();
  slot.sets_expiry = false;
  slot.removes = slot.leaves_lease = true;
}

// Below full prefixes a transaction may remove elements and move them, so that queues can drain.
Result<> TxnDatabase::admit_by_quotas() const {
  if (!cluster_.service.view().quotas().has_full_prefix()) return {};
  const std::shared_ptr<const node::Quotas> quotas = cluster_.service.view().quotas().get();
  Result<> refusal;
  uint64_t added = 0, removed = 0;
  for (const auto& [key, slot] : slots_) {
    if (!slot.value && !slot.removes) continue;
    Result<> admitted = quotas->admit(key);
    if (admitted) continue;
    const uint64_t before = slot.found ? collections::size_of(slot.found->seen.value) : 0;
    const uint64_t after = slot.value ? collections::size_of(*slot.value) : 0;
    if (slot.value && (after == 0 || after == before)) return admitted;
    (after > before ? added : removed) += std::max(after, before) - std::min(after, before);
    refusal = std::move(admitted);
  }
  return added > removed ? refusal : Result<>();
}

void TxnDatabase::write_value(std::string_view key, const Slot& slot) {
  const bool sets_ttl = slot.sets_expiry || MUTANT(redis_update_drops_the_expiry);
  const bool leaves_lease =
      cluster_.service.view().level() >= kKeptFieldsLevel ? slot.leaves_lease : sets_ttl;
  if (sets_ttl && leaves_lease) return attempt_.put(key, *slot.value, duration_of(slot.ttl_ms));
  if (sets_ttl) return attempt_.put_keeping_lease(key, *slot.value, duration_of(slot.ttl_ms));
  if (leaves_lease) return attempt_.put_keeping_ttl(key, *slot.value);
  attempt_.replace(key, *slot.value);
}

Result<> TxnDatabase::finish(size_t other_bytes) {
  RETURN_IF_ERROR(spend({}));  // a command may have turned the timeout into its reply
  RETURN_IF_ERROR(admit_by_quotas());
  size_t keys = 0, bytes = other_bytes;
  for (const auto& [key, slot] : slots_) {
    if (!slot.is_written()) continue;
    ++keys;
    bytes += finish_pages(key, slot);
    bytes += key.size() + (slot.value ? slot.value->size() : 0) + kPerKeyBytes;
    if (slot.removes)
      attempt_.remove(key);
    else if (slot.value)
      write_value(key, slot);
    else if (slot.sets_expiry)
      attempt_.extend(key, duration_of(slot.ttl_ms));
  }
  if (keys <= kKeysMax && bytes <= kWrittenBytesMax) return {};
  return fail(ErrorCode::kTooLarge,
              "one command or transaction may write " + std::to_string(kKeysMax) + " keys and " +
                  std::to_string(kWrittenBytesMax) + " bytes at most; do it in parts");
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

void add_keys_read(const Job& job, TxnDatabase::Names& keys) {
  const Command& command = *job.command;
  if (!command.run) return;
  if (!command.may_be_blind) {
    each_key(command, job.args, [&](std::string_view key) {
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
