// The dates of AWS' protocols, as seconds since 1970.
#pragma once

#include <ctime>
#include <optional>
#include <string>

namespace kahuna::backup::s3 {

// "20150830T123600Z"
std::string format_amz_date(std::time_t time);
// "2015-08-30T12:36:00Z", also with a fraction or an offset.
std::optional<std::time_t> parse_iso_date(const std::string& text);
// "Sun, 30 Aug 2015 12:36:00 GMT"
std::optional<std::time_t> parse_http_date(const std::string& text);

}  // namespace kahuna::backup::s3
