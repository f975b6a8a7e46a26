// Serves the reports of node/operations/reports.h at /dashboard/NAME, with their parameters in the query.
#pragma once

#include "kahuna/node/api/frontend_api.h"
#include "net/codec/http/exchange.h"

namespace kahuna::gateway::operators {

// False: the path names no report. The caller of the head is prepared.
bool serve_report(node::FrontendApi& service, const http::Head& head,
                  const std::shared_ptr<http::Response>& response);

}  // namespace kahuna::gateway::operators
