#include "sim/frontends/http/comparison.h"

#include <algorithm>
#include <cstdlib>

#include "sim/frontends/http/v1_client.h"
#include "sim/world/world.h"

namespace kahuna::sim::http {
namespace {

bool is_transient(const Message& reply) {
  return reply.type() >= kErrored && reply.type() != kDoesNotExist;
}

}  // namespace

Comparison::Comparison(Arrival& its)
    : arrival(its),
      name(fmt::format("http-model{}x", its.fresh_value())),
      begun_(state().world->fastest_clock()),
      tls_(its.caller.issuer().client_options().tls) {
  move();
}

Duration Comparison::elapsed() const {
  return state().world->fastest_clock() - begun_;
}

bool Comparison::going() {
  has_stopped_ |= arrival.caller.is_stopped() || elapsed() > timeout;
  return !has_stopped_;
}

// --- calls ---

void Comparison::reconnect(std::shared_ptr<const tls::Context> tls) {
  tls_ = std::move(tls);
  connections_.clear();
}

std::shared_ptr<Exchange> Comparison::start(Exchange request, uint16_t port) {
  if (!going()) return nullptr;
  calls_ += fmt::format("\n  {} ms: {} {}", state().now().nanos() / 1'000'000, request.method,
                        request.path);
  Issuer& issuer = arrival.caller.issuer();
  const std::string& host = issuer.endpoints()[node % issuer.endpoints().size()].host;
  std::unique_ptr<Connection>& connection = connections_[{node, port}];
  if (!connection || connection->is_closed()) {
    ++connects_;
    connection = Connection::open(issuer.host(), {host, port}, tls_, arrival.caller.is_grpc());
  }
  auto exchange = std::make_shared<Exchange>(std::move(request));
  connection->send(exchange);
  return exchange;
}

bool Comparison::await_more(Exchange& exchange) {
  if (exchange.end != Exchange::End::kOpen) return false;
  const Time deadline = arrival.caller.now() + Duration::seconds(5);
  arrival.caller.await_change(arrival.s, exchange, deadline);
  return arrival.caller.now() < deadline;
}

Exchange Comparison::fetch(Exchange request, uint16_t port) {
  const auto exchange = start(std::move(request), port);
  if (!exchange) return {};
  while (await_more(*exchange)) continue;
  calls_ += fmt::format(" ({})", exchange->status);
  if (exchange->end == Exchange::End::kComplete) return *exchange;
  connections_.erase({node, port});
  return {.end = exchange->end};
}

Json Comparison::get_json(const std::string& path) {
  const Exchange response = fetch({.method = "GET", .path = path});
  if (response.status != 200) return {};
  const auto json = parse_json(response.body.substr(0, response.body.rfind('}') + 1));
  expect(json.has_value(), "the response is JSON");
  return json.value_or(Json());
}

Exchange Comparison::v1_request(std::string_view method, const Fields& request) const {
  const bool is_grpc = arrival.caller.is_grpc();
  Exchange sent{.path = fmt::format("/kahuna.v1.{}", method), .headers = grpc_headers()};
  sent.output = to_protobuf(signature_of(sent.path).request, request);
  if (is_grpc) sent.output = framed(sent.output);
  if (!is_grpc) sent.headers = {{"content-type", "application/proto"}};
  return sent;
}

void Comparison::send_v1_and_hang_up(std::string_view method, const Fields& request) {
  if (!start(v1_request(method, request))) return;
  calls_ += text_of_fields(request) + " -> the client hangs up";
  arrival.s.sleep_until(arrival.caller.now() + Duration::millis(100));
  connections_.erase({node, kHttpPort});
}

Message Comparison::v1(std::string_view method, const Fields& request, bool may_abort) {
  constexpr int kUnknown = 2, kUnavailable = 14;
  const bool is_grpc = arrival.caller.is_grpc();
  const Exchange sent = v1_request(method, request);
  const Signature& signature = signature_of(sent.path);
  arrival.caller.count({.rpc = sent.path}, request);
  Exchange response;
  Time began;
  const auto note_failure = [&] {
    if (!going()) return;
    const bool is_unknown = response.grpc_status == kUnknown || response.status == 500;
    response.path = sent.path;
    arrival.caller.note_failure(response,
                                is_unknown ? ErrorCode::kUnknown : ErrorCode::kUnavailable, began);
  };
  for (int attempt = 0; attempt < 3; ++attempt) {
    if (attempt > 0) note_failure();
    if (attempt > 0 || chance(4)) move();
    began = state().now();
    response = fetch(sent);
    if (response.end != Exchange::End::kNotSent && response.status != 503 &&
        response.grpc_status != kUnavailable)
      break;
  }
  std::optional<Message> reply;
  for (const auto& [status, code] : {std::pair(5, "not_found"),
                                     {6, "already_exists"},
                                     {9, "failed_precondition"},
                                     {10, "aborted"}})
    if (response.grpc_status == status ||
        response.body.starts_with(fmt::format(R"({{"code":"{}")", code)))
      reply = Message("", Fields{{"error", code}});
  const auto body = is_grpc ? take_message(response.body) : response.body;
  if (body && response.status == 200 && response.grpc_status <= 0)
    reply = from_protobuf(signature.reply, *body);
  if (!reply) note_failure();
  if (!reply || (!may_abort && (*reply)["error"].text == "aborted")) return abandon(), Message();
  calls_ += text_of_fields(request) + " ->" + text_of_fields(reply->fields);
  return *std::move(reply);
}

Message Comparison::write_v1(std::string_view method, Fields request) {
  if (chance(2)) return v1(method, request);
  const int64_t watermark = v1("Cluster/Status", {})["watermark"].number;
  if (!going()) return {};
  request.emplace_back("request_id", fmt::format("{}:{}", watermark, arrival.random.next()));
  Message reply = v1(method, request);
  if (reply["error"].text.empty() && chance(3))
    expect_equal(text_of_fields(v1(method, request).fields), text_of_fields(reply.fields),
                 "the answer to a repeated request id");
  return reply;
}

Message Comparison::compat(const Method& method, Fields request) {
  if (!going()) return {};
  if (!method.rpc.ends_with("Transaction") &&
      std::ranges::count(request, "CoordinatorKey", &Message::name) > 0)
    request.emplace_back("OperationIdLow", ++operations_);
  if (!arrival.route.link || (!keeps_route && chance(8)))
    arrival.route = arrival.caller.draw_route(arrival.random);
  arrival.route.uses_keys = false;
  const Time began = state().now();
  const Result<Message> reply = arrival.call(method, request);
  if (reply && !method.results[0] && is_transient(*reply))
    arrival.caller.note_type(method, *reply, began);
  for (const Message& item : reply ? reply->all("Items") : Fields())
    if (is_transient(item)) arrival.caller.note_type(method, item, began);
  if (!reply || std::ranges::any_of(reply->all("Items"), is_transient) ||
      (!method.results[0] && is_transient(*reply)))
    return abandon(), Message();
  calls_ += fmt::format("\n  {} ms: {}{} ->{}", state().now().nanos() / 1'000'000, method.route,
                        text_of_fields(request), text_of_fields(reply->fields));
  return *reply;
}

// --- expectations ---

void Comparison::expect(bool holds, std::string_view expectation) {
  if (holds || !going()) return;
  arrival.caller.report_violation(
      fmt::format("the model of {} expects that {}{}", name, expectation, calls_));
  abandon();
}

bool Comparison::expect_error(const Message& reply, const std::string& error) {
  expect_equal(reply["error"].text, error, "the error");
  return error.empty() && going();
}

void Comparison::expect_left(int64_t left_ms, int64_t ttl_ms) {
  expect(std::abs(ttl_ms - left_ms) < 30'000,
         fmt::format("about {} ms are left, not {}", ttl_ms, left_ms));
}

Fields begin_session(Comparison& test, Fields options) {
  Fields id{{"CoordinatorKey", test.name}};
  options.insert(options.end(), {id[0], {"Timeout", kSessionTimeout.millis()}});
  const Message begun = test.compat(kBegin, options);
  for (const char* part : {"TransactionIdNode", "TransactionIdPhysical", "TransactionIdCounter"})
    id.emplace_back(part, begun[part].number);
  return id;
}

Fields joined(Fields first, const Fields& second) {
  first.insert(first.end(), second.begin(), second.end());
  return first;
}

const Json& member(const Json& object, std::string_view name) {
  static const Json absent;
  const Json* found = object.find(name);
  return found ? *found : absent;
}

}  // namespace kahuna::sim::http
