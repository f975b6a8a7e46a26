// `kahuna txn`: what it reads, prints and returns.
#include <gtest/gtest.h>

#include <fstream>

#include "kahuna/cli/output/json.h"
#include "kahuna/partition/format/map.h"
#include "kahuna/partition/format/position.h"
#include "tests/cluster/shared_cluster.h"

namespace kahuna::testing {
namespace {

constexpr size_t kPartitions = 4;

class SharedTxn : public SharedCluster {
 protected:
  SharedTxn() : SharedCluster(3, {"--partitions", std::to_string(kPartitions)}) {}

  static Ran txn(const std::string& text, std::vector<std::string> arguments = {}) {
    arguments.insert(arguments.begin(), "txn");
    return cluster_->run(std::move(arguments), text);
  }
  static void expect(const std::string& text, const std::string& out, int status = 0) {
    const Ran ran = txn(text);
    EXPECT_EQ(ran.out, out) << text << ran.err;
    EXPECT_EQ(ran.status, status) << text << ran.err;
  }
  static cli::Json json(const Ran& ran) {
    auto read = cli::parse_json(ran.out);
    EXPECT_TRUE(read.has_value()) << ran.out << ran.err;
    return read ? *std::move(read) : cli::Json();
  }
  static std::string put(const std::string& key, const std::string& value) {
    return json(cluster_->run({"put", key, value, "--json"}))["version"].text;
  }
  static std::string get(const std::string& key) { return cluster_->run({"get", key}).out; }
  // One key of each partition.
  static std::vector<std::string> spread(const std::string& name) {
    const partition::Map map(partition::founding_descriptors(kPartitions));
    std::vector<std::string> keys;
    for (const partition::Descriptor& each : map) {
      if (each.id == PartitionId()) continue;
      int i = 0;
      while (map.owner_of(partition::position_of(name + std::to_string(i))).id != each.id) ++i;
      keys.push_back(name + std::to_string(i));
    }
    return keys;
  }
};

TEST_F(SharedTxn, RunsOneBranchAndReportsIt) {
  const std::string text =
      "mod(\"job\") > \"0\"\n\nget job\nput job \"taken over\"\n\nput job \"begun\"\nget none\n";
  expect(text, "FAILURE\n\nOK\n\n", 1);
  expect(text, "SUCCESS\n\njob\nbegun\n\nOK\n");
  expect("\ndel job\ndel job2\n", "SUCCESS\n\n1\n\n0\n");
  EXPECT_EQ(get("job"), "");
}

TEST_F(SharedTxn, WarnsOfElseWithoutACondition) {
  expect("\n\nput aa 1\n", "SUCCESS\n");
  EXPECT_NE(txn("\n\nput aa 1\n").err.find("never run"), std::string::npos);
  EXPECT_EQ(txn("\nput aa 1\n").err, "");
}

TEST_F(SharedTxn, ReadsAFileOfAnyEditor) {
  const std::string path = cluster_->place() + "/transaction.txt";
  std::ofstream(path, std::ios::binary)
      << "\xef\xbb\xbf# no conditions\r\n\r\nput from-file \"1 2\"\r\n";
  EXPECT_EQ(txn("", {path}).out, "SUCCESS\n\nOK\n");
  EXPECT_EQ(get("from-file"), "1 2\n");
  EXPECT_EQ(txn("\nget from-file", {"-"}).out, "SUCCESS\n\nfrom-file\n1 2\n");
}

TEST_F(SharedTxn, ComparesValuesVersionsAndCounts) {
  const std::string created = put("c", "1"), modified = put("c", "2");
  const auto holds = [](const std::string& condition) {
    return txn(condition + "\n\nget c\n\nget c").status == 0;
  };
  EXPECT_TRUE(holds("value(\"c\") = \"2\""));
  EXPECT_FALSE(holds("value(\"c\") != \"2\""));
  EXPECT_TRUE(holds("value(\"c\") > \"1\""));
  EXPECT_TRUE(holds("mod(\"c\") = \"" + modified + "\""));
  EXPECT_FALSE(holds("mod(\"c\") = \"0\""));
  EXPECT_TRUE(holds("create(\"c\") = \"" + created + "\""));
  EXPECT_TRUE(holds("ver(\"c\") = \"2\""));
  EXPECT_TRUE(holds("revision(\"c\") = \"1\""));
  EXPECT_TRUE(holds("lease(\"c\") = \"0\""));
  EXPECT_FALSE(holds("ver(\"c\") = \"2\"\nver(\"none\") > \"0\"")) << "all must hold";
  EXPECT_TRUE(holds("create(\"none\") = \"0\"\nmod(\"none\") = \"0\"\nver(\"none\") = \"0\""));
  EXPECT_FALSE(holds("value(\"none\") != \"x\"")) << "a key that is not there has no value";
}

TEST_F(SharedTxn, PrintsJson) {
  put("j/old", "1");
  const Ran ran = txn("\nput j/new 2\nget j/new\ndel j/old\nget j/old\n", {"--json"});
  EXPECT_EQ(ran.status, 0) << ran.err;
  const cli::Json reply = json(ran);
  EXPECT_TRUE(reply["succeeded"].is_true());
  const auto& results = reply["results"].items;
  ASSERT_EQ(results.size(), 4u);
  EXPECT_EQ(results[0]["step"].text, "put");
  EXPECT_EQ(results[0]["key"].text, "j/new");
  EXPECT_EQ(results[1]["value"].text, "2");
  // What it has written itself has the transaction's version.
  EXPECT_EQ(results[1]["revision"].kind, cli::Json::Kind::kNull);
  EXPECT_TRUE(results[2]["deleted"].is_true());
  EXPECT_FALSE(results[3]["found"].is_true());
  const Ran refused = txn("ver(\"j/new\") = \"7\"\n\nget j/new\n", {"--json"});
  EXPECT_EQ(refused.status, 1);
  EXPECT_FALSE(json(refused)["succeeded"].is_true());
}

TEST_F(SharedTxn, WritesKeysOfAllPartitionsAtOnce) {
  const std::vector<std::string> keys = spread("far");
  ASSERT_EQ(keys.size(), kPartitions);
  std::string conditions, puts;
  for (const std::string& key : keys) {
    conditions += "ver(\"" + key + "\") = \"0\"\n";
    puts += "put " + key + " mine\n";
  }
  expect(conditions + "\n" + puts, "SUCCESS\n\nOK\n\nOK\n\nOK\n\nOK\n");
  std::string version;
  for (const std::string& key : keys) {
    const cli::Json found = json(cluster_->run({"get", key, "--json"}));
    EXPECT_EQ(found["value"].text, "mine");
    if (version.empty()) version = found["version"].text;
    EXPECT_EQ(found["version"].text, version);
  }
  expect(conditions + "\n" + puts + "\nget " + keys[1], "FAILURE\n\n" + keys[1] + "\nmine\n", 1);
  expect("ver(\"" + keys[0] + "\") = \"1\"\nver(\"" + keys[3] + "\") = \"9\"\n\nput " + keys[0] +
             " theirs\n",
         "FAILURE\n", 1);
  EXPECT_EQ(get(keys[0]), "mine\n");
}

TEST_F(SharedTxn, OfEphemeralKeysLiesInOneBucket) {
  const std::string text = "ver(\"e/1\") = \"0\"\n\nput e/1 a\nput e/2 b\n\nget e/2\n";
  EXPECT_EQ(txn(text, {"--ephemeral"}).out, "SUCCESS\n\nOK\n\nOK\n");
  EXPECT_EQ(txn(text, {"--ephemeral"}).out, "FAILURE\n\ne/2\nb\n");
  EXPECT_EQ(get("e/1"), "") << "persistent keys have names of their own";
  const std::vector<std::string> keys = spread("gone");
  const Ran refused = txn("\nput " + keys[0] + " 1\nput " + keys[1] + " 1\n", {"--ephemeral"});
  EXPECT_EQ(refused.status, 2);
  EXPECT_NE(refused.err.find("the same name up to the last '/'"), std::string::npos) << refused.err;
  EXPECT_EQ(cluster_->run({"get", keys[0], "--ephemeral"}).status, 1);
}

TEST_F(SharedTxn, ReportsErrorsAndChangesNothing) {
  const auto expect_said = [](const std::string& said, const Ran& ran) {
    EXPECT_EQ(ran.status, 2) << ran.err;
    EXPECT_EQ(ran.out, "");
    EXPECT_NE(ran.err.find(said), std::string::npos) << ran.err;
  };
  expect_said("line 3: 'incr' is no step", txn("\nput wrong 1\nincr wrong\n"));
  expect_said("does nothing", txn(""));
  expect_said("writes each key once", txn("\nput wrong 1\nput wrong 2\n"));
  expect_said("reserved", txn("\nput wrong 1\nput __kahuna:roster 2\n"));
  expect_said("UTF-8", txn("\nput wrong caf\xe9\n"));
  std::string many = "\n";
  for (int i = 0; i < 100'001; ++i) many += "put wrong" + std::to_string(i) + " 1\n";
  expect_said("100000", txn(many));
  expect_said("bytes", txn("\nput wrong 1\nput large " + std::string(3'000'000, 'x') + "\n"));
  EXPECT_EQ(cluster_->run({"get", "wrong"}).status, 1);
  const Ran missing = txn("", {"/no/such/file"});
  EXPECT_NE(missing.status, 0);
  EXPECT_NE(missing.err.find("/no/such/file"), std::string::npos) << missing.err;
}

}  // namespace
}  // namespace kahuna::testing
