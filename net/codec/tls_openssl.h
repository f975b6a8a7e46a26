// Conversions from OpenSSL's types, for tls_context.cc and tls_stream.cc.
#pragma once

#include <openssl/ssl.h>

#include <string>

#include "runtime/host.h"

namespace kahuna::tls {

// The name is empty unless the subject has exactly one common name.
Certified subject_of(const X509* certificate);
// The reason of this thread's first error. Clears all of them.
std::string take_error();

inline time_t seconds_of(WallTime time) {
  return time.nanos() / 1'000'000'000;
}

}  // namespace kahuna::tls
