// The log commands that split and merge partitions.
//
// A split is one entry: the partition ends at the boundary, and a child begins there with a copy of its small state.
// The records stay where they lie. A merge moves a small partition by value: the right partition freezes, and its left
// neighbour absorbs its content in one entry. If the neighbour refuses, the right partition unfreezes.
//
//   SPM1 a partition keeps its start for life;
//   SPM2 the generation of a position's owner rises with every change of that owner's range. Of two descriptors that
//      share a position, the higher generation is the later one;
//   SPM3 every command names a generation, so a command that arrives twice changes nothing;
//   SPM4 a frozen partition applies and reads nothing. It unfreezes only after a refusal, and a
//      refusal is final: the generation that the freeze has named has passed;
//   SPM5 the owner of the position before an absorbed partition's start never forgets the merge.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "kahuna/partition/state/command.h"
#include "kahuna/partition/state/kinds.h"
#include "kahuna/partition/state/state_machine.h"

namespace kahuna::partition {

// The commands name their partition (node::Request::partition), and no key. A refused command is answered kNotSet.
inline constexpr CommandKind kSplit = kind_of(RequestKind::Split),
                             kFreeze = kind_of(RequestKind::Freeze),
                             kUnfreeze = kind_of(RequestKind::Unfreeze),
                             kAbsorb = kind_of(RequestKind::Absorb);
// Queries. kContent answers with the body of the `absorb` of a frozen partition, of at most Query::limit bytes.
inline constexpr CommandKind kContent = kind_of(RequestKind::Content),
                             kReplicas = kind_of(RequestKind::Replicas);
constexpr bool is_split_merge(CommandKind kind) {
  return kind >= kSplit && kind <= kAbsorb;
}

struct Split {
  uint64_t generation = 0;  // of the parent
  PartitionId child;        // an id that was never used
  std::string at;        // a boundary (position.h); empty: the parent's leader chooses the middle
  bool by_load = false;  // the middle of recent requests, not of the bytes
};
Command split_command(const Split& split);
Split read_split(std::string_view body);  // of a valid command
// Begins a merge. The leaders of `right` complete it (node/balancer/merges.h).
Command freeze_command(const Descriptor& left, const Descriptor& right);
Command unfreeze_command(uint64_t left_generation);

// A partition's reply to a valid command, and its new descriptor if the command takes effect.
struct RangeDecision {
  Outcome outcome = Outcome::kNotSet;
  std::optional<Descriptor> next = {};
};
RangeDecision evaluate_split_or_merge(const CommandView& command, const Descriptor& own,
                                      const Merges& merges, bool has_transactions);

}  // namespace kahuna::partition
