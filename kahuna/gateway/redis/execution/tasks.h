// Runs each command that needs several cluster requests in its own fiber, which passes the reply to
// the command's Entry. The client may disconnect meanwhile.
#pragma once

#include <memory>
#include <span>
#include <vector>

#include "kahuna/gateway/redis/cluster/entry.h"
#include "kahuna/gateway/redis/cluster/txn_database.h"
#include "kahuna/gateway/redis/execution/context.h"
#include "kahuna/gateway/redis/execution/transaction.h"
#include "kahuna/gateway/redis/execution/watch.h"

namespace kahuna::gateway::redis {

// The fiber's waits in queues end when the client of this entry leaves.
void serve_client(Suspend s, Entry& entry);

// Leaves out the commands that need no cluster, and those that follow the commit.
Unit unit_of(std::span<const CountedPtr<Entry>> entries);

void run_transaction(ServerContext& context, CountedPtr<Entry> entry);
void run_in_scope(ServerContext& context, CountedPtr<Entry> entry);
// blocking.cc. `caller` is null without users.
void run_blocking(ServerContext& context, CountedPtr<Entry> entry,
                  std::shared_ptr<node::Caller> caller);

using WatchList = std::shared_ptr<std::vector<Watched>>;
// Adds the keys of `entry` to the list.
void run_watch(ServerContext& context, CountedPtr<Entry> entry, WatchList list,
               std::shared_ptr<Watcher> watcher);

// Commands that were queued between MULTI and EXEC.
struct Queued {
  Entries entries;
  std::vector<std::optional<Reply>> replies;  // of commands without keys
  size_t bytes = 0;
  size_t memory = 0;     // the charge for all
  bool is_void = false;  // a command was wrong

  // The reply of its EXEC. `executed`: the replies of its jobs. It takes all of them.
  Reply take_reply(std::span<Reply> executed);
};
// `watcher` may be null if no key is watched.
void run_exec(ServerContext& context, CountedPtr<Entry> exec, Queued queued, WatchList watched,
              std::shared_ptr<Watcher> watcher);

}  // namespace kahuna::gateway::redis
