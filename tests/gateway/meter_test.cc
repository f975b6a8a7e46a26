#include "kahuna/node/api/meter.h"

#include <gtest/gtest.h>

#include "tests/client/memory_host.h"

namespace kahuna::node {
namespace {

TEST(Meter, ReportsSlowRequestsOnceASecondButNotWaitsForLocks) {
  testing::MemoryHost host;
  std::vector<std::string> reported;
  Meter meter(host, Duration::millis(100), [&](const Meter::Slow& slow) {
    reported.push_back(slow.request.operation + " and " + std::to_string(slow.others));
  });
  for (const auto& [name, millis] :
       {std::pair{"get", 100}, {"lock", 5000}, {"set", 101}, {"add", 200}, {"scan", 900}}) {
    const Meter::Begun begun = meter.begin(meter.operation("native", name));
    host.advance(Duration::millis(millis));
    begun.end(Ending::kOk);
  }
  EXPECT_EQ(reported, (std::vector<std::string>{"set and 0", "scan and 1"}));
}

}  // namespace
}  // namespace kahuna::node
