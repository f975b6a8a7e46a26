// What every verb does when its output cannot be written, and what it shows on a terminal.
#include <gtest/gtest.h>

#include <cstdlib>
#include <fstream>

#include "kahuna/cli/output/json.h"
#include "tests/cluster/ports.h"
#include "tests/cluster/shared_cluster.h"

namespace kahuna::testing {
namespace {

class SharedOutput : public SharedCluster {
 protected:
  SharedOutput() : SharedCluster(1, {"--scrub-mib-per-second", "1000"}) {}
  void SetUp() override {
    // More than a pipe holds.
    const std::string big(100'000, 'x');
    ASSERT_EQ(cluster_->run({"put", "big/1", big, "big/2", big, "big/3", big}).status, 0);
  }

  // What bash makes of the script, in which $K is the program and $E says which cluster to ask.
  static std::string shell(const std::string& script) {
    const TemporaryDirectory place;
    const std::string file = place.path() + "/script", out = place.path() + "/out";
    std::ofstream(file) << "export K=" << kahuna_binary() << " TERM=xterm\n"
                        << "export E='--endpoints " << cluster_->endpoints() << "'\n"
                        << "cd " << place.path() << "\n"
                        << script << "\n";
    EXPECT_EQ(std::system(("timeout 600 bash " + file + " >" + out + " 2>&1 </dev/null").c_str()),
              0)
        << script;
    return read_file(out);
  }
};

TEST_F(SharedOutput, AClosedPipeEndsEveryVerbQuietly) {
  const std::string local =
      "local --nodes 1 --data data --base-port " + std::to_string(reserve_base_port(1));
  for (const std::string& verb : std::vector<std::string>{
           "scan big $E", "scan big $E --json", "get big/1 $E", "status $E", "members list $E",
           "scrub $E", "bench --duration 0.1 --warmup 0 --keys 9 --connections 2 $E", "version",
           "--help", "--help-all", "get --help", "completion bash", "sim --help", "sim --scenarios",
           "sim --seed 1 --time 1s", "sim --seeds 1..3 --time 1s", local}) {
    // The reader is gone before the first byte is written.
    const std::string reader = "mkfifo gone\n(exec 3<gone) &\nexec 4>gone; wait\n";
    const std::string command = "$K " + verb + " >&4; echo status $?";
    // Some supervisors have the signal ignored.
    for (const char* signal : {"", "trap '' PIPE\n"})
      EXPECT_EQ(shell(reader + signal + command), "status 141\n") << signal << verb;
  }
  EXPECT_EQ(shell("$K scan big $E | head -c 5; echo \" ${PIPESTATUS[0]}\""), "big/1 141\n");
}

TEST_F(SharedOutput, AFullDiskIsReportedAndReturned) {
  for (const char* verb :
       {"scan big $E", "get big/1 $E", "get big/1 --raw $E", "put k v $E", "exists big/1 $E",
        "status $E", "members list $E", "scrub $E", "move-leader 1 n1 $E",
        "bench --duration 0.1 --warmup 0 --keys 9 --connections 2 $E", "version", "--help",
        "completion bash", "sim --help", "sim --seed 1 --time 1s", "sim --seeds 1..3 --time 1s"})
    EXPECT_EQ(shell(std::string("$K ") + verb + " >/dev/full; echo status $?"),
              "kahuna: io: cannot write to standard output: No space left on device\nstatus 5\n")
        << verb;
  EXPECT_EQ(shell("$K get big/1 $E >&-; echo status $?"),
            "kahuna: io: cannot write to standard output: Bad file descriptor\nstatus 5\n");
  EXPECT_EQ(shell("$K get nothing $E >/dev/full; echo status $?"), "status 1\n");
  // An error that nobody takes is no reason to abort.
  EXPECT_EQ(shell("$K get '' $E 2>/dev/full; echo status $?"), "status 2\n");
}

TEST_F(SharedOutput, AProgressLineIsForTerminals) {
  // The line appears after a delay. The campaign grows until it lasts that long on this machine.
  std::string campaign, seen;
  for (int seeds = 4; seeds <= 256 && !seen.contains(" seeds ("); seeds *= 2) {
    campaign = "$K sim --seeds 1.." + std::to_string(seeds) + " --jobs 1 --time 3s";
    seen = shell("script -qec '" + campaign + "' /dev/null");
  }
  EXPECT_EQ(shell(campaign + " 2>&1 >/dev/null"), "");
  EXPECT_NE(seen.find(" seeds ("), std::string::npos) << seen;
  EXPECT_NE(seen.find("\r\033[Kfault "), std::string::npos) << "the line stays: " << seen;
}

TEST_F(SharedOutput, RawIsTheExactBytes) {
  const std::string value("a\0b\xff", 4);
  ASSERT_EQ(cluster_->run({"put", "raw", "-"}, value).status, 0);
  EXPECT_EQ(cluster_->run({"get", "raw", "--raw"}).out, value);
  EXPECT_EQ(cluster_->run({"get", "raw"}).out, value + "\n");
}

TEST_F(SharedOutput, AnErrorInTheMiddleOfAScanIsOneValue) {
  const Ran ran = run_kahuna({"scan", "big", "--json", "--timeout", "0.3", "--endpoints",
                              "127.0.0.1:" + std::to_string(reserve_ports(1)[0])});
  EXPECT_EQ(ran.status, 3);
  const Result<cli::Json> json = cli::parse_json(ran.out);
  ASSERT_TRUE(json.has_value()) << ran.out;
  EXPECT_TRUE((*json)["incomplete"].is_true());
  EXPECT_EQ((*json)["error"].text, "unavailable");
}

}  // namespace
}  // namespace kahuna::testing
