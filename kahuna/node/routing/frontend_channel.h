// Requests between the frontends of two nodes.
//
// A request with a key reads the notice of that name. One without a key carries a call of a REST or gRPC session to the
// node that holds the session.
#pragma once

#include <functional>
#include <map>
#include <string>
#include <utility>

#include "kahuna/node/api/handlers.h"

namespace kahuna::node {

class FrontendChannel {
 public:
  explicit FrontendChannel(Handlers& handlers) {
    handlers.add(kFrontendRequest, {.name = "door",
                                    .permission = partition::Permission::kAdmin,
                                    .runs_on = Place::kAnyNode,
                                    .sender = Sender::kOtherNode,
                                    .has_deadline = false,
                                    .serve = [this](Call&& call) { serve(std::move(call)); }});
  }

  std::map<std::string, std::string> notices;
  std::function<void(Request&&, Respond)> serve_session;  // empty: the node has no such frontend

 private:
  void serve(Call&& call) {
    const std::string& name = call.request.command.key;
    if (!name.empty())
      return call.done(
          {.answer = Answer::kDone, .value = notices.contains(name) ? notices[name] : ""});
    if (serve_session) return serve_session(std::move(call.request), std::move(call.done));
    call.done({.error = {ErrorCode::kVersion, "this node has no frontend for sessions"}});
  }
};

}  // namespace kahuna::node
