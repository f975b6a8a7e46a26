// A model of etcd's rules over plain maps, with a copy of all keys for each revision. It uses none of the product's evaluation.
#pragma once

#include <map>

#include "sim/etcd/transcript.h"

namespace kahuna::sim::etcd {

using State = std::map<std::string, Pair>;
using States = std::map<int64_t, State>;  // by revision; some may be missing

struct Effect {
  StepReply reply;
  std::vector<Pair> changes;
  std::vector<int64_t> leases, revisions;  // that the branches taken name
  bool lacks_key = false;                  // a put keeps a part of an absent key
  bool lacks_state = false;                // a range reads a missing state, so `reply` is not whole
};

// Of the step on the state at `revision`, which is among the states.
Effect effect_of(const Step& step, const States& states, int64_t revision);
void change(State& state, const Pair& pair);
// Whether the reply says that keys have changed.
bool has_written(const Step& step, const StepReply& reply);

// For people. Equal texts mean equal values.
std::string text_of(const std::vector<Pair>& pairs);
std::string text_of(const StepReply& reply);

}  // namespace kahuna::sim::etcd
