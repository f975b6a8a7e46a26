#include "kahuna/gateway/rest/keys_api.h"

#include <charconv>
#include <concepts>
#include <utility>

#include "kahuna/gateway/rest/conditions.h"
#include "kahuna/gateway/rest/parameters.h"
#include "kahuna/text/reader.h"
#include "kahuna/text/writer.h"
#include "runtime/duration_text.h"
#include "runtime/probe.h"

namespace kahuna::gateway::rest {
namespace {

using compat::Entry;
using compat::Type;

constexpr std::string_view kConditionForm =
    "If-Match and If-None-Match must be * or ETags, such as \"3\"";

void not_as_wanted(http::Answer& answer, const Entry& entry) {
  const std::string text =
      entry.revision < 0
          ? "there is no such key"
          : "the key is at revision " + std::to_string(entry.revision) + ", or was deleted there";
  http::Headers headers;
  if (entry.revision >= 0) headers.push_back({"etag", etag_of(entry.revision)});
  refuse(answer, 412, text, std::move(headers));
}

void get(Suspend s, compat::Operations& operations, const Asked& asked) {
  compat::Read read{.key = asked.key, .ephemeral = asked.query.contains("ephemeral")};
  if (const auto revision = asked.query.find("revision"); revision != asked.query.end()) {
    const auto number = read_revision(revision->second);
    if (!number || *number < 0)
      return refuse(*asked.answer, 400, "'revision' must be a number from 0");
    read.revision = *number;
  }
  const Entry entry = operations.get(s, read);
  if (entry.type != Type::kGot) return refuse_type(*asked.answer, entry.type);
  // A cache may otherwise serve the value for a time of its own choice (RFC 9111, 4.2.2).
  http::Headers headers{{"etag", etag_of(entry.revision)}, {"cache-control", "no-cache"}};
  if (entry.expires) headers.push_back({"x-kahuna-expires-ms", std::to_string(entry.expires.ms)});
  const Conditions conditions = Conditions::of(asked.head);
  if (conditions.match && conditions.match->is_malformed)
    return refuse(*asked.answer, 400, kConditionForm);
  if (conditions.match && !conditions.match->matches(entry.revision))
    return not_as_wanted(*asked.answer, entry);
  if (!conditions.hold(entry.revision)) {
    // No Content-Length: it would have to be that of the value (RFC 9110, 8.6).
    asked.answer->begin(304, std::move(headers));
    return asked.answer->end();
  }
  headers.push_back({"content-type", "application/octet-stream"});
  asked.answer->respond(200, std::move(headers), entry.value.value_or(""));
}

void answer_write(http::Answer& answer, const Entry& entry) {
  if (entry.type == Type::kNotSet) return not_as_wanted(answer, entry);
  if (entry.type != Type::kSet && entry.type != Type::kDeleted)
    return refuse_type(answer, entry.type);
  respond(answer, 200, Object().number("revision", entry.revision).json() + "\n",
          {{"etag", etag_of(entry.revision)}});
}

// `write` takes simple conditions. Others are checked against a read, and the write then requires
// the state that was read.
void write_if(Suspend s, compat::Operations& operations, const Asked& asked,
              const std::invocable<const Conditions&> auto& write) {
  constexpr int kAttemptsMax = 8;
  const Conditions conditions = Conditions::of(asked.head);
  if (conditions.is_malformed()) return refuse(*asked.answer, 400, kConditionForm);
  if (conditions.are_simple()) return answer_write(*asked.answer, write(conditions));
  for (int attempt = 0; attempt < kAttemptsMax; ++attempt) {
    Entry found =
        operations.get(s, {.key = asked.key, .ephemeral = asked.query.contains("ephemeral")});
    const bool exists = found.type == Type::kGot;
    if (!exists && (found.type != Type::kDoesNotExist || asked.head.method == "DELETE"))
      return refuse_type(*asked.answer, found.type);
    if (!exists) found.revision = -1;
    const auto revision = exists ? std::optional(found.revision) : std::nullopt;
    if (!conditions.hold(revision)) return not_as_wanted(*asked.answer, found);
    const Entry entry = write(Conditions::exactly(revision));
    if (entry.type != Type::kNotSet) return answer_write(*asked.answer, entry);
  }
  refuse(*asked.answer, 503, "nothing was changed: others keep writing the key; try again",
         {{"retry-after", "1"}});
}

void put(Suspend s, compat::Operations& operations, const Asked& asked) {
  compat::Set set{
      .key = asked.key, .value = asked.body, .ephemeral = asked.query.contains("ephemeral")};
  if (header_of(asked.head, "content-encoding").value_or("identity") != "identity")
    return refuse(*asked.answer, 415, "Content-Encoding is not supported: send the value itself",
                  {{"accept-encoding", "identity"}});
  if (const auto ttl = asked.query.find("ttl"); ttl != asked.query.end()) {
    const Duration time = parse_duration(ttl->second).value_or(Duration());
    if (time == Duration() || time > Duration::seconds(int64_t{36'500} * 86'400))
      return refuse(*asked.answer, 400, "'ttl' must be a time such as 30s, 500ms, 5m, 2h or 7d");
    set.expires_ms = time.millis();
  }
  write_if(s, operations, asked, [&](const Conditions& simple) {
    set.flags = simple.none_match ? compat::kIfAbsent : 0;
    if (simple.match) set.flags = simple.match->is_any ? compat::kIfExists : compat::kIfRevision;
    if (simple.match && !simple.match->is_any) set.compare_revision = simple.match->revisions[0];
    return operations.set(s, set);
  });
}

void remove(Suspend s, compat::Operations& operations, const Asked& asked) {
  write_if(s, operations, asked, [&](const Conditions& simple) {
    compat::Key key{.key = asked.key, .ephemeral = asked.query.contains("ephemeral")};
    if (simple.match && !simple.match->is_any && !MUTANT(rest_delete_ignores_if_match))
      key.if_revision = simple.match->revisions[0];
    // No key with a value has this revision, so the answer is 412 or 404.
    if (simple.none_match) key.if_revision = -1;
    return operations.remove(s, key);
  });
}

}  // namespace

void refuse_type(http::Answer& answer, Type type) {
  switch (type) {
    case Type::kInvalidInput:
      return refuse(answer, 400,
                    "the key or its value is not allowed: see the limits in docs/limits.md");
    case Type::kDoesNotExist:
      return refuse(answer, 404, "there is no such key", {{"cache-control", "no-cache"}});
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

void answer_keys(Suspend s, compat::Operations& operations, const Asked& asked) {
  const std::string& method = asked.head.method;
  const bool reads = method == "GET" || method == "HEAD";
  if (asked.key.empty()) {
    if (reads) return answer_listing(s, operations, asked);
    return refuse(*asked.answer, 405, "name a key: /v1/keys/KEY", {{"allow", "GET, HEAD"}});
  }
  if (reads) return get(s, operations, asked);
  if (method == "PUT") return put(s, operations, asked);
  if (method == "DELETE") return remove(s, operations, asked);
  refuse(*asked.answer, 405, "a key takes GET, PUT and DELETE",
         {{"allow", "GET, HEAD, PUT, DELETE"}});
}

}  // namespace kahuna::gateway::rest
