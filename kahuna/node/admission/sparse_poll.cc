#include "kahuna/node/admission/sparse_poll.h"

#include <string>

#include "kahuna/node/admission/admission.h"
#include "runtime/probe.h"

namespace kahuna::node {

void poll_sparse_clients(const Clock& clock, FrontendApi& service) {
  if (service.view().is_closed()) return;
  for (const NodeId member : service.view().members()) {
    if (member == service.view().self()) continue;
    service.send_via(member,
                     {.command = {.kind = kClientsRequest, .key = std::string(kSparsePollCommand)},
                      .timeout = SparseClients::kPollInterval,
                      .forwarded = true,
                      .own = true},
                     [&clock, &service](const Response& response) {
                       if (!response.ok() || response.answer != Answer::kDone) return;
                       SOMETIMES(another_node_has_a_sparse_client);
                       service.admission().sparse_clients().elsewhere.set(clock.now());
                     });
  }
}

Response answer_sparse_poll(const Clock& clock, FrontendApi& service) {
  SparseClients& sparse = service.admission().sparse_clients();
  sparse.bulk_load.set(clock.now());
  return {.answer = sparse.here.is_set(clock.now()) ? Answer::kDone : Answer::kNotSet};
}

}  // namespace kahuna::node
