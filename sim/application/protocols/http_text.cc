#include "sim/application/protocols/http_text.h"

#include <algorithm>

#include "sim/application/call_text.h"
#include "sim/application/protocols/json_text.h"
#include "sim/faults/spec.h"

namespace kahuna::sim {
namespace {

// "range", "lease/grant". Empty: the request is not for etcd's gateway.
std::string_view etcd_method(const HttpRequest& request) {
  std::string_view path = request.path;
  if (!path.starts_with("/v3/") && !path.starts_with("/v3beta/")) return {};
  path.remove_prefix(path.find('/', 1) + 1);
  return path.substr(path.starts_with("kv/") ? 3 : 0);
}

// "Get". Empty: the request is not for kahuna.v1.
std::string_view v1_method(const HttpRequest& request) {
  const std::string_view path = request.path;
  return path.starts_with("/kahuna.v1.") ? path.substr(path.rfind('/') + 1) : "";
}

bool is_http_handshake(const HttpRequest& request) {
  return request.path == "/version" || etcd_method(request) == "auth/authenticate";
}

bool may_have_password(std::string_view text) {
  return text.contains("assword") || text.contains("secret=") || text.contains("access_token");
}

// A null: the body is no JSON object. etcd wraps each message of a stream in `result`.
text::Json body_json(const HttpRequest& request, std::string_view body) {
  Result<text::Json> json = text::parse_json(body);
  if (!json || json->kind != text::Json::Kind::kObject) return {};
  const bool is_wrapped =
      !etcd_method(request).empty() && json->names.size() == 1 && json->names[0] == "result";
  return std::move(is_wrapped ? json->items[0] : *json);
}

std::string shown_body(const HttpRequest& request, const text::Json& json, std::string_view body) {
  if (json.kind == text::Json::Kind::kNull)
    return body.empty() ? "" : may_have_password(body) ? "***" : brief(body);
  const std::string_view etcd = etcd_method(request);
  if (!etcd.empty() && !etcd.starts_with("auth/") && !etcd.starts_with("cluster/"))
    return shown_json(json, kEtcdEncoded);
  return shown_json(json, v1_method(request).empty() ? "" : kV1Encoded);
}

// Only these statuses leave the outcome unknown; etcd's gateway also reports its timeouts with 503.
CallOutcome http_outcome(const HttpRequest& request, const HttpResponse& response) {
  if (response.status == 500 || response.status == 504 ||
      (response.status == 503 && !etcd_method(request).empty()))
    return CallOutcome::kUnknown;
  return response.status < 400 ? CallOutcome::kOk : CallOutcome::kFailed;
}

bool has_only_read(const text::Json& txn_reply) {
  return std::ranges::all_of(txn_reply["responses"].items, [](const text::Json& each) {
    return each["response_range"].kind != text::Json::Kind::kNull;
  });
}

}  // namespace

CallRequest http_request(const HttpRequest& request) {
  const std::string_view etcd = etcd_method(request);
  const text::Json json = body_json(request, request.body);
  CallRequest call{etcd.empty() ? request.method + " " + request.path : "etcd " + brief(etcd)};
  if (!request.query.empty())
    call.text += "?" + (may_have_password(request.query) ? "***" : brief(request.query));
  call.shape = shape_of(request.query, shape_of(call.text));
  add_item(call.text,
           etcd == "txn" ? shown_etcd_txn(json) : shown_body(request, json, request.body));
  // A request with a value is folded only if it has written nothing.
  call.shape = json.kind == text::Json::Kind::kNull
                   ? shape_of(request.body, call.shape)
                   : json_shape(json, etcd == "txn" ? "value lease" : "value requestId request_id",
                                call.shape);
  call.effect = http_effect(request, nullptr);
  if (is_http_handshake(request)) call.role = CallRequest::Role::kHandshake;
  return call;
}

CallResult http_result(const HttpRequest& request, const HttpResponse& response) {
  const std::string_view etcd = etcd_method(request);
  const text::Json json = body_json(request, response.body);
  CallResult result{http_outcome(request, response), response.status_text};
  if (result.outcome != CallOutcome::kOk && !json["message"].text.empty()) {
    result.text += ": " + json["message"].text;
    return result;
  }
  const std::string body = shown_body(request, json, response.body);
  std::string_view varying = etcd == "lease/grant" ? "ID" : "";
  const Result<uint64_t> ttl = parse_number(json["TTL"].text);
  if (etcd.empty() || result.outcome != CallOutcome::kOk) {
    add_item(result.text, body);
  } else if (json["error"].kind != text::Json::Kind::kNull) {
    result = {CallOutcome::kUnknown, body};  // a stream reports its error after the status 200
  } else if (etcd == "txn") {
    result.text = shown_etcd_txn_reply(json);
  } else if (etcd == "lease/keepalive" && ttl.value_or(0) == 0) {
    result = {CallOutcome::kFailed, "the lease has expired"};
  } else {
    result.text = !body.empty() ? body : is_among(etcd, "range deleterange") ? "(none)" : "OK";
  }
  if (etcd == "lease/timetolive" && ttl) {
    varying = "TTL";
    result.countdown = static_cast<int64_t>(*ttl);
  }
  result.shape = json.kind == text::Json::Kind::kNull ? shape_of(response.body, response.status)
                                                      : json_shape(json, varying, response.status);
  return result;
}

CallEffect http_effect(const HttpRequest& request, const HttpResponse* response) {
  const std::string_view etcd = etcd_method(request), v1 = v1_method(request);
  if (etcd == "lease/keepalive" || is_among(v1, "Renew Extend")) return CallEffect::kRenewal;
  // Each attempt at a lock has a new lease, which is no more than a token until a key uses it.
  if (is_among(request.method, "GET HEAD") || is_among(v1, "Get List History Poll Leader Status") ||
      is_among(etcd,
               "range lease/grant lease/timetolive lease/leases election/leader "
               "maintenance/status cluster/member/list auth/authenticate"))
    return CallEffect::kNone;
  const CallOutcome outcome = response ? http_outcome(request, *response) : CallOutcome::kOpen;
  if (outcome == CallOutcome::kOk && etcd == "txn" &&
      has_only_read(body_json(request, response->body)))
    return CallEffect::kNone;
  return outcome == CallOutcome::kFailed ? CallEffect::kNone : CallEffect::kWrite;
}

bool is_http_stream(const HttpRequest& request, const HttpResponse& response) {
  return response.is_event_stream || v1_method(request) == "Watch" ||
         is_among(etcd_method(request), "watch election/observe");
}

std::string http_event(const HttpRequest& request, std::string_view chunk) {
  constexpr std::string_view kData = "data: ";
  const bool has_json_lines = chunk.starts_with('{');
  std::string text;
  while (!chunk.empty()) {
    std::string_view line = chunk.substr(0, chunk.find('\n'));
    chunk.remove_prefix(std::min(chunk.size(), line.size() + 1));
    if (line.starts_with(kData))
      line.remove_prefix(kData.size());
    else if (!has_json_lines && v1_method(request).empty())
      continue;
    add_item(text, shown_body(request, body_json(request, line), line), "; ");
  }
  return text;
}

}  // namespace kahuna::sim
