// Appends several parts to a string, with one check of its capacity.
#pragma once

#include <concepts>
#include <cstring>
#include <string>
#include <string_view>

namespace kahuna {
namespace detail {

[[gnu::always_inline]] inline size_t part_size(std::string_view part) {
  return part.size();
}
[[gnu::always_inline]] inline size_t part_size(std::integral auto part) {
  return sizeof part;
}
[[gnu::always_inline]] inline char* copy_part(char* to, std::string_view part) {
  if (!part.empty()) std::memcpy(to, part.data(), part.size());
  return to + part.size();
}
[[gnu::always_inline]] inline char* copy_part(char* to, std::integral auto part) {
  std::memcpy(to, &part, sizeof part);
  return to + sizeof part;
}

}  // namespace detail

// A part is a text, or an integer, which is stored in little-endian order. No part lies in `out`.
template <class... Parts>
[[gnu::flatten]] void append_all(std::string& out, const Parts&... parts) {
  const size_t before = out.size(), after = (before + ... + detail::part_size(parts));
  out.resize_and_overwrite(after, [&](char* to, size_t) {
    to += before;
    ((to = detail::copy_part(to, parts)), ...);
    return after;
  });
}

template <class... Parts>
void assign_all(std::string& out, const Parts&... parts) {
  out.clear();
  append_all(out, parts...);
}

}  // namespace kahuna
