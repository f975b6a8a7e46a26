// The leader's part in conditions on a version: ordering/unique_versions.h.
#include <algorithm>
#include <utility>

#include "kahuna/node/api/meta.h"
#include "kahuna/node/replica/proposer.h"
#include "kahuna/txn/timeline.h"
#include "runtime/check.h"
#include "runtime/probe.h"

namespace kahuna::node {

Timestamp Proposer::observed() const {
  return std::max(high_water_.version, hooks_.high_water().version);
}

Watermark Proposer::watermark() const {
  return std::max(high_water_.stamp, hooks_.high_water().stamp);
}

// Meta's writes record the timeline, so they cannot wait for it.
bool Proposer::has_unique_versions(const Group& group) {
  return group.leads() && group.id != kMetaPartition;
}

void Proposer::request_versions() {
  if (versions_request_ != 0) return;
  constexpr Duration kWaitMax = Duration::millis(100);
  versions_timer_.start_after(kWaitMax, [this] { retry_unversioned(); });
  hooks_.request_timestamp(versions_request_ = ++requests_, /*after_election=*/false);
}

void Proposer::await_versions(Group& group) {
  SOMETIMES(write_waits_for_a_new_version);
  if (std::ranges::count(out_of_versions_, &group) == 0) out_of_versions_.push_back(&group);
}

std::optional<Timestamp> Proposer::unique_version(Group& group, const UniqueVersions& versions,
                                                  const UniqueVersions::Keys& keys,
                                                  Timestamp last) {
  if (FAULT_POINT(no_version_is_left)) {
    const Timestamp end = partition::block_start(txn::last_version_after(observed()));
    observe({.version = Timestamp(end.value() + partition::kLastUniqueOffset)});
  }
  const Timestamp next = versions.next(keys, last, observed());
  const uint64_t room = txn::room_size(next);
  if (next.value() % room > room / 4) request_versions();
  if (!partition::is_shared_version(next) || keys.none()) return next;
  if (!versions_timer_.is_pending() || FAULT_POINT(new_version_is_not_awaited)) {
    SOMETIMES(write_gets_a_shared_version);
    return next;
  }
  await_versions(group);
  return std::nullopt;
}

Timestamp Proposer::open_version(PartitionId id, Timestamp last) {
  Group& group = *groups_.find(id);
  if (!partition::is_shared_version(last)) return {};
  if (observed() < partition::next_block(last))
    request_versions();
  else if (group.leads() && group.applied() >= own(group).last_shared)
    return {};
  SOMETIMES(read_meets_an_open_version);
  return last;
}

Result<Index> Proposer::append_at(Timestamp version, const UniqueVersions::Keys& keys, Group& group,
                                  partition::Command& command, Token token) {
  Proposals& its = own(group);
  const Timestamp last = its.drawn;
  command.heard = version;
  ASSIGN_OR_RETURN(const Index entry, append(group, command, token));
  CHECK_EQ(its.drawn, version);
  its.versions.add(keys, last, version);
  if (partition::is_shared_version(version)) its.last_shared = entry;
  return entry;
}

Result<Index> Proposer::propose_now(Group& group, partition::Command& command, Token token) {
  command.heard = std::max(observed(), command.heard);
  if (!has_unique_versions(group)) return append(group, command, token);
  const UniqueVersions::Keys keys = UniqueVersions::keys_of(command);
  const Timestamp version = own(group).versions.next(keys, own(group).drawn, command.heard);
  return append_at(version, keys, group, command, token);
}

Result<> Proposer::propose_versioned(Group& group, partition::Command&& command, Token token) {
  // A hand-over or a split relies on the leader's own commands being in the log.
  if (!has_unique_versions(group) || partition::properties_of(command.kind).is_inner) {
    RETURN_IF_ERROR(propose_now(group, command, token));
    return {};
  }
  Proposals& its = own(group);
  its.drawn = std::max(its.drawn, group.state.last_version());
  observe({.version = command.heard});
  const UniqueVersions::Keys keys = UniqueVersions::keys_of(command);
  // A write does not pass those that wait.
  const std::optional<Timestamp> version =
      its.unversioned.empty() ? unique_version(group, its.versions, keys, its.drawn) : std::nullopt;
  if (!version) return hold(its.unversioned, command, token);
  RETURN_IF_ERROR(append_at(*version, keys, group, command, token));
  return {};
}

void Proposer::retry_unversioned() {
  for (Group* group : std::exchange(out_of_versions_, {})) {
    if (groups_.stopped()) return;
    if (group->leadership) propose_again(*group, own(*group).unversioned);
    listener_.on_new_versions(*group);
  }
}

}  // namespace kahuna::node
