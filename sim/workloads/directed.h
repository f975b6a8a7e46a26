// Directed runs: one feature under a high load, on a small cluster without tight limits, against one or
// two kinds of fault. All their choices are presets (Spec::preset), so a user can change each of them.
#pragma once

#include <span>
#include <string_view>

#include "sim/faults/spec.h"

namespace kahuna::sim {

struct DirectedFocus {
  std::string_view name;
  uint32_t percent;            // of the default seeds
  std::string_view workloads;  // a run takes one or two of these
  // Words in the names of the steps at which faults aim, and of the fault points that fire often.
  std::string_view steps = {}, points = {};
  std::string_view choices = {};  // "KEY=VALUE|VALUE …": a run takes one value of each
  // A run takes one or two of these.
  std::string_view faults =
      "crash crash power stop isolate partition one-way bridge pause reset move-leader move-leader "
      "move-leader repartition repartition repartition";
};

std::span<const DirectedFocus> directed_focuses();
// `draws_faults`: the user has named none.
void preset_choices(const DirectedFocus& focus, Spec& spec, bool draws_faults);

}  // namespace kahuna::sim
