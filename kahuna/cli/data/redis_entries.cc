#include "kahuna/cli/data/redis_entries.h"

#include <map>
#include <utility>

#include "kahuna/cli/data/direct.h"
#include "kahuna/client/batches.h"
#include "kahuna/client/keys.h"
#include "kahuna/partition/format/hidden_keys.h"

namespace kahuna::cli {
namespace {

using collections::Collection;
using collections::PageId;

class MemoryPages : public collections::Storage {
 public:
  explicit MemoryPages(uint64_t tree = 0) : tree_(tree) {}

  Result<std::string_view> read_page(std::string_view, PageId id) override { return pages[id]; }
  void write_page(std::string_view, PageId id, std::string bytes) override {
    pages[id] = std::move(bytes);
  }
  void remove_page(std::string_view, PageId id) override { pages.erase(id); }
  bool has_collections() const override { return true; }
  uint64_t random() override { return tree_++; }

  std::map<PageId, std::string> pages;

 private:
  uint64_t tree_;
};

// The pages of a snapshot of the cluster.
class LoadedPages final : public MemoryPages {
 public:
  LoadedPages(World& world, client::Client& client, Timestamp at)
      : world_(world), client_(client), at_(at) {}

  Result<std::string_view> read_page(std::string_view key, PageId id) override {
    if (pages.contains(id)) return pages[id];
    // Neighbouring leaves often have neighbouring numbers.
    constexpr uint64_t kPagesAtOnce = 32;
    const uint64_t first = id.page - ((id.page - 1) % kPagesAtOnce);
    const auto read = [&](size_t i, auto done) {
      client::read(client_, partition::page_key(key, id.tree, first + i), {.at = at_}, done);
    };
    ASSIGN_OR_RETURN(auto found,
                     ask_each<std::optional<client::Found>>(world_, kPagesAtOnce, read));
    for (uint64_t number = first; std::optional<client::Found>& each : found)
      pages[{id.tree, number++}] = each ? std::move(each->value.value) : "";
    return pages[id];
  }

 private:
  World& world_;
  client::Client& client_;
  const Timestamp at_;
};

Result<std::string> build(MemoryPages& storage, const KeyEntry& entry) {
  if (entry.stream) return collections::write_stream(storage, entry.key, *entry.stream);
  ASSIGN_OR_RETURN(Collection all, Collection::open(storage, entry.key, entry.type));
  for (const collections::Item& item : entry.elements) RETURN_IF_ERROR(all.put(item.view()));
  return all.save();
}

Result<bool> put_value(World& world, client::Client& client, const KeyEntry& entry,
                       std::string_view value, const client::SetOptions& conditions) {
  client::PutOptions options{.conditions = conditions};
  if (entry.ttl_ms > 0) options.ttl = Duration::millis(static_cast<int64_t>(entry.ttl_ms));
  ASSIGN_OR_RETURN(const auto reply, ask<client::WriteReply>(world, client, [&](auto&, auto done) {
                     client::put(client, entry.key, value, options, std::move(done));
                   }));
  return reply.done;
}

Result<> put_pages(World& world, client::Client& client, const std::string& key,
                   std::map<PageId, std::string>& pages) {
  const auto writer = std::make_shared<client::BatchWriter>(client);
  for (auto next = pages.begin(); next != pages.end();) {
    std::vector<client::BatchedWrite> writes;
    for (size_t bytes = 0; next != pages.end() && bytes < client::BatchWriter::kGatheredBytes;
         ++next) {
      bytes += key.size() + next->second.size();
      writes.push_back(
          {partition::page_key(key, next->first.tree, next->first.page), std::move(next->second)});
    }
    RETURN_IF_ERROR(ask<uint64_t>(world, client, [&](auto&, auto done) {
      writer->write(std::move(writes), std::move(done));
    }));
  }
  return {};
}

}  // namespace

Result<> read_collection(World& world, client::Client& client, Timestamp at, KeyEntry& entry) {
  LoadedPages storage(world, client, at);
  entry.type = collections::type_of(entry.value);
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

void flatten_if_small(KeyEntry& entry) {
  if (entry.elements.empty() || entry.elements.size() > collections::kFlatBytesMax) return;
  MemoryPages storage;
  Result<std::string> value = build(storage, entry);
  if (!value || partition::tree_of(*value)) return;
  entry.value = *std::move(value);
  entry.elements.clear();
}

// While the pages are written, the key holds a stub that names their tree. So the partition removes
// them if the import stops and the key is written again.
Result<bool> write_collection(World& world, client::Client& client, const KeyEntry& entry,
                              bool if_absent) {
  MemoryPages storage(client.draw());
  ASSIGN_OR_RETURN(const std::string value, build(storage, entry));
  if (storage.pages.empty())
    return put_value(world, client, entry, value, {.if_absent = if_absent});

  const std::string stub = value.substr(0, partition::kTreeBegin.size() + sizeof(uint64_t));
  ASSIGN_OR_RETURN(const auto found,
                   ask<std::optional<client::Found>>(world, client, [&](auto&, auto done) {
                     client::read(client, entry.key, {}, std::move(done));
                   }));
  const bool is_left_over =
      found && found->value.value.size() == stub.size() && partition::tree_of(found->value.value);
  ASSIGN_OR_RETURN(const bool has_begun, put_value(world, client, {.key = entry.key}, stub,
                                                   {.if_absent = if_absent && !is_left_over}));
  if (!has_begun) return false;
  RETURN_IF_ERROR(put_pages(world, client, entry.key, storage.pages));
  return put_value(world, client, entry, value, {.if_value = stub});
}

}  // namespace kahuna::cli
