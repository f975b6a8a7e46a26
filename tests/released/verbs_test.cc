// Verbs of the last release with new servers, and new verbs with its servers.
#include <gtest/gtest.h>

#include "tests/cluster/cluster.h"
#include "tests/released/release.h"

namespace kahuna::testing {
namespace {

class ReleasedVerbs : public ::testing::Test {
 protected:
  void SetUp() override { release_.require_program(); }
  void start(const std::string& server) {
    cluster_.set_binary(server);
    cluster_.start_all();
    ASSERT_TRUE(cluster_.await_ready()) << cluster_.log(0);
  }
  // What a verb prints, if it exits as expected.
  std::string run(std::vector<std::string> arguments, int status = 0) const {
    arguments.insert(arguments.end(), {"--endpoints", cluster_.endpoints()});
    const Ran ran = run_kahuna(arguments, "", client_);
    if (ran.status == status) return ran.out;
    return arguments[0] + " exits with " + std::to_string(ran.status) + ": " + ran.out + ran.err;
  }
  void expect_verbs_work() const {
    // In many partitions, so that some leader is not the server that is asked first.
    for (int i = 0; i < 20; ++i) {
      const std::string key = "k" + std::to_string(i) + "/x", value = std::to_string(i);
      EXPECT_EQ(run({"put", key, value}), "revision 0\n");
      EXPECT_EQ(run({"get", key}), value + "\n");
    }
    EXPECT_EQ(run({"put", "k1/x", "new", "--if-revision", "0"}), "revision 1\n");
    EXPECT_EQ(run({"put", "k1/x", "other", "--nx"}, 1), "");
    EXPECT_EQ(run({"put", "k1/y", ""}), "revision 0\n");
    EXPECT_EQ(run({"scan", "k1"}), "k1/x\tnew\nk1/y\t\n");
    EXPECT_EQ(run({"exists", "k1/x"}), "yes\n");
    EXPECT_EQ(run({"delete", "k1/x"}), "revision 2\n");
    EXPECT_EQ(run({"delete", "k1/x"}, 1), "");
    EXPECT_EQ(run({"exists", "k1/x"}, 1), "no\n");
    EXPECT_EQ(run({"get", "k1/x"}, 1), "");
    const std::string status = run({"status"}), members = run({"members", "list"});
    for (const Address& address : cluster_.addresses()) {
      EXPECT_NE(status.find(to_string(address) + "  serving"), std::string::npos) << status;
      EXPECT_NE(members.find(to_string(address) + "  member"), std::string::npos) << members;
    }
    const std::string scrub = run({"scrub"});
    EXPECT_NE(scrub.find("n3"), std::string::npos) << scrub;
    EXPECT_EQ(run({"move-leader", "1", "n2"}), "partition 1 is led by n2\n");
    // Clients that live longer learn which server leads what.
    const std::string bench = run({"bench", "--duration", "1", "--warmup", "0", "--keys", "200",
                                   "--connections", "4", "--rate", "300"});
    EXPECT_NE(bench.find("; 0 failed, 0 of unknown outcome"), std::string::npos) << bench;
  }

  Release release_{kLastRelease};
  std::string client_ = kahuna_binary();
  Cluster cluster_{3, {"--scrub-mib-per-second", "1000"}};
};

TEST_F(ReleasedVerbs, OfTheLastReleaseWorkWithNewServers) {
  start(kahuna_binary());
  client_ = release_.binary();
  expect_verbs_work();
}

TEST_F(ReleasedVerbs, WorkWithServersOfTheLastRelease) {
  start(release_.binary());
  expect_verbs_work();
}

}  // namespace
}  // namespace kahuna::testing
