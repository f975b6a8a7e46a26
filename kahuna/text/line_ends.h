// The line ends that editors save: LF, CR LF and CR.
#pragma once

#include <algorithm>
#include <string_view>

namespace kahuna::text {

// `text` does not end between a CR and its LF.
inline size_t count_line_ends(std::string_view text) {
  auto ends = static_cast<size_t>(std::ranges::count(text, '\n'));
  for (size_t at = text.find('\r'); at != std::string_view::npos; at = text.find('\r', at + 1))
    if (!text.substr(at).starts_with("\r\n")) ++ends;
  return ends;
}

}  // namespace kahuna::text
