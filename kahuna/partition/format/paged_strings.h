// The header of a Redis string in pages (kahuna/collections/paged_string.h), for the reads that join
// them.
#pragma once

#include <cstdint>
#include <optional>
#include <string_view>

#include "runtime/error.h"

namespace kahuna::partition {

struct PagedString {
  uint64_t tree = 0, bytes = 0, pages = 0;  // the page numbers begin with 1
};
// None: it is another value, or a string that is too long for one value.
std::optional<PagedString> joinable_string(std::string_view value);

// Refuses a stored form (hidden_keys.h) with kWrongType.
Result<> check_value(std::string_view key, std::string_view value);

// The size of a value after a join.
inline uint64_t joined_bytes(std::string_view value) {
  const std::optional<PagedString> paged = joinable_string(value);
  return paged ? paged->bytes : value.size();
}

}  // namespace kahuna::partition
