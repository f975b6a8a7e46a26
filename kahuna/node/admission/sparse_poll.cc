#include "kahuna/node/admission/modest_poll.h"

#include <string>

#include "kahuna/node/admission/admission.h"
#include "runtime/probe.h"

namespace kahuna::node {

void poll_modest_clients(const Clock& clock, FrontendApi& service) {
  if (service.view().is_closed()) return;
  for (const NodeId member : service.view().members()) {
    if (member == service.view().self()) continue;
    service.send_via(member,
                     {.command = {.kind = kClientsRequest, .key = std::string(kModestCommand)},
                      .timeout = ModestClients::kPollInterval,
                      .forwarded = true,
                      .own = true},
                     [&clock, &service](const Response& response) {
                       if (!response.ok() || response.answer != Answer::kDone) return;
                       SOMETIMES(another_node_has_a_modest_client);
                       service.admission().modest_clients().note_elsewhere(clock.now());
                     });
  }
}

Response answer_modest_poll(const Clock& clock, FrontendApi& service) {
  ModestClients& modest = service.admission().modest_clients();
  modest.note_bulk_load(clock.now());
  return {.answer = modest.is_active_here(clock.now()) ? Answer::kDone : Answer::kNotSet};
}

}  // namespace kahuna::node
