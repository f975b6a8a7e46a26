#include "kahuna/node/auth/passwords.h"

#include <gtest/gtest.h>

#include "kahuna/access/secrets.h"
#include "tests/node/manual_host.h"

namespace kahuna::node {
namespace {

class PasswordChecks : public ::testing::Test {
 protected:
  void check(const std::string& from, std::string_view user, std::string_view password) {
    passwords.check({from, 1}, {user, hash, password}, [this](const Result<bool>& matches) {
      outcomes.emplace_back(!matches ? "refused" : *matches ? "right" : "wrong");
    });
  }

  node_test::ManualHost host;
  PasswordCache cache;
  Passwords passwords{host, cache};
  std::string hash = access::hash_password("new", 1);
  std::vector<std::string> outcomes;
};

TEST_F(PasswordChecks, RememberAWrongPasswordUntilTheHashChanges) {
  check("a", "ada", "old");
  EXPECT_TRUE(outcomes.empty());
  host.settle();
  check("b", "ada", "old");
  EXPECT_EQ(outcomes, (std::vector<std::string>{"wrong", "wrong"}));
  EXPECT_FALSE(passwords.remembered({"bob", hash, "old"}).has_value());

  hash = access::hash_password("old", 1);
  check("a", "ada", "old");
  host.settle();
  EXPECT_EQ(outcomes.back(), "right");
}

TEST_F(PasswordChecks, LetOtherHostsAndUsersOvertakeGuesses) {
  constexpr size_t kGuesses = 2 * Passwords::kJobsMax;
  for (size_t i = 0; i < kGuesses; ++i) {
    check("a", "ada", std::to_string(i));
    if (i == 100) check("b", "ada", "new");
    if (i == 300) check("a", "bob", "new");
  }
  host.settle();
  ASSERT_EQ(outcomes.size(), kGuesses + 2);
  std::erase(outcomes, "refused");
  EXPECT_EQ(outcomes.size(), Passwords::kOvertakenMax);
  outcomes.resize(3);
  EXPECT_EQ(outcomes, (std::vector<std::string>{"wrong", "right", "right"}));
}

}  // namespace
}  // namespace kahuna::node
