// The part of the workload `redis` that checks the commands on the connection and the server.
#pragma once

#include "sim/frontends/redis/caller.h"

namespace kahuna::sim::redis {

// In both texts {0} is a unique name, {1} the connection's protocol, {2} its id, {3} a script that
// returns its argument, and {4} the SHA of that script.
struct DialogueStep {
  std::string_view command;
  // Glob patterns between "|", for the reply's items between blanks. An empty list is "empty".
  std::string_view reply;
};
using Dialogue = std::vector<DialogueStep>;
std::span<const Dialogue> dialogues();

// Runs one of them on a new connection, up to the first command that the cluster cannot serve.
void run_dialogue(Suspend s, Caller& caller, uint64_t arrival, RandomStream& random);

}  // namespace kahuna::sim::redis
