#include "kahuna/importer/key_writer.h"

#include <algorithm>

#include "kahuna/client/keys.h"
#include "kahuna/collections/key_expiry.h"
#include "kahuna/partition/format/hidden_keys.h"

namespace kahuna::importer {
namespace {

// The loop's clock stands still while keys are read and built, and timeouts count from it.
Time fresh_time(Suspend s) {
  s.sleep_until(s.fibers().clock().now() + Duration::micros(1));
  return s.fibers().clock().now();
}

std::unexpected<Error> commit_refused() {
  return fail(ErrorCode::kUnavailable,
              "a commit has met other transactions, or the command has paused for too long");
}

// A partition's own record of a put serves the plain strings of database 0.
std::string_view events_for(const StoredKey& key) {
  if (key.deletes) return {};
  if (key.value.starts_with(partition::kCollectionBegin)) return partition::kRestoreEvent;
  return key.name.starts_with(partition::kDatabasePrefix) ? partition::kSetEvent : "";
}

client::BatchedWrite write_of(StoredKey key, std::vector<client::BatchedWrite> companions,
                              Time now) {
  std::optional<int64_t> own_ms;
  if (key.deadline) own_ms = std::max<int64_t>((*key.deadline - now).millis(), 1);
  const int64_t ttl_ms = key.is_held ? partition::held_ttl_ms(own_ms) : own_ms.value_or(0);
  std::string events(events_for(key));
  return {.key = std::move(key.name),
          .value = std::move(key.value),
          .ttl_ms = static_cast<uint64_t>(ttl_ms),
          .if_absent = key.if_absent,
          .deletes = key.deletes ? key.if_revision : std::nullopt,
          .if_revision = key.if_revision,
          .from_redis = key.from_redis,
          .companions = std::move(companions),
          .events = std::move(events),
          .recreates = key.recreates};
}

}  // namespace

void StoredKey::expire_after(std::optional<int64_t> own_ms, Time now, int64_t now_ms) {
  if (own_ms) own_ms = std::clamp<int64_t>(*own_ms, 1, partition::kOwnTtlMsMax);
  const auto stored_ms = is_held ? own_ms : collections::stored_ttl(value, own_ms, now_ms);
  if (stored_ms) deadline = now + Duration::millis(*stored_ms);
}

Result<> KeyWriter::add(Suspend s, StoredKey key, Pages& pages) {
  if (gathered_.empty()) first_open_ = key.name;
  key.if_absent |= options_.if_absent;
  key.from_redis |= options_.from_redis;
  uint64_t next = partition::tree_of(key.value) ? 1 : 0;
  ASSIGN_OR_RETURN(Writes companions, take_pages(key, pages, next));
  if (next != 0) {
    RETURN_IF_ERROR(flush(s));
    first_open_ = key.name;
    ASSIGN_OR_RETURN(const bool is_written, stage(s, key, pages));
    if (!is_written) skip(key.name);
    ++done_;
    written_ += is_written ? 1 : 0;
    first_open_.clear();
    return {};
  }
  gathered_bytes_ += key.name.size() + key.value.size();
  for (const auto& page : companions) gathered_bytes_ += page.key.size() + page.value.size();
  gathered_.emplace_back(std::move(key), std::move(companions));
  const bool is_full =
      gathered_.size() >= options_.gathered_keys || gathered_bytes_ >= options_.gathered_bytes;
  return is_full ? flush(s) : Result<>();
}

Result<> KeyWriter::flush(Suspend s) {
  const Time now = fresh_time(s);
  Writes writes;
  for (auto& [key, pages] : gathered_)
    writes.push_back(write_of(std::move(key), std::move(pages), now));
  ASSIGN_OR_RETURN(uint64_t count, send(s, std::move(writes)));
  for (const client::BatchedWrite& write : batches_->take_refused()) {
    // A commit may also abort for another reason than its condition.
    const bool is_commit =
        !write.companions.empty() || write.recreates || options_.import_epoch != 0;
    ASSIGN_OR_RETURN(const bool is_written, is_commit ? repeat(s, write, now) : false);
    if (!is_written) skip(write.key);
    count += is_written ? 1 : 0;
  }
  done_ += gathered_.size();
  written_ += count;
  gathered_.clear();
  gathered_bytes_ = 0;
  first_open_.clear();
  return {};
}

Result<KeyWriter::Writes> KeyWriter::take_pages(const StoredKey& key, Pages& pages,
                                                uint64_t& next) const {
  Writes writes;
  for (size_t bytes = 0; next != 0;) {
    ASSIGN_OR_RETURN(const Pages::Page page, pages.first_from(next));
    if (!page.bytes.empty() && bytes >= options_.commit_bytes) break;
    next = page.bytes.empty() ? 0 : page.number + 1;
    if (next == 0) break;
    writes.push_back(
        {partition::page_key(key.name, partition::tree_of(key.value).value_or(0), page.number),
         std::string(page.bytes)});
    bytes += writes.back().key.size() + page.bytes.size();
  }
  return writes;
}

Result<bool> KeyWriter::stage(Suspend s, const StoredKey& key, Pages& pages) {
  ASSIGN_OR_RETURN(const bool is_wanted, holds(s, write_of(key, {}, fresh_time(s))));
  if (!is_wanted) return false;
  const std::string marker =
      partition::page_key(key.name, partition::tree_of(key.value).value_or(0), 0);
  const auto begin = [&](auto on_done) {
    client::put(client_, marker, "", {.ttl = options_.staging_ttl}, std::move(on_done));
  };
  ASSIGN_OR_RETURN(const auto begun, await<Result<client::WriteReply>>(s, begin));
  Revision revision = begun.revision;
  for (uint64_t next = 1; next != 0; revision = revision.next()) {
    client::BatchedWrite renewal{.key = marker,
                                 .ttl_ms = static_cast<uint64_t>(options_.staging_ttl.millis())};
    renewal.if_revision = revision;
    ASSIGN_OR_RETURN(renewal.companions, take_pages(key, pages, next));
    ASSIGN_OR_RETURN(const uint64_t count, send(s, {std::move(renewal)}));
    if (count == 0) return commit_refused();
  }
  Writes ending;
  ending.push_back({.key = marker, .deletes = revision});
  const Time now = s.fibers().clock().now();
  const client::BatchedWrite last = write_of(key, ending, now);
  ASSIGN_OR_RETURN(const uint64_t count, send(s, {last}));
  return count > 0 ? true : repeat(s, last, now);
}

Result<bool> KeyWriter::repeat(Suspend s, client::BatchedWrite write, Time sent_at) {
  constexpr int kAttemptsMax = 8;
  const uint64_t ttl_ms = write.ttl_ms;
  for (int attempt = 0; attempt < kAttemptsMax; ++attempt) {
    ASSIGN_OR_RETURN(const bool is_wanted, holds(s, write));
    if (!is_wanted) return false;
    const auto passed_ms = static_cast<uint64_t>((fresh_time(s) - sent_at).millis());
    if (ttl_ms > 0) write.ttl_ms = ttl_ms > passed_ms ? ttl_ms - passed_ms : 1;
    ASSIGN_OR_RETURN(const uint64_t count, send(s, {write}));
    if (count > 0) return true;
  }
  return commit_refused();
}

Result<bool> KeyWriter::holds(Suspend s, const client::BatchedWrite& write) {
  if (!write.if_absent && !write.if_revision) return true;
  const auto start = [&](auto on_done) { client_.exists(write.key, {}, std::move(on_done)); };
  ASSIGN_OR_RETURN(const auto reply, await<Result<client::ExistsReply>>(s, start));
  return write.if_revision ? reply.exists && reply.revision == *write.if_revision : !reply.exists;
}

Result<uint64_t> KeyWriter::send(Suspend s, Writes writes) {
  if (options_.before_write) RETURN_IF_ERROR(options_.before_write());
  return await<Result<uint64_t>>(
      s, [&](auto on_done) { batches_->write(std::move(writes), std::move(on_done)); });
}

}  // namespace kahuna::importer
