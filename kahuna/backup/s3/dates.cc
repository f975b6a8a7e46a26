#include "kahuna/backup/s3/dates.h"

#include <array>
#include <cstring>

namespace kahuna::backup::s3 {

std::string format_amz_date(std::time_t time) {
  std::tm parts{};
  gmtime_r(&time, &parts);
  std::array<char, 32> text{};
  return {text.data(), std::strftime(text.data(), text.size(), "%Y%m%dT%H%M%SZ", &parts)};
}

std::optional<std::time_t> parse_iso_date(const std::string& text) {
  std::tm parts{}, zone{};
  const char* rest = strptime(text.c_str(), "%Y-%m-%dT%H:%M:%S", &parts);
  if (rest == nullptr) return {};
  rest += std::strspn(rest, ".0123456789");
  return timegm(&parts) - (strptime(rest, "%z", &zone) ? zone.tm_gmtoff : 0);
}

std::optional<std::time_t> parse_http_date(const std::string& text) {
  std::tm parts{};
  if (strptime(text.c_str(), "%a, %d %b %Y %H:%M:%S GMT", &parts) == nullptr) return {};
  return timegm(&parts);
}

}  // namespace kahuna::backup::s3
