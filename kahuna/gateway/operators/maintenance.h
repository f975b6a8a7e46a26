// The routes /maintenance/can-stop and /maintenance/can-remove (docs/guides/members.md).
#pragma once

#include <memory>
#include <string_view>

#include "kahuna/node/api/frontend_api.h"
#include "net/codec/http/exchange.h"
#include "runtime/timer.h"

namespace kahuna::gateway::operators {

inline constexpr std::string_view kMaintenancePath = "/maintenance/";

class Maintenance {
 public:
  // Both outlive it.
  Maintenance(Clock& clock, node::FrontendApi& service) : clock_(clock), service_(service) {}

  void serve(const http::Head& head, const std::shared_ptr<http::Response>& response);

 private:
  struct Question {
    std::string name;  // empty: this node
    bool is_removal = false;
    Time deadline;
    std::shared_ptr<http::Response> response;
  };
  void ask_members(const Question& question);
  void answer(const Question& question, const std::string& summary);

  Clock& clock_;
  node::FrontendApi& service_;
  Lifetime lifetime_;
};

}  // namespace kahuna::gateway::operators
