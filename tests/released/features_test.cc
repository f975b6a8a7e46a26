// The new program opens the directories and the backups of releases, and serves every feature in
// them through the native, Redis and etcd frontends.
#include <gtest/gtest.h>

#include <csignal>
#include <optional>

#include "kahuna/cli/output/json.h"
#include "tests/cluster/socket.h"
#include "tests/cluster/test_network.h"
#include "tests/released/release.h"

namespace kahuna::testing {
namespace {

using namespace literals;

class Features : public ::testing::TestWithParam<std::string> {
 protected:
  static constexpr int64_t kTenYearsMs = int64_t{3650} * 24 * 60 * 60 * 1000;

  // The cluster has the default ports. No other process has them in a new network namespace.
  void SetUp() override {
    auto network = TestNetwork::namespaces(0);
    if (!network) GTEST_SKIP() << network.error().text;
    network_ = std::move(*network);
  }
  void TearDown() override {
    if (!server_) return;
    server_->signal(SIGTERM);
    EXPECT_EQ(server_->wait(30_s), 0) << read_file(log_);
  }
  // Waits until the port of the second keyspace answers, which a node opens last.
  bool start(const std::vector<std::string>& arguments) {
    server_.emplace(arguments, log_);
    for (int i = 0; i < 300 && !server_->wait(100_ms); ++i)
      if (Socket(2400).is_connected() && etcdctl(2400, {"get", "none"}).empty()) return true;
    return false;
  }

  static std::string output_of(const Ran& ran) {
    if (ran.status == 0) return ran.out;
    return "status " + std::to_string(ran.status) + ": " + ran.out + ran.err;
  }
  static std::string kahuna(std::vector<std::string> arguments) {
    arguments.insert(arguments.end(), {"--endpoints", "127.0.0.1:2073", "--timeout", "20"});
    return output_of(run_kahuna(arguments));
  }
  static std::string redis_cli(std::vector<std::string> arguments) {
    arguments.insert(arguments.begin(), {"redis-cli", "-h", "127.0.0.1", "-p", "2074"});
    return output_of(run_kahuna(arguments, "", "/usr/bin/env"));
  }
  static std::string etcdctl(int port, std::vector<std::string> arguments) {
    arguments.insert(arguments.begin(), {"ETCDCTL_API=3", "etcdctl", "--command-timeout", "20s",
                                         "--endpoints", "127.0.0.1:" + std::to_string(port)});
    return output_of(run_kahuna(arguments, "", "/usr/bin/env"));
  }
  static cli::Json json(std::vector<std::string> arguments) {
    arguments.emplace_back("--json");
    return cli::parse_json(kahuna(std::move(arguments))).value_or(cli::Json());
  }
  static int64_t number_in(const std::string& text) { return std::atoll(text.c_str()); }
  static void expect_ten_years_left(int64_t left_ms) {
    EXPECT_LT(left_ms, kTenYearsMs);
    EXPECT_GT(left_ms, kTenYearsMs - 3'600'000);
  }

