#include "kahuna/gateway/v1/json_pieces.h"

#include <gtest/gtest.h>

namespace kahuna::gateway::v1 {
namespace {

std::string in_pieces(std::string_view json) {
  std::string all;
  for (JsonPieces pieces(json, 1); !pieces.at_end();) all += pieces.next(100).value() + "|";
  return all;
}

TEST(JsonPieces, CutsOnlyBetweenTheItemsOfOuterLists) {
  EXPECT_EQ(in_pieces(R"({"a":["\",[",{"b":[1,2]}],"c":{"d":1,"e":2},"f":[3,4]})"),
            R"({"a":["\",["]}|{"a":[{"b":[1,2]}],"c":{"d":1,"e":2},"f":[3]}|{"f":[4]}|)");
}

TEST(JsonPieces, KeepsAStrayComma) {
  EXPECT_EQ(in_pieces(R"({"a":[1, ]})"), R"({"a":[1, ]}|)");
  EXPECT_EQ(in_pieces(R"({"a":[1, ,2]})"), R"({"a":[1]}|{"a":[ ,2]}|)");
  EXPECT_EQ(in_pieces(R"({"a":[1,)"), R"({"a":[1,|)");
}

TEST(JsonPieces, RefusesALongItem) {
  EXPECT_FALSE(JsonPieces(R"({"a":["0123456789",1]})", 1).next(10));
}

}  // namespace
}  // namespace kahuna::gateway::v1
