// The size limits that servers enforce on every request.
#pragma once

#include <cstddef>

#include "runtime/error.h"

namespace kahuna::client {

inline constexpr size_t kValueBytesMax = size_t{1} << 20;
// kTooLarge, with a text that names the limit.
Error value_too_large();

}  // namespace kahuna::client
