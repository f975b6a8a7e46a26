#include "kahuna/gateway/v1/site.h"

#include <algorithm>
#include <charconv>
#include <map>
#include <utility>

#include "kahuna/gateway/server/access_policy.h"
#include "kahuna/gateway/server/admission.h"
#include "kahuna/gateway/v1/call.h"
#include "kahuna/gateway/v1/json_pieces.h"
#include "kahuna/text/reader.h"
#include "kahuna/txn/limits.h"
#include "net/codec/grpc/call.h"
#include "net/codec/http/charged_exchange.h"
#include "net/codec/http/limits.h"
#include "runtime/check.h"
#include "runtime/deadline.h"
#include "runtime/memory_refusals.h"

namespace kahuna::gateway::v1 {
namespace {

// The largest transaction fits in JSON.
constexpr size_t kLongRequestBytesMax = 2 * txn::kBytesMax;
constexpr const char* kTooLong =
    "the request has more than 4 MiB; a transaction may have 160 MiB if it is not compressed";

struct Route {
  const Method& method;
  const Shape &request, &response;
  const bool is_stream;
  node::Meter::Operation* metric = nullptr;  // from its first call on
};

// A call whose request is still arriving.
struct Arrival {
  Route* route = nullptr;
  std::shared_ptr<Channel> channel;
  NodeClient::Settings settings;
  bool is_json = false;
  bool is_gzip = false;
  uint64_t cluster = 0;  // that the client expects; 0: any
  std::string body;
  MemoryCharge long_body;  // a body beyond grpc::kMessageBytesMax, which the port does not charge
};

node::Ending ending_of(const Outcome& outcome) {
  using enum node::Ending;
  switch (outcome ? Code::kOk : outcome.error().code) {
    case Code::kOk:
    case Code::kNotFound:
    case Code::kAlreadyExists:
    case Code::kFailedPrecondition: return kOk;
    case Code::kAborted: return kConflict;
    case Code::kUnavailable: return kUnavailable;
    case Code::kUnknown: return kUnknown;
    default: return kRefused;
  }
}

constexpr size_t kJsonPieceBytes = size_t{32} << 10;

Result<> translate_in_pieces(Pacer& pacer, Arrival& arrival) {
  constexpr size_t kPieceBytesMax = size_t{16} << 20;
  constexpr Duration kWorkPerByte = Duration::nanos(10);
  MemoryCharge translated(arrival.settings.charge->account());
  const auto refuse_for = [&](Error refusal, size_t more) {
    return fail(refusal_for_request(std::move(refusal), translated.account(),
                                    arrival.long_body.bytes() + translated.bytes() + more));
  };
  if (Result<> taken = translated.take(arrival.body.size()); !taken)
    return refuse_for(std::move(taken.error()), arrival.body.size());
  std::string message;
  message.reserve(arrival.body.size());
  for (JsonPieces pieces(arrival.body, kJsonPieceBytes); !pieces.at_end();) {
    const auto piece = pieces.next(kPieceBytesMax);
    if (!piece)
      return fail(ErrorCode::kInvalid, "a field or item of the request has more than 16 MiB");
    pacer.spend(kWorkPerByte * std::ssize(*piece));
    const size_t more =
        (http::kRequestCopies * piece->size()) + text::Reader::memory_for(*piece, 0);
    if (Result<> admitted = translated.admit(more); !admitted)
      return refuse_for(std::move(admitted.error()), more);
    ASSIGN_OR_RETURN(const std::string fields,
                     json_to_protobuf(Schema::get().dialect(), *piece, arrival.route->request));
    message += fields;
  }
  arrival.body.swap(message);
  arrival.long_body.set(std::min(arrival.long_body.bytes(), arrival.body.size()));
  return {};
}

// Leaves valid protobuf in the body.
Result<> decode(Pacer& pacer, Arrival& arrival) {
  const bool may_be_long = arrival.route->method.takes_long_requests;
  MemoryCharge& charge = *arrival.settings.charge;
  const Shape& shape = arrival.route->request;
  std::string& body = arrival.body;
  if (arrival.is_gzip) {
    ASSIGN_OR_RETURN(grpc::Message message, grpc::gunzip({.bytes = std::move(body)}));
    if (message.is_cut) return fail(ErrorCode::kInvalid, kTooLong);
    RETURN_IF_ERROR(http::charge_items(charge, http::kRequestCopies * message.bytes.size()));
    body = std::move(message.bytes);
  }
  if (arrival.is_json && may_be_long && body.size() > kJsonPieceBytes) {
    RETURN_IF_ERROR(translate_in_pieces(pacer, arrival));
  } else if (arrival.is_json && !body.empty()) {
    RETURN_IF_ERROR(http::charge_items(charge, text::Reader::memory_for(body, http::kItemBytes)));
    ASSIGN_OR_RETURN(body, json_to_protobuf(Schema::get().dialect(), body, shape));
  }
  RETURN_IF_ERROR(validate(shape, body, &pacer));
  const size_t items = grpc::Fields(body).count();
  // The reads, the conditions and both branches.
  if (may_be_long && items > (3 * txn::kKeysMax) + shape.size())
    return fail(ErrorCode::kTooLarge, "the transaction has more than " +
                                          std::to_string(txn::kKeysMax) + " keys; do it in parts");
  // A step becomes no request of its own, and its method makes one copy of a long body.
  constexpr size_t kStepBytes = 256;
  const size_t item_bytes = items <= shape.size() ? 0 : may_be_long ? kStepBytes : http::kItemBytes;
  const size_t more = (items * item_bytes) + arrival.long_body.bytes();
  Result<> charged = http::charge_items(charge, more);
  if (charged) return {};
  return fail(refusal_for_request(std::move(charged.error()), charge.account(),
                                  arrival.long_body.bytes() + charge.bytes() + more));
}

Outcome run(Suspend s, Backend& backend, Arrival& arrival) {
  const Route& route = *arrival.route;
  NodeClient::Settings& settings = arrival.settings;
  if (route.method.needs_cluster) RETURN_IF_ERROR(backend.check_serving());
  // The credentials are those of the expected cluster, so this check comes first.
  if (const ClusterId own = backend.service.view().cluster();
      arrival.cluster != 0 && own && arrival.cluster != own.value())
    return refuse(Code::kUnavailable, "this node belongs to another cluster",
                  Reason::kOtherCluster);
  if (settings.caller) {
    settings.caller->is_urgent = route.method.is_urgent;
    settings.caller->prepare(s);
    RETURN_IF_ERROR(settings.caller->may_enter());
  }
  Pacer pacer(s);
  RETURN_IF_ERROR(decode(pacer, arrival));
  const Input in(route.request, arrival.body);
  settings.ephemeral = in.knows("ephemeral") && in.flag("ephemeral");
  if (in.knows("request_id")) {
    ASSIGN_OR_RETURN(settings.operation, operation_of(route.method.name, in, &pacer));
  }
  NodeClient client(backend, settings);
  Call call{s, backend, *arrival.channel, client, in, Output(route.response), [&arrival] {
              std::string().swap(arrival.body);
              arrival.long_body.set(0);
            }};
  Outcome outcome = route.method.run(call);
  if (outcome) call.send();
  if (!outcome) outcome.error().is_stored = client.has_stored_refusal();
  if (!outcome && outcome.error().reason == Reason::kQueueTimeout)
    outcome.error().age = client.settings.age;
  return outcome;
}

void start(Fibers& fibers, std::shared_ptr<Backend> backend, Arrival arrival) {
  fibers.spawn(
      "v1", [backend = std::move(backend), arrival = std::move(arrival)](Suspend s) mutable {
        node::Meter& meter = backend->service.meter();
        Route& route = *arrival.route;
        if (route.metric == nullptr) route.metric = &meter.operation("v1", route.method.name);
        route.metric->may_last = route.method.may_wait;
        const node::Meter::Begun begun = meter.begin(*route.metric);
        const Outcome outcome = run(s, *backend, arrival);
        begun.end(ending_of(outcome), [&arrival] {
          return node::Meter::Subject{.account = arrival.settings.charge->account().get()};
        });
        outcome ? arrival.channel->finish()
                : arrival.channel->fail(outcome.error(), backend->service.view().watermark());
      });
}

// Collects the request of a call in either protocol, and cancels the call when it is destroyed.
class Receiver {
 public:
  Receiver(Fibers& fibers, std::shared_ptr<Backend> backend, Arrival arrival)
      : fibers_(fibers),
        backend_(std::move(backend)),
        channel_(arrival.channel),
        arrival_(std::move(arrival)) {}
  Receiver(const Receiver&) = delete;
  Receiver& operator=(const Receiver&) = delete;
  ~Receiver() { cancel(); }