  static void expect_keys() {
    EXPECT_EQ(kahuna({"get", "greeting"}), "hello, world\n");
    EXPECT_EQ(kahuna({"get", "naïve/clé"}), "été\n");
    EXPECT_EQ(kahuna({"get", "big", "--raw"}).size(), 900'000u);
    EXPECT_EQ(kahuna({"add", "counter", "1"}), "31\n");
    EXPECT_EQ(kahuna({"get", "seats/12"}) + kahuna({"get", "tickets/ada"}), "ada\n12\n");
    // The bucket is split at cfg/k5.
    EXPECT_EQ(kahuna({"scan", "cfg", "--count"}), "199\n");
    EXPECT_EQ(kahuna({"get", "cfg/k100"}) + kahuna({"get", "cfg/k99"}), "v100\nv99\n");
    EXPECT_EQ(kahuna({"exists", "cfg/k3"}), "status 1: no\n");
  }
  static void expect_deadlines() {
    expect_ten_years_left(number_in(json({"get", "session/a"})["ttl_ms"].text));
    const cli::Json locks = json({"locks"});
    ASSERT_EQ(locks["locks"].items.size(), GetParam() == "961ec42" ? 2u : 1u);
    const cli::Json& held = locks["locks"].items.front();
    EXPECT_EQ(held["name"].text, "held");
    expect_ten_years_left(number_in(held["holders"].items.at(0)["left_ms"].text));
    const cli::Json worker = json({"get", "workers/7"});
    EXPECT_EQ(worker["value"].text, "10.0.0.7");
    expect_ten_years_left(number_in(json({"lease", "show", worker["lease"].text})["left_ms"].text));
  }
  static void expect_numbers_to_go_on() {
    EXPECT_GT(number_in(kahuna({"seq", "next", "orders"})), 1002);
    EXPECT_EQ(kahuna({"seq", "next", "invoices"}), "4\n");
    EXPECT_GT(number_in(json({"lock", "free", "--ttl", "1s"})["token"].text), 2);
  }
  static void expect_redis_and_etcd() {
    EXPECT_EQ(redis_cli({"hmget", "user:1", "name", "city"}), "ada\nparis\n");
    expect_ten_years_left(number_in(redis_cli({"pttl", "cache:1"})));
    EXPECT_EQ(etcdctl(2379, {"get", "/app/config"}), "/app/config\ntwo\n");
    EXPECT_EQ(etcdctl(2400, {"get", "/service/leader"}), "/service/leader\npg1\n");
    EXPECT_EQ(etcdctl(2400, {"get", "/service/leader", "--rev", "2"}), "/service/leader\npg0\n");
  }
  static void expect_redis_collections() {
    EXPECT_EQ(redis_cli({"llen", "jobs"}), "3000\n");
    EXPECT_EQ(redis_cli({"lindex", "jobs", "1234"}), "1235\n");
    EXPECT_EQ(redis_cli({"scard", "seen"}), "3000\n");
    EXPECT_EQ(redis_cli({"sismember", "seen", "2999"}), "1\n");
    EXPECT_EQ(redis_cli({"zcard", "board"}), "3000\n");
    EXPECT_EQ(redis_cli({"zrank", "board", "p2000"}), "1999\n");
    EXPECT_EQ(redis_cli({"zscore", "board", "p7"}), "7\n");
    EXPECT_EQ(redis_cli({"hlen", "wide"}), "3000\n");
    EXPECT_EQ(redis_cli({"hget", "wide", "f42"}), "42\n");
    EXPECT_EQ(redis_cli({"lrange", "few", "0", "-1"}), "a\nb\nc\n");
    EXPECT_EQ(redis_cli({"zscore", "two", "b"}), "2.5\n");
  }
  static void expect_database_script_and_quota() {
    EXPECT_EQ(redis_cli({"-n", "3", "get", "only"}), "three\n");
    EXPECT_EQ(redis_cli({"-n", "3", "dbsize"}), "1\n");
    // The SHA-1 of "return 7".
    EXPECT_EQ(redis_cli({"evalsha", "59b6ab2fbe0ee4b25733de0f62e6cda4899ef8e9", "0"}), "7\n");
    const std::string quotas = kahuna({"quota", "list"});
    EXPECT_TRUE(quotas.contains("team/")) << quotas;
    EXPECT_EQ(quotas.find("team/"), quotas.rfind("team/")) << quotas;
  }
  static void expect_stream_and_group() {
    std::string entries;
    for (int i = 1; i <= 1000; ++i)
      entries += std::to_string(i) + "-1\nn\n" + std::to_string(i) + "\n";
    EXPECT_EQ(redis_cli({"xlen", "events"}), "1000\n");
    EXPECT_EQ(redis_cli({"xrange", "events", "-", "+"}), entries);
    EXPECT_EQ(redis_cli({"xrange", "events", "700", "700"}), "700-1\nn\n700\n");
    EXPECT_EQ(redis_cli({"xpending", "events", "workers"}), "10\n1-1\n10-1\nw1\n10\n");
    EXPECT_EQ(
        redis_cli({"xreadgroup", "group", "workers", "w2", "count", "1", "streams", "events", ">"}),
        "events\n11-1\nn\n11\n");
  }
  static void expect_large_writes() {
    EXPECT_EQ(redis_cli({"strlen", "long"}), "3000003\n");
    EXPECT_EQ(redis_cli({"getrange", "long", "3000000", "-1"}), "end\n");
    // One transaction wrote all keys of this database.
    EXPECT_EQ(redis_cli({"-n", "4", "dbsize"}), "6000\n");
    EXPECT_EQ(redis_cli({"-n", "4", "get", "k5999"}), "5999\n");
  }
  static void expect_cache() {
    const std::string quotas = kahuna({"quota", "list"});
    const size_t row = quotas.find("allkeys-lru");
    EXPECT_LT(quotas.find("pages:", row), quotas.find('\n', row)) << quotas;
    EXPECT_EQ(redis_cli({"get", "pages:1"}), "one\n");
  }
  static void expect_fields_bits_and_retention() {
    EXPECT_GT(number_in(redis_cli({"httl", "fields", "fields", "1", "a"})), 86'400);
    EXPECT_EQ(redis_cli({"httl", "fields", "fields", "1", "b"}), "-1\n");
    EXPECT_EQ(redis_cli({"pfcount", "visitors"}), "503\n");
    EXPECT_EQ(redis_cli({"bitcount", "bits"}) + redis_cli({"getbit", "bits", "5000000"}), "2\n1\n");
    const std::string quotas = kahuna({"quota", "list"});
    EXPECT_TRUE(quotas.contains("short/")) << quotas;
    EXPECT_EQ(redis_cli({"get", "short/k"}), "v3\n");
    const std::string locks = kahuna({"locks"});
    EXPECT_TRUE(locks.contains("974b8322") && locks.contains("b3c856f3")) << locks;
  }
  // Level 13 counts the keys that expire, and a flush goes by the marks that the release has set.
  static void expect_old_keys_to_follow_new_rules() {
    EXPECT_EQ(redis_cli({"flushdb"}), "OK\n");
    EXPECT_EQ(redis_cli({"exists", "jobs", "bits"}), "0\n");
    EXPECT_EQ(redis_cli({"exists", "greeting", "session/a", "workers/7", "cache:1"}), "4\n");
    const std::string counts = redis_cli({"info", "keyspace"});
    EXPECT_TRUE(counts.contains(",expires=2,")) << counts;
  }
  static void expect_everything() {
    expect_keys();
    expect_deadlines();
    expect_numbers_to_go_on();
    expect_redis_and_etcd();
    if (GetParam() == "ec29909") return;
    expect_redis_collections();
    expect_database_script_and_quota();
    if (GetParam() == "57fcf90") return;
    expect_stream_and_group();
    expect_large_writes();
    expect_cache();
    if (GetParam() == "c04ad0b") return;
    expect_fields_bits_and_retention();
  }
  void expect_directory_to_open(const std::string& archive) {
    ASSERT_TRUE(start({"local", "--etcd", "--data", release_.unpack(archive)})) << read_file(log_);
    expect_everything();
    EXPECT_EQ(kahuna({"get", "price", "--revision", "0"}), "10\n");
    if (GetParam() == "961ec42") expect_old_keys_to_follow_new_rules();
  }

  std::unique_ptr<TestNetwork> network_;
  const Release release_{GetParam()};
  const TemporaryDirectory place_{Storage::kMemory};
  const std::string log_ = place_.path() + "/log";
  std::optional<Process> server_;
};

TEST_P(Features, AreInTheDirectoryOfAStoppedCluster) {
  expect_directory_to_open("stopped");
}

TEST_P(Features, AreInTheDirectoryOfACrashedCluster) {
  expect_directory_to_open("crashed");
}

TEST_P(Features, AreInTheBackup) {
  const std::string backup = release_.unpack("backup", "backup"), data = place_.path() + "/data";
  const Ran checked = run_kahuna({"backup", "check", backup});
  EXPECT_EQ(checked.status, 0) << checked.out << checked.err;
  const Ran restored =
      run_kahuna({"restore", backup, "--data", data, "--keep-ttls", "--skip-sequences", "0"});
  ASSERT_EQ(restored.status, 0) << restored.err;
  ASSERT_TRUE(
      start({"server", "--name", "n1", "--listen", "127.0.0.1:2073", "--data", data, "--founders",
             "n1=127.0.0.1:2073", "--redis", "127.0.0.1:2074", "--etcd", "127.0.0.1:2379"}))
      << read_file(log_);
  expect_everything();
}

INSTANTIATE_TEST_SUITE_P(Releases, Features, ::testing::ValuesIn(releases_with_features()),
                         [](const auto& info) { return info.param; });

}  // namespace
}  // namespace kahuna::testing
