// Releases up to 0.4.0 have a journal for each event loop, and a start merges them. A node without room for that copy
// can only run with one loop for each of them (journals.h).
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>

namespace kahuna::migrations {

size_t journals_in(const std::string& data);

// The number of journals in the data directory, if there are several and their copy may not fit `free_bytes`.
std::optional<size_t> journals_without_room(const std::string& data, uint64_t free_bytes);

}  // namespace kahuna::migrations
