#include "kahuna/access/secrets.h"

#include <openssl/crypto.h>
#include <openssl/evp.h>
#include <openssl/rand.h>

#include "runtime/check.h"
#include "runtime/digest.h"

namespace kahuna::access {
namespace {

// A hash is: one byte that names the method, one byte of cost, the salt, the derived key.
constexpr char kScrypt = 's';
constexpr size_t kSaltAt = 2, kSaltBytes = 16, kKeyAt = kSaltAt + kSaltBytes;
constexpr uint64_t kBlockSize = 8, kPasses = 3, kMemoryBytesMax = uint64_t{64} << 20;

std::string random_bytes(size_t count) {
  std::string bytes(count, '\0');
  CHECK_EQ(RAND_bytes(reinterpret_cast<unsigned char*>(bytes.data()), static_cast<int>(count)), 1);
  return bytes;
}

// By the cost and the salt with which `hash` begins.
std::string derive(std::string_view hash, std::string_view password) {
  std::string key(kDigestBytes, '\0');
  const int derived =
      EVP_PBE_scrypt(password.data(), password.size(),
                     reinterpret_cast<const unsigned char*>(hash.data()) + kSaltAt, kSaltBytes,
                     uint64_t{1} << hash[1], kBlockSize, kPasses, kMemoryBytesMax,
                     reinterpret_cast<unsigned char*>(key.data()), key.size());
  CHECK_EQ(derived, 1);
  return key;
}

}  // namespace

std::string hash_password(std::string_view password, int cost) {
  const std::string head = std::string{kScrypt, static_cast<char>(cost)} + random_bytes(kSaltBytes);
  return head + derive(head, password);
}

bool is_password_hash(std::string_view text) {
  return text.size() == kKeyAt + kDigestBytes && text[0] == kScrypt && text[1] >= 1 &&
         text[1] <= kPasswordCost;
}

bool matches(std::string_view hash, std::string_view password) {
  return is_password_hash(hash) &&
         CRYPTO_memcmp(derive(hash, password).data(), hash.data() + kKeyAt, kDigestBytes) == 0;
}

std::string make_token() {
  constexpr std::string_view kDigits = "0123456789abcdef";
  std::string token(kTokenPrefix);
  for (const unsigned char byte : random_bytes(kDigestBytes))
    token += {kDigits[byte >> 4], kDigits[byte & 15]};
  return token;
}

std::string digest_of_token(std::string_view token) {
  return sha256(token);
}

}  // namespace kahuna::access
