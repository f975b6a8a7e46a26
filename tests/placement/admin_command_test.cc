#include "kahuna/placement/admin_command.h"

#include <gtest/gtest.h>

namespace kahuna::placement {
namespace {

TEST(AdminCommand, ParsesItsArguments) {
  const std::string key("a b/\0 ,", 7);
  EXPECT_EQ(parse_admin_command("split " + key)->key, key);
  EXPECT_EQ(parse_admin_command("move 7 a,b")->names, (std::vector<std::string>{"a", "b"}));
  EXPECT_EQ(parse_admin_command("replicas 5 7")->partition, PartitionId(7));
  EXPECT_EQ(parse_admin_command("replicas 5")->partition, std::nullopt);
  EXPECT_EQ(parse_admin_command("halve 7 2")->number, 2u);
  EXPECT_EQ(parse_admin_command("together a")->names, std::vector<std::string>{"a"});
  EXPECT_TRUE(parse_admin_command("together")->names.empty());
  EXPECT_EQ(parse_admin_command("spread")->kind, AdminCommand::Kind::kSpread);
}

TEST(AdminCommand, RefusesOtherText) {
  for (const char* text :
       {"", "split", "dance 1", "merge", "merge x", "merge -1", "merge 1 2",
        "merge 99999999999999999999", "move 1", "move 1 a,,b", "move 1 a,b,c,d,e,f,g,h,i,j",
        "drain ", "replicas 10", "together ", "together a b", "spread a"})
    EXPECT_FALSE(parse_admin_command(text)) << text;
}

}  // namespace
}  // namespace kahuna::placement
