#include "kahuna/gateway/server/requests.h"

#include <memory>
#include <optional>
#include <utility>

#include "kahuna/partition/kinds.h"

namespace kahuna::gateway {
namespace {

bool writes(partition::CommandKind kind) {
  const partition::Kind* known = partition::find_kind(kind);
  return kind == node::kHoldRequest || kind == node::kScriptRequest || (known && known->writes());
}

}  // namespace

node::Response Requests::ask(Suspend s, node::Request request) {
  // It outlives a fiber that is cancelled.
  struct Slot {
    std::optional<node::Response> response;
    Callback<void()> wake;
  };
  const auto slot = std::make_shared<Slot>();
  slot->wake = s.waker();
  identify(request);
  auto on_response = [slot](node::Response&& response) {
    slot->response.emplace(std::move(response));
    slot->wake();
  };
  router.ask(std::move(request), deadline(), std::move(on_response), s.charge());
  while (!slot->response) s.park();
  return std::move(*slot->response);
}

std::vector<node::Response> Requests::ask_all(Suspend s, std::vector<node::Request> requests,
                                              bool drops_values) {
  struct Asked {
    std::vector<node::Response> responses;
    size_t left = 0;
    Callback<void()> wake;
  };
  const auto asked = std::make_shared<Asked>();
  asked->responses.resize(requests.size());
  asked->left = requests.size();
  asked->wake = s.waker();
  const Time until = deadline();
  for (size_t i = 0; i < requests.size(); ++i) {
    identify(requests[i]);
    auto on_response = [asked, i, drops_values](node::Response&& response) {
      if (drops_values) std::string().swap(response.value);
      asked->responses[i] = std::move(response);
      if (--asked->left == 0) std::exchange(asked->wake, {})();
    };
    router.ask(std::move(requests[i]), until, std::move(on_response),
               drops_values ? nullptr : s.charge());
  }
  while (asked->left > 0) s.park();
  return std::move(asked->responses);
}

void Requests::identify(node::Request& request) {
  partition::Command& command = request.command;
  if (writes(command.kind) && command.operation.client == 0) command.operation = next_operation();
}

}  // namespace kahuna::gateway