  size_t bytes_max() const {
    return is_receiving() && arrival_.route->method.takes_long_requests && !arrival_.is_gzip
               ? kLongRequestBytesMax
               : grpc::kMessageBytesMax;
  }
  void add(std::string bytes) {
    if (!is_receiving()) return;
    std::string& body = arrival_.body;
    const size_t total = body.size() + bytes.size();
    if (total > bytes_max()) return reject(Code::kInvalidArgument, kTooLong);
    if (total > grpc::kMessageBytesMax) {
      MemoryCharge& charge = arrival_.long_body;
      if (charge.bytes() == 0) charge = MemoryCharge(arrival_.settings.charge->account());
      if (Result<> taken = charge.take(total - charge.bytes()); !taken)
        return reject(std::move(taken.error()));
      body.reserve(bytes_max());  // untouched pages take no memory, and growth would copy
    }
    if (body.empty())
      body = std::move(bytes);
    else
      body += bytes;
  }
  // For the port's charge. It is not 0 for a long body, whose client must continue to send.
  size_t bytes() const { return arrival_.long_body.bytes() > 0 ? 1 : arrival_.body.size(); }
  bool is_receiving() const { return arrival_.channel != nullptr; }
  void begin() {
    if (is_receiving()) start(fibers_, backend_, std::exchange(arrival_, {}));
  }
  void reject(Code code, std::string text) { reject({code, std::move(text)}); }
  void reject(const Failure& failure) {
    if (!std::exchange(arrival_, {}).channel) return;
    channel_->fail(failure, backend_->service.view().watermark());
  }
  void cancel() { channel_->cancel(); }

