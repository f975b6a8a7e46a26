// The password hashes of accounts. etcd has bcrypt, so a snapshot carries such a hash in both
// directions. An account may also have a hash of kahuna/access/secrets.h, which etcd cannot read.
#pragma once

#include <string>
#include <string_view>

namespace kahuna::accounts {

// Each step doubles the time. etcd's default is 10, and a check at the highest takes seconds.
inline constexpr int kBcryptCost = 10, kBcryptCostMax = 15;

// bcrypt ignores the bytes behind the first 72, and libcrypt those behind a zero.
bool fits_bcrypt(std::string_view password);
// Whether it is a hash of bcrypt, up to kBcryptCostMax.
bool is_bcrypt_hash(std::string_view hash);

// Both are slow on purpose: never call them on a loop that serves others.
// The password must fit.
std::string hash_with_bcrypt(std::string_view password, int cost = kBcryptCost);
// Takes both kinds of hash.
bool matches(std::string_view hash, std::string_view password);

}  // namespace kahuna::accounts
