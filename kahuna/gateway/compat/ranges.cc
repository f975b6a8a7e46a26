#include "kahuna/gateway/compat/ranges.h"

#include <algorithm>

#include "kahuna/gateway/compat/parts.h"
#include "kahuna/gateway/compat/routing.h"
#include "kahuna/partition/format/position.h"

namespace kahuna::gateway::compat {
namespace {

bool is_refusal(const Error& error) {
  return error.code == ErrorCode::kInvalid || error.code == ErrorCode::kTooLarge;
}

RangeChange change_failed(const Error& error) {
  if (is_refusal(error)) return {"InvalidInput", error.text};
  if (did_it_happen(error.code) == Happened::kNo) return {"NotLeader", error.text};
  return {.status = "Indeterminate", .reason = error.text, .determinate = false};
}

}  // namespace

std::optional<SpaceRanges> list_ranges(Suspend s, Operations& operations,
                                       const std::string& space) {
  const auto survey = operations.survey(s);
  if (!survey) return std::nullopt;
  SpaceRanges all;
  const std::string bucket = bucket_of(space), first = partition::positions_of_space(bucket).start;
  Routing::Range before, owner;
  for (const placement::Survey::Partition& each : survey->partitions) {
    const Routing::Range range{.partition = int64_t(each.id.value()),
                               .generation = int64_t(each.generation)};
    if (partition::position_of_hash(each.start_hash) <= first) owner = range;
    const std::string its(partition::space_of(each.start_key));
    if (!each.start_key.empty() && (space.empty() || its == bucket)) {
      auto& ranges = all[space.empty() ? its : space].ranges;
      if (ranges.empty()) ranges.push_back(before);
      ranges.back().end = each.start_key;
      ranges.emplace_back(range).start = each.start_key;
    }
    before = range;
  }
  if (!space.empty() && all.empty()) all[space].ranges = {owner};
  return all;
}

RangeChange register_space(Operations& operations, const std::string& space) {
  if (space.empty()) return {"InvalidInput", "the key space is missing"};
  return {.status = "AlreadySeeded",
          .success = true,
          .count = std::ssize(operations.find_routing(space).ranges)};
}

RangeChange unregister_space(Operations& operations, const std::string& space) {
  if (space.empty()) return {"InvalidInput", "the key space is missing"};
  return {.status = "KeyRangeDisabled",
          .reason = "every key space is always routed by ranges; merge its ranges instead",
          .count = std::ssize(operations.find_routing(space).ranges)};
}

RangeChange split_space(Suspend s, Operations& operations, const std::string& space,
                        const std::string& key) {
  if (space.empty() || key.empty()) return {"InvalidInput", "name a key space and a split key"};
  const std::string bucket = bucket_of(space);
  if (partition::space_of(key) != bucket)
    return {"NoRange",
            "the split key lies outside the key space; write the whole key, with the space before "
            "its last '/'"};
  if (key.size() <= bucket.size() + 1)
    return {"InvalidSplitKey", "no key of the space lies before the split key"};
  if (const auto split = operations.administer(s, "split " + key); !split)
    return change_failed(split.error());
  RangeChange change{.status = "Succeeded", .success = true};
  const placement::Survey survey = operations.survey(s).value_or(placement::Survey());
  for (const placement::Survey::Partition& each : survey.partitions) {
    if (each.start_key != key) continue;
    change.partition = int64_t(each.id.value());
    change.generation = int64_t(each.generation);
  }
  return change;
}

RangeChange merge_spaces(Suspend s, Operations& operations) {
  const auto survey = operations.survey(s);
  if (!survey) return change_failed(survey.error());
  RangeChange change{.status = "Completed", .success = true};
  int attempts = 0;
  uint32_t left_factor = 0;
  for (const placement::Survey::Partition& each : survey->partitions) {
    if (std::exchange(left_factor, each.factor) != each.factor) continue;
    if (each.start_key.empty() || each.bytes > partition::kValueBytesMax) continue;
    if (++attempts > kRangeMergesMax) break;
    const auto merged = operations.administer(s, "merge " + std::to_string(each.id.value()));
    change.count += merged.has_value();
    if (merged || is_refusal(merged.error())) continue;
    RangeChange failure = change_failed(merged.error());
    failure.count = change.count;
    return failure;
  }
  return change;
}

RangeChange set_factor(Suspend s, Operations& operations, int64_t partition, int64_t factor) {
  if (partition <= 0 || factor < 0)
    return {"InvalidInput",
            "name a partition above 0, and a factor of 1 to 9, or 0 for that of the cluster"};
  const std::string goal = factor == 0 ? "inherit" : "replicas " + std::to_string(factor);
  if (const auto set = operations.administer(s, goal + " " + std::to_string(partition)); !set)
    return change_failed(set.error());
  const placement::Survey survey = operations.survey(s).value_or(placement::Survey());
  const auto* its = survey.find(PartitionId(uint64_t(partition)));
  return {.status = "Success", .success = true, .generation = its ? int64_t(its->generation) : 0};
}

Membership::Membership(const node::NodeStatus& status)
    : name(status.name), is_serving(status.serving) {
  for (const auto& each : status.roster.members) {
    const Role role = each.state == node::MemberState::kVoter     ? Role::kVoter
                      : each.state == node::MemberState::kLearner ? Role::kLearner
                                                                  : Role::kNotMember;
    members.push_back({to_string(each.address), uint32_t(each.node.value() & 0x7fffffff), role});
    // A removed member may have had the same name.
    if (each.name == name && self.role == Role::kNotMember) self = members.back();
  }
}

Placements find_placements(Suspend s, Operations& operations, const std::string& self) {
  using Role = Placements::Role;
  const auto survey = operations.survey(s);
  if (!survey) return {};
  Placements all{.is_known = true, .factor = survey->factor, .balances = survey->balances};
  for (const placement::Survey::Partition& each : survey->partitions) {
    if (!each.id) continue;
    Placements::Partition its{int64_t(each.id.value()), int64_t(each.generation), each.factor};
    const auto add = [&](const std::string& name, Role role) {
      its.is_hosted |= name == self;
      if (const auto* member = survey->find(name)) its.replicas.push_back({member->address, role});
    };
    for (const std::string& name : each.voters.empty() ? each.wanted : each.voters)
      add(name, std::ranges::binary_search(each.wanted, name) ? Role::kVoter : Role::kRemoving);
    for (const std::string& name : each.learners) add(name, Role::kLearner);
    all.hosted += its.is_hosted;
    all.partitions.push_back(std::move(its));
  }
  return all;
}

}  // namespace kahuna::gateway::compat
