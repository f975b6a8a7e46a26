// `import` and `delete --prefix` count exactly when their batches meet conflicts and boundaries.
#include <gtest/gtest.h>

#include "tests/cluster/shared_cluster.h"

namespace kahuna::testing {
namespace {

class SharedBatchedVerbs : public SharedCluster {
 protected:
  SharedBatchedVerbs() : SharedCluster(3, {"--partitions", "4"}) {}

  std::string output_of(std::vector<std::string> arguments, const std::string& input = "") {
    arguments.insert(arguments.end(), {"--timeout", "60"});
    const Ran ran = cluster_->run(arguments, input);
    EXPECT_EQ(ran.status, 0) << arguments[0] << ": " << ran.err;
    return ran.out;
  }
  static std::string file_of(const std::string& prefix, int keys) {
    std::string text = "key,value\n";
    for (int i = 0; i < keys; ++i) text += prefix + std::to_string(i) + ",new\n";
    return text;
  }
};

TEST_F(SharedBatchedVerbs, ABatchMaySpanTheSplitOfItsBucket) {
  output_of({"put", "b/1", "old", "b/7", "old"});
  output_of({"split", "b/5"});
  EXPECT_EQ(output_of({"import", "-", "--nx"}, file_of("b/", 3000)), "2998 written, 2 skipped\n");
  EXPECT_EQ(output_of({"get", "b/7"}), "old\n");
  EXPECT_EQ(output_of({"import", "-"}, file_of("b/", 3000)), "3000 written, 0 skipped\n");
  EXPECT_EQ(output_of({"get", "b/7"}), "new\n");
  EXPECT_EQ(output_of({"delete", "--prefix", "b/"}), "3000\n");
  EXPECT_EQ(output_of({"export", "b/"}), "");
}

TEST_F(SharedBatchedVerbs, KeysOfManyBucketsAreCountedOverSeveralCalls) {
  EXPECT_EQ(output_of({"import", "-"}, file_of("user:", 16'000)), "16000 written, 0 skipped\n");
  EXPECT_EQ(output_of({"delete", "--prefix", "user:"}), "16000\n");
  EXPECT_EQ(output_of({"import", "-", "--nx"}, file_of("user:", 500)), "500 written, 0 skipped\n");
}

TEST_F(SharedBatchedVerbs, EphemeralKeysAreDeletedInBatchesToo) {
  std::vector<std::string> arguments{"put", "--ephemeral"};
  for (int i = 0; i < 200; ++i) arguments.insert(arguments.end(), {"e:" + std::to_string(i), "v"});
  output_of(arguments);
  EXPECT_EQ(output_of({"delete", "--prefix", "e:", "--ephemeral"}), "200\n");
}

}  // namespace
}  // namespace kahuna::testing
