#include "kahuna/gateway/v1/node_client.h"

#include <algorithm>
#include <charconv>
#include <utility>

#include "kahuna/client/request.h"
#include "kahuna/node/api/withdrawal.h"
#include "kahuna/node/auth/rights.h"
#include "kahuna/node/client/router_sender.h"
#include "runtime/check.h"
#include "runtime/reason.h"

namespace kahuna::gateway::v1 {
namespace {

void submit(node::FrontendApi& service, node::Request&& request,
            CountedPtr<node::Responder> responder, uint64_t id) {
  // NCL3. The router does not retry after this code.
  if (responder->is_abandoned() || service.view().is_closed())
    return responder->answer(
        id, {.error = {ErrorCode::kRemoved, "this node is stopping, or the call was cancelled"}});
  const std::shared_ptr<node::Caller> caller = std::exchange(request.caller, nullptr);
  if (!caller) return service.ask(std::move(request), std::move(responder), id);
  caller->prepare([caller, &service, request = std::move(request), responder, id]() mutable {
    node::send_as(caller, service, std::move(request), responder, id);
  });
}

}  // namespace

Backend::Backend(Host& its_host, node::FrontendApi& its_service)
    : host(its_host),
      service(its_service),
      router(host, service, std::bind_front(submit, std::ref(service))),
      ids(host, "v1 operations"),
      random(host.random("v1")) {}

Result<> Backend::check_serving() const {
  if (service.view().is_open() && !service.view().is_closed()) return {};
  return fail(ErrorCode::kUnavailable, service.view().is_open()
                                           ? "this node is stopping; try another one"
                                           : "this node is still starting; try again in a moment");
}

Result<std::optional<OperationId>> operation_of(std::string_view method, const Input& request,
                                                Pacer* pacer) {
  const std::string_view id = request.bytes("request_id");
  if (id.empty()) return std::nullopt;
  uint64_t watermark = 0;
  const auto [colon, error] = std::from_chars(id.begin(), id.end(), watermark);
  if (error != std::errc() || id.end() - colon < 2 || *colon != ':')
    return fail(ErrorCode::kInvalid,
                "the request_id must be WATERMARK:TEXT, with the watermark of a recent response "
                "and a text that no other request has, such as a UUID");
  Hash128 hash;
  hash.add(as_bytes(method));
  request.add_to(hash, pacer);
  return OperationId{hash.low() | 1, (hash.high() >> 2) + 1, Watermark(watermark)};
}

NodeClient::NodeClient(Backend& backend, Settings its_settings)
    : settings(std::move(its_settings)), backend_(backend) {}

uint64_t NodeClient::draw() {
  if (!settings.operation) return backend_.random.next();
  Hash128 hash;
  for (const uint64_t word : {settings.operation->client, settings.operation->sequence, ++draws_})
    hash.add(word);
  return hash.high();
}

void NodeClient::ask(client::Request request, Done<client::Reply> done) {
  if (request.kind == client::kInvalidCall)
    return complete_later(std::move(done), fail(ErrorCode::kInvalid, std::move(request.value)));
  const bool writes = request.writes, waits = request.waits > Duration();
  const Time deadline =
      std::min(settings.deadline,
               backend_.host.clock->now() + request.timeout.value_or(kTimeout) + request.waits);
  node::Request sent = node::request_of(std::move(request));
  sent.ephemeral = settings.ephemeral;
  sent.caller = settings.caller;
  if (writes && !sent.age) sent.age = settings.age;
  sent.command.heard = std::max(observed_, backend_.service.view().marks().version);
  if (writes && settings.operation) {
    sent.command.operation = *settings.operation;
    sent.command.watermark = settings.operation->birth;
    sent.again = true;  // the node cannot know whether this is the first attempt
    ++settings.operation->sequence;
  } else if (writes) {
    sent.command.operation = backend_.ids.next(watermark());
  }
  if (writes && settings.lock_owner != 0) {
    sent.command.operation.client = settings.lock_owner;
    // Other nodes send writes of this client too.
    if (!settings.operation) sent.command.operation.sequence = (backend_.random.next() >> 2U) + 1;
  }
  if (waits && sent.kind() == partition::kLock)
    withdrawal_ = std::make_unique<node::Request>(node::withdrawal_of(sent));

  auto on_response = [this, is_alive = alive(),
                      done = std::move(done)](node::Response&& response) mutable {
    if (is_alive.expired()) return;
    if (--open_requests_ == 0 && on_idle_) std::exchange(on_idle_, {})();
    if (response.error.reason == Reason::kQueueTimeout && response.age) settings.age = response.age;
    has_stored_refusal_ = settings.operation && !response.ok() && response.replayed;
    if (Result<> shown = node::check_values(response); !shown && !settings.takes_stored_form)
      response = {.error = std::move(shown.error())};
    Result<client::Reply> reply = node::reply_of(std::move(response));
    is_asking_ ? complete_later(std::move(done), std::move(reply)) : done(std::move(reply));
  };
  ++open_requests_;
  is_asking_ = true;
  backend_.router.send(std::move(sent), deadline, std::move(on_response), settings.charge);
  is_asking_ = false;
}

// The contract of ask(): its callback never runs inside it.
void NodeClient::complete_later(Done<client::Reply> done, Result<client::Reply> reply) {
  backend_.host.scheduler->post(
      [is_alive = alive(), done = std::move(done), reply = std::move(reply)]() mutable {
        if (!is_alive.expired()) done(std::move(reply));
      });
}

void NodeClient::await_replies(Suspend s) {
  while (open_requests_ > 0) {
    on_idle_ = s.waker();
    s.park();
  }
}

void NodeClient::withdraw() {
  // Otherwise the router would send the request again.
  if (settings.charge) settings.charge->set_abandoned_check([] { return true; });
  if (const auto request = std::exchange(withdrawal_, nullptr))
    backend_.service.ask(std::move(*request), [](node::Response&&) {});
}

void NodeClient::set(std::string_view key, std::string_view value, client::SetOptions options,
                     Done<client::WriteReply> done) {
  ask({.kind = uint8_t(wire::RequestKind::Set),
       .writes = true,
       .key = std::string(key),
       .value = std::string(value),
       .conditions = std::move(options)},
      [done = std::move(done)](Result<client::Reply> reply) mutable {
        if (!reply) return done(fail(std::move(reply.error())));
        done(client::WriteReply{reply->done, reply->revision, reply->stamp, reply->replayed,
                                reply->version});
      });
}

void NodeClient::unused() {
  UNREACHABLE("no method of kahuna.v1 makes this call");
}

}  // namespace kahuna::gateway::v1
