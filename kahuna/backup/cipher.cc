#include "kahuna/backup/cipher.h"

#include <openssl/evp.h>
#include <openssl/rand.h>

#include <cstring>
#include <memory>

#include "runtime/check.h"

namespace kahuna::backup {
namespace {

constexpr size_t kTagBytes = 16, kNonceBytes = 12, kPassphraseBytesMin = 16;

const unsigned char* unsigned_bytes(std::string_view bytes) {
  return reinterpret_cast<const unsigned char*>(bytes.data());
}

}  // namespace

Result<std::string> passphrase_in(std::string_view file_text) {
  constexpr std::string_view kBlanks = " \t\r\n", kByteOrderMark = "\xef\xbb\xbf";
  if (file_text.starts_with(kByteOrderMark)) file_text.remove_prefix(kByteOrderMark.size());
  file_text.remove_prefix(std::min(file_text.find_first_not_of(kBlanks), file_text.size()));
  file_text = file_text.substr(0, file_text.find_last_not_of(kBlanks) + 1);
  if (file_text.size() >= kPassphraseBytesMin) return std::string(file_text);
  return fail(ErrorCode::kInvalid,
              "a key for backups has 16 bytes at least; 'openssl rand -hex 32' prints a good one");
}

std::string Cipher::draw_salt() {
  std::string salt(kSaltBytes, '\0');
  CHECK(RAND_bytes(reinterpret_cast<unsigned char*>(salt.data()), kSaltBytes) == 1);
  return salt;
}

Cipher::Cipher(std::string_view passphrase, std::string_view salt) {
  constexpr uint64_t kCost = 1 << 15, kBlocks = 8, kMemoryMax = 64 << 20;
  CHECK(EVP_PBE_scrypt(passphrase.data(), passphrase.size(), unsigned_bytes(salt), salt.size(),
                       kCost, kBlocks, 1, kMemoryMax, key_.data(), key_.size()) == 1);
}

bool Cipher::transform(bool seals, std::string& bytes, std::string_view context, std::string& tag) {
  std::array<unsigned char, kNonceBytes> nonce{};
  std::memcpy(nonce.data(), &frames_, sizeof frames_);
  ++frames_;
  const std::unique_ptr<EVP_CIPHER_CTX, decltype(&EVP_CIPHER_CTX_free)> owner(EVP_CIPHER_CTX_new(),
                                                                              EVP_CIPHER_CTX_free);
  EVP_CIPHER_CTX* its = owner.get();
  auto* data = reinterpret_cast<unsigned char*>(bytes.data());
  int length = 0;
  return EVP_CipherInit_ex(its, EVP_aes_256_gcm(), nullptr, key_.data(), nonce.data(),
                           seals ? 1 : 0) == 1 &&
         EVP_CipherUpdate(its, nullptr, &length, unsigned_bytes(context),
                          static_cast<int>(context.size())) == 1 &&
         EVP_CipherUpdate(its, data, &length, data, static_cast<int>(bytes.size())) == 1 &&
         (seals || EVP_CIPHER_CTX_ctrl(its, EVP_CTRL_GCM_SET_TAG, kTagBytes, tag.data()) == 1) &&
         EVP_CipherFinal_ex(its, data + bytes.size(), &length) == 1 &&
         (!seals || EVP_CIPHER_CTX_ctrl(its, EVP_CTRL_GCM_GET_TAG, kTagBytes, tag.data()) == 1);
}

std::string Cipher::seal(std::string_view text, std::string_view context) {
  std::string bytes(text);
  std::string tag(kTagBytes, '\0');
  CHECK(transform(/*seals=*/true, bytes, context, tag));
  return bytes += tag;
}

std::optional<std::string> Cipher::open(std::string_view sealed, std::string_view context) {
  if (sealed.size() < kTagBytes) return std::nullopt;
  std::string bytes(sealed.substr(0, sealed.size() - kTagBytes));
  std::string tag(sealed.substr(bytes.size()));
  if (!transform(/*seals=*/false, bytes, context, tag)) return std::nullopt;
  return bytes;
}

}  // namespace kahuna::backup
