// Creates and hashes passwords and tokens. A cluster stores only their hashes.
#pragma once

#include <optional>
#include <string>
#include <string_view>

namespace kahuna::access {

inline constexpr std::string_view kTokenPrefix = "kahuna_";
// scrypt (RFC 7914) with N = 2^cost, r = 8 and p = 3. This cost takes 32 MiB; lower ones are for tests.
inline constexpr int kPasswordCost = 15;

// Both are slow on purpose: never call them on a loop that serves others.
std::string hash_password(std::string_view password, int cost = kPasswordCost);
// `hash` may also be a pair: two hashes in a row, of which either one counts.
bool matches(std::string_view hash, std::string_view password);

inline constexpr size_t kPasswordHashBytes = 50;
bool is_password_hash(std::string_view text);

// A token has 256 random bits, so a quick digest protects it.
std::string make_token();
std::string digest_of_token(std::string_view token);
inline constexpr size_t kDigestBytes = 32;

// AES-256-GCM with a random nonce. `secret` is as strong as a token.
std::string seal(std::string_view secret, std::string_view text);
// None: the bytes were not sealed with this secret.
std::optional<std::string> unseal(std::string_view secret, std::string_view sealed);

}  // namespace kahuna::access
