// Buckets, ranges, prefixes and scripts.
#include <array>
#include <limits>
#include <utility>

#include "kahuna/gateway/rest/call.h"

namespace kahuna::gateway::rest {
namespace {

using compat::Entry;
using compat::Type;

// Empty bounds are none.
compat::Bounds bounds_in(const text::Reader& in, std::string prefix) {
  return {.prefix = std::move(prefix),
          .start = in.text_if("startKey"),
          .end = in.text_if("endKey"),
          .start_inclusive = in.truth("startInclusive"),
          .end_inclusive = in.truth("endInclusive")};
}

text::Object page_of(compat::Page& page) {
  text::Object out;
  out.text("servedFrom", "").number("type", page.type);
  if (page.type != Type::kGot) return out.null("items");
  std::vector<std::string> items;
  for (const Entry& entry : std::exchange(page.items, {}))
    items.push_back(text::Object()
                        .text("key", entry.key)
                        .bytes("value", entry.value)
                        .number("revision", entry.revision)
                        .moment("expires", entry.expires)
                        .moment("lastModified", entry.modified)
                        .json());
  out.list("items", std::move(items));
  return out;
}
Reply reply_of(compat::Page page) {
  return page.is_too_large ? too_much_read() : Reply{.body = page_of(page).take()};
}

compat::Read prefix_in(const text::Reader& in) {
  Named key = named(in, "prefixKey");
  return {.key = std::move(key.name),
          .at = in.moment<compat::Moment>("readTimestamp"),
          .ephemeral = key.ephemeral,
          .within = within(in)};
}
Reply by_bucket(Call& call) {
  const compat::Read bucket = prefix_in(call.in);
  if (call.is_wrong()) return {};
  return reply_of(call.operations.bucket(call.s, bucket));
}
Reply by_prefix(Call& call) {
  const compat::Read prefix = prefix_in(call.in);
  if (call.is_wrong()) return {};
  return reply_of(call.operations.prefix(call.s, prefix));
}

// A limit that is left out means all.
Reply by_range(Call& call) {
  Named prefix = named(call.in, "prefix");
  const compat::Range range{.bounds = bounds_in(call.in, std::move(prefix.name)),
                            .limit = call.in.integer("limit", std::numeric_limits<int32_t>::max()),
                            .cursor = call.in.text_if("cursor"),
                            .at = call.in.moment<compat::Moment>("readTimestamp"),
                            .ephemeral = prefix.ephemeral,
                            .within = within(call.in)};
  if (call.is_wrong()) return {};
  compat::Page page = call.operations.range(call.s, range);
  if (page.is_too_large) return too_much_read();
  text::Object out = page_of(page);
  page.cursor ? out.text("nextCursor", *page.cursor) : out.null("nextCursor");
  return {.body = out.truth("hasMore", page.has_more).take()};
}

// --- scripts ---

bool is_failure(Type type) {
  return type >= Type::kErrored && type != Type::kDoesNotExist;
}

Reply run_script(Call& call) {
  compat::Script script{.text = call.in.bytes("script")};
  for (const text::Reader& parameter :
       call.in.objects("parameters").value_or(std::vector<text::Reader>()))
    script.parameters.emplace_back(parameter.text("key"), parameter.text("value"));
  if (call.is_wrong()) return {};
  const compat::ScriptReply reply = call.operations.run(call.s, script);
  std::vector<std::string> values;
  for (size_t i = 0; i < reply.items.size(); ++i) {
    const Entry& entry = reply.items[i];
    text::Object value;
    reply.computed[i] ? value.null("key") : value.text("key", entry.key);
    value.bytes("value", entry.value)
        .number("revision", entry.revision)
        .moment("expires", entry.expires)
        .moment("lastModified", entry.modified);
    values.push_back(value.json());
  }
  const bool failed = is_failure(reply.type) && values.empty();
  const Entry first = reply.items.empty() || failed ? Entry() : reply.items[0];
  text::Object out;
  out.text("servedFrom", "")
      .number("type", reply.type)
      .bytes("value", first.value)
      .number("revision", first.revision)
      .moment("expires", {});  // Kahuna for .NET returns it only with the values
  reply.reason.empty() ? out.null("reason") : out.text("reason", reply.reason);
  failed ? out.null("values") : out.raw("values", text::list_of(values));
  return {.body = out.json()};
}

constexpr std::array<Route, 4> kListRoutes{{{"POST", "/v1/kv/get-by-bucket", by_bucket},
                                            {"POST", "/v1/kv/scan-all-by-prefix", by_prefix},
                                            {"POST", "/v1/kv/get-by-range", by_range},
                                            {"POST", "/v1/kv/try-execute-tx-script", run_script}}};

}  // namespace

std::span<const Route> list_routes() {
  return kListRoutes;
}

}  // namespace kahuna::gateway::rest
