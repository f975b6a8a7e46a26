// A family is a workload with operations of its own, such as `locks`. Its description says how a
// history names and counts those operations. sim/workloads/family.h adds the clients and the checker.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "sim/history/history.h"

namespace kahuna::sim {

class FamilyDescription {
 public:
  // The name of an operation in history files and reports. A name belongs to one family.
  struct NamedFunction {
    std::string name;
    Function function;
    bool writes = false;
    bool needs_argument = false;  // the name applies only if Operation::argument is not 0
  };
  struct Traits {
    std::string name;                      // in --workload, and in the spec for the family's share
    std::vector<NamedFunction> functions;  // transactions need no entry
    std::optional<Function> work;          // see is_work(); by default all writes
    std::string_view key_prefix;           // see stored_key()
    // Each revision of a key has one version, and versions never fall as revisions rise.
    bool keeps_versions = false;
  };

  explicit FamilyDescription(Traits traits) : traits_(std::move(traits)) {}
  virtual ~FamilyDescription() = default;

  std::string_view name() const { return traits_.name; }
  bool keeps_versions() const { return traits_.keeps_versions; }
  // The key that decides the partition of a name in the history.
  std::string stored_key(std::string_view name) const {
    return std::string(traits_.key_prefix).append(name);
  }
  std::string_view function_of(const Operation& operation) const;
  // A new operation, which writes if the first entry of its function does.
  Operation operation(Function function) const;
  std::optional<Operation> operation_named(std::string_view name) const;
  // The family exists for operations of this kind. A run passes only if one has succeeded.
  virtual bool is_work(const Operation& operation) const;

 private:
  const Traits traits_;
};

// Searches all families. It is defined with their list, in sim/cluster/families.cc.
std::optional<Operation> family_operation_named(std::string_view name);

}  // namespace kahuna::sim
