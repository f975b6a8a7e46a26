#include "kahuna/cli/verbs/member_list.h"

#include <algorithm>
#include <map>
#include <tuple>

namespace kahuna::cli {
namespace {

// One node's view of one partition.
class ReplicaReport {
 public:
  ReplicaReport(const Json& status, const Json& replica) : status_(&status), replica_(&replica) {}

  // A replica that is being added or removed may not know the voters.
  bool knows_voters() const {
    return leads() || (!field("passing").is_true() && !field("voters").items.empty());
  }
  auto recency() const {
    return std::tuple(whole_number(field("term")), leads(), whole_number(field("commit")));
  }

  void count(MemberList::Member& member) const {
    const bool is_joint = !field("leaving").items.empty();
    const bool is_voter = lists("voters", member);
    const bool was_voter = is_joint ? lists("leaving", member) : is_voter;
    member.votes += is_voter || was_voter;
    member.learns += lists("learners", member);
    if (is_voter) {
      member.is_awaited |= !was_voter;
    } else if (leads()) {
      // A leader may have an outdated member list.
      member.is_awaited |= lists("coming", member) || !knows_as_voter(member);
    } else {
      // Only a leader reports the members that its partition waits for.
      member.is_unknown |= member.recorded == "voter";
    }
  }

 private:
  const Json& field(std::string_view name) const { return (*replica_)[name]; }
  bool leads() const { return field("role").text == "leader"; }

  bool knows_as_voter(const MemberList::Member& member) const {
    return std::ranges::any_of((*status_)["members"].items, [&](const Json& each) {
      return each["node"].text == member.node && each["state"].text == "voter";
    });
  }

  // A name stands for its last holder in the reporting node's own member list.
  bool lists(std::string_view list, const MemberList::Member& member) const {
    std::string_view holder;
    for (const Json& each : (*status_)["members"].items)
      if (each["name"].text == member.name) holder = each["node"].text;
    return std::ranges::any_of(field(list).items, [&](const Json& word) {
      return word.text == member.node || (word.text == member.name && holder == member.node);
    });
  }

  const Json* status_;
  const Json* replica_;
};

// A member goes from learner to voter to removed, and never back.
void merge_members(const Json& status, std::vector<MemberList::Member>& members) {
  for (const Json& each : status["members"].items) {
    const std::string& state = each["state"].text;
    const auto known = std::ranges::find(members, each["node"].text, &MemberList::Member::node);
    if (known == members.end())
      members.push_back({each["name"].text, each["node"].text, each["address"].text, state});
    else if (state == "removed" || known->recorded == "learner")
      known->recorded = state;
  }
}

}  // namespace

std::string MemberList::Member::state() const {
  if (recorded == "learner") return "learner";
  if (recorded == "removed" && votes + learns > 0) return "leaving";
  if (recorded == "voter" && is_awaited) return "joining";
  if (is_unknown) return "unknown";
  return recorded == "voter" ? "member" : "removed";
}

MemberList list_members(std::span<const Json> statuses) {
  MemberList list;
  std::map<std::string, ReplicaReport> latest;  // by partition
  uint64_t expected = 1;                        // a starting node reports no number
  for (const Json& status : statuses) {
    if (status["cluster"].text != statuses.front()["cluster"].text) continue;
    merge_members(status, list.members);
    expected = std::max(expected, whole_number(status["cluster_partitions"]));
    for (const Json& replica : status["partitions"].items) {
      const ReplicaReport report(status, replica);
      if (!report.knows_voters()) continue;
      ReplicaReport& known = latest.try_emplace(replica["id"].text, report).first->second;
      if (known.recency() < report.recency()) known = report;
    }
  }
  list.partitions = latest.size();
  for (MemberList::Member& member : list.members) {
    member.is_unknown = latest.size() < expected;
    for (const auto& [id, report] : latest) report.count(member);
  }
  return list;
}

}  // namespace kahuna::cli
