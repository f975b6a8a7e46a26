// The focus of a default seed: a few choices that only make sense together. Independent draws would
// hardly ever meet them.
#pragma once

#include <string>

#include "sim/faults/spec.h"
#include "sim/workloads/workload.h"

namespace kahuna::sim {

enum class Focus : uint8_t {
  kNone,
  kForgetting,      // deleted records are forgotten soon, and ephemeral keys are evicted
  kSingleReplicas,  // few messages pass between nodes, so leaders observe timestamps late
  kSplitRanges,     // transactions scan buckets that are split
  kNoFaults,        // no node is lost, so transactions over ephemeral keys can be checked
  kDirected,        // one of directed.h
  kContention,      // no faults and no small limits, so every request on a hot key must succeed
};

// Draws `focus`, and pins its choices. Call it before all other draws. A run with named workloads,
// named faults or contradicting pins has no focus unless that is pinned. May set `faults` to "off".
Focus draw_focus(Spec& spec, bool names_workloads, std::string& faults);
// Adds the workloads that need the focus, and removes those whose checkers it would mislead.
void apply_focus(Focus focus, Workload& workload);

// Pins the choices that the named workloads and faults need. Call it after draw_focus().
// kInvalid: a workload would fail under these faults although nothing is wrong.
Result<> pin_prerequisites(Spec& spec, const std::string& workloads, std::string& faults);

}  // namespace kahuna::sim
