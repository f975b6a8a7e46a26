// Describes a certificate's expiry for the server's log and `kahuna doctor`.
#pragma once

#include <string>

#include "net/codec/tls.h"

namespace kahuna::cli {

// Whether it is past, or within tls::kExpiryWarning.
bool is_near(const tls::Expiry& expiry, WallTime now);
// "the certificate of OWNER expires at 2027-01-04T08:30:00Z, in 9 days"
std::string expiry_text(const std::string& owner, const tls::Expiry& expiry, WallTime now);

}  // namespace kahuna::cli
