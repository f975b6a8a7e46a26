// Members that are started again under another address, while --founders says where they were.
#include <gtest/gtest.h>

#include <chrono>
#include <thread>

#include "kahuna/cli/output/json.h"
#include "tests/cluster/cluster.h"
#include "tests/cluster/ports.h"

namespace kahuna::testing {
namespace {

class Addresses : public ::testing::Test {
 protected:
  void SetUp() override {
    cluster_.start_all();
    ASSERT_TRUE(cluster_.await_ready()) << cluster_.log(0);
  }
  Address elsewhere() { return {"127.0.0.1", reserve_ports(1).front()}; }
  // A majority needs all that run.
  void expect_write(const std::string& why) {
    const Ran ran = cluster_.run({"put", "k", "v", "--timeout", "30"});
    EXPECT_EQ(ran.status, 0) << why << ": " << ran.err << cluster_.log(1) << cluster_.log(2);
  }
  // The members' record says so, according to the notified node at `at`.
  bool await_listed(const std::string& name, const Address& address, const Address& at) {
    const auto end = std::chrono::steady_clock::now() + std::chrono::seconds(30);
    while (std::chrono::steady_clock::now() < end) {
      const Ran ran = run_kahuna({"members", "list", "--json", "--endpoints", to_string(at)});
      if (const auto list = cli::parse_json(ran.out))
        for (const cli::Json& member : list->items)
          if (member["name"].text == name && member["address"].text == to_string(address))
            return true;
      std::this_thread::sleep_for(std::chrono::milliseconds(50));
    }
    return false;
  }

  Cluster cluster_{3};
};

TEST_F(Addresses, MovedMembersFindEachOtherThroughAThird) {
  for (const size_t node : {1, 2}) cluster_.kill(node);
  for (const size_t node : {1, 2}) {
    cluster_.move(node, elsewhere());
    cluster_.start(node);
    expect_write("one that moved, and one that did not");
  }
  const std::vector<Address> addresses = cluster_.addresses();
  EXPECT_TRUE(await_listed("n2", addresses[1], addresses[0])) << cluster_.log(0);
  EXPECT_TRUE(await_listed("n3", addresses[2], addresses[0])) << cluster_.log(0);
  EXPECT_TRUE(await_listed("n2", addresses[1], addresses[2])) << cluster_.log(2);
  cluster_.kill(0);
  expect_write("those that moved");
  EXPECT_NE(cluster_.log(1).find("event=member-moved"), std::string::npos) << cluster_.log(1);
  // Their directories know it from now on.
  for (const size_t node : {1, 2}) cluster_.kill(node);
  for (const size_t node : {1, 2}) cluster_.start(node);
  expect_write("those that moved, after a restart");
}

TEST_F(Addresses, TwoMembersChangePlaces) {
  const std::vector<Address> before = cluster_.addresses();
  for (const size_t node : {1, 2}) cluster_.kill(node);
  cluster_.move(1, before[2]);
  cluster_.move(2, before[1]);
  for (const size_t node : {1, 2}) cluster_.start(node);
  expect_write("all");
  EXPECT_TRUE(await_listed("n2", before[2], before[0])) << cluster_.log(0);
  EXPECT_TRUE(await_listed("n3", before[1], before[0])) << cluster_.log(0);
  cluster_.kill(0);
  expect_write("those that changed places");
}

TEST_F(Addresses, AMemberThatReachesNoMajoritySaysSo) {
  for (size_t node = 0; node < 3; ++node) cluster_.kill(node);
  cluster_.start(1);
  const auto end = std::chrono::steady_clock::now() + std::chrono::seconds(60);
  while (cluster_.log(1).find("event=cut-off") == std::string::npos &&
         std::chrono::steady_clock::now() < end)
    std::this_thread::sleep_for(std::chrono::milliseconds(100));
  EXPECT_NE(cluster_.log(1).find("asked=\"n1 at " + to_string(cluster_.addresses()[0])),
            std::string::npos)
      << cluster_.log(1);
}

}  // namespace
}  // namespace kahuna::testing
