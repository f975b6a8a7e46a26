#include "kahuna/placement/wish.h"

#include <gtest/gtest.h>

namespace kahuna::placement {
namespace {

TEST(Wish, TakesItsWords) {
  const std::string key("a b/\0 ,", 7);
  EXPECT_EQ(read_wish("split " + key)->key, key);
  EXPECT_EQ(read_wish("move 7 a,b")->names, (std::vector<std::string>{"a", "b"}));
  EXPECT_EQ(read_wish("replicas 5 7")->partition, PartitionId(7));
  EXPECT_EQ(read_wish("replicas 5")->partition, std::nullopt);
  EXPECT_EQ(read_wish("halve 7 2")->number, 2u);
}

TEST(Wish, RefusesOtherText) {
  for (const char* text : {"", "split", "dance 1", "merge", "merge x", "merge -1", "merge 1 2",
                           "merge 99999999999999999999", "move 1", "move 1 a,,b",
                           "move 1 a,b,c,d,e,f,g,h,i,j", "drain ", "replicas 10"})
    EXPECT_FALSE(read_wish(text)) << text;
}

}  // namespace
}  // namespace kahuna::placement
