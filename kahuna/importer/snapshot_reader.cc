#include "kahuna/importer/snapshot_reader.h"

#include <memory>

#include "kahuna/collections/format.h"
#include "kahuna/collections/paged_string.h"
#include "runtime/sync.h"

namespace kahuna::importer {
namespace {

// Neighbouring leaves often have neighbouring numbers.
constexpr uint64_t kPagesAtOnce = 64, kSmallTreePages = 16;

}  // namespace

Result<SnapshotReader::Found> SnapshotReader::read_stored(std::span<const std::string> names) {
  struct Reads {
    Found found;
    Result<> status;
    WaitGroup pending;
  };
  // The loop's clock stands still while the caller works, and timeouts count from it.
  s_.sleep_until(s_.fibers().clock().now() + Duration::micros(1));
  const auto reads = std::make_shared<Reads>();
  reads->found.resize(names.size());
  reads->pending.add(names.size());
  for (size_t i = 0; i < names.size(); ++i)
    client::read(client_, names[i], {.at = at_},
                 [reads, i](Result<std::optional<client::Found>> found) {
                   if (found)
                     reads->found[i] = *std::move(found);
                   else
                     reads->status = fail(std::move(found.error()));
                   reads->pending.done();
                 });
  reads->pending.wait(s_);
  RETURN_IF_ERROR(reads->status);
  return std::move(reads->found);
}

Result<> SnapshotReader::fetch_pages(std::vector<std::string> names) {
  ASSIGN_OR_RETURN(Found found, read_stored(names));
  for (size_t i = 0; std::optional<client::Found>& each : found)
    pages_[std::move(names[i++])] = each ? std::move(each->value.value) : "";
  return {};
}

Result<std::vector<std::optional<SnapshotKey>>> SnapshotReader::read(
    std::span<const std::string> names) {
  pages_.clear();
  ASSIGN_OR_RETURN(Found found, read_stored(names));
  const int64_t wall_ms = (s_.fibers().clock().wall() - WallTime()).millis();
  std::vector<std::optional<SnapshotKey>> keys;
  std::vector<std::string> pages;
  for (size_t i = 0; std::optional<client::Found>& each : found) {
    const std::string& name = names[i++];
    std::optional<SnapshotKey>& key = keys.emplace_back();
    if (!each) continue;
    std::string& value = each->value.value;
    const auto stored_ms = each->ttl.transform([](Duration ttl) { return ttl.millis(); });
    if (const auto header =
            partition::tree_of(value) ? collections::read_header(value) : collections::Header();
        header && header->next_page <= kSmallTreePages)
      for (uint64_t page = 1; page < header->next_page; ++page)
        pages.push_back(partition::page_key(name, header->tree, page));
    const collections::OwnExpiry expiry = collections::own_expiry(value, stored_ms, wall_ms);
    const bool is_of_redis = each->type == partition::kFlushableType ||
                             value.starts_with(partition::kCollectionBegin) ||
                             name.starts_with(partition::kDatabasePrefix);
    key = SnapshotKey{std::move(value), expiry, is_of_redis, each->lease};
  }
  RETURN_IF_ERROR(fetch_pages(std::move(pages)));
  return keys;
}

Result<rdb::WholeValue> SnapshotReader::whole(std::string_view name, std::string value) {
  if (collections::size_of(value) == 0 && !collections::is_paged_string(value) &&
      collections::type_of(value) != collections::Type::kStream)
    return rdb::WholeValue{.items = {{std::move(value)}}};
  const uint64_t tree = partition::tree_of(value).value_or(0);
  Result<rdb::WholeValue> whole = rdb::read_whole(*this, name, std::move(value));
  // The pages of several large trees may not fit in memory.
  const std::string first = partition::page_key("", tree, 0);
  pages_.erase(pages_.lower_bound(first),
               pages_.lower_bound(partition::page_key("\xff", tree, collections::kPageNumberMax)));
  return whole;
}

Result<std::string_view> SnapshotReader::read_page(std::string_view key, collections::PageId id) {
  const std::string name = partition::page_key(key, id.tree, id.page);
  if (!pages_.contains(name)) {
    std::vector<std::string> names;
    const uint64_t first = id.page - ((id.page - 1) % kPagesAtOnce);
    for (uint64_t page = first; page < first + kPagesAtOnce; ++page)
      names.push_back(partition::page_key(key, id.tree, page));
    RETURN_IF_ERROR(fetch_pages(std::move(names)));
  }
  return pages_[name];
}

}  // namespace kahuna::importer
