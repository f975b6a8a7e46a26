#include "kahuna/cli/import/dotnet_source.h"

#include <fmt/format.h>

#include <atomic>
#include <charconv>
#include <thread>
#include <utility>

#include "kahuna/text/encoding.h"
#include "kahuna/text/writer.h"

namespace kahuna::cli {
namespace {

// The `type` of a response.
constexpr std::string_view kKeyFound = "3", kKeyRetry = "101", kKeyMissing = "103";
constexpr std::string_view kSequenceFound = "0", kSequenceMissing = "1", kSequenceRetry = "5";
constexpr int kPersistent = 1, kDotnetAttemptsMax = 8, kDotnetPageKeys = 256;
constexpr size_t kDotnetReadsAtOnce = 16;

std::optional<int64_t> signed_in(const text::Json& json) {
  int64_t number = 0;
  const char* last = json.text.data() + json.text.size();
  const auto [end, error] = std::from_chars(json.text.data(), last, number);
  return error == std::errc() && end == last ? std::optional(number) : std::nullopt;
}

}  // namespace

Result<DotnetSource> DotnetSource::open(const std::string& url, const std::string& ca_bundle) {
  std::optional<backup::s3::Url> parsed = backup::s3::parse_url(url);
  if (!parsed || !parsed->query.empty())
    return fail(ErrorCode::kInvalid, "the URL must be that of a node, such as https://HOST:PORT");
  while (parsed->path.ends_with('/')) parsed->path.pop_back();
  return DotnetSource(
      *std::move(parsed),
      {.ca_bundle = ca_bundle, .timeout = Duration::seconds(60), .ca_setting = "--source-tls-ca"});
}

std::unexpected<Error> DotnetSource::strange(const std::string& route,
                                             const std::string& what) const {
  return fail(ErrorCode::kInvalid,
              fmt::format("{} at {} {}; the URL must be that of a Kahuna for .NET, 1.1.0 or later",
                          route, url_.text(), text::printable(what)));
}

Result<text::Json> DotnetSource::post(const std::string& route, const std::string& body,
                                      std::string_view retry_type) const {
  backup::s3::HttpRequest request{"POST", url_, {{"content-type", "application/json"}}, body};
  request.url.path += route;
  std::string cause;
  for (int attempt = 0; attempt < kDotnetAttemptsMax; ++attempt) {
    if (attempt > 0) std::this_thread::sleep_for(std::chrono::milliseconds(20 << attempt));
    const Result<backup::s3::HttpResponse> response = backup::s3::send_http(request, options_);
    if (!response && response.error().code != ErrorCode::kUnavailable)
      return fail(ErrorCode::kInvalid, url_.text() + ": " + response.error().text);
    cause = response ? fmt::format("it answers with status {}", response->status)
                     : response.error().text;
    if (!response || response->is_cut || response->is_transient()) continue;
    if (!response->is_success())
      return strange(route, fmt::format("has the status {}", response->status));
    Result<text::Json> json = text::parse_json(response->body);
    if (!json) return strange(route, "answers without JSON");
    if ((*json)["type"].text != retry_type) return json;
    cause = "it has no leader";
  }
  return fail(ErrorCode::kUnavailable, "the source " + url_.text() + " does not serve: " + cause);
}

size_t DotnetSource::nodes_to_list() const {
  const auto get = [this](const char* route) {
    backup::s3::HttpRequest request{"GET", url_, {}, {}};
    request.url.path += route;
    const auto response = backup::s3::send_http(request, options_);
    if (!response || !response->is_success()) return text::Json();
    return text::parse_json(response->body).value_or(text::Json());
  };
  const size_t members = get("/v1/cluster/membership")["members"].items.size();
  const int64_t factor = signed_in(get("/v1/cluster/placement")["replicationFactor"]).value_or(0);
  return factor > 0 && std::cmp_less(factor, members) ? members : 0;
}

Result<DotnetSource::Page> DotnetSource::list(const std::string& prefix,
                                              const std::string& cursor) const {
  const std::string route = "/v1/kv/get-by-range";
  text::Object request;
  request.text("prefix", prefix).number("durability", kPersistent).number("limit", kDotnetPageKeys);
  if (!cursor.empty()) request.text("cursor", cursor);
  ASSIGN_OR_RETURN(const text::Json json, post(route, request.take(), kKeyRetry));
  if (json["type"].text != kKeyFound && json["type"].text != kKeyMissing)
    return strange(
        route, "refuses the prefix " + text::quoted(prefix) + " with type " + json["type"].text);
  Page page;
  for (const text::Json& item : json["items"].items) page.keys.push_back(item["key"].text);
  if (json["hasMore"].is_true()) page.cursor = json["nextCursor"].text;
  if (json["hasMore"].is_true() && (page.cursor.empty() || page.cursor == cursor))
    return strange(route, "has more keys, and no cursor for them");
  return page;
}

Result<std::vector<std::string>> DotnetSource::scan(const std::string& prefix) const {
  const std::string route = "/v1/kv/scan-all-by-prefix";
  ASSIGN_OR_RETURN(
      const text::Json json,
      post(route, text::Object().text("prefixKey", prefix).number("durability", kPersistent).take(),
           kKeyRetry));
  if (json["type"].text != kKeyFound && json["type"].text != kKeyMissing)
    return strange(
        route, "refuses the prefix " + text::quoted(prefix) + " with type " + json["type"].text);
  std::vector<std::string> keys;
  for (const text::Json& item : json["items"].items) keys.push_back(item["key"].text);
  return keys;
}

Result<std::optional<DotnetSource::Key>> DotnetSource::read_one(const std::string& key) const {
  const std::string route = "/v1/kv/try-get";
  ASSIGN_OR_RETURN(const text::Json json, post(route,
                                               text::Object()
                                                   .text("key", key)
                                                   .number("revision", -1)
                                                   .number("durability", kPersistent)
                                                   .take(),
                                               kKeyRetry));
  if (json["type"].text == kKeyMissing) return std::nullopt;
  std::optional<std::string> value = text::from_base64(json["value"].text);
  if (json["type"].text != kKeyFound || !value)
    return strange(route,
                   "answers for the key " + text::quoted(key) + " with type " + json["type"].text);
  return Key{*std::move(value), signed_in(json["expires"]["l"]).value_or(0)};
}

Result<std::vector<std::optional<DotnetSource::Key>>> DotnetSource::read(
    const std::vector<std::string>& keys) const {
  std::vector<Result<std::optional<Key>>> results(keys.size());
  std::atomic<size_t> next = 0;
  {
    std::vector<std::jthread> readers;
    while (readers.size() < std::min(kDotnetReadsAtOnce, keys.size()))
      readers.emplace_back([&] {
        for (size_t i = next++; i < keys.size(); i = next++)
          if (results[i] = read_one(keys[i]); !results[i]) next = keys.size();
      });
  }
  std::vector<std::optional<Key>> found;
  for (auto& result : results) {
    ASSIGN_OR_RETURN(found.emplace_back(), std::move(result));
  }
  return found;
}

Result<std::optional<DotnetSource::Sequence>> DotnetSource::read_sequence(
    const std::string& name) const {
  const std::string route = "/v1/sequences/get";
  ASSIGN_OR_RETURN(
      const text::Json json,
      post(route, text::Object().text("name", name).number("durability", kPersistent).take(),
           kSequenceRetry));
  if (json["type"].text == kSequenceMissing) return std::nullopt;
  const text::Json& fields = json["sequence"];
  const auto current = signed_in(fields["currentValue"]),
             increment = signed_in(fields["increment"]);
  if (json["type"].text != kSequenceFound || !current || increment.value_or(0) <= 0)
    return strange(route, "answers for the sequence " + text::quoted(name) + " with type " +
                              json["type"].text);
  return Sequence{*current, signed_in(fields["initialValue"]).value_or(0), increment.value_or(1),
                  signed_in(fields["maxValue"]).value_or(INT64_MAX)};
}

}  // namespace kahuna::cli
