// Shows and compares the keys and values of calls.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

namespace kahuna::sim {

// A list of arguments or results ends after the item that passes this length.
inline constexpr size_t kShownListBytes = 120;

// One word on one line: in quotes if need be, with escapes, and with its size if it is cut.
// The time does not depend on the size.
std::string brief(std::string_view bytes);
// A hash that goes on from `earlier`.
uint64_t shape_of(std::string_view bytes, uint64_t earlier = 0);
// Whether the word looks like a random token, or like a time since 1970.
bool is_token_or_time(std::string_view word);
// `words` are separated by blanks.
bool is_among(std::string_view word, std::string_view words);
// Appends `item` unless it is empty, with the separator unless `list` is empty.
void add_item(std::string& list, std::string_view item, std::string_view separator = " ");

}  // namespace kahuna::sim
