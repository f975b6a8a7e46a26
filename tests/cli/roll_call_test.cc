#include "kahuna/cli/calls/roll_call.h"

#include <gtest/gtest.h>

namespace kahuna::cli {
namespace {

// Node n1 answers with this condition and reaches n2. The third voter is down.
RollCall roll_call_with(const std::string& condition) {
  const std::string status = R"({"name": "n1", "serving": true,
      "peers": [{"name": "n2", "connected": true}],
      "partitions": [{"id": 0, "voters": ["n1", "n2", "n3"]}],
      "conditions": [{"condition": ")";
  return {.nodes = {{.status = *parse_json(status + condition + "\"}]}")}}};
}

TEST(RollCallQuorum, LeavesOutANodeWithAHungDisk) {
  EXPECT_EQ(roll_call_with("clock_wrong").without_quorum(), 0U);
  EXPECT_EQ(roll_call_with("disk_hung").without_quorum(), 1U);
}

}  // namespace
}  // namespace kahuna::cli
