#include "kahuna/cli/output/expiry_text.h"

#include <fmt/chrono.h>

namespace kahuna::cli {
namespace {

// In seconds, because a certificate may end after the range of WallTime.
int64_t seconds_until(const tls::Expiry& expiry, WallTime now) {
  return expiry.unix_seconds - now.nanos() / 1'000'000'000;
}

}  // namespace

bool is_near(const tls::Expiry& expiry, WallTime now) {
  return seconds_until(expiry, now) < tls::kExpiryWarning.millis() / 1000;
}

std::string expiry_text(const std::string& owner, const tls::Expiry& expiry, WallTime now) {
  const std::string subject =
      (expiry.is_of_issuer ? "the certificate of the CA of " : "the certificate of ") + owner;
  const std::string date = fmt::format("{:%FT%TZ}", fmt::gmtime(std::time_t{expiry.unix_seconds}));
  const int64_t seconds = seconds_until(expiry, now), hours = seconds / 3600;
  if (seconds <= 0) return subject + " expired at " + date;
  const std::string left = hours >= 48  ? fmt::format("{} days", hours / 24)
                           : hours >= 2 ? fmt::format("{} hours", hours)
                                        : fmt::format("{} seconds", seconds);
  return subject + " expires at " + date + ", in " + left;
}

}  // namespace kahuna::cli
