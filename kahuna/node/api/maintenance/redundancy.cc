#include "kahuna/node/api/maintenance/redundancy.h"

#include <algorithm>
#include <array>
#include <cstdlib>
#include <set>
#include <tuple>

#include "kahuna/node/api/conditions.h"

namespace kahuna::node {
namespace {

uint64_t count_in(const text::Json& field) {
  return std::strtoull(field.text.c_str(), nullptr, 10);
}

auto recency_of(const text::Json& replica) {
  return std::tuple(count_in(replica["term"]), replica["role"].text == "leader",
                    count_in(replica["commit"]));
}

std::string partitions_text(size_t count) {
  return std::to_string(count) + (count == 1 ? " partition" : " partitions");
}

// During a change of voters both lists need a majority.
constexpr std::array kVoterLists{"voters", "leaving"};

}  // namespace

bool Redundancy::Partition::lists(const std::string& name) const {
  return std::ranges::any_of(kVoterLists, [&](const char* list) {
    return std::ranges::count((*report)[list].items, name, &text::Json::text) > 0;
  });
}

Redundancy::Redundancy(std::span<const text::Json> statuses) {
  const text::Json* first = nullptr;
  for (const text::Json& status : statuses) {
    if (!status["serving"].is_true()) continue;
    if (first == nullptr) first = &status;
    if (status["cluster"].text == (*first)["cluster"].text) add(status);
  }
  std::erase_if(partitions_, [](const auto& each) { return each.second.report == nullptr; });
  count_ = std::max(count_, partitions_.size());
}

void Redundancy::add(const text::Json& status) {
  const std::string& name = status["name"].text;
  nodes_[name] = &status;
  count_ = std::max<size_t>(count_, count_in(status["cluster_partitions"]));
  factor_ = std::max<size_t>(factor_, count_in(status["factor"]));
  for (const HealthCondition& each : conditions_in(status)) {
    if (each.name == "disk_hung") unusable_[name] = "has a hung disk";
    if (each.name == "disk_full") unusable_[name] = "has a full disk";
    if (each.name == "stopping") unusable_[name] = "is stopping";
  }
  std::map<std::string, std::string> states;
  for (const text::Json& member : status["members"].items)
    states[member["name"].text] = member["state"].text;
  for (const auto& [member, state] : states)
    if (!states_.contains(member) || state == "removed") states_[member] = state;
  for (const text::Json& replica : status["partitions"].items) {
    Partition& partition = partitions_[replica["id"].text];
    partition.replicas[name] = &replica;
    // A replica that is being added or removed may not know the voters.
    const bool knows_voters = replica["role"].text == "leader" ||
                              (!replica["passing"].is_true() && !replica["voters"].items.empty());
    if (knows_voters &&
        (partition.report == nullptr || recency_of(*partition.report) < recency_of(replica)))
      partition.report = &replica;
  }
}

bool Redundancy::is_in_sync(const Partition& partition, const std::string& name) const {
  const auto found = partition.replicas.find(name);
  if (found == partition.replicas.end() || unusable_.contains(name)) return false;
  const text::Json &replica = *found->second, &leader = *partition.report;
  const uint64_t last = count_in(replica["last"]);
  return !replica["installing"].is_true() && !replica["behind"].is_true() &&
         count_in(replica["lost"]) == 0 && !replica["leader"].text.empty() &&
         last >= count_in(leader["base"]) && last + kLagEntriesMax >= count_in(leader["commit"]);
}

bool Redundancy::has_majority(const Partition& partition, const std::string& without,
                              bool in_sync) const {
  return std::ranges::all_of(kVoterLists, [&](const char* list) {
    const std::vector<text::Json>& voters = (*partition.report)[list].items;
    const auto usable = std::ranges::count_if(voters, [&](const text::Json& voter) {
      return voter.text != without &&
             (in_sync ? is_in_sync(partition, voter.text) : nodes_.contains(voter.text));
    });
    return voters.empty() || 2 * static_cast<size_t>(usable) > voters.size();
  });
}

std::string Redundancy::obstacles(const std::vector<const Partition*>& partitions,
                                  const std::string& but) const {
  std::set<std::string> names;
  for (const Partition* partition : partitions)
    for (const char* list : kVoterLists)
      for (const text::Json& voter : (*partition->report)[list].items)
        if (voter.text != but && (!nodes_.contains(voter.text) ||
                                  (partition->has_leader() && !is_in_sync(*partition, voter.text))))
          names.insert(voter.text);
  std::string all;
  for (const std::string& name : names) {
    const auto why = unusable_.find(name);
    all += (all.empty() ? "" : ", ") + name + " ";
    if (why != unusable_.end())
      all += why->second;
    else
      all += nodes_.contains(name) ? "is catching up" : "is down";
  }
  return all.empty() ? "an election or a change of voters is under way" : all;
}

Verdict Redundancy::check_name(const std::string& name) const {
  if (nodes_.empty()) return {Verdict::Kind::kNotYet, "no node that answers serves requests"};
  if (!states_.contains(name))
    return {Verdict::Kind::kNoSuchMember,
            "no member is named '" + name + "'; 'kahuna members list' names them"};
  return {};
}

Verdict Redundancy::can_stop(const std::string& name) const {
  if (Verdict named = check_name(name); named.kind != Verdict::Kind::kSafe) return named;
  std::vector<const Partition*> endangered;
  size_t too_small = 0;
  for (const auto& [id, partition] : partitions_) {
    if (!partition.lists(name) || (partition.has_leader() && has_majority(partition, name, true)))
      continue;
    endangered.push_back(&partition);
    const text::Json& report = *partition.report;
    const bool is_settled = partition.has_leader() && report["leaving"].items.empty() &&
                            report["coming"].items.empty() && report["learners"].items.empty();
    too_small += static_cast<size_t>(is_settled && report["voters"].items.size() < 3);
  }
  if (too_small > 0)
    return {Verdict::Kind::kNever,
            "a stop of " + name + " stops " + partitions_text(too_small) +
                " with fewer than three replicas; add nodes, and see 'kahuna partitions replicas'"};
  if (!endangered.empty())
    return {Verdict::Kind::kNotYet, "a stop of " + name + " would leave " +
                                        partitions_text(endangered.size()) +
                                        " without a majority: " + obstacles(endangered, name)};
  if (unreported() > 0)
    return {Verdict::Kind::kNotYet,
            "no node that answers reports " + partitions_text(unreported())};
  return {Verdict::Kind::kSafe, name + " can be stopped now"};
}

Verdict Redundancy::can_remove(const std::string& name) const {
  if (Verdict named = check_name(name); named.kind != Verdict::Kind::kSafe) return named;
  std::vector<const Partition*> endangered;
  for (const auto& [id, partition] : partitions_) {
    for (const auto& [other, state] : states_)
      if (other != name && state == "removed" && nodes_.contains(name) && partition.lists(other))
        return {Verdict::Kind::kNotYet, "the removal of " + other + " has not finished"};
    if (!partition.lists(name)) continue;
    const bool is_whole =
        std::ranges::all_of((*partition.report)["voters"].items, [&](const text::Json& voter) {
          return voter.text == name || is_in_sync(partition, voter.text);
        });
    const bool is_safe = nodes_.contains(name) ? is_whole : has_majority(partition, name, true);
    if (!partition.has_leader() || !is_safe) endangered.push_back(&partition);
  }
  if (!endangered.empty())
    return {Verdict::Kind::kNotYet, name + " is needed by " + partitions_text(endangered.size()) +
                                        ": " + obstacles(endangered, name)};
  if (unreported() > 0)
    return {Verdict::Kind::kNotYet,
            "no node that answers reports " + partitions_text(unreported())};
  const bool is_last = std::ranges::none_of(
      states_, [&](const auto& each) { return each.first != name && each.second == "voter"; });
  if (is_last) return {Verdict::Kind::kNever, name + " is the last member"};
  const std::string warning = removal_warning(name);
  return {Verdict::Kind::kSafe,
          name + " can be removed now" + (warning.empty() ? "" : "; " + warning)};
}

// A leader steps down only some time after it has lost its followers.
bool Redundancy::is_connected_to_majority(const Partition& partition) const {
  std::set<std::string> reached;
  for (const auto& [name, status] : nodes_) {
    reached.insert(name);
    for (const text::Json& peer : (*status)["peers"].items)
      if (peer["connected"].is_true()) reached.insert(peer["name"].text);
  }
  const std::vector<text::Json>& voters = (*partition.report)["voters"].items;
  const auto count = std::ranges::count_if(
      voters, [&](const text::Json& voter) { return reached.contains(voter.text); });
  return 2 * static_cast<size_t>(count) > voters.size();
}

size_t Redundancy::waiting_for(const std::string& name) const {
  if (nodes_.empty() || nodes_.contains(name)) return 0;
  return static_cast<size_t>(std::ranges::count_if(partitions_, [&](const auto& each) {
    return each.second.lists(name) && !has_majority(each.second, "", false) &&
           !(each.second.has_leader() && is_connected_to_majority(each.second));
  }));
}

std::vector<std::string> Redundancy::needed_removed_members() const {
  std::vector<std::string> names;
  for (const auto& [name, state] : states_)
    if (state == "removed" && waiting_for(name) > 0) names.push_back(name);
  return names;
}

std::string Redundancy::removal_warning(const std::string& name) const {
  const auto member = states_.find(name);
  if (member == states_.end() || member->second != "voter") return "";
  const auto left = static_cast<size_t>(std::ranges::count_if(
                        states_, [](const auto& each) { return each.second == "voter"; })) -
                    1;
  if (left == 0) return "";
  if (left < 3)
    return "without it the cluster survives no failure, until it has three members again";
  if (left < factor_)
    return "without it each partition has " + std::to_string(left) + " replicas instead of " +
           std::to_string(factor_);
  return "";
}

std::string Redundancy::zone_warning() const {
  std::set<std::string> zones;
  for (const auto& [name, status] : nodes_) zones.insert((*status)["zone"].text);
  zones.erase("");
  if (zones.size() < 2) return "";
  std::string all;
  for (const std::string& zone : zones) {
    const auto lost = std::ranges::count_if(partitions_, [&](const auto& each) {
      const std::vector<text::Json>& voters = (*each.second.report)["voters"].items;
      const auto inside = std::ranges::count_if(voters, [&](const text::Json& voter) {
        const auto node = nodes_.find(voter.text);
        return node != nodes_.end() && (*node->second)["zone"].text == zone;
      });
      return 2 * static_cast<size_t>(inside) >= voters.size();
    });
    if (lost > 0)
      all += (all.empty() ? "" : ", and ") + ("the loss of zone '" + zone + "' stops ") +
             std::to_string(lost) + " of " + partitions_text(count_);
  }
  return all;
}

}  // namespace kahuna::node
