#include "kahuna/gateway/rest/people.h"

#include <charconv>
#include <utility>

#include "kahuna/gateway/rest/parameters.h"
#include "kahuna/gateway/rest/reader.h"
#include "kahuna/gateway/rest/writer.h"
#include "runtime/duration_text.h"

namespace kahuna::gateway::rest {
namespace {

using original::Entry;
using original::Type;

std::string etag_of(int64_t revision) {
  return "\"" + std::to_string(revision) + "\"";
}
std::optional<int64_t> read_etag(std::string_view text) {
  if (text.starts_with("W/")) text.remove_prefix(2);
  if (text.size() >= 2 && text.starts_with('"') && text.ends_with('"'))
    text = text.substr(1, text.size() - 2);
  int64_t revision = 0;
  const auto [stop, error] = std::from_chars(text.data(), text.data() + text.size(), revision);
  if (error != std::errc() || stop != text.data() + text.size()) return std::nullopt;
  return revision;
}

// Whether the header, a list of ETags or *, names that revision. Nothing: it is empty.
std::optional<bool> names_revision(std::string_view list, int64_t revision) {
  if (list == "*") return true;
  std::optional<bool> found;
  while (!list.empty()) {
    const std::string_view tag = list.substr(0, list.find_first_of(", \t"));
    list.remove_prefix(std::min(list.size(), tag.size() + 1));
    if (!tag.empty()) found = found.value_or(false) || read_etag(tag) == revision;
  }
  return found;
}

constexpr std::string_view kIfMatchForm = "If-Match must be * or one revision, such as \"3\"",
                           kIfNoneMatchForm = "If-None-Match must be * when a key is written";

void refuse_type(http::Answer& answer, Type type) {
  switch (type) {
    case Type::kInvalidInput:
      return refuse(answer, 400,
                    "the key or its value is not allowed: see the limits in docs/limits.md");
    case Type::kDoesNotExist: return refuse(answer, 404, "there is no such key");
    case Type::kRetry:
      return refuse(
          answer, 503,
          "nothing was changed: a transaction has locked the key, or the cluster has no leader "
          "for it; try again",
          {{"retry-after", "1"}});
    default:
      return refuse(answer, 500, "the outcome is not known; read the key before you try again");
  }
}

void not_as_wanted(http::Answer& answer, const Entry& entry) {
  const std::string text =
      entry.revision < 0
          ? "there is no such key"
          : "the key is at revision " + std::to_string(entry.revision) + ", or was deleted there";
  http::Headers headers;
  if (entry.revision >= 0) headers.push_back({"etag", etag_of(entry.revision)});
  refuse(answer, 412, text, std::move(headers));
}

void get(Suspend s, original::Operations& operations, const Asked& asked) {
  original::Read read{.key = asked.key, .ephemeral = asked.query.contains("ephemeral")};
  if (const auto revision = asked.query.find("revision"); revision != asked.query.end()) {
    const auto number = read_etag(revision->second);
    if (!number || *number < 0)
      return refuse(*asked.answer, 400, "'revision' must be a number from 0");
    read.revision = *number;
  }
  const Entry entry = operations.get(s, read);
  if (entry.type != Type::kGot) return refuse_type(*asked.answer, entry.type);
  http::Headers headers{{"etag", etag_of(entry.revision)}};
  if (entry.expires) headers.push_back({"x-kahuna-expires-ms", std::to_string(entry.expires.ms)});
  if (const auto match = header_of(asked.head, "if-match")) {
    const std::optional<bool> holds = names_revision(*match, entry.revision);
    if (!holds) return refuse(*asked.answer, 400, kIfMatchForm);
    if (!*holds) return not_as_wanted(*asked.answer, entry);
  }
  if (names_revision(header_of(asked.head, "if-none-match").value_or(""), entry.revision) == true) {
    // No Content-Length: it would have to be that of the value (RFC 9110, 8.6).
    asked.answer->begin(304, std::move(headers));
    return asked.answer->end();
  }
  headers.push_back({"content-type", "application/octet-stream"});
  asked.answer->respond(200, std::move(headers), entry.value.value_or(""));
}

void written(http::Answer& answer, const Entry& entry) {
  respond(answer, 200, Object().number("revision", entry.revision).json() + "\n",
          {{"etag", etag_of(entry.revision)}});
}

void put(Suspend s, original::Operations& operations, const Asked& asked) {
  original::Set set{
      .key = asked.key, .value = asked.body, .ephemeral = asked.query.contains("ephemeral")};
  const auto match = header_of(asked.head, "if-match"),
             none = header_of(asked.head, "if-none-match");
  if (match == "*") {
    set.flags |= original::kIfExists;
  } else if (match) {
    const auto revision = read_etag(*match);
    if (!revision) return refuse(*asked.answer, 400, kIfMatchForm);
    set.flags |= original::kIfRevision;
    set.compare_revision = *revision;
  }
  if (none && none != "*") return refuse(*asked.answer, 400, kIfNoneMatchForm);
  if (header_of(asked.head, "content-encoding").value_or("identity") != "identity")
    return refuse(*asked.answer, 415, "Content-Encoding is not supported: send the value itself");
  if (none) set.flags |= original::kIfAbsent;
  if (const auto ttl = asked.query.find("ttl"); ttl != asked.query.end()) {
    const Duration time = parse_duration(ttl->second).value_or(Duration());
    if (time == Duration() || time > Duration::seconds(int64_t{36'500} * 86'400))
      return refuse(*asked.answer, 400, "'ttl' must be a time such as 30s, 500ms, 5m, 2h or 7d");
    set.expires_ms = time.millis();
  }
  const Entry entry = operations.set(s, set);
  if (entry.type == Type::kNotSet) return not_as_wanted(*asked.answer, entry);
  if (entry.type != Type::kSet) return refuse_type(*asked.answer, entry.type);
  written(*asked.answer, entry);
}

void remove(Suspend s, original::Operations& operations, const Asked& asked) {
  original::Key key{.key = asked.key, .ephemeral = asked.query.contains("ephemeral")};
  if (const auto match = header_of(asked.head, "if-match"); match && match != "*") {
    key.if_revision = read_etag(*match);
    if (!key.if_revision) return refuse(*asked.answer, 400, kIfMatchForm);
  }
  if (const auto none = header_of(asked.head, "if-none-match")) {
    if (none != "*") return refuse(*asked.answer, 400, kIfNoneMatchForm);
    key.if_revision = -1;  // no key with a value has it, so the answer is 412 or 404
  }
  const Entry entry = operations.remove(s, key);
  if (entry.type == Type::kNotSet) return not_as_wanted(*asked.answer, entry);
  if (entry.type != Type::kDeleted) return refuse_type(*asked.answer, entry.type);
  written(*asked.answer, entry);
}

void list(Suspend s, original::Operations& operations, const Asked& asked) {
  const auto prefix = asked.query.find("prefix");
  if (prefix == asked.query.end() || prefix->second.empty())
    return refuse(*asked.answer, 400, "name what the keys begin with: /v1/keys?prefix=config/");
  size_t limit = 0;
  if (const auto its = asked.query.find("limit"); its != asked.query.end()) {
    const char* const end = its->second.data() + its->second.size();
    if (std::from_chars(its->second.data(), end, limit).ptr != end || limit == 0)
      return refuse(*asked.answer, 400, "'limit' must be a number from 1");
  }
  const original::Page page = operations.prefix(
      s, {.key = prefix->second, .ephemeral = asked.query.contains("ephemeral"), .limit = limit});
  if (page.type != Type::kGot) return refuse_type(*asked.answer, page.type);
  std::vector<std::string> keys;
  for (const Entry& entry : page.items)
    keys.push_back(Object()
                       .key(entry.key)
                       .bytes("value", entry.value)
                       .number("revision", entry.revision)
                       .json());
  respond(*asked.answer, 200, Object().raw("keys", list_of(keys)).json() + "\n");
}

}  // namespace

std::optional<std::string> decoded(std::string_view text, bool plus_is_blank) {
  std::string out;
  for (size_t i = 0; i < text.size(); ++i) {
    if (text[i] == '+' && plus_is_blank) {
      out += ' ';
    } else if (text[i] != '%') {
      out += text[i];
    } else {
      uint8_t byte = 0;
      const char* begin = text.data() + i + 1;
      if (i + 2 >= text.size() || std::from_chars(begin, begin + 2, byte, 16).ptr != begin + 2)
        return std::nullopt;
      out += static_cast<char>(byte);
      i += 2;
    }
  }
  return out;
}

std::optional<Query> read_query(std::string_view text) {
  Query query;
  while (!text.empty()) {
    const std::string_view part = text.substr(0, text.find('&'));
    text.remove_prefix(std::min(text.size(), part.size() + 1));
    const size_t equals = std::min(part.find('='), part.size());
    const auto name = decoded(part.substr(0, equals), /*plus_is_blank=*/true);
    const auto value =
        decoded(part.substr(std::min(equals + 1, part.size())), /*plus_is_blank=*/true);
    if (!name || !value) return std::nullopt;
    if (!name->empty() && query.emplace(*name, *value).first->second != *value) return std::nullopt;
  }
  return query;
}

void respond(http::Answer& answer, int status, std::string_view body, http::Headers headers) {
  headers.push_back({"content-type", "application/json; charset=utf-8"});
  answer.respond(status, std::move(headers), body);
}
void refuse(http::Answer& answer, int status, std::string_view text, http::Headers headers) {
  respond(answer, status, Object().number("status", status).text("error", text).json() + "\n",
          std::move(headers));
}

void answer_keys(Suspend s, original::Operations& operations, const Asked& asked) {
  const std::string& method = asked.head.method;
  const bool reads = method == "GET" || method == "HEAD";
  if (asked.key.empty()) {
    if (reads) return list(s, operations, asked);
    return refuse(*asked.answer, 405, "name a key: /v1/keys/KEY", {{"allow", "GET"}});
  }
  if (reads) return get(s, operations, asked);
  if (method == "PUT") return put(s, operations, asked);
  if (method == "DELETE") return remove(s, operations, asked);
  refuse(*asked.answer, 405, "a key takes GET, PUT and DELETE", {{"allow", "GET, PUT, DELETE"}});
}

}  // namespace kahuna::gateway::rest
