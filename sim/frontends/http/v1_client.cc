#include "sim/frontends/http/v1_client.h"

#include <fmt/core.h>

#include <algorithm>
#include <array>

#include "kahuna/text/encoding.h"
#include "runtime/probe.h"
#include "sim/workloads/workload.h"

namespace kahuna::sim::http {
namespace {

constexpr std::string_view kStoreLost = "store-lost";

struct V1Status {
  int grpc_status;
  std::string_view connect_code;
  ErrorCode error;
};
// Runs keep old versions only briefly, and a read of a snapshot that is gone is invalid.
constexpr std::array kV1Statuses{V1Status{2, "unknown", ErrorCode::kUnknown},
                                 V1Status{3, "invalid_argument", ErrorCode::kInvalid},
                                 V1Status{6, "already_exists", kV1Refusal},
                                 V1Status{9, "failed_precondition", kV1Refusal},
                                 V1Status{10, "aborted", kV1Refusal},
                                 V1Status{12, "unimplemented", ErrorCode::kVersion},
                                 V1Status{14, "unavailable", ErrorCode::kUnavailable}};

Result<Message> read_v1_reply(Caller& caller, const Method& method, Exchange& exchange) {
  // The transport sends these itself. It ends a stream so when a reply finds no memory.
  constexpr int kResourceExhausted = 8;
  if (exchange.end == Exchange::End::kBroken || exchange.grpc_status == kResourceExhausted)
    return fail(ErrorCode::kUnknown, "no reply has come");
  if (exchange.end == Exchange::End::kNotSent || exchange.status == 503 || exchange.status == 408)
    return fail(ErrorCode::kUnavailable, "the request was not executed");
  if ((exchange.grpc_message + exchange.body).contains("keys were lost after this request began"))
    return fail(ErrorCode::kUnavailable, std::string(kStoreLost));
  if ((exchange.grpc_message + exchange.body).contains(kOwnerHasGivenUp))
    return fail(kV1Refusal, "failed_precondition");
  constexpr int kNotFound = 5;  // a lease, a sequence, or the key of an extension
  if ((method.rpc.ends_with("/Extend") || method.rpc.ends_with("/Put") ||
       method.rpc.ends_with("/Commit") || method.rpc.contains("Leases/") ||
       method.rpc.contains("Sequences/")) &&
      (exchange.grpc_status == kNotFound || exchange.body.starts_with(R"({"code":"not_found")")))
    return fail(kV1Refusal, "not_found");
  for (const V1Status& status : kV1Statuses)
    if (exchange.grpc_status == status.grpc_status ||
        exchange.body.starts_with(fmt::format(R"({{"code":"{}")", status.connect_code)))
      return fail(status.error, std::string(status.connect_code));
  if (exchange.status == 500) return fail(ErrorCode::kUnknown, "no reply has come");
  const auto body = caller.is_grpc() ? take_message(exchange.body) : exchange.body;
  if (body && exchange.status == 200 && exchange.grpc_status <= 0)
    if (auto reply = from_protobuf(signature_of(method.rpc).reply, *body)) return *std::move(reply);
  caller.report_violation(fmt::format("{} is answered with status {} and grpc-status {}",
                                      method.rpc, exchange.status, exchange.grpc_status));
  return fail(ErrorCode::kUnknown, "the reply is malformed");
}

bool is_final(const Result<Message>& reply) {
  return reply || reply.error().code == kV1Refusal;
}

// A node repeats a script, a plan or an addition after a conflict, so these are never aborted.
bool is_result(const Method& method, const Error& error) {
  const bool is_repeated = method.rpc.ends_with("/Run") || method.rpc.ends_with("/Add");
  // The model of a sequence knows which of its requests are invalid.
  return (error.code == kV1Refusal && (error.text != "aborted" || !is_repeated)) ||
         error.text == kStoreLost ||
         (error.code == ErrorCode::kInvalid &&
          (method.rpc.ends_with("/Next") || method.rpc.ends_with("/Alter")));
}

std::string text_of_result(const Result<Message>& reply) {
  return reply ? "ok" + text_of_fields(reply->fields) : reply.error().text;
}

std::shared_ptr<Exchange> v1_exchange(Caller& caller, const Method& method, const Fields& request) {
  caller.count(method, request);
  const std::string body = to_protobuf(signature_of(method.rpc).request, request);
  auto exchange =
      std::make_shared<Exchange>(Exchange{.path = std::string(method.rpc),
                                          .headers = {{"content-type", "application/proto"}},
                                          .output = body});
  if (caller.is_grpc()) {
    exchange->headers = grpc_headers();
    exchange->output = framed(body);
  }
  return exchange;
}

}  // namespace

std::string text_of_fields(const Fields& fields) {
  std::string text;
  for (const Message& each : fields) {
    if (each.name == "watermark" || each.name == "ttl_ms") continue;
    text += " " + each.name + "=";
    if (!each.fields.empty())
      text += "{" + text_of_fields(each.fields) + " }";
    else
      text += each.text.empty() ? std::to_string(each.number) : text::printable(each.text);
  }
  return text;
}

Result<Message> call_v1(Arrival& arrival, const Method& method, const Fields& request) {
  Caller& caller = arrival.caller;
  if (caller.is_stopped()) return fail(ErrorCode::kUnavailable, "the client has stopped");
  if (arrival.random.chance(1, 2)) arrival.route = caller.draw_route(arrival.random);
  const Call call{&method, arrival.route, v1_exchange(caller, method, request), request,
                  caller.issuer().state().now()};
  Exchange& exchange = *call.exchange;
  Caller::send(call);
  RETURN_IF_ERROR(caller.await_end(arrival.s, call));
  Result<Message> reply = read_v1_reply(caller, method, exchange);
  if (reply && (*reply)["watermark"].number >= caller.watermark) {
    caller.watermark = (*reply)["watermark"].number;
    caller.watermark_at = caller.now();
  }
  if (!reply && !is_result(method, reply.error()))
    caller.note_failure(exchange, reply.error().code, call.began);
  return reply;
}

// For a request id (docs/reference/api.md). None: the request for a status has failed.
static std::optional<int64_t> recent_watermark(Arrival& arrival) {
  static constexpr Method kStatus = v1_method("/kahuna.v1.Cluster/Status");
  constexpr Duration kRecent = Duration::seconds(5);
  const Caller& caller = arrival.caller;
  if (caller.watermark == 0 || caller.now() - caller.watermark_at > kRecent)
    if (!call_v1(arrival, kStatus, {})) return std::nullopt;
  return caller.watermark;
}

Result<Message> write_v1(Arrival& arrival, const Method& method, Fields request) {
  if (arrival.random.chance(1, 5)) return call_v1(arrival, method, request);
  const std::optional<int64_t> watermark = recent_watermark(arrival);
  if (!watermark) return fail(ErrorCode::kUnavailable, "the request was not sent");
  request.emplace_back("request_id", fmt::format("{}:{}", *watermark, arrival.fresh_value()));
  Result<Message> reply = call_v1(arrival, method, request);
  for (int left = 2; left > 0 && !reply && reply.error().code == ErrorCode::kUnknown; --left) {
    arrival.route = arrival.caller.draw_route(arrival.random);
    Result<Message> again = call_v1(arrival, method, request);
    if (!is_final(again)) continue;
    SOMETIMES(v1_retry_learns_the_outcome);
    reply = std::move(again);
  }
  // The next id has a later watermark.
  if (!reply && reply.error().text == kStoreLost) arrival.caller.watermark = 0;
  if (!is_final(reply) || !arrival.random.chance(1, 4)) return reply;
  const Result<Message> again = call_v1(arrival, method, request);
  if (is_final(again) && text_of_result(reply) != text_of_result(again))
    arrival.caller.report_violation(
        fmt::format("{} gets another result under the same request id: first {}, then {}",
                    method.rpc, text_of_result(reply), text_of_result(again)));
  return reply;
}

void send_v1_and_hang_up(Arrival& arrival, const Method& method, const Fields& request,
                         Duration after) {
  Caller& caller = arrival.caller;
  const bool is_http2 = caller.is_grpc() || arrival.random.chance(1, 2);
  const auto connection =
      caller.connect(arrival.random.below(caller.issuer().endpoints().size()), is_http2);
  connection->send(v1_exchange(caller, method, request));
  arrival.s.sleep_until(caller.now() + after);
}

}  // namespace kahuna::sim::http
