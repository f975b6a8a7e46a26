// The new program opens the directories that release 0.1.0 wrote, and finds everything in them.
#include <gtest/gtest.h>

#include <csignal>
#include <map>
#include <set>

#include "tests/cluster/caller.h"
#include "tests/cluster/test_network.h"
#include "tests/released/release.h"

namespace kahuna::testing {
namespace {

using namespace literals;

struct Written {
  std::string value;
  int64_t revision = 0;
};

std::map<std::string, Written> contents() {
  std::map<std::string, Written> all = {{"greeting", {"hello, world"}},
                                        {"counter", {"30", 29}},
                                        {"empty", {""}},
                                        {"naïve/clé", {"été"}},
                                        {"big", {std::string(900'000, 'x')}},
                                        {"a/b", {"1"}}};
  for (int i = 1; i <= 200; ++i)
    all["cfg/app" + std::to_string(i % 7) + "/k" + std::to_string(i)] = {"value " +
                                                                         std::to_string(i)};
  all.erase("cfg/app3/k3");
  all["cfg/app3/k10"] = {"again", 2};
  return all;
}

class Directories : public ::testing::TestWithParam<std::string> {
 protected:
  // The cluster in the directory has the default ports. No other process has them in a new network
  // namespace.
  void SetUp() override {
    auto network = TestNetwork::namespaces(0);
    if (!network) GTEST_SKIP() << network.error().text;
    network_ = std::move(*network);
  }
  // False after half a minute, or when the cluster has ended.
  template <class Condition>
  static bool await(Process& local, Condition holds) {
    for (int i = 0; i < 1500; ++i) {
      if (holds()) return true;
      if (local.wait(20_ms)) return false;
    }
    return false;
  }

  std::unique_ptr<TestNetwork> network_;
  const Release release_{"7ba4d46"};
  const TemporaryDirectory place_;
  const std::string log_ = place_.path() + "/log";
  const std::vector<Address> endpoints_ = {
      {"127.0.0.1", 2073}, {"127.0.0.1", 2083}, {"127.0.0.1", 2093}};
};

TEST_P(Directories, OpenWithAllThatWasWritten) {
  const std::string data = release_.unpack(GetParam());
  Process local({"local", "--data", data}, log_);
  const auto ready = [&] { return read_file(log_).find("Kahuna is ready") != std::string::npos; };
  ASSERT_TRUE(await(local, ready)) << read_file(log_);
  Caller caller(endpoints_);
  std::map<std::string, std::set<std::string>> buckets;
  for (const auto& [key, written] : contents()) {
    const auto found = caller.get(key);
    ASSERT_TRUE(found) << key << ": " << found.error().text;
    ASSERT_TRUE(*found) << key;
    EXPECT_TRUE((*found)->value == written.value) << key << ": " << (*found)->value.substr(0, 99);
    EXPECT_EQ((*found)->revision, Revision(written.revision)) << key;
    if (const size_t slash = key.rfind('/'); slash != std::string::npos)
      buckets[key.substr(0, slash)].insert(key);
  }
  // A deleted key is in no bucket.
  for (const auto& [bucket, keys] : buckets) {
    const auto page = caller.scan(bucket);
    ASSERT_TRUE(page) << bucket << ": " << page.error().text;
    std::set<std::string> listed;
    for (const client::Item& item : page->items) listed.insert(item.key);
    EXPECT_EQ(listed, keys) << bucket;
  }
  // Revisions go on where they were.
  const Result<client::AddReply> added = caller.add("counter", 1);
  ASSERT_TRUE(added) << added.error().text;
  EXPECT_EQ(added->value, 31);
  EXPECT_EQ(added->revision, Revision(30));
  local.signal(SIGTERM);
  EXPECT_EQ(local.wait(20_s), 0) << read_file(log_);
}

INSTANTIATE_TEST_SUITE_P(FirstRelease, Directories,
                         ::testing::Values(std::string("stopped"), "crashed"),
                         [](const auto& info) { return info.param; });

}  // namespace
}  // namespace kahuna::testing
