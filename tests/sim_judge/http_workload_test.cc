// The workloads `rest` and `grpc`, and the messages that they send.
#include <gtest/gtest.h>

#include <map>
#include <string>

#include "runtime/probe.h"
#include "sim/frontends/http/message.h"
#include "sim/run/runner.h"
#include "sim/workloads/family.h"

namespace kahuna::sim::http {
namespace {

class HttpWorkload : public testing::TestWithParam<const char*> {};

// Only sessions count as a run's work, so it would pass with a frontend that refuses the rest.
TEST_P(HttpWorkload, EachKindOfOperationMostlySucceedsWithoutFaults) {
  RunOptions options;
  options.seed = 1;
  options.workload = GetParam();
  options.faults = "off";
  options.pins = {{"time", "30s"},         {"engine", "memory"},       {"nodes", "3"},
                  {"rate", "60"},          {"processes", "10"},        {"net.place", "rack"},
                  {"older-programs", "0"}, {"replace-clients", "off"}, {"sessions-spare", "0"},
                  {"lulls", "off"},        {"bursts", "off"},          {"heal-all", "on"},
                  {"retention", "100s"},   {"http-idle-ms", "180000"}};
  const auto report = run_seed(options);
  ASSERT_TRUE(report) << report.error().text;
  ASSERT_EQ(report->verdict, Verdict::kPass) << report->reason << "\n" << report->details;
  std::map<std::string, int> successes, failures;
  for (const Operation& op : report->history.operations())
    if (op.family && op.arrival != kNoArrival)
      ++(op.is_ok() ? successes : failures)[std::string(op.family->function_of(op))];
  for (const char* function : {"txn", "put-watched", "delete-watched", "event"})
    EXPECT_GT(successes[function], failures[function]) << function;
}

// A comparison ends silently at an error, so it would pass with requests that are always refused.
TEST_P(HttpWorkload, EachModelReachesItsEndWithoutFaults) {
  RunOptions options;
  options.seed = 1;
  options.workload = GetParam();
  options.faults = "off";
  options.pins = {{"time", "200s"},        {"engine", "memory"},       {"nodes", "1"},
                  {"rate", "1"},           {"clients", "1"},           {"net.place", "rack"},
                  {"older-programs", "0"}, {"replace-clients", "off"}, {"sessions-spare", "0"},
                  {"lulls", "off"},        {"bursts", "off"},          {"retention", "100s"}};
  const auto report = run_seed(options);
  ASSERT_TRUE(report) << report.error().text;
  ASSERT_EQ(report->verdict, Verdict::kPass) << report->reason << "\n" << report->details;
  std::map<std::string, uint64_t> hits;
  for (const ProbeSite* site = first_probe_site(); site; site = site->next)
    hits[site->name] += site->hits;
  for (const char* model : {"keys", "sessions", "holds", "pages", "session_locks", "transactions"})
    EXPECT_GT(hits[std::string("sim_http_") + model + "_match"], 0U) << model;
}

INSTANTIATE_TEST_SUITE_P(HttpWorkloads, HttpWorkload, testing::Values("rest", "grpc"));

TEST(HttpWorkloadMessage, HasTheShapeOfEachProtocol) {
  const std::string& type = signature_of("/KeyValuer/TrySetKeyValue").request;
  const Fields fields{{"TransactionIdNode", 1}, {"TransactionIdCounter", 2}, {"Value", "hi"}};
  const std::string json = to_json(type, fields);
  EXPECT_EQ(json, R"({"transactionId":{"n":1,"c":2},"value": "aGk=" })");
  EXPECT_EQ(to_protobuf(type, fields), "\x08\x01\x18\x02\x2a\x02hi");
  for (const auto& read : {from_json(type, json), from_protobuf(type, to_protobuf(type, fields))}) {
    ASSERT_TRUE(read);
    EXPECT_EQ((*read)["TransactionIdCounter"].number, 2);
    EXPECT_EQ((*read)["Value"].text, "hi");
  }
  EXPECT_FALSE(from_protobuf(type, "\x2a\x09hi"));
}

}  // namespace
}  // namespace kahuna::sim::http
