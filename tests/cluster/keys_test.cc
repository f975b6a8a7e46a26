// What keys can do, from the command line: expire, go with a lease, be listed, be read as they were.
#include <gtest/gtest.h>

#include <chrono>
#include <thread>

#include "kahuna/cli/output/json.h"
#include "tests/cluster/shared_cluster.h"

namespace kahuna::testing {
namespace {

class SharedKeys : public SharedCluster {
 protected:
  static Ran run(std::vector<std::string> arguments) { return cluster_->run(std::move(arguments)); }
  static void expect(std::vector<std::string> arguments, const std::string& out, int status = 0) {
    const Ran ran = run(arguments);
    EXPECT_EQ(ran.out, out) << arguments[0] << " " << arguments[1] << ": " << ran.err;
    EXPECT_EQ(ran.status, status) << arguments[0] << " " << arguments[1] << ": " << ran.err;
  }
  static cli::Json json(std::vector<std::string> arguments) {
    arguments.emplace_back("--json");
    const Ran ran = run(std::move(arguments));
    auto read = cli::parse_json(ran.out);
    EXPECT_TRUE(read.has_value()) << ran.out << ran.err;
    return read ? *std::move(read) : cli::Json();
  }
  static bool await_gone(const std::string& key) {
    const auto end = std::chrono::steady_clock::now() + std::chrono::seconds(60);
    while (std::chrono::steady_clock::now() < end) {
      if (run({"get", key}).status == 1) return true;
      std::this_thread::sleep_for(std::chrono::milliseconds(20));
    }
    return false;
  }
};

TEST_F(SharedKeys, ExpireWhenTheirTimeIsOver) {
  expect({"put", "short", "v", "--ttl", "300ms"}, "revision 0\n");
  EXPECT_TRUE(await_gone("short"));
  EXPECT_TRUE(run({"put", "short", "v", "--if-revision", "0"}).err.contains("has expired"));
  expect({"put", "short", "v"}, "revision 1\n");
  expect({"put", "long", "v", "--ttl", "1h"}, "revision 0\n");
  const double left = std::stod(json({"get", "long"})["ttl_ms"].text);
  EXPECT_GT(left, 3'000'000);
  EXPECT_LE(left, 3'600'000);
  expect({"put", "long", "w", "--keep-ttl"}, "revision 1\n");
  EXPECT_FALSE(json({"get", "long"})["ttl_ms"].text.empty());
  EXPECT_FALSE(json({"get", "long", "short"})["items"].items.at(0)["ttl_ms"].text.empty());
  expect({"persist", "long"}, "");
  EXPECT_TRUE(json({"get", "long"})["ttl_ms"].text.empty());
  expect({"extend", "long", "200ms"}, "");
  EXPECT_TRUE(await_gone("long"));
  EXPECT_EQ(run({"extend", "long", "1s"}).status, 1);
  EXPECT_EQ(run({"put", "k", "v", "--ttl", "soon"}).status, 2);
}

TEST_F(SharedKeys, EndWithTheirLease) {
  std::string lease = run({"lease", "grant", "1h"}).out;
  ASSERT_EQ(lease.size(), 17u);
  lease.pop_back();
  expect({"put", "leased/1", "v", "--lease", lease}, "revision 0\n");
  expect({"put", "leased/2", "v", "--lease", lease}, "revision 0\n");
  expect({"put", "leased/2", "mine"}, "revision 1\n");
  EXPECT_EQ(json({"lease", "show", lease})["keys"].items.size(), 1u);
  expect({"lease", "revoke", lease}, "");
  EXPECT_TRUE(await_gone("leased/1"));
  expect({"get", "leased/2"}, "mine\n");
  const Ran late = run({"put", "leased/1", "v", "--lease", lease});
  EXPECT_EQ(late.status, 2);
  EXPECT_NE(late.err.find("has ended"), std::string::npos) << late.err;
  EXPECT_EQ(run({"lease", "renew", lease}).status, 1);
}

TEST_F(SharedKeys, AreListedByPrefixWhereverTheyLie) {
  expect({"put", "tree/a", "1", "tree/a/b", "2", "tree/c", "3", "treetop", "4"},
         "tree/a\trevision 0\ntree/a/b\trevision 0\ntree/c\trevision 0\ntreetop\trevision 0\n");
  expect({"list", "tree"}, "tree/a\ntree/a/b\ntree/c\ntreetop\n");
  expect({"list", "tree/", "--folders"}, "tree/a\ntree/a/\ntree/c\n");
  const Ran first = run({"list", "tree", "--limit", "2"});
  EXPECT_EQ(first.out, "tree/a\ntree/a/b\n");
  EXPECT_NE(first.err.find("--from 'tree/c'"), std::string::npos) << first.err;
  expect({"scan", "tree", "--keys-only", "--reverse"}, "tree/c\ntree/a\n");
  expect({"scan", "tree", "--count"}, "2\n");
  expect({"scan", "tree", "--from", "b"}, "tree/c\t3\n");
  expect({"scan", "tree/", "--from", "b"}, "tree/c\t3\n");
  expect({"delete", "--prefix", "tree/"}, "3\n");
  expect({"list", "tree"}, "treetop\n");
}

TEST_F(SharedKeys, AreReadAsTheyWere) {
  // Writes of one moment share a version: the next one comes when the leader has observed a later time.
  const auto pass = [&](const std::string& version) {
    for (int i = 0; i < 1000; ++i)
      if (std::stoull(json({"put", "shop/probe", "x"})["version"].text) > std::stoull(version))
        return;
    FAIL() << version;
  };
  const std::string before = json({"put", "shop/price", "10"})["version"].text;
  ASSERT_FALSE(before.empty());
  std::string held = run({"hold", "prices", "--ttl", "1m"}).out;
  held.pop_back();
  pass(held);
  expect({"put", "shop/price", "12"}, "revision 1\n");
  expect({"delete", "shop/price"}, "revision 2\n");
  expect({"get", "shop/price", "--as-of", before}, "10\n");
  expect({"get", "shop/price", "--as-of", held}, "10\n");
  expect({"get", "shop/price", "--as-of", "0s"}, "", 1);
  expect({"get", "shop/price", "--revision", "1"}, "12\n");
  const cli::Json history = json({"history", "shop/price"});
  ASSERT_EQ(history["versions"].items.size(), 3u);
  EXPECT_TRUE(history["versions"].items[0]["deleted"].is_true());
  EXPECT_EQ(history["versions"].items[2]["value"].text, "10");
  for (int i = 0; i < 14; ++i) run({"put", "long-history", std::string(100'000, 'x')});
  EXPECT_EQ(json({"history", "long-history"})["versions"].items.size(), 14u);
  EXPECT_NE(run({"help", "history"}).out.find("--limit"), std::string::npos);
  EXPECT_NE(run({"lease"}).err.find("grant | renew"), std::string::npos);
  const Ran future = run({"get", "shop/price", "--as-of", "2200-01-01"});
  EXPECT_EQ(future.status, 2);
  EXPECT_NE(future.err.find("in the future"), std::string::npos) << future.err;
  expect({"hold", "prices", "--release"}, "");
}

TEST(Keys, WereAbsentBeforeAClusterThatIsYoungerThanItsRetention) {
  Cluster cluster(1);
  cluster.start_all();
  ASSERT_TRUE(cluster.await_ready()) << cluster.log(0);
  ASSERT_EQ(cluster.run({"put", "price", "10"}).status, 0);
  const Ran past = cluster.run({"get", "price", "--as-of", "9m"});
  EXPECT_EQ(past.status, 1) << past.err;
  const Ran beyond = cluster.run({"get", "price", "--as-of", "1d"});
  EXPECT_NE(beyond.err.find("not kept any more"), std::string::npos) << beyond.err;
}

TEST_F(SharedKeys, ManyAreEvaluatedIndependently) {
  expect({"put", "m1", "a", "m2", "b"}, "m1\trevision 0\nm2\trevision 0\n");
  expect({"put", "m2", "c", "m3", "d", "--nx"}, "m2\tnot done\nm3\trevision 0\n", 1);
  expect({"get", "m1", "nothing", "m2"}, "m1\ta\nm2\tb\n", 1);
  expect({"put", "empty", ""}, "revision 0\n");
  expect({"get", "m1", "empty"}, "m1\ta\nempty\t\n");
  expect({"exists", "m1", "nothing"}, "m1\tyes\nnothing\tno\n", 1);
  expect({"delete", "m1", "--if-value", "z"}, "", 1);
  expect({"delete", "m1", "m2", "m3"}, "m1\trevision 1\nm2\trevision 1\nm3\trevision 1\n");
  EXPECT_EQ(run({"put", "a", "b", "c"}).status, 2);
}

}  // namespace
}  // namespace kahuna::testing
