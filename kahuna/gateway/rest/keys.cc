#include <array>
#include <utility>

#include "kahuna/gateway/rest/call.h"

namespace kahuna::gateway::rest {
namespace {

using compat::Entry;
using compat::Type;

compat::Set set_in(const text::Reader& in) {
  Named key = named(in, "key");
  return {.key = std::move(key.name),
          .value = in.bytes("value"),
          .compare_value = in.bytes("compareValue"),
          .compare_revision = in.long_integer("compareRevision"),
          .flags = static_cast<uint32_t>(in.integer("flags")),
          .expires_ms = in.integer("expiresMs"),
          .ephemeral = key.ephemeral,
          .within = within(in)};
}
compat::Key key_in(const text::Reader& in) {
  Named key = named(in, "key");
  return {.key = std::move(key.name), .ephemeral = key.ephemeral, .within = within(in)};
}
// A revision that is left out means the latest.
compat::Read read_in(const text::Reader& in) {
  Named key = named(in, "key");
  return {.key = std::move(key.name),
          .revision = in.long_integer("revision", -1),
          .at = in.moment<compat::Moment>("readTimestamp"),
          .ephemeral = key.ephemeral,
          .within = within(in)};
}

Reply written(const Entry& entry) {
  return {.body = text::Object()
                      .text("servedFrom", "")
                      .number("type", entry.type)
                      .number("revision", entry.revision)
                      .moment("lastModified", entry.modified)
                      .json()};
}

Reply try_set(Call& call) {
  const compat::Set set = set_in(call.in);
  if (call.is_wrong()) return {};
  return written(call.operations.set(call.s, set));
}
Reply try_extend(Call& call) {
  const compat::Key key = key_in(call.in);
  const int32_t expires_ms = call.in.integer("expiresMs");
  if (call.is_wrong()) return {};
  return written(call.operations.extend(call.s, key, expires_ms));
}
Reply try_delete(Call& call) {
  const compat::Key key = key_in(call.in);
  if (call.is_wrong()) return {};
  return written(call.operations.remove(call.s, key));
}

Reply found(const Entry& entry, bool exists_only) {
  text::Object out;
  out.text("servedFrom", "").number("type", entry.type);
  if (!exists_only) out.bytes("value", entry.value);
  out.number("revision", entry.revision)
      .moment("expires", entry.expires)
      .moment("lastModified", entry.modified);
  return {.body = out.json()};
}
Reply try_get(Call& call) {
  const compat::Read read = read_in(call.in);
  if (call.is_wrong()) return {};
  return found(call.operations.get(call.s, read), /*exists_only=*/false);
}
Reply try_exists(Call& call) {
  const compat::Read read = read_in(call.in);
  if (call.is_wrong()) return {};
  return found(call.operations.exists(call.s, read), /*exists_only=*/true);
}

// --- many at once ---

Reply many(Type type, std::vector<Entry> entries, bool has_values) {
  if (!entries.empty() && entries[0].is_too_large) return too_much_read();
  std::vector<std::string> items;
  for (Entry& each : entries) {
    const Entry entry = std::move(each);
    text::Object item;
    item.text("servedFrom", "").text("key", entry.key).number("type", entry.type);
    if (has_values) item.bytes("value", entry.value);
    item.number("revision", entry.revision)
        .moment("lastModified", entry.modified)
        .number("durability", durability_of(entry));
    items.push_back(item.json());
  }
  return {.body = text::Object()
                      .text("servedFrom", "")
                      .number("type", type)
                      .list("items", std::move(items))
                      .number("timeElapsedMs", 0)
                      .take()};
}
// Without a list Kahuna for .NET answers as for an empty name.
Reply no_items() {
  const Entry none{.type = Type::kInvalidInput, .ephemeral = true};
  return many(Type::kInvalidInput, {none}, /*has_values=*/false);
}

Reply set_many(Call& call) {
  const auto items = call.in.objects("items");
  if (!items) return no_items();
  std::vector<compat::Set> all;
  for (const text::Reader& item : *items) all.push_back(set_in(item));
  if (call.is_wrong()) return {};
  return many(Type::kSet, call.operations.set_many(call.s, all), /*has_values=*/false);
}
Reply delete_many(Call& call) {
  const auto items = call.in.objects("items");
  if (!items) return no_items();
  const compat::SessionRef around = within(call.in);
  std::vector<compat::Key> all;
  for (const text::Reader& item : *items) {
    compat::Key& key = all.emplace_back(key_in(item));
    // Its items name the session, and the request the operation.
    const compat::Moment session = key.within.session;
    key.within = around;
    if (session) key.within.session = session;
  }
  if (call.is_wrong()) return {};
  return many(Type::kDeleted, call.operations.remove_many(call.s, all), /*has_values=*/false);
}
Reply read_many(Call& call, bool exists_only) {
  const auto items = call.in.objects("items");
  const compat::Moment at = call.in.moment<compat::Moment>("readTimestamp");
  const bool is_within = bool(call.in.moment<compat::Moment>("transactionId"));
  if (!items || is_within) return no_items();
  std::vector<compat::Read> all;
  for (const text::Reader& item : *items) all.emplace_back(read_in(item)).at = at;
  if (call.is_wrong()) return {};
  return many(Type::kGot,
              exists_only ? call.operations.exists_many(call.s, all)
                          : call.operations.get_many(call.s, all),
              /*has_values=*/true);
}
Reply get_many(Call& call) {
  return read_many(call, /*exists_only=*/false);
}
Reply exists_many(Call& call) {
  return read_many(call, /*exists_only=*/true);
}

constexpr std::array<Route, 9> kKeyRoutes{{{"POST", "/v1/kv/try-set", try_set},
                                           {"POST", "/v1/kv/try-extend", try_extend},
                                           {"POST", "/v1/kv/try-delete", try_delete},
                                           {"POST", "/v1/kv/try-get", try_get},
                                           {"POST", "/v1/kv/try-exists", try_exists},
                                           {"POST", "/v1/kv/try-set-many", set_many},
                                           {"POST", "/v1/kv/try-delete-many", delete_many},
                                           {"POST", "/v1/kv/try-get-many", get_many},
                                           {"POST", "/v1/kv/try-exists-many", exists_many}}};

}  // namespace

std::span<const Route> key_routes() {
  return kKeyRoutes;
}

}  // namespace kahuna::gateway::rest
