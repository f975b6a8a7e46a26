// Scripts give the answers that were recorded from Kahuna for .NET.
#include "tests/script/recorded.h"

#include <gtest/gtest.h>

#include "tests/script/memory_store.h"

namespace kahuna::script {
namespace {

TEST(RecordedScripts, AreAnsweredAsBefore) {
  testing::MemoryStore store;
  std::string name, moment;
  size_t count = 0;
  for (testing::Recorded& each :
       testing::read_recorded(std::string(KAHUNA_SOURCE_DIR) + "/tests/script/recorded.jsonl")) {
    if (!each.moment.empty()) {
      name = each.moment;
      moment = std::to_string(store.now_ms + each.offset_ms);
      continue;
    }
    ++count;
    store.now_ms += 1'000 + each.wait_ms;
    testing::replace_all(each.script, name, moment);
    // Without a text or a key there is nothing to run: a frontend refuses it.
    if (each.answer.at("type").as_int64() == 100 && each.script.empty()) continue;
    const std::string script = each.is_script ? each.script : each.writes ? "set @k @v" : "get @k";
    if (!each.is_script) each.parameters = {{"@k", each.key}, {"@v", each.value}};
    const Outcome outcome = testing::run(store, script, each.parameters);
    EXPECT_EQ(testing::differs(each.answer, outcome), "")
        << "line " << each.line << ": " << script << " " << each.key;
  }
  EXPECT_EQ(count, 288u);
}

}  // namespace
}  // namespace kahuna::script
