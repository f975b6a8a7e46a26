#include "sim/workloads/anomaly.h"

#include <fmt/core.h>

#include <algorithm>
#include <map>

namespace kahuna::sim {

KeyOperations::KeyOperations(const Operations& operations) {
  for (const Operation* op : operations) {
    if (op->writes && op->is_ok() && op->reply.done) writes.push_back(op);
    if (op->writes && op->is_doubtful()) doubtful.push_back(op);
    if (!op->writes && op->function == Function::kRead && op->is_ok()) reads.push_back(op);
  }
  std::ranges::sort(writes, {}, [](const Operation* op) { return op->reply.revision; });
}

Operations operations_of(const History& history, const FamilyDescription* family) {
  Operations found;
  for (const Operation& op : history.operations())
    if (op.family == family) found.push_back(&op);
  return found;
}

std::string line_about(const History& history, const Operation* op) {
  if (!op) return {};
  return "\n  " + history.describe(static_cast<OperationNumber>(op - history.operations().data()));
}

Judgement check_result_of(const History& history, size_t checked, std::string_view kind,
                          const std::optional<Anomaly>& anomaly) {
  if (!anomaly) return {.checked = checked};
  return {Finding::kViolation, std::string(anomaly->kind.empty() ? kind : anomaly->kind),
          anomaly->text + line_about(history, anomaly->one) + line_about(history, anomaly->other),
          checked};
}

Judgement check_each_key(const History& history, const FamilyDescription* family,
                         std::string_view kind, std::string_view noun,
                         const std::function<std::optional<Anomaly>(const Operations&)>& check) {
  const Operations all = operations_of(history, family);
  std::map<NameId, Operations> by_key;
  for (const Operation* op : all) by_key[op->key].push_back(op);
  for (const auto& [key, operations] : by_key)
    if (std::optional<Anomaly> anomaly = check(operations)) {
      anomaly->text = fmt::format("{} {}: {}", noun, history.text(key), anomaly->text);
      return check_result_of(history, all.size(), kind, anomaly);
    }
  return {.checked = all.size()};
}

std::vector<Boundary> boundaries_of(const Operations& operations) {
  std::vector<Boundary> all;
  for (const Operation* op : operations)
    all.insert(all.end(), {{op->invoked, op, false}, {op->completed, op, true}});
  std::ranges::sort(all, {}, &Boundary::at);
  return all;
}

}  // namespace kahuna::sim
