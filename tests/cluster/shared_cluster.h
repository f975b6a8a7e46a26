// The fixture of tests that harm no node: all tests of a suite use one cluster.
//
// The suite's name begins with `Shared`, so that ctest runs its tests in one process. Each test
// uses keys of its own and passes in any order.
#pragma once

#include <gtest/gtest.h>

#include <memory>
#include <string>
#include <vector>

#include "tests/cluster/cluster.h"

namespace kahuna::testing {

class SharedCluster : public ::testing::Test {
 public:
  static void TearDownTestSuite() { cluster_.reset(); }

 protected:
  explicit SharedCluster(size_t nodes = 3, std::vector<std::string> flags = {}) {
    if (cluster_) return;
    cluster_ = std::make_unique<Cluster>(nodes, std::move(flags));
    cluster_->start_all();
    EXPECT_TRUE(cluster_->await_ready()) << cluster_->log(0);
  }
  void TearDown() override {
    for (size_t node = 0; node < cluster_->size(); ++node)
      EXPECT_TRUE(cluster_->process(node).running()) << cluster_->log(node);
  }

  static inline std::unique_ptr<Cluster> cluster_;
};

}  // namespace kahuna::testing
