#include "kahuna/cli/bench/stage_figures.h"

#include <gtest/gtest.h>

namespace kahuna::cli {
namespace {

Json status_with(const std::string& counts, int sum_us, int boot = 1) {
  return *parse_json(R"({"boot":)" + std::to_string(boot) +
                     R"(,"stages":{"bounds_us":[0,100,200],"reached":{"sent":{"sum_ns":)" +
                     std::to_string(sum_us * 1000) + R"(,"counts":)" + counts + "}}}}");
}

TEST(StageFigures, SumTheCountsOfAllNodesBetweenReadings) {
  const StageFigures figures(
      {{"a", status_with("[7,50]", 900)}, {"b", status_with("[]", 0)}},
      {{"a", status_with("[7,130]", 4900)}, {"b", status_with("[0,0,20]", 3000)}});
  const Json sent = (*parse_json(figures.json()))["since_received_us"]["sent"];
  EXPECT_EQ(sent["count"].text, "100");
  EXPECT_EQ(std::stod(sent["mean"].text), 70);
  EXPECT_EQ(std::stod(sent["p50"].text), 62.5);
  EXPECT_EQ(std::stod(sent["p90"].text), 150);
}

TEST(StageFigures, NameTheNodesThatCannotBeCompared) {
  const Json some = status_with("[5]", 0), none = *parse_json("{}");
  const StageFigures figures(
      {{"down", some}, {"less", some}, {"old", none}, {"restarted", some}},
      {{"less", status_with("[4]", 0)}, {"old", none}, {"restarted", status_with("[9]", 0, 2)}});
  EXPECT_EQ(figures.json(),
            R"({"nodes":[],"left_out":["down","less","old","restarted"],"since_received_us":{}})");
  EXPECT_TRUE(figures.text().contains("left out: down, less, old, restarted"));
}

}  // namespace
}  // namespace kahuna::cli
