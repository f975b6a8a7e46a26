// Watches, and reads that wait for the next revision of a keyspace.
//
// Applied events are true on any replica, so they leave without a confirmation of leadership. Every other end of the wait
// becomes an ordinary read, which a deposed leader refuses.
#include "kahuna/node/replica/groups_group.h"
#include "kahuna/partition/keyspaces.h"

namespace kahuna::node {

constexpr Duration kAwaitPatience = Duration::seconds(2);

void Groups::watch(uint64_t id, WatchQuery query, EventLog::Done done) {
  for (auto& [partition, part] : query.parts)
    if (const Group* group = find(partition); group && group->replica.role() != raft::Role::kLeader)
      part.is_led &= !group->install && !disk_.is_full();
  events_.watch(id, std::move(query), std::move(done));
}

bool Groups::await_revision(Group& group, Token token, const partition::Query& query) {
  const auto ask = keyspace::decode_ask(query.body);
  // A stale leader may not know of a new keyspace yet.
  if (!ask || group.install || !partition::is_keyspace_below(group.state, query.key, INT64_MAX))
    return false;
  const TimerId timer = host_.clock->call_at(
      host_.clock->now() + kAwaitPatience, guarded([this, &group, token] {
        if (stopped_) return;
        std::erase_if(group.awaited, [token](const auto& each) { return each.token == token; });
        queued_reads_.push_back({group.id, token});
        touch(group);
      }));
  group.awaited.push_back({token, query.key, ask->revision, timer});
  touch(group);
  return true;
}

void Groups::release_awaited(Group& group) {
  const bool leads = group.replica.role() == raft::Role::kLeader && !group.install;
  std::erase_if(group.awaited, [&](Group::Awaited& each) {
    if (leads && (std::exchange(each.looked_at, group.applied) == group.applied ||
                  (!group.state.is_frozen() &&
                   partition::is_keyspace_below(group.state, each.key, each.revision))))
      return false;
    host_.clock->cancel(each.timer);
    if (leads) {
      group.reads.push_back({group.applied, each.token});
    } else {
      queued_reads_.push_back({group.id, each.token});
      touch(group);
    }
    return true;
  });
}

}  // namespace kahuna::node
