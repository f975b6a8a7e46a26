// The built-in functions of scripts.
#pragma once

#include <span>
#include <string_view>
#include <vector>

#include "kahuna/script/value.h"

namespace kahuna::script {

inline constexpr uint64_t kStepsMax = 10'000'000;         // of a run
inline constexpr size_t kItemsMax = 100'000;              // of a list
inline constexpr size_t kTextValueMax = size_t{4} << 20;  // of a text that a script makes

// The state of a run that its functions can access.
struct RunContext {
  Memory& memory;
  int64_t now_ms = 0;      // since 1970
  int64_t cluster_ms = 0;  // the same, by the cluster's clock
  int64_t cluster_counter = 0;
  uint64_t work = 0;  // steps that its functions have taken, beside their calls
};

struct Function {
  std::string_view name;
  size_t least, most;  // arguments
  // Errors say what is wrong, without a source position.
  Result<Value> (*call)(std::span<const Value> arguments, RunContext& around);
  std::string_view help;  // "(text, start, length?): …"
};

const std::vector<Function>& functions();
// Null: there is none.
const Function* find_function(std::string_view name);

}  // namespace kahuna::script
