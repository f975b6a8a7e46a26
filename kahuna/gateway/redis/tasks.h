// Commands that take more than one request to the cluster: each in a fiber of its own, which gives the reply to its
// entry. Their client may be gone meanwhile.
#pragma once

#include <memory>
#include <vector>

#include "kahuna/gateway/redis/context.h"
#include "kahuna/gateway/redis/entry.h"
#include "kahuna/gateway/redis/transaction.h"

namespace kahuna::gateway::redis {

void run_transaction(ServerContext& context, CountedPtr<Entry> entry);
// Of commands that write. Their effects come in their order.
void run_writes(ServerContext& context, Entries entries);
void run_search(ServerContext& context, CountedPtr<Entry> entry);

using WatchList = std::shared_ptr<std::vector<Watched>>;
// Adds the keys of `entry` to the list.
void run_watch(ServerContext& context, CountedPtr<Entry> entry, WatchList list);

// Commands that were queued between MULTI and EXEC.
struct Queued {
  Entries entries;
  std::vector<std::optional<Reply>> replies;  // of commands that ask no key
  size_t bytes = 0;
  size_t memory = 0;     // Entry::memory() of all
  bool is_void = false;  // a command was wrong
};
void run_exec(ServerContext& context, CountedPtr<Entry> exec, Queued queued, WatchList watched);

}  // namespace kahuna::gateway::redis
