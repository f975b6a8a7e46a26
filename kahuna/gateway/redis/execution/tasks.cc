#include "kahuna/gateway/redis/execution/tasks.h"

#include <utility>

#include "kahuna/gateway/redis/execution/scope.h"

namespace kahuna::gateway::redis {
namespace {

void run_after_commit(Suspend s, ServerContext& context, Queued& queued, uint64_t client) {
  for (size_t i = 0; i < queued.entries.size(); ++i) {
    const Entry& entry = *queued.entries[i];
    if (!entry.command->follows_commit) continue;
    Scope scope{.s = s,
                .context = context,
                .database = entry.database,
                .grants = entry.grants.get(),
                .client = client};
    const Result<Reply> reply = entry.command->run_in_scope(entry.args(), scope);
    queued.replies[i] = reply ? *reply : reply_of(reply.error());
  }
}

}  // namespace

// The charge has no account, so it refuses no response.
void serve_client(Suspend s, Entry& entry) {
  s.set_charge(entry.until_leaving(std::make_shared<MemoryCharge>()));
  s.charge()->set_client(entry.client_account());
}

Unit unit_of(std::span<const CountedPtr<Entry>> entries) {
  Unit unit;
  for (const CountedPtr<Entry>& entry : entries) {
    const Command& command = *entry->command;
    if (command.run || (command.run_in_scope && !command.follows_commit))
      unit.jobs.push_back(entry->job());
    if (entry->grants) unit.grants = entry->grants;
    unit.has_turn |= entry->has_turn;
  }
  // A write waits for the claim in any place.
  unit.has_turn = unit.has_turn && !writes(unit);
  return unit;
}

Reply Queued::take_reply(std::span<Reply> executed) {
  std::vector<Reply> all;
  all.reserve(replies.size());
  auto next = executed.begin();
  for (std::optional<Reply>& known : replies)
    all.push_back(known ? *std::move(known) : std::move(*next++));
  return Reply::list(std::move(all));
}

void run_transaction(ServerContext& context, CountedPtr<Entry> entry) {
  context.cluster.spawn("redis", [&context, entry = std::move(entry)](Suspend s) {
    serve_client(s, *entry);
    const Result<Replies> replies = submit(s, context, unit_of({&entry, 1}));
    replies ? entry->reply(s, (**replies)[0]) : entry->reply(reply_of(replies.error()));
  });
}

void run_in_scope(ServerContext& context, CountedPtr<Entry> entry) {
  context.cluster.spawn("redis scope", [&context, entry = std::move(entry)](Suspend s) {
    s.set_charge(entry->make_charge());
    s.charge()->set_abandoned_check([entry] { return entry->is_abandoned(); });
    Scope scope{.s = s,
                .context = context,
                .database = entry->database,
                .grants = entry->grants.get(),
                .client = entry->client};
    const Result<Reply> reply = entry->command->run_in_scope(entry->args(), scope);
    const bool is_abandoned = s.charge()->is_abandoned();
    s.set_charge(nullptr);
    // reply_of() would blame the cluster for this timeout.
    if (!reply && is_abandoned && reply.error().code == ErrorCode::kTimeout)
      return entry->reply(Reply::error("ERR " + reply.error().text));
    entry->reply(reply ? *reply : reply_of(reply.error()));
  });
}

void run_watch(ServerContext& context, CountedPtr<Entry> entry, WatchList list,
               std::shared_ptr<Watcher> watcher) {
  context.cluster.spawn("redis watch", [&context, entry = std::move(entry), list = std::move(list),
                                        watcher = std::move(watcher)](Suspend s) {
    serve_client(s, *entry);
    auto watched = watch(s, context, *watcher, entry->database, entry->args().subspan(1));
    if (!watched || !entry->is_there()) end_turn(context, *watcher);
    if (!watched) return entry->reply(reply_of(watched.error()));
    for (Watched& each : *watched) list->push_back(std::move(each));
    entry->reply(Reply::ok());
  });
}

void run_exec(ServerContext& context, CountedPtr<Entry> exec, Queued queued, WatchList watched,
              std::shared_ptr<Watcher> watcher) {
  context.cluster.spawn("redis exec", [&context, exec = std::move(exec), queued = std::move(queued),
                                       watched = std::move(watched),
                                       watcher = std::move(watcher)](Suspend s) mutable {
    serve_client(s, *exec);
    const std::shared_ptr<MemoryCharge> charge = exec->make_charge();
    charge->set(queued.memory);  // its connection has charged for it until now
    Unit unit = unit_of(queued.entries);
    unit.watched = std::move(*watched);
    Result<Replies> replies = unit.watched.empty() ? submit(s, context, unit)
                                                   : submit_watched(s, context, *watcher, unit);
    if (!replies) return exec->reply(reply_of(replies.error()));
    if (!*replies) return exec->reply({.kind = Reply::Kind::kNilList});
    run_after_commit(s, context, queued, exec->client);
    exec->reply(s, queued.take_reply(**replies));
    for (Pacer pacer(s); !queued.entries.empty(); queued.entries.pop_back())
      pacer.spend(collections::work_of_bytes(0));
  });
}

}  // namespace kahuna::gateway::redis
