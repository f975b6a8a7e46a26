#include "kahuna/node/routing/member_relay.h"

#include <algorithm>
#include <utility>

#include "kahuna/text/writer.h"

namespace kahuna::node {

std::function<void(Call&&)> with_member_relay(Service& service, std::function<void(Call&&)> serve) {
  return [&service, serve = std::move(serve)](Call&& call) {
    const std::string address = std::exchange(call.request.command.value, {});
    if (address.empty()) return serve(std::move(call));
    const std::vector<NodeId> members =
        service.view().is_open() ? service.view().members() : std::vector<NodeId>();
    const auto member = std::ranges::find_if(
        members, [&](NodeId node) { return service.links().peers->address_of(node) == address; });
    if (member == members.end())
      return call.done({.error = {ErrorCode::kUnavailable, "no member has that address"}});
    call.done = [&service, address, done = std::move(call.done)](Response&& response) mutable {
      response.body = address;
      if (response.status.ends_with('}')) {
        response.status.back() = ',';
        response.status +=
            text::Object().text("relayed_by", service.options().name).take().substr(1);
      }
      done(std::move(response));
    };
    if (*member == service.view().self()) return serve(std::move(call));
    call.request.forwarded = true;
    service.send_via(*member, std::move(call.request), std::move(call.done));
  };
}

}  // namespace kahuna::node
