#include "sim/frontends/http/caller.h"

#include <fmt/core.h>

#include <algorithm>
#include <cstdlib>

#include "runtime/reason_texts.h"
#include "sim/workloads/workload.h"
#include "sim/world/world.h"

namespace kahuna::sim::http {

// One of the two streams that carry gRPC requests of all kinds.
struct BatchStream {
  std::weak_ptr<Exchange> exchange;                       // its connection owns it
  std::map<int64_t, std::shared_ptr<Exchange>> requests;  // by id, until their replies
  Fields unsent;                                          // the requests of this turn
  int64_t last_id = 0;
};

struct Link {
  std::unique_ptr<Connection> connection;
  std::map<std::string_view, std::shared_ptr<BatchStream>> batches;  // by method
  bool sends_frames = false;
  bool is_retired = false;  // new operations take another connection
};

namespace {

constexpr int64_t kBatchFrame = 15;
constexpr std::string_view kKeyBatches = "/KeyValuer/BatchClientKeyValueRequests",
                           kLockBatches = "/Locker/BatchClientLockRequests";
// The longest call is a commit, with five steps of 15 seconds.
constexpr Duration kAnswerTimeout = Duration::seconds(90);

std::string_view batch_of(const Method& method) {
  return method.rpc.starts_with("/Locker/") ? kLockBatches : kKeyBatches;
}

// Ends the exchanges of the requests that `stream` has answered. Their bodies are their envelopes.
void take_batch_replies(BatchStream& batch, Exchange& stream, const std::string& type) {
  while (const auto bytes = take_message(stream.body)) {
    const Message message = from_protobuf(type, *bytes).value_or(Message());
    for (const Message& reply :
         message.type() == kBatchFrame ? message["Frame"].all("Items") : Fields{message}) {
      const auto request = batch.requests.extract(reply["RequestId"].number);
      if (!request) continue;
      Exchange& exchange = *request.mapped();
      exchange.status = 200;
      exchange.grpc_status = 0;
      exchange.body = framed(to_protobuf(type, reply.fields));
      exchange.finish(Exchange::End::kComplete);
    }
  }
  if (stream.end == Exchange::End::kOpen) return;
  const bool was_refused = stream.end == Exchange::End::kNotSent;
  for (const auto& [id, request] : std::exchange(batch.requests, {}))
    request->finish(was_refused ? Exchange::End::kNotSent : Exchange::End::kBroken);
}

void flush_batch(Link& link, BatchStream& batch, std::string_view rpc) {
  Fields requests = std::exchange(batch.unsent, {});
  const auto stream = batch.exchange.lock();
  if (!stream) return;
  if (link.sends_frames && rpc == kKeyBatches)
    requests = {Message("", Fields{{"Type", kBatchFrame}, {"Frame", requests}})};
  for (const Message& request : requests)
    stream->output += framed(to_protobuf(signature_of(rpc).request, request.fields));
  link.connection->resume(*stream);
}

void write_keys_request(const Method& method, const Message& request, Exchange& exchange) {
  exchange.method = method.keys_verb;
  exchange.path = &method == &kListPrefix ? "/v1/keys?prefix=" + request["PrefixKey"].text
                                          : "/v1/keys/" + request["Key"].text;
  exchange.output = request["Value"].text;
  if (const int64_t ttl_ms = request["ExpiresMs"].number)
    exchange.path += fmt::format("?ttl={}ms", ttl_ms);
  if (request["Flags"].number == kIfAbsent) exchange.headers.emplace_back("if-none-match", "*");
  if (request["Flags"].number == kIfRevision)
    exchange.headers.emplace_back("if-match",
                                  fmt::format("\"{}\"", request["CompareRevision"].number));
}

std::optional<Message> read_keys_reply(const Method& method, const Exchange& exchange) {
  constexpr std::string_view kList = R"({"keys")";
  if (&method == &kListPrefix && exchange.body.starts_with(kList))
    return from_json(signature_of(method.rpc).reply,
                     R"({"type":3,"items")" + exchange.body.substr(kList.size()));
  const int64_t type = exchange.status == 404   ? kDoesNotExist
                       : exchange.status == 412 ? kNotSet
                                                : *method.results[0];
  const int64_t revision = exchange.etag.empty() ? -1 : std::strtol(&exchange.etag[1], nullptr, 10);
  return Message("", Fields{{"Type", type},
                            {"Revision", revision},
                            {"Value", type == kGot ? exchange.body : std::string()}});
}

// The fields of several messages are joined.
std::optional<Message> read_grpc_reply(const Call& call) {
  const std::string& type = signature_of(call.method->rpc).reply;
  std::optional<Message> joined;
  for (std::string body = call.exchange->body; const auto bytes = take_message(body);) {
    if (call.route.uses_batches) {
      const std::string& envelope = signature_of(batch_of(*call.method)).reply;
      return from_protobuf(envelope, *bytes).value_or(Message())[field_with_type(envelope, type)];
    }
    const auto message = from_protobuf(type, *bytes);
    if (!message) return std::nullopt;
    if (!joined) joined.emplace();
    joined->fields.insert(joined->fields.end(), message->fields.begin(), message->fields.end());
  }
  return joined;
}

// Leaves out defaults, as both encodings do.
std::string fields_text(const Fields& fields) {
  std::string text;
  for (const Message& field : fields)
    if (field.number != 0 || !field.text.empty() || !field.fields.empty() || field.name == "Type")
      text += fmt::format("{}{}: {}", text.empty() ? "" : ", ", field.name,
                          !field.fields.empty() ? fields_text(field.fields)
                          : !field.text.empty() ? '"' + field.text + '"'
                                                : std::to_string(field.number));
  return "{" + text + "}";
}

std::string response_text(const Call& call) {
  const Exchange& exchange = *call.exchange;
  if (exchange.end == Exchange::End::kNotSent) return "not sent";
  if (exchange.end != Exchange::End::kComplete) return "no reply";
  if (exchange.grpc_status >= 0)
    return fmt::format("grpc-status {} {}", exchange.grpc_status,
                       fields_text(read_grpc_reply(call).value_or(Message()).fields));
  std::optional<Message> reply;
  if (exchange.status == 200 && !call.route.uses_keys)
    reply = (exchange.path == call.method->rpc ? from_protobuf : from_json)(
        signature_of(call.method->rpc).reply, exchange.body);
  return fmt::format("{} {}", exchange.status, reply ? fields_text(reply->fields) : exchange.body);
}

}  // namespace

std::vector<std::pair<std::string, std::string>> grpc_headers() {
  return {{"content-type", "application/grpc"}, {"te", "trailers"}};
}

Caller::Caller(Issuer& issuer, const Family* family, bool is_grpc)
    : issuer_(issuer),
      family_(family),
      is_grpc_(is_grpc),
      fibers_(*issuer.host().clock, *issuer.host().scheduler) {}

History& Caller::history() const {
  return issuer_.state().history;
}

// --- connections ---

std::unique_ptr<Connection> Caller::connect(size_t node, bool is_http2) {
  return Connection::open(issuer_.host(), {issuer_.endpoints()[node].host, kHttpPort},
                          issuer_.client_options().tls, is_http2);
}

Route Caller::draw_route(RandomStream& random) {
  const size_t node = random.below(issuer_.endpoints().size());
  Route route{.is_http2 = is_grpc_ || random.chance(1, 4),
              .uses_batches = is_grpc_ && random.chance(1, 2),
              .uses_keys = !is_grpc_ && random.chance(1, 2)};
  const bool sends_frames = random.chance(1, 2);
  const Duration lifetime = Duration::millis(static_cast<int64_t>(random.between(500, 8'000)));
  const std::pair place(node, route.is_http2);
  std::shared_ptr<Link>& link = links_[place];
  if (!link || link->is_retired || link->connection->is_closed()) {
    link = std::make_shared<Link>(Link{connect(node, route.is_http2), {}, sends_frames});
    // Some nodes accept only one connection, and a batch stream would keep it for good.
    fibers_.spawn("connection", [this, place, lifetime, mine = std::weak_ptr(link)](Suspend s) {
      s.sleep_until(now() + lifetime);
      if (links_[place] == mine.lock()) links_.erase(place);
    });
  }
  route.link = link;
  return route;
}

void Caller::disconnect() {
  fibers_.cancel_all();
  links_.clear();
  for (const OperationNumber number : std::exchange(overdue_, {}))
    history().complete_error(number, ErrorCode::kClosed, issuer_.state().now());
}

std::optional<uint32_t> Caller::responsive_peer(const Connection& connection) const {
  World& world = *issuer_.state().world;
  SimNetwork& network = world.network();
  const auto peer = connection.live_peer(network);
  const uint32_t self = world.running_node();
  if (!peer || world.paused({*peer}) || world.halted({*peer})) return std::nullopt;
  return network.blocked(self, *peer) || network.blocked(*peer, self) ? std::nullopt : peer;
}

// --- requests ---

Call Caller::start(Route route, const Method& method, const Fields& request) {
  const Message message("", request);
  count(method, request);
  route.uses_batches &= method.batch_type != 0;
  route.uses_keys &= !method.keys_verb.empty() && message["CoordinatorKey"].name.empty();
  Call call{&method, std::move(route), std::make_shared<Exchange>(), request,
            issuer_.state().now()};
  Exchange& exchange = *call.exchange;
  const std::string& type = signature_of(method.rpc).request;
  exchange.path = is_grpc_ ? method.rpc : method.route;
  if (is_stopped_) {
    exchange.finish(Exchange::End::kNotSent);
    return call;
  }
  if (call.route.uses_batches) {
    send_in_batch(call, request);
    return call;
  }
  if (is_grpc_) {
    exchange.headers = grpc_headers();
    exchange.output = framed(to_protobuf(type, request));
  } else if (call.route.uses_keys) {
    write_keys_request(method, message, exchange);
  } else {
    exchange.output = to_json(type, request);
  }
  send(call);
  return call;
}

void Caller::count(const Method& method, const Fields& request) {
  if (method.rpc.ends_with("Transactions/Read") ||
      std::ranges::count(request, "CoordinatorKey", &Message::name) > 0)
    issuer_.state().session_calls.push_back(issuer_.state().now());
  for (const std::string& name : calls_in(method.rpc, request))
    issuer_.state().requests.count(name);
}

void Caller::send(const Call& call) {
  call.route.link->connection->send(call.exchange);
}

void Caller::send_in_batch(const Call& call, const Fields& request) {
  Link& link = *call.route.link;
  const std::string_view rpc = batch_of(*call.method);
  const Signature& envelope = signature_of(rpc);
  std::shared_ptr<BatchStream>& batch = link.batches[rpc];
  const bool opens = !batch || batch->exchange.expired();
  if (opens) batch = std::make_shared<BatchStream>();
  batch->requests[++batch->last_id] = call.exchange;
  const std::string payload =
      field_with_type(envelope.request, signature_of(call.method->rpc).request);
  batch->unsent.emplace_back(
      "Items",
      Fields{{"Type", call.method->batch_type}, {"RequestId", batch->last_id}, {payload, request}});
  if (batch->unsent.size() == 1)
    fibers_.spawn("batch", [link = call.route.link, batch, rpc](Suspend) {
      flush_batch(*link, *batch, rpc);
    });
  if (!opens) return;
  count({.rpc = rpc}, {});
  const auto stream = std::make_shared<Exchange>(
      Exchange{.path = std::string(rpc), .headers = grpc_headers(), .keeps_sending = true});
  stream->on_change = [batch, &stream = *stream, &envelope] {
    take_batch_replies(*batch, stream, envelope.reply);
  };
  batch->exchange = stream;
  link.connection->send(stream);
}

// --- replies ---

void Caller::await_change(Suspend s, Exchange& exchange, Time deadline) {
  const auto has_changed = std::make_shared<bool>(false);
  exchange.on_change = [has_changed, wake = std::make_shared<Callback<void()>>(s.waker())] {
    if (!std::exchange(*has_changed, true)) (*wake)();
  };
  const TimerId timer = fibers_.clock().call_at(deadline, exchange.on_change);
  while (!*has_changed) s.park();
  fibers_.clock().cancel(timer);
}

Result<Message> Caller::finish(Suspend s, const Call& call, Time deadline) {
  RETURN_IF_ERROR(await_end(s, call, deadline));
  const bool may_be_refused = call.route.has_collections && *call.route.has_collections;
  if (may_be_refused && call.exchange->status == 409) return fail(wrong_type_error({}));
  Result<Message> reply = read_reply(call);
  // The routes of Kahuna for .NET name no cause.
  if (may_be_refused && reply && reply->type() == kInvalidInput)
    return fail(ErrorCode::kUnavailable, "refused");
  if (reply) return check_type(*call.method, *std::move(reply), call.began);
  note_failure(*call.exchange, reply.error().code, call.began);
  return reply;
}

Result<> Caller::await_end(Suspend s, const Call& call, Time deadline) {
  // One call may take several round trips within the cluster.
  const Time timeout = now() + issuer_.client_options().timeout + Duration::seconds(2);
  const bool has_own_deadline = deadline < timeout;
  deadline = std::min(deadline, timeout);
  while (call.exchange->end == Exchange::End::kOpen && now() < deadline)
    await_change(s, *call.exchange, deadline);
  log(call);
  if (call.exchange->end != Exchange::End::kOpen) return {};
  if (!has_own_deadline) note_failure(*call.exchange, ErrorCode::kTimeout, call.began);
  call.route.link->is_retired = true;
  const OperationNumber number = overdue_.emplace_back(record(kOverdue, call.method->route));
  fibers_.spawn("overdue",
                [this, call, number](Suspend its) { follow_overdue(its, call, number); });
  return fail(ErrorCode::kUnknown, "no reply came in time");
}

// The copy keeps neither the connection nor a fiber's waker alive.
void Caller::log(const Call& call) const {
  Call copy = call;
  copy.route.link.reset();
  copy.route.uses_batches &= call.method->batch_type != 0;
  copy.route.uses_keys &= !call.method->keys_verb.empty();
  copy.exchange = std::make_shared<Exchange>(*call.exchange);
  copy.exchange->on_change = nullptr;
  issuer_.state().requests.add([copy = std::move(copy), method = *call.method,
                                host = call.route.link->connection->host_name()]() mutable {
    copy.method = &method;
    return std::vector{fmt::format("{}> {} {} {} -> {}", host, copy.exchange->method,
                                   copy.exchange->path, fields_text(copy.request),
                                   response_text(copy))};
  });
}

Result<Message> Caller::read_reply(const Call& call) {
  constexpr int kDeadlineExceeded = 4, kResourceExhausted = 8, kUnavailable = 14;
  const Exchange& exchange = *call.exchange;
  const int status = exchange.status;
  if (exchange.end == Exchange::End::kBroken || status == 500 ||
      exchange.grpc_status == kDeadlineExceeded || exchange.grpc_status == kResourceExhausted)
    return fail(ErrorCode::kUnknown, "the outcome is not known");
  // A node whose clock leaps answers 408 to a request that has not arrived whole.
  if (exchange.end == Exchange::End::kNotSent || status == 503 || status == 408 ||
      (status == 400 && (call.method == &kListPrefix || exchange.body.contains("quota"))) ||
      exchange.grpc_status == kUnavailable)
    return fail(ErrorCode::kUnavailable, "the request was not executed");
  std::optional<Message> reply;
  if (call.route.uses_keys && (status == 200 || status == 404 || status == 412))
    reply = read_keys_reply(*call.method, exchange);
  else if (status == 200 && !is_grpc_)
    reply = from_json(signature_of(call.method->rpc).reply, exchange.body);
  else if (exchange.grpc_status == 0)
    reply = read_grpc_reply(call);
  if (reply) return *std::move(reply);
  report_violation(
      fmt::format("{} is answered with status {}, grpc-status {} and a body of {} bytes",
                  exchange.path, status, exchange.grpc_status, exchange.body.size()));
  return fail(ErrorCode::kUnknown, "the reply is malformed");
}

Result<Message> Caller::check_type(const Method& method, Message reply, Time began) {
  const int64_t type = reply.type();
  if (!method.results[0] || std::ranges::count(method.results, std::optional(type)) > 0)
    return reply;
  note_type(method, reply, began);
  if (type == kAborted) return fail(kWasAborted, "aborted");
  // A new lock is invalid while held ones fill the ephemeral memory.
  const bool is_full = type == kInvalidInput && method.rpc == "/Locker/TryLock" &&
                       issuer_.state().workload.limits.evicts_ephemeral_keys;
  // Runs keep old versions only briefly, and a read of a snapshot that is gone is invalid.
  if (type == kMustRetry || type == kAlreadyLocked || is_full ||
      (type == kInvalidInput && method.rpc.starts_with("/KeyValuer/")) ||
      (type == kSequenceMustRetry && method.rpc.starts_with("/Sequencer/")))
    return fail(ErrorCode::kUnavailable, "refused");
  if (type != kErrored)
    report_violation(fmt::format("{} is answered with type {} {}",
                                 is_grpc_ ? method.rpc : method.route, type, reply["Reason"].text));
  return fail(ErrorCode::kUnknown, "the outcome is not known");
}

Duration Caller::await_node(Suspend s, const Connection& connection, Exchange& exchange) {
  World& world = *issuer_.state().world;
  const auto peer = responsive_peer(connection);
  const TrueTime begun = world.now();
  const Time node_begun = peer ? world.clock({*peer}).monotonic(begun) : Time();
  await_change(s, exchange, now() + Duration::millis(500));
  if (!peer || !responsive_peer(connection)) return {};
  return std::min(world.now() - begun, world.clock({*peer}).monotonic(world.now()) - node_begun);
}

void Caller::follow_overdue(Suspend s, const Call& call, OperationNumber number) {
  World& world = *issuer_.state().world;
  const Connection& connection = *call.route.link->connection;
  Duration waited;
  while (call.exchange->end == Exchange::End::kOpen && waited < kAnswerTimeout) {
    // A node that is frozen in the last phase stays so.
    if (is_stopped_ ? !responsive_peer(connection) : !connection.live_peer(world.network())) break;
    const Duration ran = await_node(s, connection, *call.exchange);
    if (!connection.is_queued(*call.exchange)) waited = waited + ran;
  }
  std::erase(overdue_, number);
  if (call.exchange->end == Exchange::End::kComplete)
    return history().complete_ok(number, {.done = true}, issuer_.state().now());
  history().complete_error(number, ErrorCode::kClosed, issuer_.state().now());
  if (waited >= kAnswerTimeout)
    report_violation(fmt::format("{} has no reply after {} on a live connection (#{})",
                                 call.exchange->path, to_string(kAnswerTimeout), number));
}

// --- the history ---

// The Issuer would count these among the operations that a client's timeout must end.
OperationNumber Caller::record(Function function, std::string_view key) {
  return history().invoke({.family = family_,
                           .function = function,
                           .process = history().next_process(),
                           .client = kNoClient,
                           .key = history().name(key)},
                          issuer_.state().now());
}

void Caller::note_failure(std::string_view path, Error error, Time began) {
  history().note_failure({.api = Api::kHttp,
                          .request = std::string(path),
                          .error = std::move(error),
                          .began = began,
                          .ended = issuer_.state().now(),
                          .timeout = issuer_.client_options().timeout});
}

void Caller::note_failure(const Exchange& exchange, ErrorCode code, Time began) {
  std::string text = exchange.end == Exchange::End::kNotSent ? "not sent" : "no reply";
  if (exchange.end == Exchange::End::kComplete)
    text = exchange.grpc_status > 0
               ? fmt::format("grpc-status {} {}", exchange.grpc_status, exchange.grpc_message)
               : fmt::format("status {} {}", exchange.status, exchange.body);
  if (text.ends_with('\n')) text.pop_back();
  note_failure(exchange.path, {code, std::move(text)}, began);
}

void Caller::note_type(const Method& method, const Message& reply, Time began) {
  const int64_t type = reply.type();
  // A session reports its conflicts. A script repeats itself.
  if (type == kAlreadyLocked || (type == kAborted && &method != &kRunScript)) return;
  const bool must_retry = type == kMustRetry || type == kSequenceMustRetry;
  const std::string name = must_retry              ? "MustRetry"
                           : type == kInvalidInput ? "InvalidInput"
                                                   : fmt::format("type {}", type);
  note_failure(method.rpc,
               {type == kErrored ? ErrorCode::kUnknown : ErrorCode::kUnavailable,
                name + " " + reply["Reason"].text},
               began);
}

void Caller::report_violation(const std::string& text) {
  history().complete_ok(record(kViolation, text), {.done = true}, issuer_.state().now());
}

}  // namespace kahuna::sim::http
