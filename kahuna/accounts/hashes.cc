#include "kahuna/accounts/hashes.h"

#include <crypt.h>

#include <array>
#include <charconv>
#include <memory>

#include "kahuna/access/secrets.h"
#include "runtime/check.h"
#include "runtime/digest.h"

namespace kahuna::accounts {
namespace {

// Hashes by the cost and the salt with which `setting` begins. Empty: the setting is malformed.
std::string run_bcrypt(const std::string& setting, std::string_view password) {
  const auto memory = std::make_unique<crypt_data>();
  const char* hash =
      crypt_rn(std::string(password).c_str(), setting.c_str(), memory.get(), sizeof(crypt_data));
  return hash ? hash : "";
}

}  // namespace

bool fits_bcrypt(std::string_view password) {
  constexpr size_t kBytesMax = 72;
  return password.size() <= kBytesMax && !password.contains('\0');
}

// Such as $2a$10$ with 53 further characters.
bool is_bcrypt_hash(std::string_view hash) {
  constexpr size_t kBytes = 60, kCostAt = 4;
  if (hash.size() != kBytes || !hash.starts_with("$2")) return false;
  int cost = 0;
  const std::string_view digits = hash.substr(kCostAt, 2);
  std::from_chars(digits.begin(), digits.end(), cost);
  return cost > 0 && cost <= kBcryptCostMax;
}

std::string hash_with_bcrypt(std::string_view password, int cost) {
  CHECK(fits_bcrypt(password));
  const std::string salt = sha256(access::make_token());
  std::array<char, CRYPT_GENSALT_OUTPUT_SIZE> setting{};
  CHECK(crypt_gensalt_rn("$2b$", cost, salt.data(), static_cast<int>(salt.size()), setting.data(),
                         setting.size()));
  return run_bcrypt(setting.data(), password);
}

bool matches(std::string_view hash, std::string_view password) {
  if (!is_bcrypt_hash(hash)) return access::matches(hash, password);
  // The time of a comparison of digests reveals nothing of the hash.
  return !password.contains('\0') &&
         sha256(run_bcrypt(std::string(hash), password)) == sha256(hash);
}

}  // namespace kahuna::accounts
