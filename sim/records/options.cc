#include "sim/records/options.h"

#include "sim/records/draws.h"

namespace kahuna::sim::records {
namespace {

// Empty for the protocols of the frontends.
std::string prefix_of(std::string_view protocol) {
  if (!protocol.starts_with("native") && !protocol.ends_with("script")) return "";
  std::string prefix = std::string(protocol) + ".";
  std::ranges::replace(prefix, ' ', '-');
  return prefix;
}

void add_options(const std::string& prefix, const Step& step, std::vector<std::string>& names) {
  constexpr std::array kConditions{"", ".if-absent", ".if-exists", ".if-value", ".if-revision"};
  const std::string name = prefix + verb_of(step);
  names.push_back(name + kConditions.at(size_t(step.condition.kind)));
  if (step.ttl_ms > 0) names.push_back(name + ".ttl");
  if (step.keeps_ttl) names.push_back(name + ".keep-ttl");
  if (step.lease != 0) names.push_back(name + ".lease");
  if (is_ephemeral(step.key)) names.push_back(name + ".ephemeral");
}

std::vector<Step> steps_with_each_option() {
  std::vector<Step> steps;
  for (const Verb verb : {Verb::kGet, Verb::kPut, Verb::kDelete, Verb::kExtend, Verb::kAdd})
    for (const size_t key : {size_t{0}, kNames}) steps.push_back({.verb = verb, .key = key});
  for (const If kind : {If::kAbsent, If::kExists, If::kValue, If::kRevision}) {
    steps.push_back({.verb = Verb::kPut, .condition = {kind}});
    if (kind >= If::kValue) steps.push_back({.verb = Verb::kDelete, .condition = {kind}});
  }
  steps.insert(steps.end(), {{.verb = Verb::kPut, .ttl_ms = 1},
                             {.verb = Verb::kExtend, .ttl_ms = 1},
                             {.verb = Verb::kPut, .keeps_ttl = true},
                             {.verb = Verb::kPut, .lease = 1}});
  return steps;
}

}  // namespace

std::vector<std::string> options_of(const Call& call) {
  const std::string prefix = prefix_of(call.way);
  std::vector<std::string> names;
  if (prefix.empty()) return names;
  if (call.service) return {"native." + verb_of(*call.service)};
  for (const Step& step : call.steps) add_options(prefix, step, names);
  if (!call.guards.empty() && call.guards[0].kind == If::kHeld) names.push_back(prefix + "fence");
  return names;
}

std::vector<std::string> all_options() {
  std::vector<std::string> names;
  for (const Protocol* protocol : protocols()) {
    const std::string prefix = prefix_of(protocol->name);
    if (prefix.empty() || !protocol->is_of_keys()) continue;
    for (const Step& step : steps_with_each_option())
      if (protocol->accepts ? protocol->accepts(step) : !step.writes())
        add_options(prefix, step, names);
    if (protocol->has_fences) names.push_back(prefix + "fence");
  }
  for (uint8_t verb = 0; verb <= uint8_t(SequenceStep::Verb::kShow); ++verb) {
    names.push_back("native." + verb_of(SequenceStep{SequenceStep::Verb{verb}}));
    if (verb <= uint8_t(LockStep::Verb::kShow))
      names.push_back("native." + verb_of(LockStep{LockStep::Verb{verb}}));
    if (verb <= uint8_t(LeaseStep::Verb::kShow))
      names.push_back("native." + verb_of(LeaseStep{LeaseStep::Verb{verb}}));
  }
  return names;
}

}  // namespace kahuna::sim::records
