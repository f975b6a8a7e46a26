#include "sim/history/family_description.h"

#include <algorithm>

namespace kahuna::sim {

std::string_view FamilyDescription::function_of(const Operation& operation) const {
  std::string_view name = "txn";
  if (operation.is_transaction()) return name;
  for (const NamedFunction& each : traits_.functions) {
    if (each.function != operation.function || (each.needs_argument && operation.argument == 0))
      continue;
    name = each.name;
    if (each.writes == operation.writes) break;
  }
  return name;
}

Operation FamilyDescription::operation(Function function) const {
  const auto found = std::ranges::find(traits_.functions, function, &NamedFunction::function);
  const bool writes = found != traits_.functions.end() && found->writes;
  return {.family = this, .writes = writes, .function = function};
}

std::optional<Operation> FamilyDescription::operation_named(std::string_view name) const {
  const auto found = std::ranges::find(traits_.functions, name, &NamedFunction::name);
  if (found == traits_.functions.end()) return std::nullopt;
  return Operation{.family = this,
                   .writes = found->writes,
                   .argument = found->needs_argument ? 1 : 0,
                   .function = found->function};
}

bool FamilyDescription::is_work(const Operation& operation) const {
  if (traits_.work) return operation.function == *traits_.work;
  return operation.mutates() || (operation.is_transaction() && !operation.is_ok());
}

}  // namespace kahuna::sim
