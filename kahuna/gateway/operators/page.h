// The files of the dashboard, which the build embeds (embed.cmake).
#pragma once

#include <string_view>

namespace kahuna::gateway::operators {

// "index.html", "style.css", "page.js" or "lookup.js"; "" for others.
std::string_view page_file(std::string_view name);

}  // namespace kahuna::gateway::operators
