// Requests between the event loops of a node (S9 of service.h).

#include "kahuna/node/admission/admission.h"
#include "kahuna/node/routing/service.h"
#include "runtime/probe.h"

namespace kahuna::node {

// The other loop's Service ends the request by its deadline, so it needs none here.
void Service::cross(Request& request, size_t loop, Origin origin) {
  // Two loops may have different maps for a moment.
  constexpr uint8_t kCrossingsMax = 3;
  if (++request.crossings > kCrossingsMax)
    return refuse(origin,
                  {ErrorCode::kUnavailable, "the key's partition is being split or merged"});
  const bool writes = handlers_.writes(request.kind());
  if (!writes && partition::find_kind(request.kind()) && !handlers_.controls(request.kind()))
    if (auto admitted = origin.asker->admit_answer(0); !admitted)
      return refuse(origin, std::move(admitted.error()));
  SOMETIMES(request_crosses_loops);
  admission_->pass_on(origin.permit);
  const void* client = origin.asker.get();
  const Token token = pending_.add({.origin = std::move(origin),
                                    .kind = request.kind(),
                                    .handler = handlers_.find(request.kind()),
                                    .writes = writes});
  if (auto sent = links_.loops->send(loop, {}, token, std::move(request), client); !sent)
    finish(token, {.error = std::move(sent.error())});
}

void Service::on_loop_request(NodeId via, Request& request, CountedPtr<Responder> responder,
                              Token token) {
  set_deadline(request);
  Origin origin{std::move(responder), token};
  via ? send_via(via, request, std::move(origin)) : ask_admitted(request, std::move(origin));
}

void Service::on_loop_response(Token token, Response&& response) {
  const Pending* pending = pending_.find(token);
  if (!pending) return;
  if (pending->forwarded_to) return on_response(token, {}, std::move(response));
  finish_remote(token, std::move(response));
}

}  // namespace kahuna::node
