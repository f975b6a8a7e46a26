#include "kahuna/node/peers/departure.h"

#include <gtest/gtest.h>

#include "tests/node/manual_host.h"

namespace kahuna::node {
namespace {

struct RemovedNode : testing::Test, Departure::Hooks {
  void ask_whether_gone() override {}
  void on_departed() override { has_left = true; }
  node_test::ManualHost host;
  Departure departure{host.host(), *this};
  bool has_left = false;
};

TEST_F(RemovedNode, StaysForARangeThatWasMergedAndSplitOffAgain) {
  departure.begin(1);
  departure.heard({"m", "", 2});
  departure.heard({"", "m", 4, 4});
  EXPECT_FALSE(has_left);
  departure.heard({"m", "", 4});
  EXPECT_TRUE(has_left);
}

}  // namespace
}  // namespace kahuna::node
