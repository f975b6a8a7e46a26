#include "kahuna/partition/indexes/forgotten_names.h"

#include <gtest/gtest.h>

#include <string>

namespace kahuna::partition {
namespace {

TEST(ForgottenNames, KeepsTheHighestRevisionOfEachName) {
  ForgottenNames names(1);
  names.add("a", Revision(5));
  names.add("a", Revision(3));
  names.add("b", Revision(1));
  ForgottenNames copy(2);
  copy.decode(names.encode());
  ASSERT_TRUE(copy.is_complete());
  EXPECT_EQ(copy.next_revision("a"), Revision(5));
  EXPECT_EQ(copy.next_revision("b"), Revision(1));
  EXPECT_EQ(copy.next_revision("c"), Revision(0));
}

TEST(ForgottenNames, IsExactUpToItsBoundAndThenDiscarded) {
  ForgottenNames names(1);
  for (size_t i = 0; i < ForgottenNames::kNamesMax; ++i) names.add(std::to_string(i), Revision(2));
  names.add("7", Revision(4));
  ASSERT_TRUE(names.is_complete());
  for (int i = 0; i < 100'000; ++i)
    ASSERT_EQ(names.next_revision("new" + std::to_string(i)), Revision(0));
  names.add("one more", Revision(1));
  EXPECT_FALSE(names.is_complete());
  names.add("and another", Revision(1));
  EXPECT_EQ(names.bytes(), 0u);
}

TEST(ForgottenNames, IsDiscardedByInputThatItCannotHold) {
  ForgottenNames names(1);
  names.add("a", Revision(1));
  const std::string bytes = names.encode();
  names.add("b", Revision(int64_t{1} << 32));
  EXPECT_FALSE(names.is_complete());
  for (const std::string& malformed : {std::string(), bytes + 'x', '\2' + bytes.substr(1)}) {
    ForgottenNames copy(2);
    copy.decode(malformed);
    EXPECT_FALSE(copy.is_complete());
  }
}

}  // namespace
}  // namespace kahuna::partition
