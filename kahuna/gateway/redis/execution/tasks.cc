#include "kahuna/gateway/redis/execution/tasks.h"

#include <utility>

#include "kahuna/gateway/redis/execution/pipeline.h"
#include "kahuna/gateway/redis/execution/scope.h"

namespace kahuna::gateway::redis {

Unit unit_of(std::span<const CountedPtr<Entry>> entries) {
  Unit unit;
  for (const CountedPtr<Entry>& entry : entries) {
    if (entry->command->run || entry->command->run_in_scope) unit.jobs.push_back(entry->job());
    if (entry->grants) unit.grants = entry->grants;
  }
  return unit;
}

void run_writes(ServerContext& context, Entries entries) {
  context.cluster.spawn("redis writes", [&context, entries = std::move(entries)](Suspend s) {
    write_in_order(s, context, entries);
  });
}

void run_transaction(ServerContext& context, CountedPtr<Entry> entry) {
  context.cluster.spawn("redis", [&context, entry = std::move(entry)](Suspend s) {
    const Result<Replies> replies = submit(s, context, unit_of({&entry, 1}));
    replies ? entry->reply(s, (**replies)[0]) : entry->reply(reply_of(replies.error()));
  });
}

void run_in_scope(ServerContext& context, CountedPtr<Entry> entry) {
  context.cluster.spawn("redis scope", [&context, entry = std::move(entry)](Suspend s) {
    s.set_charge(entry->make_charge());
    s.charge()->set_abandoned_check([entry] { return entry->is_abandoned(); });
    Scope scope{
        .s = s, .context = context, .database = entry->database, .grants = entry->grants.get()};
    const Result<Reply> reply = entry->command->run_in_scope(entry->args(), scope);
    const bool is_abandoned = s.charge()->is_abandoned();
    s.set_charge(nullptr);
    // reply_of() would blame the cluster for this timeout.
    if (!reply && is_abandoned && reply.error().code == ErrorCode::kTimeout)
      return entry->reply(Reply::error("ERR " + reply.error().text));
    entry->reply(reply ? *reply : reply_of(reply.error()));
  });
}

void run_watch(ServerContext& context, CountedPtr<Entry> entry, WatchList list) {
  context.cluster.spawn(
      "redis watch", [&context, entry = std::move(entry), list = std::move(list)](Suspend s) {
        auto watched = watch(s, context.cluster, entry->database, entry->args().subspan(1));
        if (!watched) return entry->reply(reply_of(watched.error()));
        for (Watched& each : *watched) list->push_back(std::move(each));
        entry->reply(Reply::ok());
      });
}

void run_exec(ServerContext& context, CountedPtr<Entry> exec, Queued queued, WatchList watched) {
  context.cluster.spawn("redis exec", [&context, exec = std::move(exec), queued = std::move(queued),
                                       watched = std::move(watched)](Suspend s) mutable {
    const std::shared_ptr<MemoryCharge> charge = exec->make_charge();
    charge->set(queued.memory);  // its connection has charged for it until now
    Unit unit = unit_of(queued.entries);
    unit.watched = std::move(*watched);
    Result<Replies> replies = submit(s, context, unit);
    if (!replies) return exec->reply(reply_of(replies.error()));
    if (!*replies) return exec->reply({.kind = Reply::Kind::kNilList});
    std::vector<Reply> all;
    all.reserve(queued.replies.size());
    size_t next = 0;
    for (std::optional<Reply>& known : queued.replies)
      all.push_back(known ? *std::move(known) : std::move((**replies)[next++]));
    exec->reply(s, Reply::list(std::move(all)));
    for (Pacer pacer(s); !queued.entries.empty(); queued.entries.pop_back())
      pacer.spend(collections::work_of_bytes(0));
  });
}

}  // namespace kahuna::gateway::redis
