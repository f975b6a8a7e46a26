#include "kahuna/importer/key_writer.h"

#include <algorithm>

#include "kahuna/client/keys.h"
#include "kahuna/partition/format/hidden_keys.h"
#include "runtime/probe.h"

namespace kahuna::importer {
namespace {

// The loop's clock stands still while keys are read and built, and timeouts count from it.
Time fresh_time(Suspend s) {
  s.sleep_until(s.fibers().clock().now() + Duration::micros(1));
  return s.fibers().clock().now();
}

std::unexpected<Error> commit_refused() {
  return fail(ErrorCode::kUnavailable,
              "a commit has met another transaction, or the import has paused for too long");
}

}  // namespace

Result<> KeyWriter::add(Suspend s, StoredKey key, PageStore& pages) {
  if (gathered_.empty()) first_open_ = key.name;
  if (!partition::tree_of(key.value)) pages.clear();
  uint64_t next = 1;
  ASSIGN_OR_RETURN(Writes companions, take_pages(key, pages, next));
  if (next < pages.end()) {
    RETURN_IF_ERROR(flush(s));
    first_open_ = key.name;
    ASSIGN_OR_RETURN(const bool is_written, stage(s, key, pages));
    ++done_;
    written_ += is_written ? 1 : 0;
    first_open_.clear();
    return {};
  }
  gathered_bytes_ += key.name.size() + key.value.size();
  for (const auto& page : companions) gathered_bytes_ += page.key.size() + page.value.size();
  gathered_.emplace_back(std::move(key), std::move(companions));
  const bool is_full = gathered_.size() >= client::BatchWriter::kGatheredKeys ||
                       gathered_bytes_ >= client::BatchWriter::kGatheredBytes;
  return is_full ? flush(s) : Result<>();
}

Result<> KeyWriter::flush(Suspend s) {
  const Time now = fresh_time(s);
  Writes writes, with_pages;
  for (auto& [key, pages] : gathered_) {
    writes.push_back(write_of(std::move(key), std::move(pages), now));
    if (options_.if_absent && !writes.back().companions.empty())
      with_pages.push_back(writes.back());
  }
  ASSIGN_OR_RETURN(uint64_t count, send(s, std::move(writes)));
  if (count < gathered_.size() && !options_.if_absent) return commit_refused();
  // A key with pages takes a commit, and an aborted commit looks like a key that has a value.
  for (client::BatchedWrite& write : with_pages) {
    if (count == gathered_.size()) break;
    ASSIGN_OR_RETURN(const bool has_value, keeps_its_value(s, write.key));
    const auto passed_ms = static_cast<uint64_t>((fresh_time(s) - now).millis());
    if (has_value || (write.ttl_ms > 0 && write.ttl_ms <= passed_ms)) continue;
    if (write.ttl_ms > 0) write.ttl_ms -= passed_ms;
    ASSIGN_OR_RETURN(const uint64_t again, send(s, {std::move(write)}));
    if (again == 0) return commit_refused();
    ++count;
  }
  done_ += gathered_.size();
  written_ += count;
  gathered_.clear();
  gathered_bytes_ = 0;
  first_open_.clear();
  return {};
}

Result<KeyWriter::Writes> KeyWriter::take_pages(const StoredKey& key, PageStore& pages,
                                                uint64_t& next) const {
  Writes writes;
  for (size_t bytes = 0; next < pages.end() && bytes < options_.commit_bytes; ++next) {
    const uint64_t tree = *partition::tree_of(key.value);
    ASSIGN_OR_RETURN(const std::string_view page, pages.read_page(key.name, {tree, next}));
    if (page.empty()) continue;
    writes.push_back({partition::page_key(key.name, tree, next), std::string(page)});
    bytes += writes.back().key.size() + page.size();
  }
  return writes;
}

client::BatchedWrite KeyWriter::write_of(StoredKey key, Writes companions, Time now) const {
  const int64_t ttl_ms = key.deadline ? std::max<int64_t>((*key.deadline - now).millis(), 1) : 0;
  return {.key = std::move(key.name),
          .value = std::move(key.value),
          .ttl_ms = static_cast<uint64_t>(ttl_ms),
          .if_absent = options_.if_absent,
          .from_redis = options_.from_redis,
          .companions = std::move(companions)};
}

Result<bool> KeyWriter::stage(Suspend s, const StoredKey& key, PageStore& pages) {
  ASSIGN_OR_RETURN(bool is_kept, keeps_its_value(s, key.name));
  if (is_kept) return false;
  const std::string marker = partition::page_key(key.name, *partition::tree_of(key.value), 0);
  const auto begin = [&](auto on_done) {
    client::put(client_, marker, "", {.ttl = options_.staging_ttl}, std::move(on_done));
  };
  ASSIGN_OR_RETURN(const auto begun, await<Result<client::WriteReply>>(s, begin));
  Revision revision = begun.revision;
  const bool checks_marker = !MUTANT(import_names_a_removed_tree);
  for (uint64_t next = 1; next < pages.end(); revision = revision.next()) {
    Writes renewal{{.key = marker, .ttl_ms = static_cast<uint64_t>(options_.staging_ttl.millis())}};
    if (checks_marker) renewal[0].if_revision = revision;
    ASSIGN_OR_RETURN(renewal[0].companions, take_pages(key, pages, next));
    ASSIGN_OR_RETURN(const uint64_t count, send(s, std::move(renewal)));
    if (count == 0) return commit_refused();
  }
  Writes ending;
  if (checks_marker) ending.push_back({.key = marker, .deletes = revision});
  ASSIGN_OR_RETURN(const uint64_t count,
                   send(s, {write_of(key, ending, s.fibers().clock().now())}));
  if (count > 0) return true;
  ASSIGN_OR_RETURN(is_kept, keeps_its_value(s, key.name));
  if (is_kept) return false;
  return commit_refused();
}

Result<bool> KeyWriter::keeps_its_value(Suspend s, const std::string& name) {
  if (!options_.if_absent) return false;
  const auto start = [&](auto on_done) { client_.exists(name, {}, std::move(on_done)); };
  ASSIGN_OR_RETURN(const auto reply, await<Result<client::ExistsReply>>(s, start));
  return reply.exists;
}

Result<uint64_t> KeyWriter::send(Suspend s, Writes writes) {
  return await<Result<uint64_t>>(
      s, [&](auto on_done) { batches_->write(std::move(writes), std::move(on_done)); });
}

}  // namespace kahuna::importer
