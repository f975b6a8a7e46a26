#include "kahuna/console/setting.h"

#include <algorithm>

namespace kahuna::console {
namespace {

// The last four are those that word processors and web pages make of the first two.
constexpr std::string_view kQuotes[] = {
    "\"", "'", "`", "\xe2\x80\x9c", "\xe2\x80\x9d", "\xe2\x80\x98", "\xe2\x80\x99"};

// s3://bucket, host:/path, user@host:path or C:\path. A time of day, as in 08:30/x, is a local name.
bool is_remote(std::string_view path) {
  const size_t colon = path.find(':');
  if (colon == std::string_view::npos || colon > path.find('/')) return false;
  const std::string_view rest = path.substr(colon + 1);
  return rest.starts_with('/') || rest.starts_with('\\') || path.find('@') < colon;
}

}  // namespace

Result<std::string> clean_setting(std::string_view typed, Setting kind) {
  std::string text(trimmed(typed));
  const auto refuse = [&](const std::string& why) {
    return fail(ErrorCode::kInvalid, "'" + text + "' " + why);
  };
  if (std::any_of(text.begin(), text.end(),
                  [](char c) { return static_cast<unsigned char>(c) < 0x20 || c == 0x7f; }))
    return refuse("has a line end or another control character in it");
  for (const std::string_view quote : kQuotes) {
    if (text.starts_with(quote) || text.ends_with(quote))
      return refuse(
          "has quotes around it that would be part of it; write it without them (docker's "
          "--env-file keeps them)");
  }
  if (kind == Setting::kNumber) return text;
  if (text.starts_with('-')) {
    return refuse(kind == Setting::kPath
                      ? "begins with a dash: was the value left out? A file or directory of that "
                        "name is ./" +
                            text
                      : "begins with a dash: was the value left out?");
  }
  if (kind == Setting::kPath && text.starts_with('~'))
    return refuse("begins with '~', which nothing replaced; write the whole path");
  if (kind == Setting::kPath && text.starts_with('$'))
    return refuse("begins with a variable, which nothing replaced; write the whole path");
  if (kind == Setting::kPath && is_remote(text))
    return refuse(
        "is a URL or a path on another machine; name a local path, or mount it, or use a pipe. A "
        "local path of that name begins with ./");
  return text;
}

}  // namespace kahuna::console