 private:
  Fibers& fibers_;
  const std::shared_ptr<Backend> backend_;
  const std::shared_ptr<Channel> channel_;
  Arrival arrival_;
};

class GrpcReceiver final : public grpc::Handler {
 public:
  GrpcReceiver(Fibers& fibers, std::shared_ptr<Backend> backend, Arrival arrival)
      : receiver_(fibers, std::move(backend), std::move(arrival)) {}

  void on_message(grpc::Message message) override {
    if (message.is_cut) return receiver_.reject(Code::kInvalidArgument, kTooLong);
    if (std::exchange(has_request_, !message.continues))
      return receiver_.reject(Code::kInvalidArgument, "the method takes one request");
    receiver_.add(std::move(message.bytes));
  }
  void on_half_close() override {
    if (!has_request_) return receiver_.reject(Code::kInvalidArgument, "the request is missing");
    receiver_.begin();
  }
  size_t kept_bytes() const override { return receiver_.bytes(); }
  size_t long_bytes_max() const override { return receiver_.bytes_max(); }
  void on_closing() override { receiver_.cancel(); }

 private:
  Receiver receiver_;
  bool has_request_ = false;
};

class ConnectReceiver final : public http::Exchange {
 public:
  ConnectReceiver(Fibers& fibers, std::shared_ptr<Backend> backend, Arrival arrival)
      : receiver_(fibers, std::move(backend), std::move(arrival)) {}

  void on_body(ByteView bytes) override { receiver_.add(std::string(as_text(bytes))); }
  void on_end() override { receiver_.begin(); }
  void on_closing() override { receiver_.cancel(); }
  std::optional<size_t> kept_bytes() const override {
    return receiver_.is_receiving() ? std::optional(receiver_.bytes()) : std::nullopt;
  }

 private:
  Receiver receiver_;
};

// An absent header is 0.
std::optional<uint64_t> parse_number(std::string_view text) {
  uint64_t number = 0;
  const auto [end, error] = std::from_chars(text.begin(), text.end(), number);
  if (!text.empty() && (error != std::errc() || end != text.end())) return std::nullopt;
  return number;
}

class ApiSite final : public http::Site {
 public:
  ApiSite(Host& host, Fibers& fibers, node::FrontendApi& service)
      : fibers_(fibers), shared_(std::make_shared<Shared>(host, service)) {
    const Schema& schema = Schema::get();
    for (const auto methods :
         {key_methods(), watch_methods(), lease_methods(), lock_methods(), sequence_methods(),
          transaction_methods(), script_methods(), cluster_methods()})
      for (const Method& method : methods) {
        const Signature& its = schema.methods.at(std::string(kPathPrefix).append(method.name));
        shared_->routes.emplace(method.name, Route{method, schema.shapes.at(its.request),
                                                   schema.shapes.at(its.response), its.is_stream});
      }
    CHECK_EQ(shared_->routes.size(), schema.methods.size());
  }

  std::unique_ptr<http::Exchange> open(http::Head head,
                                       std::shared_ptr<http::Response> response) override {
    auto exchange = grpc::is_grpc(head) && head.version >= 20 && head.method == "POST"
                        ? open_grpc(head, std::move(response))
                        : open_connect(head, std::move(response));
    return exchange ? std::move(exchange) : std::make_unique<http::DiscardedBody>();
  }

 private:
  // Fibers hold it too, since they may outlive the site.
  struct Shared : Backend {
    using Backend::Backend;
    std::map<std::string_view, Route> routes;
  };

