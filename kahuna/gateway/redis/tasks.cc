#include "kahuna/gateway/redis/tasks.h"

#include <utility>

#include "kahuna/gateway/redis/pipeline.h"

namespace kahuna::gateway::redis {
void run_writes(ServerContext& context, Entries entries) {
  context.cluster.fibers.spawn(
      "redis writes", [&context, kept = context.shared_from_this(), entries = std::move(entries)](
                          Suspend s) { write_in_order(s, context, entries); });
}

void run_transaction(ServerContext& context, CountedPtr<Entry> entry) {
  context.cluster.fibers.spawn(
      "redis", [&context, kept = context.shared_from_this(), entry = std::move(entry)](Suspend s) {
        const Job job{entry->command, entry->args()};
        const Result<Replies> replies = execute(s, context.cluster, {&job, 1});
        entry->reply(replies ? (**replies)[0] : reply_of(replies.error()));
      });
}

void run_search(ServerContext& context, CountedPtr<Entry> entry) {
  context.cluster.fibers.spawn("redis search", [&context, kept = context.shared_from_this(),
                                                entry = std::move(entry)](Suspend s) {
    s.set_charge(entry->make_charge());
    s.charge()->set_abandoned_check([entry] { return entry->is_abandoned(); });
    const Result<Reply> reply = entry->command->search(s, entry->args(), context);
    s.set_charge(nullptr);
    // reply_of() would blame the cluster for this timeout.
    if (!reply && entry->is_abandoned())
      return entry->reply(Reply::error("ERR " + reply.error().text));
    entry->reply(reply ? *reply : reply_of(reply.error()));
  });
}

void run_watch(ServerContext& context, CountedPtr<Entry> entry, WatchList list) {
  context.cluster.fibers.spawn(
      "redis watch", [&context, kept = context.shared_from_this(), entry = std::move(entry),
                      list = std::move(list)](Suspend s) {
        auto watched = watch(s, context.cluster, entry->args().subspan(1));
        if (!watched) return entry->reply(reply_of(watched.error()));
        for (Watched& each : *watched) list->push_back(std::move(each));
        entry->reply(Reply::ok());
      });
}

void run_exec(ServerContext& context, CountedPtr<Entry> exec, Queued queued, WatchList watched) {
  context.cluster.fibers.spawn(
      "redis exec", [&context, kept = context.shared_from_this(), exec = std::move(exec),
                     queued = std::move(queued), watched = std::move(watched)](Suspend s) mutable {
        const std::shared_ptr<MemoryCharge> charge = exec->make_charge();
        charge->set(queued.memory);  // its connection has charged for it until now
        std::vector<Job> jobs;
        for (size_t i = 0; i < queued.entries.size(); ++i)
          if (!queued.replies[i])
            jobs.push_back({queued.entries[i]->command, queued.entries[i]->args()});
        Result<Replies> replies = execute(s, context.cluster, jobs, *watched);
        if (!replies) return exec->reply(reply_of(replies.error()));
        if (!*replies) return exec->reply({.kind = Reply::Kind::kNilList});
        std::vector<Reply> all;
        size_t next = 0;
        for (std::optional<Reply>& known : queued.replies)
          all.push_back(known ? *std::move(known) : std::move((**replies)[next++]));
        exec->reply(Reply::list(std::move(all)));
      });
}

}  // namespace kahuna::gateway::redis
