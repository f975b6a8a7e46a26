// The types that the fields of a line in a history file must have (docs/reference/history-format.md). A field of
// another type would be read as its default, and the verdict would be about another history.
#pragma once

#include "runtime/error.h"
#include "sim/history/history.h"
#include "sim/history/json.h"

namespace kahuna::sim {

// `named`: the operation that the line's "f" stands for. kInvalid names the field, and not the line.
Result<> check_fields(const Json& line, const Operation& named);

}  // namespace kahuna::sim