  // The openers return null after a refusal.
  std::unique_ptr<http::Exchange> open_grpc(const http::Head& head,
                                            std::shared_ptr<http::Response> response) {
    Clock& clock = *shared_->host.clock;
    auto responder = std::make_shared<grpc::Responder>(clock, std::move(response), head.charge);
    Arrival arrival{.channel = grpc_channel(responder)};
    const auto timeout = grpc::parse_timeout(head["grpc-timeout"]);
    if (const Outcome read = read_head(head, "grpc-encoding", "grpc-timeout", timeout, arrival);
        !read) {
      arrival.channel->fail(read.error(), shared_->service.view().watermark());
      return nullptr;
    }
    if (timeout) responder->finish_at(clock.now() + *timeout);
    return grpc::make_call(clock, std::move(responder),
                           std::make_shared<GrpcReceiver>(fibers_, shared_, std::move(arrival)));
  }

  std::unique_ptr<http::Exchange> open_connect(const http::Head& head,
                                               std::shared_ptr<http::Response> response) {
    const auto reject = [&](int status, const Failure& failure, http::Headers headers = {}) {
      send_failure(*response, status, failure, std::move(headers));
      return nullptr;
    };
    const std::string_view type = head["content-type"].substr(0, head["content-type"].find(';'));
    Arrival arrival{.is_json = type == "application/json",
                    .is_gzip = head["content-encoding"] == "gzip"};
    const auto timeout = grpc::parse_connect_timeout(head["connect-timeout-ms"]);
    if (const Outcome read =
            read_head(head, "content-encoding", "connect-timeout-ms", timeout, arrival);
        !read)
      return reject(arrival.route != nullptr ? read.error().in_connect().second : 404,
                    read.error());
    if (head.method != "POST")
      return reject(405, {Code::kUnimplemented, "this route is for POST"}, {{"allow", "POST"}});
    if (arrival.route->is_stream)
      return reject(501, {Code::kUnimplemented, "only gRPC has streams; use Keys/Poll"});
    if (!arrival.is_json && type != "application/proto")
      return reject(415, {Code::kInvalidArgument,
                          "the content type must be application/json or application/proto; with "
                          "curl, use --json. gRPC needs HTTP/2"});
    // The status comes first in a response, so nothing can keep a proxy waiting for it.
    if (!timeout && arrival.route->method.may_wait && http::is_proxied(head))
      arrival.settings.deadline = shared_->host.clock->now() + http::kProxyTimeout;
    arrival.channel =
        connect_channel(std::move(response), arrival.is_json ? &arrival.route->response : nullptr);
    return std::make_unique<ConnectReceiver>(fibers_, shared_, std::move(arrival));
  }

  Outcome read_head(const http::Head& head, std::string_view encoding_header,
                    std::string_view timeout_header, std::optional<Duration> timeout,
                    Arrival& arrival) {
    const auto route = shared_->routes.find(std::string_view(head.path).substr(kPathPrefix.size()));
    if (route == shared_->routes.end())
      return refuse(Code::kUnimplemented, "there is no such method; /v1/openapi.json lists them");
    arrival.route = &route->second;
    if (const auto encoding = head[encoding_header];
        !encoding.empty() && encoding != "identity" && encoding != "gzip")
      return refuse(Code::kUnimplemented, "messages may be compressed only with gzip");
    if (!timeout && !head[timeout_header].empty())
      return refuse(Code::kInvalidArgument, std::string(timeout_header) + " is malformed");
    const auto cluster = parse_number(head["kahuna-cluster"]);
    if (!cluster)
      return refuse(Code::kInvalidArgument, "kahuna-cluster must be the id from Cluster/Status");
    arrival.cluster = *cluster;
    const auto age = parse_number(head["kahuna-age"]);
    if (!age || Timestamp(*age) == node::kNoWait || *age > INT64_MAX)
      return refuse(Code::kInvalidArgument, "kahuna-age must be that of an earlier failure");
    arrival.settings = {.caller = head.admission ? head.admission->caller : nullptr,
                        .charge = head.charge ? head.charge : std::make_shared<MemoryCharge>(),
                        .age = Timestamp(*age)};
    // A status that arrives in time says more than the client's own DEADLINE_EXCEEDED.
    if (timeout)
      arrival.settings.deadline = Deadline(shared_->host.clock->now(), *timeout).end_of_wait();
    return {};
  }

  Fibers& fibers_;
  const std::shared_ptr<Shared> shared_;
};

}  // namespace

std::unique_ptr<http::Site> make_site(Host& host, Fibers& fibers, node::FrontendApi& service) {
  return std::make_unique<ApiSite>(host, fibers, service);
}

}  // namespace kahuna::gateway::v1
