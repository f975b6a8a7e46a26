// Answers kClientsRequest for the whole cluster: lists the connections of clients by their work,
// lists the slow requests, and closes connections. docs/sharing.md describes the reports.
//
// The request's key is the command: "list", "slow", "close ADDRESS", "close HOST" or
// "close-user NAME". Its limit is the number of rows. The response's body is JSON.
#pragma once

#include "kahuna/node/routing/service.h"

namespace kahuna::node {

// Each loop has one such handler. The arguments outlive it.
void serve_clients(Host& host, Service& service);

}  // namespace kahuna::node
