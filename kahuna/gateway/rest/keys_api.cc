#include "kahuna/gateway/rest/keys_api.h"

#include <charconv>
#include <concepts>
#include <utility>

#include "kahuna/gateway/rest/conditions.h"
#include "kahuna/gateway/rest/parameters.h"
#include "kahuna/text/reader.h"
#include "kahuna/text/typed.h"
#include "kahuna/text/writer.h"
#include "runtime/duration_text.h"
#include "runtime/reason.h"
#include "runtime/reason_texts.h"

namespace kahuna::gateway::rest {
namespace {

using compat::Entry;
using compat::Type;

constexpr std::string_view kConditionForm =
    "If-Match and If-None-Match must be * or ETags, or revisions such as \"3\"";

// Of a read. None: the key has expired.
std::optional<Etag> etag_of(const Entry& found) {
  if (found.value) return Etag::of_value(found.revision, *found.value);
  return found.absent_revision.transform(Etag::of_deletion);
}

http::Headers headers_of(const Etag& etag) {
  return {{"etag", etag.text()}, {"x-kahuna-revision", std::to_string(etag.revision)}};
}

void precondition_failed(http::Response& response, const std::optional<Etag>& current) {
  if (!current || current->revision < 0) return refuse(response, 412, "there is no such key");
  refuse(response, 412,
         (current->is_deletion() ? "the key was deleted at revision " : "the key is at revision ") +
             std::to_string(current->revision),
         headers_of(*current));
}

void get(Suspend s, compat::Operations& operations, const KeysRequest& request) {
  compat::Read read{.key = request.key,
                    .ephemeral = request.query.contains("ephemeral"),
                    .takes_stored_form = request.query.contains("stored_form")};
  if (const auto revision = request.query.find("revision"); revision != request.query.end()) {
    const auto number = read_revision(revision->second);
    if (!number || *number < 0)
      return refuse(*request.response, 400, "'revision' must be a number from 0");
    read.revision = *number;
  }
  const Entry entry = operations.get(s, read);
  if (entry.cause == Reason::kWrongType)
    return refuse(*request.response, 409, entry.cause, entry.reason);
  if (entry.type != Type::kGot) return refuse_type(*request.response, entry.type, entry.cause);
  const Etag etag = Etag::of_value(entry.revision, *entry.value);
  http::Headers headers = headers_of(etag);
  // A cache may otherwise serve the value for a time of its own choice (RFC 9111, 4.2.2).
  headers.push_back({"cache-control", "no-cache"});
  if (entry.expires) headers.push_back({"x-kahuna-expires-ms", std::to_string(entry.expires.ms)});
  const Conditions conditions = Conditions::of(request.head);
  if (conditions.match && conditions.match->is_malformed)
    return refuse(*request.response, 400, kConditionForm);
  if (conditions.match && !conditions.match->matches(etag))
    return precondition_failed(*request.response, etag);
  if (!conditions.hold(etag)) {
    // No Content-Length: it would have to be that of the value (RFC 9110, 8.6).
    request.response->begin(304, std::move(headers));
    return request.response->end();
  }
  headers.push_back({"content-type", "application/octet-stream"});
  request.response->respond(200, std::move(headers), *entry.value);
}

void respond_to_write(const KeysRequest& request, const Entry& entry) {
  http::Response& response = *request.response;
  if (!entry.reason.empty() && entry.type == Type::kRetry)
    return refuse(response, 503, entry.cause, "nothing was changed: " + entry.reason,
                  {{"retry-after", "1"}});
  if (!entry.reason.empty()) return refuse(response, 400, entry.cause, entry.reason);
  if (entry.type != Type::kSet && entry.type != Type::kDeleted)
    return refuse_type(response, entry.type, entry.cause);
  respond(response, 200, text::Object().number("revision", entry.revision).json() + "\n",
          headers_of(entry.type == Type::kSet ? Etag::of_value(entry.revision, request.body)
                                              : Etag::of_deletion(entry.revision)));
}

// `write` takes simple conditions. Others are checked against a read, and the write then requires
// the state that was read. A 412 comes from a read too, since its ETag needs the value.
void write_if(Suspend s, compat::Operations& operations, const KeysRequest& request,
              const std::invocable<const Conditions&> auto& write) {
  constexpr int kAttemptsMax = 8;
  const Conditions conditions = Conditions::of(request.head);
  if (conditions.is_malformed()) return refuse(*request.response, 400, kConditionForm);
  for (int attempt = 0; attempt < kAttemptsMax; ++attempt) {
    std::optional<Etag> current;
    if (attempt > 0 || !conditions.are_simple()) {
      const Entry found = operations.get(s, {.key = request.key,
                                             .ephemeral = request.query.contains("ephemeral"),
                                             .takes_stored_form = true});
      if (found.type != Type::kGot &&
          (found.type != Type::kDoesNotExist || request.head.method == "DELETE"))
        return refuse_type(*request.response, found.type, found.cause);
      current = etag_of(found);
      if (!conditions.hold(current)) return precondition_failed(*request.response, current);
    }
    const Entry entry =
        write(conditions.are_simple() ? conditions : Conditions::until_changed(current));
    if (entry.type != Type::kNotSet) return respond_to_write(request, entry);
  }
  refuse(*request.response, 503, Reason::kConflict,
         "nothing was changed: others keep writing the key; try again", {{"retry-after", "1"}});
}

void put(Suspend s, compat::Operations& operations, const KeysRequest& request) {
  compat::Set set{
      .key = request.key, .value = request.body, .ephemeral = request.query.contains("ephemeral")};
  if (header_of(request.head, "content-encoding").value_or("identity") != "identity")
    return refuse(*request.response, 415,
                  "Content-Encoding is not supported: send the value itself",
                  {{"accept-encoding", "identity"}});
  if (const auto ttl = request.query.find("ttl"); ttl != request.query.end()) {
    const Duration time = parse_duration(text::trimmed(ttl->second)).value_or(Duration());
    if (time == Duration() || time > Duration::seconds(int64_t{36'500} * 86'400))
      return refuse(*request.response, 400,
                    "'ttl' must be a time such as 30s, 500ms, 5m, 2h or 7d" +
                        text::duration_flaw(ttl->second));
    set.expires_ms = time.millis();
  }
  write_if(s, operations, request, [&](const Conditions& simple) {
    set.flags = simple.none_match ? compat::kIfAbsent : 0;
    if (simple.match) set.flags = simple.match->is_any ? compat::kIfExists : compat::kIfRevision;
    if (simple.match && !simple.match->is_any)
      set.compare_revision = simple.match->tags[0].revision;
    return operations.set(s, set);
  });
}

void remove(Suspend s, compat::Operations& operations, const KeysRequest& request) {
  write_if(s, operations, request, [&](const Conditions& simple) {
    compat::Key key{.key = request.key, .ephemeral = request.query.contains("ephemeral")};
    if (simple.match && !simple.match->is_any) key.if_revision = simple.match->tags[0].revision;
    // No key with a value has this revision, so the response is 412 or 404.
    if (simple.none_match) key.if_revision = -1;
    return operations.remove(s, key);
  });
}

}  // namespace

void refuse_type(http::Response& response, Type type, Reason cause) {
  switch (type) {
    case Type::kInvalidInput:
      if (cause == Reason::kReadOnly)
        return refuse(response, 400, cause, std::string(kFollowedKeyText));
      return refuse(
          response, 400, cause,
          "the key or its value is not allowed: see the limits in docs/reference/limits.md");
    case Type::kDoesNotExist:
      return refuse(response, 404, "there is no such key", {{"cache-control", "no-cache"}});
    case Type::kRetry:
      if (cause == Reason::kQueueTimeout)
        return refuse(response, 503, cause,
                      "nothing was changed: the request has waited too long for other requests, "
                      "or for its user's rate limit; try again",
                      {{"retry-after", "1"}});
      return refuse(
          response, 503, cause,
          "nothing was changed: a transaction has locked the key, or the cluster has no leader "
          "for it; try again",
          {{"retry-after", "1"}});
    default:
      return refuse(response, 500, "the outcome is not known; read the key before you try again");
  }
}

void serve_keys(Suspend s, compat::Operations& operations, const KeysRequest& request) {
  const std::string& method = request.head.method;
  const bool reads = method == "GET" || method == "HEAD";
  if (request.key.empty()) {
    if (reads) return serve_listing(s, operations, request);
    return refuse(*request.response, 405, "name a key: /v1/keys/KEY", {{"allow", "GET, HEAD"}});
  }
  if (reads) return get(s, operations, request);
  if (method == "PUT") return put(s, operations, request);
  if (method == "DELETE") return remove(s, operations, request);
  refuse(*request.response, 405, "a key takes GET, PUT and DELETE",
         {{"allow", "GET, HEAD, PUT, DELETE"}});
}

}  // namespace kahuna::gateway::rest
