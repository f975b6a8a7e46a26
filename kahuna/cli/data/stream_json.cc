#include "kahuna/cli/data/stream_json.h"

#include <charconv>
#include <span>

#include "kahuna/text/encoding.h"

namespace kahuna::cli {
namespace {

struct StreamJsonWriter {
  bool is_base64 = false;
  bool is_text = true;  // all bytes so far

  std::string encoded(const std::string& bytes) {
    is_text = is_text && text::is_utf8(bytes);
    return is_base64 ? text::to_base64(bytes) : bytes;
  }

  std::string json(const collections::WholeGroup& group) {
    std::vector<std::string> consumers, pending;
    for (const auto& each : group.consumers)
      consumers.push_back(text::Object()
                              .text("name", encoded(each.name))
                              .number("seen_ms", each.seen_ms)
                              .number("active_ms", each.active_ms)
                              .take());
    for (const auto& each : group.pending)
      pending.push_back(text::Object()
                            .text("id", each.id.text())
                            .text("consumer", encoded(each.consumer))
                            .number("delivered_ms", each.delivered_ms)
                            .number("deliveries", each.deliveries)
                            .take());
    return text::Object()
        .text("name", encoded(group.name))
        .text("last_id", group.last_id.text())
        .number("entries_read", group.entries_read)
        .list("consumers", std::move(consumers))
        .list("pending", std::move(pending))
        .take();
  }

  std::string json(const collections::WholeStream& stream) {
    std::vector<std::string> entries, groups;
    for (const auto& entry : stream.entries) {
      std::vector<std::string> texts{text::quoted(entry.id.text())};
      for (const std::string& field : entry.fields) texts.push_back(text::quoted(encoded(field)));
      entries.push_back(text::list_of(texts));
    }
    for (const auto& group : stream.groups) groups.push_back(json(group));
    return text::Object()
        .text("last_id", stream.history.last_id.text())
        .text("max_deleted_id", stream.history.max_deleted_id.text())
        .number("entries_added", stream.history.entries_added)
        .list("entries", std::move(entries))
        .list("groups", std::move(groups))
        .take();
  }
};

// Keeps the first flaw, and reads on.
struct StreamJsonReader {
  bool is_base64 = false;
  std::string flaw = {};

  void expect(bool holds, std::string_view name, std::string_view what) {
    if (!holds && flaw.empty())
      flaw.append("in a stream, '").append(name).append("' needs ").append(what);
  }

  std::string bytes(const text::Json& json, std::string_view name) {
    std::optional<std::string> read = is_base64 ? text::from_base64(json.text) : json.text;
    expect(read && json.kind == text::Json::Kind::kString, name, is_base64 ? "base64" : "a string");
    return std::move(read).value_or("");
  }

  collections::StreamId id(const text::Json& json, std::string_view name) {
    const auto read = collections::StreamId::read(json.text);
    expect(read.has_value(), name, "an id such as \"5-0\"");
    return read.value_or(collections::StreamId());
  }

  template <class Number>
  Number number(const text::Json& object, std::string_view name) {
    const std::string_view digits = object[name].text;
    Number read = 0;
    const auto [end, error] = std::from_chars(digits.begin(), digits.end(), read);
    expect(error == std::errc() && end == digits.end(), name, "an integer");
    return read;
  }

  std::span<const text::Json> list(const text::Json& object, std::string_view name) {
    expect(object[name].kind == text::Json::Kind::kArray, name, "an array");
    return object[name].items;
  }

  collections::StreamEntry entry(const text::Json& json) {
    expect(json.kind == text::Json::Kind::kArray && !json.items.empty(), "entries",
           "arrays that begin with an id");
    if (json.items.empty()) return {};
    collections::StreamEntry read{.id = id(json.items[0], "entries")};
    for (const text::Json& each : std::span(json.items).subspan(1))
      read.fields.push_back(bytes(each, "entries"));
    return read;
  }

  collections::WholeGroup group(const text::Json& json) {
    collections::WholeGroup read{.name = bytes(json["name"], "name"),
                                 .last_id = id(json["last_id"], "last_id"),
                                 .entries_read = number<int64_t>(json, "entries_read")};
    for (const text::Json& each : list(json, "consumers"))
      read.consumers.push_back({bytes(each["name"], "name"), number<int64_t>(each, "seen_ms"),
                                number<int64_t>(each, "active_ms")});
    for (const text::Json& each : list(json, "pending"))
      read.pending.push_back({id(each["id"], "id"), bytes(each["consumer"], "consumer"),
                              number<int64_t>(each, "delivered_ms"),
                              number<uint64_t>(each, "deliveries")});
    return read;
  }
};

}  // namespace

void add_stream(text::Object& out, const collections::WholeStream& stream) {
  StreamJsonWriter plain;
  if (const std::string json = plain.json(stream); plain.is_text)
    out.raw("elements", json);
  else
    out.raw("elements_base64", StreamJsonWriter{.is_base64 = true}.json(stream));
}

Result<collections::WholeStream> stream_in(const text::Json& object, bool is_base64) {
  StreamJsonReader in{is_base64};
  collections::WholeStream stream{.history = {in.id(object["last_id"], "last_id"),
                                              in.id(object["max_deleted_id"], "max_deleted_id"),
                                              in.number<uint64_t>(object, "entries_added")}};
  for (const text::Json& each : in.list(object, "entries"))
    stream.entries.push_back(in.entry(each));
  for (const text::Json& each : in.list(object, "groups")) stream.groups.push_back(in.group(each));
  if (!in.flaw.empty()) return fail(ErrorCode::kInvalid, std::move(in.flaw));
  RETURN_IF_ERROR(check_stream(stream));
  return stream;
}

}  // namespace kahuna::cli
