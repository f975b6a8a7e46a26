// The leader's part in conditions on a version: memory/shown_versions.h.
#include <algorithm>
#include <utility>

#include "kahuna/node/replica/proposer.h"
#include "kahuna/txn/timeline.h"
#include "runtime/probe.h"

namespace kahuna::node {

Timestamp Proposer::observed() const {
  return std::max(high_water_.version, hooks_.high_water().version);
}

Result<Index> Proposer::mark_shown(const ReadRequest& request, const ReadAnswer& answer) {
  Group& group = *groups_.find(request.partition);
  const Timestamp last = group.state.last_version();
  const bool leads = group.leads();
  // No write is under way, and the next one draws a higher version.
  if (leads && own(group).writes.empty() && group.applied() >= own(group).last_writes.anywhere() &&
      high_water_.version > last)
    return Index();
  const std::vector<std::string> keys = keys_shown(request, answer, last);
  if (keys.empty() || groups_.level_of(group) < kSpacingLevel) return Index();
  if (!leads) return fail(ErrorCode::kNotLeader, "leadership was lost before the read had ended");
  Index needed;
  for (const std::string& key : keys)
    needed = std::max(needed, own(group).shown.mark(key, last, own(group).last_writes.of(key)));
  if (needed <= group.applied() || MUTANT(version_shown_before_its_last_write)) return Index();
  SOMETIMES(read_waits_for_the_writes_of_its_version);
  if (answer.record) return needed;
  return std::max(needed, own(group).shown.mark_all(group.replica.status().last.index));
}

std::optional<Timestamp> Proposer::version_after(Group& group, Timestamp last) {
  const Timestamp known = std::max(observed(), last);
  const Timestamp next(std::max(known.value(), last.value() + 1) | 1U);
  const Timestamp limit = txn::last_version_after(known);
  const bool is_left = next <= limit && (known > last || !FAULT_POINT(no_version_is_left));
  const bool few_are_left = !is_left || limit.value() - next.value() < txn::kSpacing / 2;
  if (few_are_left && versions_request_ == 0)
    hooks_.request_timestamp(versions_request_ = ++requests_, /*after_election=*/false);
  if (is_left) return next;
  SOMETIMES(write_waits_for_a_new_version);
  if (std::ranges::count(out_of_versions_, &group) == 0) out_of_versions_.push_back(&group);
  return std::nullopt;
}

Result<> Proposer::propose_versioned(Group& group, partition::Command&& command, Token token) {
  if (!group.leads() || groups_.level_of(group) < kSpacingLevel) {
    RETURN_IF_ERROR(propose_now(group, command, token));
    return {};
  }
  own(group).drawn = std::max(own(group).drawn, group.state.last_version());
  // A plan may read a key and then write it, and its reply has the version of that write.
  const std::vector<std::string> shown = keys_shown(command);
  const auto mark = [&] {
    for (const std::string& key : shown)
      own(group).shown.mark(key, own(group).drawn, own(group).last_writes.of(key));
  };
  mark();
  if (own(group).shown.needs_new_version(command, own(group).drawn, group.applied())) {
    const std::optional<Timestamp> next = version_after(group, own(group).drawn);
    if (!next) return hold(own(group).unversioned, command, token);
    observe({.version = *next});
  }
  RETURN_IF_ERROR(propose_now(group, command, token));
  mark();
  return {};
}

void Proposer::on_new_versions() {
  versions_request_ = 0;
  for (Group* group : std::exchange(out_of_versions_, {})) {
    if (groups_.stopped()) return;
    if (group->leadership) propose_again(*group, own(*group).unversioned);
    listener_.on_new_versions(*group);
  }
}

}  // namespace kahuna::node
