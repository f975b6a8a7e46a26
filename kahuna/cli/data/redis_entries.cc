#include "kahuna/cli/data/redis_entries.h"

#include <algorithm>
#include <map>
#include <utility>

#include "kahuna/cli/data/direct.h"
#include "kahuna/client/keys.h"
#include "kahuna/collections/paged_string.h"
#include "kahuna/importer/key_writer.h"
#include "kahuna/partition/format/hidden_keys.h"
#include "runtime/level_refusal.h"

namespace kahuna::cli {
namespace {

using collections::Collection;
using collections::PageId;

// The pages of a snapshot of the cluster.
class LoadedPages final : public collections::Storage {
 public:
  LoadedPages(World& world, client::Client& client, Timestamp at)
      : world_(world), client_(client), at_(at) {}

  Result<std::string_view> read_page(std::string_view key, PageId id) override {
    if (pages_.contains(id)) return pages_[id];
    // Neighbouring leaves often have neighbouring numbers.
    constexpr uint64_t kPagesAtOnce = 32;
    const uint64_t first = id.page - ((id.page - 1) % kPagesAtOnce);
    const auto read = [&](size_t i, auto done) {
      client::read(client_, partition::page_key(key, id.tree, first + i), {.at = at_}, done);
    };
    ASSIGN_OR_RETURN(auto found,
                     ask_each<std::optional<client::Found>>(world_, kPagesAtOnce, read));
    for (uint64_t number = first; std::optional<client::Found>& each : found)
      pages_[{id.tree, number++}] = each ? std::move(each->value.value) : "";
    return pages_[id];
  }
  void write_page(std::string_view, PageId, std::string) override {}
  void remove_page(std::string_view, PageId) override {}
  bool has_collections() const override { return true; }
  uint64_t random() override { return 0; }

 private:
  std::map<PageId, std::string> pages_;
  World& world_;
  client::Client& client_;
  const Timestamp at_;
};

Result<std::string> build(importer::PageStore& storage, const KeyEntry& entry) {
  storage.clear();
  if (entry.value.size() > collections::kStoredBytesMax && !storage.has_large_values())
    return fail(level_refusal("a value above 1 MiB needs this version on all members"));
  if (!entry.has_parts()) return write_string(storage, entry.key, entry.value);
  if (entry.stream) return collections::write_stream(storage, entry.key, *entry.stream);
  ASSIGN_OR_RETURN(Collection all, Collection::open(storage, entry.key, entry.type));
  for (const collections::Item& item : entry.elements) RETURN_IF_ERROR(all.put(item.view()));
  return all.save();
}

Result<> add_entry(Suspend s, importer::KeyWriter& writer, importer::PageStore& pages,
                   const KeyEntry& entry) {
  importer::StoredKey key{.name = entry.key};
  ASSIGN_OR_RETURN(key.value, build(pages, entry));
  if (entry.ttl_ms > 0)
    key.deadline = s.fibers().clock().now() + Duration::millis(static_cast<int64_t>(entry.ttl_ms));
  return writer.add(s, std::move(key), pages);
}

}  // namespace

Result<> read_collection(World& world, client::Client& client, Timestamp at, KeyEntry& entry) {
  LoadedPages storage(world, client, at);
  return read_collection(storage, entry);
}

Result<> read_collection(collections::Storage& storage, KeyEntry& entry) {
  entry.type = collections::type_of(entry.value);
  if (entry.type == collections::Type::kString) {
    ASSIGN_OR_RETURN(entry.value, read_string(storage, entry.key, std::exchange(entry.value, {})));
    return {};
  }
  if (entry.type == collections::Type::kStream) {
    ASSIGN_OR_RETURN(auto whole, read_stream(storage, entry.key, std::exchange(entry.value, {})));
    entry.stream = std::make_shared<const collections::WholeStream>(std::move(whole));
    return {};
  }
  ASSIGN_OR_RETURN(Collection all, Collection::open(storage, entry.key, entry.type,
                                                    std::exchange(entry.value, {})));
  ASSIGN_OR_RETURN(entry.elements, all.items());
  return {};
}

Result<SemanticLevel> cluster_level(World& world, client::Client& client) {
  // Unlike a request for a status, it waits until the cluster serves.
  RETURN_IF_ERROR(ask<Timestamp>(world, client, client::timestamp, std::nullopt));
  Error error(ErrorCode::kUnavailable, "no node of a cluster serves; see 'kahuna status'");
  for (const Address& node : client.known_nodes()) {
    const auto text = ask<std::string>(world, client, &client::Client::status, node);
    const Result<Json> status = text ? parse_json(*text) : fail(text.error());
    if (!status) error = status.error();
    if (status && (*status)["serving"].is_true())
      return SemanticLevel(whole_number((*status)["level"]));
  }
  return fail(error);
}

Result<size_t> write_entries(World& world, client::Client& client,
                             std::span<const KeyEntry> entries, bool if_absent) {
  const auto may_have_pages = [](const KeyEntry& entry) {
    return entry.has_parts() || entry.value.size() > collections::kStoredBytesMax;
  };
  SemanticLevel level = kFirstSemanticLevel;
  if (std::ranges::any_of(entries, may_have_pages)) {
    ASSIGN_OR_RETURN(level, cluster_level(world, client));
  }
  importer::PageStore pages(level, client.draw());
  importer::KeyWriter writer(client, {.if_absent = if_absent});
  size_t added = 0;
  const Result<> done = in_fiber(world, [&](Suspend s) -> Result<> {
    while (added < entries.size()) RETURN_IF_ERROR(add_entry(s, writer, pages, entries[added++]));
    return writer.flush(s);
  });
  if (!done) return fail(stopped_in(entries.first(added).subspan(writer.done()), done.error()));
  return writer.written();
}

}  // namespace kahuna::cli
