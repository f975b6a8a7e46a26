#include "kahuna/accounts/accounts.h"

#include <gtest/gtest.h>

#include "kahuna/access/secrets.h"
#include "kahuna/accounts/hashes.h"
#include "kahuna/accounts/protection.h"
#include "kahuna/keyspace/prefixes.h"

namespace kahuna::accounts {
namespace {

using keyspace::Step;
using Names = Protection::Names;
using namespace std::string_literals;

TEST(AccountsHashes, APasswordMatchesEitherKindOfHash) {
  for (const std::string& hash : {hash_with_bcrypt("pw", 4), access::hash_password("pw", 2)}) {
    EXPECT_TRUE(matches(hash, "pw"));
    for (const std::string& wrong : {""s, "pW"s, "pw\0more"s}) EXPECT_FALSE(matches(hash, wrong));
  }
  EXPECT_FALSE(matches("", ""));
}

TEST(AccountsHashes, AMalformedOrCostlyHashMatchesNothing) {
  std::string hash = hash_with_bcrypt("pw", 4);
  EXPECT_FALSE(matches("$2a$04$" + std::string(53, '!'), "pw"));
  EXPECT_FALSE(is_bcrypt_hash(hash.replace(4, 2, "31")));
  EXPECT_FALSE(fits_bcrypt(std::string(73, 'a')));
}

// The record of 0.5.0 has no options of a user.
TEST(AccountsRecord, TheFormOfRelease050Opens) {
  const Accounts read =
      decode_accounts("\x08\x01\x10\x05\x1a\x0f\x0a\x04root\x12\x01h\x1a\x04root");
  EXPECT_TRUE(read.is_enabled && read.is_root("root"));
  EXPECT_EQ(decode_accounts(encode(read)).users.at("root").password_hash, "h");
}

TEST(AccountsProtection, AnEntryOfTheDirectoryBelongsToTheKeyspaceThatItNames) {
  const std::string enabled = encode(Accounts{.is_enabled = true});
  const Protection protection({{"auth/a", enabled},
                               {"auth/b", enabled},
                               {"auth/open", encode(Accounts())},
                               {"port/1", "a"},
                               {"port/2", "open"}});
  const auto of = [&](Step step) { return protection.of_directory({.step = std::move(step)}); };
  EXPECT_EQ(of({.keys = keyspace::keys_under("port/")}), Names());
  EXPECT_EQ(of({Step::What::kDelete, {"port/2"}}), Names());
  EXPECT_EQ(of({Step::What::kPut, {"auth/open"}, enabled}), Names());
  EXPECT_EQ(of({Step::What::kDelete, keyspace::keys_under("port/")}), Names{"a"});
  EXPECT_EQ(of({Step::What::kPut, {"port/1"}, "b"}), (Names{"a", "b"}));
  EXPECT_EQ(of({.keys = {"auth/b", "port"}}), Names{"b"});
  EXPECT_EQ(of({.keys = {"port/9", "\0"s}}), (Names{"a", "b"}));  // it has the secret
  EXPECT_EQ(protection.of_directory({.what = keyspace::Request::What::kDestroy}),
            (Names{"a", "b"}));
}

}  // namespace
}  // namespace kahuna::accounts
