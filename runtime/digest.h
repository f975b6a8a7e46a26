// Cryptographic digests, for uses that need more than the hashes of hash.h.
#pragma once

#include <memory>
#include <string>
#include <string_view>

struct evp_md_ctx_st;

namespace kahuna {

// SHA-256 of bytes that come in pieces.
class Sha256 {
 public:
  static constexpr size_t kBytes = 32;

  Sha256();
  Sha256& add(std::string_view bytes);
  // Call it once.
  std::string finish();

 private:
  std::unique_ptr<evp_md_ctx_st, void (*)(evp_md_ctx_st*)> context_;
};

std::string sha256(std::string_view text);  // 32 bytes; collision resistant

// Only for names that other programs make: SHA-1 is not collision resistant.
std::string sha1(std::string_view text);  // 20 bytes

}  // namespace kahuna
