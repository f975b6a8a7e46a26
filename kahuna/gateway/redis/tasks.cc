#include "kahuna/gateway/redis/tasks.h"

#include <utility>

#include "kahuna/gateway/redis/pipeline.h"

namespace kahuna::gateway::redis {
void run_writes(House& house, Entries entries) {
  house.cluster.fibers.spawn(
      "redis writes", [&house, kept = house.shared_from_this(), entries = std::move(entries)](
                          Suspend s) { write_in_order(s, house, entries); });
}

void run_transaction(House& house, CountedPtr<Entry> entry) {
  house.cluster.fibers.spawn(
      "redis", [&house, kept = house.shared_from_this(), entry = std::move(entry)](Suspend s) {
        const Job job{entry->command, entry->words()};
        const Result<Replies> replies = carry_out(s, house.cluster, {&job, 1});
        entry->reply(replies ? (**replies)[0] : reply_of(replies.error()));
      });
}

void run_search(House& house, CountedPtr<Entry> entry) {
  house.cluster.fibers.spawn("redis search", [&house, kept = house.shared_from_this(),
                                              entry = std::move(entry)](Suspend s) {
    s.set_charge(entry->make_charge());
    const Result<Reply> reply = entry->command->search(s, entry->words(), house);
    s.set_charge(nullptr);
    entry->reply(reply ? *reply : reply_of(reply.error()));
  });
}

void run_watch(House& house, CountedPtr<Entry> entry, WatchList list) {
  house.cluster.fibers.spawn("redis watch",
                             [&house, kept = house.shared_from_this(), entry = std::move(entry),
                              list = std::move(list)](Suspend s) {
                               auto watched = watch(s, house.cluster, entry->words().subspan(1));
                               if (!watched) return entry->reply(reply_of(watched.error()));
                               for (Watched& each : *watched) list->push_back(std::move(each));
                               entry->reply(Reply::ok());
                             });
}

void run_exec(House& house, CountedPtr<Entry> exec, Queued queued, WatchList watched) {
  house.cluster.fibers.spawn(
      "redis exec", [&house, kept = house.shared_from_this(), exec = std::move(exec),
                     queued = std::move(queued), watched = std::move(watched)](Suspend s) mutable {
        const std::shared_ptr<MemoryCharge> charge = exec->make_charge();
        charge->set(queued.memory);  // its connection has charged for it until now
        std::vector<Job> jobs;
        for (size_t i = 0; i < queued.entries.size(); ++i)
          if (!queued.replies[i])
            jobs.push_back({queued.entries[i]->command, queued.entries[i]->words()});
        Result<Replies> replies = carry_out(s, house.cluster, jobs, *watched);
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
