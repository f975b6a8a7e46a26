// Answers kClientsRequest for the whole cluster: lists the connections of clients by their work,
// lists slow requests and open transactions, and ends connections and transactions.
// docs/guides/noisy-clients.md describes the reports.
//
// The request's key is the command: "list", "slow", "close ADDRESS", "close HOST",
// "close-user NAME", "transactions" or "end ID". Its limit is the number of rows. The response's body is JSON.
#pragma once

#include "kahuna/node/routing/service.h"

namespace kahuna::node {

// Each loop has one such handler. The arguments outlive it.
void serve_clients(Host& host, Service& service);

}  // namespace kahuna::node
