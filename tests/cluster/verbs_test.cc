// The verbs against a running cluster: what they print and how they exit.
#include <gtest/gtest.h>

#include <algorithm>
#include <fstream>
#include <sstream>

#include "kahuna/cli/output/json.h"
#include "kahuna/client/client.h"
#include "net/loop.h"
#include "tests/cluster/ports.h"
#include "tests/cluster/shared_cluster.h"

namespace kahuna::testing {
namespace {

class SharedVerbs : public SharedCluster {
 protected:
  SharedVerbs() : SharedCluster(3, {"--scrub-mib-per-second", "1000"}) {}
  static Ran run(std::vector<std::string> words, const std::string& input = "") {
    return cluster_->run(std::move(words), input);
  }
};

TEST(Shell, CompletesVerbsAndFlags) {
  TemporaryDirectory dir;
  const std::string script = dir.path() + "/script", answers = dir.path() + "/answers",
                    program = kahuna_binary();
  std::ofstream(script) << "source <(" << program << " completion bash)\n"
                        << "ask() { COMP_WORDS=(" << program
                        << " \"$@\"); COMP_CWORD=$#; _kahuna; echo \"${COMPREPLY[@]}\"; }\n"
                        << "ask m; ask sc; ask ru; ask sh; ask put --if-v; ask run --ch\n";
  ASSERT_EQ(std::system(("bash " + script + " > " + answers).c_str()), 0);
  EXPECT_EQ(read_file(answers), "members merge move-leader\nscan scrub\nrun\nshell\n--if-value\n--check\n");
}

TEST(Shell, VersionIsAVerbAndAFlag) {
  const Ran verb = run_kahuna({"version"});
  EXPECT_EQ(verb.status, 0);
  EXPECT_EQ(verb.out.substr(0, 7), "kahuna ");
  const std::string line = run_kahuna({"--version"}).out;
  EXPECT_EQ(line.find('\n'), line.size() - 1);
  EXPECT_TRUE(verb.out.starts_with(line + "RocksDB ")) << verb.out;
}

TEST_F(SharedVerbs, PutThenGetPrintsTheValueAlone) {
  EXPECT_EQ(run({"put", "greeting", "aloha"}).status, 0);
  const Ran got = run({"get", "greeting"});
  EXPECT_EQ(got.status, 0);
  EXPECT_EQ(got.out, "aloha\n");
  EXPECT_EQ(got.err, "");
}

TEST_F(SharedVerbs, EveryNodeAcceptsEveryRequest) {
  for (size_t i = 0; i < 3; ++i) {
    const std::string endpoint = to_string(cluster_->addresses()[i]);
    const std::string key = "any-" + std::to_string(i);
    EXPECT_EQ(run_kahuna({"put", key, "v", "--endpoints", endpoint}).status, 0);
    for (const Address& address : cluster_->addresses()) {
      EXPECT_EQ(run_kahuna({"get", key, "--endpoints", to_string(address)}).out, "v\n");
    }
  }
}

TEST_F(SharedVerbs, MoveLeaderMakesThatNodeLead) {
  for (const char* node : {"n1", "n2", "n3", "n1"}) {
    const Ran moved = run({"move-leader", "2", node});
    EXPECT_EQ(moved.status, 0) << moved.err;
    EXPECT_EQ(moved.out, std::string("partition 2 is led by ") + node + "\n");
  }
  const Result<cli::Json> json = cli::parse_json(run({"move-leader", "2", "n2", "--json"}).out);
  ASSERT_TRUE(json);
  EXPECT_EQ((*json)["leader"].text, "n2");
}

TEST_F(SharedVerbs, MoveLeaderRefusesWhatIsNotThere) {
  const Ran node = run({"move-leader", "2", "nobody"});
  EXPECT_EQ(node.status, 2);
  EXPECT_NE(node.err.find("no node of this cluster is named 'nobody'"), std::string::npos);
  EXPECT_EQ(run({"move-leader", "99", "n1"}).status, 2);
}

TEST_F(SharedVerbs, ScrubReadsWhatNodesHaveOnTheirDisks) {
  const Ran all = run({"scrub"});
  EXPECT_EQ(all.status, 0) << all.out << all.err;
  for (const char* node : {"n1", "n2", "n3"})
    EXPECT_NE(all.out.find(std::string(node) + ": "), std::string::npos) << all.out;
  EXPECT_NE(all.out.find("MiB read, no damage"), std::string::npos);
  const Result<cli::Json> json = cli::parse_json(run({"scrub", "--node", "n2", "--json"}).out);
  ASSERT_TRUE(json);
  ASSERT_EQ(json->items.size(), 1u);
  const cli::Json& n2 = json->items[0];
  EXPECT_EQ(n2["name"].text, "n2");
  EXPECT_EQ(n2["scrub"].text, "2");
  EXPECT_FALSE(n2["running"].is_true());
  EXPECT_GT(std::stoull(n2["bytes"].text), 4u << 20);
  EXPECT_TRUE(n2["damaged"].items.empty());
  const Ran nobody = run({"scrub", "--node", "nobody"});
  EXPECT_EQ(nobody.status, 2);
  EXPECT_NE(nobody.err.find("no node that answers is named 'nobody'"), std::string::npos)
      << nobody.err;
}

TEST_F(SharedVerbs, GetOfNothingExitsWithOne) {
  const Ran got = run({"get", "nothing"});
  EXPECT_EQ(got.status, 1);
  EXPECT_EQ(got.out, "");
}

TEST_F(SharedVerbs, AValueMayComeFromStdinAndBeAnyBytes) {
  const std::string value("a\0b\xff\n", 5);
  EXPECT_EQ(run({"put", "bytes", "-"}, value).status, 0);
  EXPECT_EQ(run({"get", "bytes"}).out, value + "\n");
  const Result<cli::Json> json = cli::parse_json(run({"get", "bytes", "--json"}).out);
  ASSERT_TRUE(json.has_value());
  EXPECT_EQ((*json)["value_base64"].text, "YQBi/wo=");
}

TEST_F(SharedVerbs, ConditionsDecide) {
  EXPECT_EQ(run({"put", "c", "1", "--xx"}).status, 1);
  EXPECT_EQ(run({"put", "c", "1", "--nx"}).status, 0);
  const Ran refused = run({"put", "c", "2", "--nx"});
  EXPECT_EQ(refused.status, 1);
  EXPECT_NE(refused.err.find("condition did not hold"), std::string::npos);
  EXPECT_EQ(run({"put", "c", "2", "--if-value", "1"}).status, 0);
  EXPECT_EQ(run({"put", "c", "3", "--if-value", "1"}).status, 1);
  EXPECT_EQ(run({"put", "c", "3", "--if-revision", "1"}).status, 0);
  EXPECT_EQ(run({"get", "c"}).out, "3\n");
}

TEST_F(SharedVerbs, DeleteAndExists) {
  run({"put", "d", "1"});
  EXPECT_EQ(run({"exists", "d"}).out, "yes\n");
  EXPECT_EQ(run({"delete", "d"}).status, 0);
  EXPECT_EQ(run({"delete", "d"}).status, 1);
  const Ran gone = run({"exists", "d"});
  EXPECT_EQ(gone.status, 1);
  EXPECT_EQ(gone.out, "no\n");
}

TEST_F(SharedVerbs, ScanListsOneBucketInOrder) {
  for (const char* key : {"s/b", "s/a", "s/c", "s/deeper/x", "sx"}) run({"put", key, "v"});
  EXPECT_EQ(run({"scan", "s"}).out, "s/a\tv\ns/b\tv\ns/c\tv\n");
  const Ran first = run({"scan", "s", "--limit", "2", "--json"});
  const Result<cli::Json> page = cli::parse_json(first.out);
  ASSERT_TRUE(page.has_value()) << first.out;
  ASSERT_EQ((*page)["items"].items.size(), 2u);
  const Ran rest = run({"scan", "s", "--cursor", (*page)["cursor"].text});
  EXPECT_EQ(rest.out, "s/c\tv\n");
  EXPECT_EQ(run({"scan", "empty"}).out, "");
  // With the '/' that people see in the keys.
  EXPECT_EQ(run({"scan", "s/"}).out, "s/a\tv\ns/b\tv\ns/c\tv\n");
  EXPECT_EQ(run({"scan", "s/", "--limit", "1"}).out, "s/a\tv\n");
  EXPECT_EQ(run({"scan", "s/", "--cursor", "s/a"}).out, "s/b\tv\ns/c\tv\n");
  run({"put", "s//x", "v"});
  EXPECT_EQ(run({"scan", "s/"}).out, "s//x\tv\n") << "this bucket is there";
  EXPECT_EQ(run({"scan", "s/", "--cursor", "s//x"}).out, "");
}

TEST_F(SharedVerbs, AValueThatIsTooLargeIsToldOfTheLimitOfValues) {
  const std::string largest(1 << 20, 'x');
  EXPECT_EQ(run({"put", "large", "-"}, largest).status, 0);
  for (const size_t bytes : {largest.size() + 1, size_t{50} << 20}) {
    const Ran ran = run({"put", "large", "-"}, std::string(bytes, 'x'));
    EXPECT_EQ(ran.status, 2);
    EXPECT_EQ(ran.err, "kahuna: the value exceeds the limit of 1048576 bytes (1 MiB)\n");
  }
  EXPECT_EQ(run({"get", "large", "--raw"}).out, largest);
}

TEST_F(SharedVerbs, StatusNamesEveryNode) {
  // One endpoint is enough: its greeting names the others.
  const Ran ran = run_kahuna({"status", "--endpoints", to_string(cluster_->addresses()[0])});
  EXPECT_EQ(ran.status, 0);
  for (const char* name : {"n1", "n2", "n3"})
    EXPECT_NE(ran.out.find(name), std::string::npos) << ran.out;
}

TEST_F(SharedVerbs, StatusTellsLogTime) {
  // A leader's first writes may come in the millisecond of its election, and those who follow apply
  // them later.
  double longest = 0;
  for (int tries = 0; tries < 100 && longest == 0; ++tries) {
    EXPECT_EQ(run({"put", "lt/a", "v"}).status, 0);
    const Ran ran = run({"status", "--json"});
    const Result<cli::Json> nodes = cli::parse_json(ran.out);
    ASSERT_TRUE(nodes.has_value()) << ran.out;
    for (const cli::Json& node : nodes->items)
      for (const cli::Json& partition : node["status"]["partitions"].items)
        longest = std::max(longest, std::stod(partition["log_time_ms"].text));
  }
  EXPECT_GT(longest, 0);
}

TEST_F(SharedVerbs, BenchReportsPercentiles) {
  const Ran ran = run({"bench", "--workload", "mixed", "--connections", "4", "--duration", "0.5",
                       "--warmup", "0.1", "--keys", "100", "--json"});
  EXPECT_EQ(ran.status, 0) << ran.err;
  const Result<cli::Json> report = cli::parse_json(ran.out);
  ASSERT_TRUE(report.has_value()) << ran.out;
  EXPECT_GT(std::stod((*report)["ops_per_second"].text), 0);
  EXPECT_GE(std::stod((*report)["latency_us"]["p99.99"].text),
            std::stod((*report)["latency_us"]["p50"].text));
}

TEST_F(SharedVerbs, BenchFillsOnlyWhenKeysAreMissing) {
  const auto filled = [](std::vector<std::string> words) -> std::string {
    words.insert(words.begin(), {"bench", "--prefix", "fill/", "--connections", "1", "--duration",
                                 "0.1", "--warmup", "0", "--timeout", "30", "--json"});
    const Ran ran = run(words);
    EXPECT_EQ(ran.status, 0) << ran.err;
    const Result<cli::Json> report = cli::parse_json(ran.out);
    return report ? (*report)["filled"].text : ran.out;
  };
  EXPECT_EQ(filled({"--keys", "1500", "--workload", "get", "--fill", "never"}), "0");
  EXPECT_EQ(filled({"--keys", "1500", "--fill", "only"}), "1500");
  EXPECT_EQ(run({"scan", "fill", "--count"}).out, "1500\n");
  EXPECT_EQ(filled({"--keys", "1500", "--fill", "only"}), "0");
  EXPECT_EQ(filled({"--keys", "1500", "--workload", "get"}), "0");
  EXPECT_EQ(filled({"--keys", "1501", "--workload", "get"}), "1501");
  EXPECT_EQ(filled({"--keys", "20", "--workload", "get", "--value-size", "7"}), "20");
  EXPECT_EQ(filled({"--keys", "1", "--workload", "put", "--fill", "always"}), "1");
}

TEST_F(SharedVerbs, BenchTransfersKeepTheSum) {
  for (const std::string workload : {"transfer", "transfer-script"}) {
    const Ran ran = run({"bench", "--workload", workload, "--prefix", workload, "--keys", "2",
                         "--connections", "4", "--duration", "0.5", "--warmup", "0", "--json"});
    const Result<cli::Json> report = cli::parse_json(ran.out);
    ASSERT_TRUE(report.has_value()) << ran.err;
    EXPECT_EQ((*report)["failed"].text, "0") << ran.out;
    // A busy machine may finish no transfer in this time.
    if ((*report)["operations"].text == "0") continue;
    const Ran sum = run({"run", "-"},
                        "let a = get '" + workload + "00000000/balance' let b = get '" + workload +
                            "00000001/balance' return to_int(a) + to_int(b)");
    EXPECT_EQ(sum.out, "0\n") << sum.err;
  }
}

TEST_F(SharedVerbs, BenchRunsTheMixesOfYcsb) {
  for (const std::string mix : {"a", "b", "c", "d", "e", "f"}) {
    const Ran ran = run({"bench", "--workload", "ycsb-" + mix, "--prefix", mix + "-ycsb-", "--keys",
                         "100", "--connections", "4", "--duration", "0.5", "--warmup", "0",
                         "--rate", "500", "--json"});
    EXPECT_EQ(ran.status, 0) << ran.err;
    const Result<cli::Json> report = cli::parse_json(ran.out);
    ASSERT_TRUE(report.has_value()) << ran.out;
    EXPECT_EQ((*report)["distribution"].text, mix == "d" ? "latest" : "zipf");
    EXPECT_EQ((*report)["failed"].text, "0") << ran.out;
    // A busy machine may finish no put in this time.
    if ((*report)["put_latency_us"]["count"].text == "0") continue;
    EXPECT_NE(mix, "c");
    const bool inserts = mix == "d" || mix == "e";
    EXPECT_EQ(run({"list", mix + "-ycsb-000001"}).out.empty(), !inserts) << mix;
  }
}

TEST_F(SharedVerbs, OpenLoopKeepsItsSchedule) {
  for (const char* workload : {"put", "get"}) {
    const Ran ran = run({"bench", "--workload", workload, "--connections", "8", "--duration", "1",
                         "--warmup", "0.2", "--keys", "10", "--rate", "200", "--json"});
    EXPECT_EQ(ran.status, 0) << ran.err;
    const Result<cli::Json> report = cli::parse_json(ran.out);
    ASSERT_TRUE(report.has_value()) << ran.out;
    // Without a schedule there are thousands. A busy machine may leave some out.
    EXPECT_LT(std::stod((*report)["operations"].text), 240) << workload;
    EXPECT_GT(std::stod((*report)["operations"].text), 0) << workload;
  }
}

TEST(VerbsAlone, NobodyThereExitsWithThreeAndSaysWhatToDo) {
  const uint16_t port = reserve_ports(1)[0];
  const Ran ran = run_kahuna(
      {"put", "k", "v", "--timeout", "0.5", "--endpoints", "127.0.0.1:" + std::to_string(port)});
  EXPECT_EQ(ran.status, 3);
  EXPECT_NE(ran.err.find("kahuna local"), std::string::npos) << ran.err;
}

TEST(VerbsAlone, ABenchOfNobodySaysSoAndNothingElse) {
  const std::string nobody = "127.0.0.1:" + std::to_string(reserve_ports(1)[0]);
  for (const char* workload : {"put", "get", "mixed"}) {
    std::vector<std::string> words = {"bench",      "--workload", workload,      "--timeout", "0.2",
                                      "--duration", "30",         "--endpoints", nobody};
    const Ran ran = run_kahuna(words);
    EXPECT_EQ(ran.status, 3);
    EXPECT_EQ(ran.out, "");
    EXPECT_NE(ran.err.find("the native one"), std::string::npos) << ran.err;
    EXPECT_NE(ran.err.find("is the cluster up?"), std::string::npos) << ran.err;
    words.emplace_back("--json");
    const Result<cli::Json> json = cli::parse_json(run_kahuna(words).out);
    ASSERT_TRUE(json.has_value());
    EXPECT_EQ((*json)["error"].text, "unavailable");
  }
}

TEST(VerbsAlone, VersionPrintsOneLine) {
  const Ran ran = run_kahuna({"version"});
  EXPECT_EQ(ran.status, 0);
  EXPECT_EQ(ran.out.rfind("kahuna ", 0), 0u);
}

// Connections that this network namespace ever asked for.
uint64_t connections_opened() {
  std::ifstream file("/proc/thread-self/net/snmp");
  std::string kind, number;
  std::vector<std::string> names;
  for (std::string line; std::getline(file, line);) {
    if (!line.starts_with("Tcp:")) continue;
    std::istringstream words(line);
    words >> kind;
    if (names.empty()) {
      while (words >> number) names.push_back(number);
      continue;
    }
    for (const std::string& name : names) {
      words >> number;
      if (name == "ActiveOpens") return std::stoull(number);
    }
  }
  ADD_FAILURE() << "no ActiveOpens";
  return 0;
}

// One of three is down.
TEST(VerbsOfTwo, TellOfTheNodeThatIsSilent) {
  Cluster cluster(3, {"--scrub-mib-per-second", "1000"});
  cluster.start_all();
  ASSERT_TRUE(cluster.await_ready()) << cluster.log(0);
  cluster.kill(2);
  const std::string silent = to_string(cluster.addresses()[2]);

  const Ran scrub = cluster.run({"scrub", "--timeout", "4"});
  EXPECT_EQ(scrub.status, 3) << scrub.out << scrub.err;
  EXPECT_NE(scrub.out.find("n1: "), std::string::npos) << scrub.out;
  EXPECT_NE(scrub.out.find("n2: "), std::string::npos) << scrub.out;
  EXPECT_NE(scrub.out.find("\n" + silent + ": "), std::string::npos) << scrub.out;
  // Whoever is asked: they know of it.
  const Ran asked = run_kahuna(
      {"scrub", "--json", "--timeout", "4", "--endpoints", to_string(cluster.addresses()[0])});
  EXPECT_EQ(asked.status, 3);
  const Result<cli::Json> json = cli::parse_json(asked.out);
  ASSERT_TRUE(json) << asked.out;
  ASSERT_EQ(json->items.size(), 3u) << asked.out;
  EXPECT_EQ(json->items[2]["address"].text, silent);
  EXPECT_EQ(json->items[2]["error"].text, "unavailable") << asked.out;
  // One that is asked for by its name may be it, or not.
  EXPECT_EQ(cluster.run({"scrub", "--node", "n2", "--timeout", "4"}).status, 0);
  EXPECT_EQ(cluster.run({"scrub", "--node", "n3", "--timeout", "4"}).status, 3);
  // An endpoint that names no member does not matter.
  const std::string nobody = "127.0.0.1:" + std::to_string(reserve_ports(1)[0]);
  cluster.start(2);
  ASSERT_TRUE(cluster.await_ready());
  const Ran all = run_kahuna(
      {"scrub", "--timeout", "4", "--endpoints", nobody + "," + to_string(cluster.addresses()[0])});
  EXPECT_EQ(all.status, 0) << all.out << all.err;

  const std::string status = run_kahuna({"status", "--timeout", "1", "--endpoints",
                                         nobody + "," + to_string(cluster.addresses()[0])})
                                 .out;
  std::istringstream lines(status);
  size_t note = std::string::npos;
  for (std::string line; std::getline(lines, line);) {
    if (line.starts_with("NAME")) note = line.find("NOTE");
    if (line.find(nobody) == std::string::npos) continue;
    ASSERT_LT(note, line.size()) << status;
    EXPECT_NE(line[note], ' ') << status;
    EXPECT_EQ(line.substr(note - 2, 2), "  ") << status;
    EXPECT_EQ(line.substr(line.find("unreachable") + 11).find_first_not_of(' '),
              note - line.find("unreachable") - 11)
        << status;
  }
}

TEST(VerbsOfNobody, SayWhatToTryNext) {
  const std::string nobody = "127.0.0.1:" + std::to_string(reserve_ports(1)[0]);
  for (const std::vector<std::string>& verb : std::vector<std::vector<std::string>>{
           {"get", "k"}, {"scrub"}, {"members", "list"}, {"members", "remove", "n1"}}) {
    std::vector<std::string> words = verb;
    words.insert(words.end(), {"--timeout", "0.3", "--endpoints", nobody});
    const Ran ran = run_kahuna(words);
    EXPECT_EQ(ran.status, 3) << verb[0];
    EXPECT_NE(ran.err.find("endpoints: " + nobody + "\n  is the cluster up?"), std::string::npos)
        << verb[0] << ": " << ran.err;
  }
}

TEST(VerbsOnTheWire, AScanOfManyPagesUsesOneConnection) {
  auto network = TestNetwork::namespaces(1);
  if (!network) GTEST_SKIP() << network.error().text;
  Cluster cluster(1, **network, {});
  cluster.start_all();
  ASSERT_TRUE(cluster.await_ready()) << cluster.log(0);
  constexpr int kKeys = 1'200;
  {
    auto loop = *net::Loop::create({.io = net::IoBackend::kEpoll});
    client::Options options;
    options.endpoints = cluster.addresses();
    auto client = client::Client::create(loop->host(), options);
    int done = 0;
    for (int i = 0; i < kKeys; ++i) {
      client->set("many/" + std::to_string(i), "v", {}, [&](auto result) {
        EXPECT_TRUE(result.has_value());
        ++done;
      });
    }
    while (done < kKeys) loop->turn(Duration::millis(10));
  }
  const uint64_t before = connections_opened();
  const std::string out = cluster.run({"scan", "many"}).out;
  EXPECT_EQ(std::count(out.begin(), out.end(), '\n'), kKeys);
  EXPECT_EQ(connections_opened() - before, 1u);
}

TEST(VerbsOnTheWire, AShellUsesOneConnection) {
  auto network = TestNetwork::namespaces(1);
  if (!network) GTEST_SKIP() << network.error().text;
  Cluster cluster(1, **network, {});
  cluster.start_all();
  ASSERT_TRUE(cluster.await_ready()) << cluster.log(0);
  const uint64_t before = connections_opened();
  const Ran ran =
      cluster.run({"shell"}, "put a 1\nget a\n:get a --json\nstatus\nlist\nseq create s\nseq next s\n");
  EXPECT_EQ(ran.status, 0) << ran.err;
  EXPECT_EQ(connections_opened() - before, 1u);
}

}  // namespace
}  // namespace kahuna::testing
