// The site for operators: /livez, /readyz, /metrics, and the dashboard at /.
#pragma once

#include <memory>
#include <string_view>

#include "net/codec/http/exchange.h"

namespace kahuna::node {
class Service;
}

namespace kahuna::gateway::operators {

bool is_for_operators(std::string_view path);
std::unique_ptr<http::Site> make_site(node::Service& service);

}  // namespace kahuna::gateway::operators
