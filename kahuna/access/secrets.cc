#include "kahuna/access/secrets.h"

#include <openssl/crypto.h>
#include <openssl/evp.h>
#include <openssl/rand.h>

#include <memory>

#include "runtime/bytes.h"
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

// Sealed bytes are: the nonce, the tag, the text.
constexpr size_t kNonceBytes = 12, kTagBytes = 16, kTextAt = kNonceBytes + kTagBytes;

// Encrypts or decrypts the text in place. False: the tag is wrong.
bool run_cipher(std::string_view secret, std::string& sealed, bool encrypts) {
  const std::unique_ptr<EVP_CIPHER_CTX, decltype(&EVP_CIPHER_CTX_free)> owned(EVP_CIPHER_CTX_new(),
                                                                              EVP_CIPHER_CTX_free);
  EVP_CIPHER_CTX* cipher = owned.get();
  const std::string key = sha256(secret);
  auto* nonce = reinterpret_cast<unsigned char*>(sealed.data());
  unsigned char *tag = nonce + kNonceBytes, *text = nonce + kTextAt;
  int bytes = 0;
  CHECK_EQ(EVP_CipherInit_ex(cipher, EVP_aes_256_gcm(), nullptr,
                             reinterpret_cast<const unsigned char*>(key.data()), nonce, encrypts),
           1);
  CHECK_EQ(EVP_CipherUpdate(cipher, text, &bytes, text, int(sealed.size() - kTextAt)), 1);
  if (!encrypts) CHECK_EQ(EVP_CIPHER_CTX_ctrl(cipher, EVP_CTRL_GCM_SET_TAG, kTagBytes, tag), 1);
  if (EVP_CipherFinal_ex(cipher, text + bytes, &bytes) != 1) return false;
  return !encrypts || EVP_CIPHER_CTX_ctrl(cipher, EVP_CTRL_GCM_GET_TAG, kTagBytes, tag) == 1;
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
  static_assert(kPasswordHashBytes == kKeyAt + kDigestBytes);
  if (hash.size() == 2 * kPasswordHashBytes)
    return matches(hash.substr(0, kPasswordHashBytes), password) ||
           matches(hash.substr(kPasswordHashBytes), password);
  return is_password_hash(hash) &&
         CRYPTO_memcmp(derive(hash, password).data(), hash.data() + kKeyAt, kDigestBytes) == 0;
}

std::string make_token() {
  std::string token(kTokenPrefix);
  for (const unsigned char byte : random_bytes(kDigestBytes)) append_hex(token, byte, 2);
  return token;
}

std::string digest_of_token(std::string_view token) {
  return sha256(token);
}

std::string seal(std::string_view secret, std::string_view text) {
  std::string sealed = random_bytes(kTextAt).append(text);
  CHECK(run_cipher(secret, sealed, /*encrypts=*/true));
  return sealed;
}

std::optional<std::string> unseal(std::string_view secret, std::string_view sealed) {
  std::string bytes(sealed);
  if (bytes.size() < kTextAt || !run_cipher(secret, bytes, /*encrypts=*/false)) return std::nullopt;
  return bytes.substr(kTextAt);
}

}  // namespace kahuna::access
