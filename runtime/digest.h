// Cryptographic digests, for uses that need more than the hashes of hash.h.
#pragma once

#include <string>
#include <string_view>

namespace kahuna {

std::string sha256(std::string_view text);  // 32 bytes; collision resistant

// Only for names that other programs make: SHA-1 is not collision resistant.
std::string sha1(std::string_view text);  // 20 bytes

}  // namespace kahuna
