// The load generator against each frontend of a running cluster.
#include <gtest/gtest.h>

#include "kahuna/cli/output/json.h"
#include "tests/cluster/cluster.h"
#include "tests/cluster/ports.h"

namespace kahuna::testing {
namespace {

TEST(Frontends, TheBenchUsesEachWithoutAFailure) {
  constexpr uint64_t kOperationsMin = 200;
  Cluster cluster(3);
  std::string http;
  for (size_t i = 0; i < cluster.size(); ++i) {
    const std::string address = "127.0.0.1:" + std::to_string(reserve_ports(1)[0]);
    cluster.set_flags({"--http", address});
    cluster.start(i);
    http += (http.empty() ? "" : ",") + address;
  }
  ASSERT_TRUE(cluster.await_ready()) << cluster.log(0);
  for (const std::string protocol : {"native", "http", "grpc", "v1"}) {
    for (const char* workload : {"put", "mixed"}) {
      // A busy machine may finish few operations in one short run.
      uint64_t operations = 0;
      for (int ms = 100; ms < 30'000 && operations < kOperationsMin; ms *= 2) {
        const Ran ran =
            run_kahuna({"bench", "--protocol", protocol, "--workload", workload, "--connections",
                        "6", "--pipeline", "4", "--keys", "100", "--duration",
                        std::to_string(ms) + "ms", "--warmup", "0", "--json", "--endpoints",
                        protocol == "native" ? cluster.endpoints() : http});
        EXPECT_EQ(ran.status, 0) << protocol << ": " << ran.err;
        const Result<cli::Json> report = cli::parse_json(ran.out);
        ASSERT_TRUE(report.has_value()) << ran.out;
        operations = std::stoull((*report)["operations"].text);
        EXPECT_EQ((*report)["failed"].text, "0") << protocol << ": " << ran.err;
        EXPECT_EQ((*report)["unknown"].text, "0") << protocol << ": " << ran.err;
      }
      EXPECT_GE(operations, kOperationsMin) << protocol;
    }
  }
}

TEST(Frontends, ABenchWithoutAServerFailsAtOnce) {
  const std::string unused_address = "127.0.0.1:" + std::to_string(reserve_ports(1)[0]);
  for (const char* protocol : {"http", "grpc", "v1"}) {
    const Ran ran = run_kahuna({"bench", "--protocol", protocol, "--workload", "put", "--duration",
                                "30", "--endpoints", unused_address});
    EXPECT_EQ(ran.status, 3) << protocol;
    EXPECT_EQ(ran.out, "");
  }
}

}  // namespace
}  // namespace kahuna::testing
