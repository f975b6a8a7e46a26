// The site for operators: /livez, /readyz, /metrics, and the dashboard at /.
#pragma once

#include <functional>
#include <memory>
#include <string_view>

#include "net/codec/http/exchange.h"
#include "runtime/host.h"

namespace kahuna::node {
class FrontendApi;
struct NodeStatus;
}  // namespace kahuna::node

namespace kahuna::gateway::operators {

bool is_for_operators(std::string_view path);
// `more` adds the metrics of a port, and may be empty. It calls `done` with their text.
using MoreMetrics = std::function<void(const node::NodeStatus& status,
                                       std::function<void(const std::string&)> done)>;
std::unique_ptr<http::Site> make_site(Clock& clock, node::FrontendApi& service,
                                      MoreMetrics more = {});

}  // namespace kahuna::gateway::operators
