#include "kahuna/partition/state/split_merge.h"

#include <algorithm>

#include "kahuna/partition/format/position.h"
#include "kahuna/partition/format/split_merge_tables.h"
#include "runtime/probe.h"

namespace kahuna::partition {
namespace {

RangeDecision evaluate_absorb(const split_merge::RangeCommand& absorb, Descriptor own,
                              const Merges& merges) {
  const Descriptor right = descriptor_of(*absorb.right());
  if (right.start <= own.start || (!own.end.empty() && right.start > own.end))
    return {Outcome::kOutOfRange};
  if (std::ranges::find(merges.absorbed, right.id, &Descriptor::id) != merges.absorbed.end()) {
    SOMETIMES(absorb_arrives_again);
    return {Outcome::kDone};
  }
  if (own.generation > absorb.left_generation()) return {};
  // The reply is not final: the frozen partition retries.
  if (merges.frozen_for != 0 || own.end != right.start || own.generation < absorb.left_generation())
    return {Outcome::kOutOfRange};
  if (!absorb.content()) {
    ++own.generation;
    return {Outcome::kNotSet, std::move(own)};
  }
  own.generation = std::max(own.generation, right.generation) + 1;
  own.end = right.end;
  return {Outcome::kDone, std::move(own)};
}

}  // namespace

Command split_command(const Split& split) {
  return {.kind = kSplit, .body = make_body([&](auto& builder) {
                            return split_merge::CreateRangeCommand(
                                builder, split.generation, 0, split.child.value(),
                                bytes_in(builder, split.at), split.by_load);
                          })};
}

Split read_split(std::string_view body) {
  const auto read = Body<split_merge::RangeCommand>::read(body);
  const split_merge::RangeCommand& split = **read;
  return {split.generation(), PartitionId(split.child()), text_of(split.at()), split.by_load()};
}

Command freeze_command(const Descriptor& left, const Descriptor& right) {
  return {.kind = kFreeze, .body = make_body([&](auto& builder) {
                             return split_merge::CreateRangeCommand(builder, right.generation,
                                                                    left.generation);
                           })};
}

Command unfreeze_command(uint64_t left_generation) {
  return {.kind = kUnfreeze, .body = make_body([&](auto& builder) {
                               return split_merge::CreateRangeCommand(builder, 0, left_generation);
                             })};
}

RangeDecision evaluate_split_or_merge(const CommandView& command, const Descriptor& own,
                                      const Merges& merges, bool has_transactions) {
  const auto body = Body<split_merge::RangeCommand>::read(command.body);
  const split_merge::RangeCommand& request = **body;
  if (own.start < user_positions()) return {};  // meta
  if (command.kind == kAbsorb) return evaluate_absorb(request, own, merges);
  if (command.kind == kUnfreeze)
    return merges.frozen_for == request.left_generation() ? RangeDecision{Outcome::kDone, own}
                                                          : RangeDecision{};
  if (request.generation() != own.generation || merges.frozen_for != 0) return {};
  if (command.kind == kFreeze) {
    if (own.start == user_positions()) return {};
    if (has_transactions) return {};
    return {Outcome::kDone, own};
  }
  const std::string_view at = view_of(request.at());
  if (at <= own.start || !own.contains(at)) return {};
  return {Outcome::kDone, Descriptor{own.id, own.generation + 1, own.start, std::string(at)}};
}

}  // namespace kahuna::partition
