// The operations of families in history files.
#include <gtest/gtest.h>

#include <set>

#include "sim/run/runner.h"
#include "sim/workloads/native_families.h"

namespace kahuna::sim {
namespace {

void add_finished(History& history, Operation op, std::string_view key, Reply reply) {
  op.key = history.name(key);
  op.writes = true;
  history.complete_ok(history.invoke(op, Time()), reply, Time());
}

TEST(FamilyHistory, NamesTheOwnerOfALock) {
  History history;
  add_finished(history,
               {.family = locks_family(), .argument = 1, .function = Function::kWrite, .value = 77},
               "lock0", {.done = true, .revision = 4});
  const std::string text = history.to_json_lines();
  EXPECT_TRUE(text.contains(R"("type":"invoke","f":"lock","key":"lock0","value":77,"shared":1)"));
  EXPECT_TRUE(text.contains(R"("type":"ok","f":"lock","key":"lock0","value":77,"done":true)"));
}

TEST(FamilyHistory, ReadsBackEveryFamily) {
  RunOptions options;
  options.seed = 1;
  options.faults = "off";
  options.workload =
      "backups,counters,ephemerals,expiry,invoices,leases,listings,locks,models,sequences,"
      "snapshots,usage,"
      "watches";
  options.pins = {{"time", "5s"},
                  {"rate", "100"},
                  {"engine", "memory"},
                  {"older-programs", "0"},
                  {"protocol", "native"}};
  const auto report = run_seed(options);
  ASSERT_TRUE(report) << report.error().text;
  const History& written = report->history;
  const auto read = History::from_json_lines(written.to_json_lines());
  ASSERT_TRUE(read) << read.error().text;
  ASSERT_EQ(read->operations().size(), written.operations().size());
  std::set<const FamilyDescription*> seen;
  for (OperationNumber i = 0; i < written.operations().size(); ++i) {
    const Operation &op = written.operations()[i], &again = read->operations()[i];
    if (!op.family || op.is_transaction()) continue;
    seen.insert(op.family);
    ASSERT_EQ(read->describe(i), written.describe(i));
    ASSERT_EQ(again.argument, op.argument) << written.describe(i);
    ASSERT_EQ(again.reply.value, op.reply.value) << written.describe(i);
  }
  EXPECT_GE(seen.size(), 13U);
  EXPECT_EQ(read->pages().size(), written.pages().size());
}

}  // namespace
}  // namespace kahuna::sim
