// Locks, elections, sequences and watches from the command line, and the recipes of the manual.
#include <gtest/gtest.h>

#include <algorithm>
#include <chrono>
#include <fstream>
#include <thread>

#include "kahuna/cli/output/json.h"
#include "tests/cluster/shared_cluster.h"

namespace kahuna::testing {
namespace {

class SharedLocks : public SharedCluster {
 protected:
  static Ran run(std::vector<std::string> arguments) {
    arguments.insert(arguments.begin() + 1, {"--endpoints", cluster_->endpoints()});
    return run_kahuna(arguments);
  }
  static bool await_waiting(const std::string& lock, const std::string& waiting) {
    for (int i = 0; i < 500; ++i) {
      const Ran ran = run({"locks", lock, "--json"});
      if (ran.out.find("\"waiting\":" + waiting) != std::string::npos) return true;
      std::this_thread::sleep_for(std::chrono::milliseconds(20));
    }
    return false;
  }
};

TEST_F(SharedLocks, HaveAProgramRunWhileTheyAreHeld) {
  const Ran ran = run({"lock", "job", "--", "sh", "-c", "echo $KAHUNA_FENCING_TOKEN -x; exit 3"});
  EXPECT_EQ(ran.out, "0 -x\n") << ran.err;
  EXPECT_EQ(ran.status, 3);
  EXPECT_EQ(run({"lock", "job", "--", "sh", "-c", "kill -TERM $$"}).status, 128 + 15);
  EXPECT_EQ(run({"lock", "job", "--", "no-such-program"}).status, 127);
  EXPECT_EQ(run({"locks", "job"}).out, "");
  EXPECT_EQ(run({"lock", ""}).status, 2);
}

TEST_F(SharedLocks, AreGivenInTheOrderOfTheQueue) {
  const std::string place = cluster_->place();
  const std::string owner = run({"lock", "queue", "--ttl", "1m"}).out.substr(0, 32);
  std::vector<std::unique_ptr<Process>> waiting;
  for (int i = 0; i < 3; ++i) {
    waiting.push_back(std::make_unique<Process>(
        std::vector<std::string>{"lock", "queue", "--endpoints", cluster_->endpoints(), "--", "sh",
                                 "-c", "echo " + std::to_string(i) + " >> " + place + "/order"},
        place + "/queue" + std::to_string(i) + ".log"));
    ASSERT_TRUE(await_waiting("queue", std::to_string(i + 1)));
  }
  EXPECT_EQ(run({"lock", "queue", "--wait", "0"}).status, 1);
  EXPECT_EQ(run({"unlock", "queue", "--owner", "another"}).status, 1);
  EXPECT_EQ(run({"unlock", "queue"}).status, 2);
  EXPECT_EQ(run({"unlock", "queue", "--owner", owner}).status, 0);
  for (auto& each : waiting) EXPECT_EQ(each->wait(Duration::seconds(30)), 0);
  std::ifstream order(place + "/order");
  const std::string text((std::istreambuf_iterator<char>(order)), {});
  EXPECT_EQ(text, "0\n1\n2\n");
}

TEST(Locks, KeepTheirQueueWhenTheLeaderMoves) {
  Cluster cluster(3, {"--partitions", "1"});
  cluster.start_all();
  ASSERT_TRUE(cluster.await_ready()) << cluster.log(0);
  const std::string owner = cluster.run({"lock", "queue", "--ttl", "5m"}).out.substr(0, 32);
  const auto await_waiting = [&](int count) {
    const std::string shown = "\"waiting\":" + std::to_string(count);
    for (int i = 0; i < 1000; ++i)
      if (cluster.run({"locks", "queue", "--json"}).out.find(shown) != std::string::npos)
        return true;
    return false;
  };
  std::vector<std::unique_ptr<Process>> waiting;
  for (int i = 1; i <= 6; ++i) {
    const std::string append = "printf " + std::to_string(i) + " >> " + cluster.place() + "/order";
    waiting.push_back(std::make_unique<Process>(
        std::vector<std::string>{"lock", "queue", "--endpoints", cluster.endpoints(), "--", "sh",
                                 "-c", append},
        cluster.place() + "/waiter" + std::to_string(i) + ".log"));
    ASSERT_TRUE(await_waiting(i));
    if (i % 2 == 1) continue;
    ASSERT_EQ(cluster.run({"move-leader", "1", "n" + std::to_string(i / 2)}).status, 0);
    // The former leader sends the places once it knows the next one.
    ASSERT_TRUE(cluster.await_ready());
    std::this_thread::sleep_for(std::chrono::milliseconds(200));
    ASSERT_TRUE(await_waiting(i));
  }
  EXPECT_EQ(cluster.run({"unlock", "queue", "--owner", owner}).status, 0);
  for (auto& waiter : waiting) EXPECT_EQ(waiter->wait(Duration::seconds(30)), 0);
  std::string order;
  std::ifstream(cluster.place() + "/order") >> order;
  EXPECT_EQ(order, "123456");
}

// Another client takes it by force: the holder learns it when it renews, and stops the program.
TEST_F(SharedLocks, StopTheProgramWhenTheyAreLost) {
  Process holder(
      {"lock", "lost", "--ttl", "5s", "--endpoints", cluster_->endpoints(), "--", "sleep", "60"},
      cluster_->place() + "/lost.log");
  for (int i = 0; i < 500 && run({"locks", "lost"}).out.empty(); ++i)
    std::this_thread::sleep_for(std::chrono::milliseconds(20));
  EXPECT_EQ(run({"unlock", "lost", "--force"}).status, 0);
  EXPECT_EQ(holder.wait(Duration::seconds(30)), 128 + 15);
}

TEST_F(SharedLocks, AreFreeAtOnceWhenAWaiterGivesUp) {
  const std::string owner = run({"lock", "patience", "--ttl", "1m"}).out.substr(0, 32);
  Process waiter({"lock", "patience", "--endpoints", cluster_->endpoints(), "--", "true"},
                 cluster_->place() + "/patience.log");
  ASSERT_TRUE(await_waiting("patience", "1"));
  waiter.signal(SIGTERM);
  EXPECT_EQ(waiter.wait(Duration::seconds(30)), 128 + 15);
  EXPECT_TRUE(await_waiting("patience", "0"));
  EXPECT_EQ(run({"unlock", "patience", "--owner", owner}).status, 0);
  EXPECT_EQ(run({"lock", "patience", "--wait", "0", "--", "true"}).status, 0);
}

TEST_F(SharedLocks, SequenceErrorsNameTheCause) {
  EXPECT_EQ(run({"seq", "next", "none"}).status, 1);
  EXPECT_EQ(run({"seq", "create", "short", "--max", "2"}).status, 0);
  EXPECT_EQ(run({"seq", "create", "short"}).status, 1);
  EXPECT_EQ(run({"seq", "next", "short"}).out, "1\n");
  EXPECT_EQ(run({"seq", "next", "short"}).out, "2\n");
  const Ran over = run({"seq", "next", "short"});
  EXPECT_EQ(over.status, 2);
  EXPECT_NE(over.err.find("no more values"), std::string::npos) << over.err;
  EXPECT_EQ(run({"seq", "alter", "short", "--max", "9"}).status, 0);
  EXPECT_EQ(run({"seq", "next", "short"}).out, "3\n");
  EXPECT_EQ(run({"seq", "reserve", "short"}).status, 2);
  EXPECT_EQ(run({"seq", "create", "odd", "--increment", "x"}).status, 2);
  EXPECT_EQ(run({"seq", "next", "short", "--ephemeral"}).status, 2);
}

TEST_F(SharedLocks, WatchesResumeAfterAnEvent) {
  for (const char* value : {"1", "2", "3"}) run({"put", "watched/k", value});
  const std::string version = run({"history", "watched/k", "--json"}).out;
  // Since the first: versions of the last ten minutes can be watched.
  const size_t at = version.rfind("\"version\":\"") + 11;
  const std::string from = version.substr(at, version.find('"', at) - at);
  const Ran rest = run({"watch", "watched/", "--prefix", "--from",
                        std::to_string(std::stoull(from) - 1), "--count", "3", "--json"});
  EXPECT_EQ(std::count(rest.out.begin(), rest.out.end(), '\n'), 3) << rest.out << rest.err;
  const size_t token = rest.out.find("\"token\":\"") + 9;
  const Ran next = run({"watch", "watched/", "--prefix", "--from",
                        rest.out.substr(token, rest.out.find('"', token) - token), "--count", "2"});
  EXPECT_EQ(next.out, "put\twatched/k\t2\nput\twatched/k\t3\n") << next.err;
  EXPECT_EQ(run({"watch", "k", "--from", "yesterday"}).status, 2);
}

// docs/guides/recipes.md: each program, and what it prints.
TEST_F(SharedLocks, RecipesWork) {
  std::ifstream file(KAHUNA_RECIPES);
  const std::string page((std::istreambuf_iterator<char>(file)), {});
  size_t at = 0, recipes = 0;
  const auto block = [&](const std::string& kind) {
    const std::string begin = "\n```" + kind + "\n";
    const size_t from = page.find(begin, at);
    if (from == std::string::npos) return std::string();
    const size_t first = from + begin.size();
    at = page.find("\n```\n", first);
    return page.substr(first, at + 1 - first);
  };
  for (std::string program = block("sh"); !program.empty(); program = block("sh"), ++recipes) {
    const std::string expected = block("text");
    const std::string path = cluster_->place() + "/recipe.sh";
    std::ofstream(path) << "export KAHUNA_ENDPOINTS=" << cluster_->endpoints()
                        << "\nPATH=$(dirname " << kahuna_binary() << "):$PATH\n"
                        << program << "wait\n";
    const Ran ran = run_kahuna({path}, "", "/bin/bash");
    EXPECT_EQ(ran.out, expected) << program << ran.err;
  }
  EXPECT_EQ(recipes, 9u);
}

}  // namespace
}  // namespace kahuna::testing
