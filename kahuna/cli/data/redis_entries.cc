#include "kahuna/cli/data/redis_entries.h"

#include <utility>

#include "kahuna/cli/data/direct.h"
#include "kahuna/client/keys.h"
#include "kahuna/collections/paged_string.h"
#include "kahuna/importer/key_writer.h"
#include "kahuna/partition/format/hidden_keys.h"

namespace kahuna::cli {
namespace {

using collections::Collection;

Result<std::string> build(importer::PageStore& storage, const KeyEntry& entry) {
  storage.clear();
  if (!entry.has_parts()) return write_string(storage, entry.key, entry.value);
  if (entry.stream) return collections::write_stream(storage, entry.key, *entry.stream);
  ASSIGN_OR_RETURN(Collection all, Collection::open(storage, entry.key, entry.type));
  for (const collections::Item& item : entry.elements) RETURN_IF_ERROR(all.put(item.view()));
  return all.save();
}

Result<> add_entry(Suspend s, importer::KeyWriter& writer, importer::PageStore& pages,
                   const KeyEntry& entry) {
  importer::StoredKey key{.name = entry.key, .from_redis = entry.is_of_redis};
  ASSIGN_OR_RETURN(key.value, build(pages, entry));
  const Clock& clock = s.fibers().clock();
  key.expire_after(
      entry.ttl_ms > 0 ? std::optional(static_cast<int64_t>(entry.ttl_ms)) : std::nullopt,
      clock.now(), (clock.wall() - WallTime()).millis());
  return writer.add(s, std::move(key), pages);
}

}  // namespace

void set_value(KeyEntry& entry, rdb::WholeValue whole) {
  entry.type = whole.type;
  if (whole.type == collections::Type::kString)
    entry.value = std::move(whole.items.at(0).name);
  else if (whole.type == collections::Type::kStream)
    entry.stream = std::make_shared<const collections::WholeStream>(std::move(whole.stream));
  else
    entry.elements = std::move(whole.items);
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
  importer::PageStore pages(client.draw());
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
