// The scripts that rate limiters are made of.
#include "tests/script/cases.h"

namespace kahuna::script {
namespace {

using testing::MemoryStore;
using testing::outcome_text;
using testing::run;

std::string ask(MemoryStore& store, std::string_view script,
                const std::vector<Parameter>& parameters) {
  return outcome_text(run(store, script, parameters));
}

TEST(ScriptLimiters, FixedWindow) {
  constexpr std::string_view kScript = R"(
    let used = eget @key
    if used = null then
      eset @key 1 ex 10000
      return true
    end
    if to_int(used) >= to_int(@limit) then return false end
    eadd @key 1
    return true
  )";
  MemoryStore store;
  const auto passes = [&] {
    return ask(store, kScript, {{"@key", "limit/anna"}, {"@limit", "3"}});
  };
  for (int window = 0; window < 3; ++window) {
    for (int i = 0; i < 3; ++i) EXPECT_EQ(passes(), "true");
    EXPECT_EQ(passes(), "false");
    // It ends ten seconds after it began, whatever came meanwhile.
    store.now_ms += 9'000;
    EXPECT_EQ(passes(), "false");
    store.now_ms += 1'000;
  }
}

// A key for each second, which holds "SECOND:REQUESTS".
TEST(ScriptLimiters, SlidingWindow) {
  constexpr std::string_view kScript = R"(
    let now = hlc() / 1000
    let cells = eget by bucket @bucket
    let used = 0
    let own = 0
    for cell in cells do
      let parts = split(cell, ':')
      if to_int(parts[0]) > now - to_int(@seconds) then let used = used + to_int(parts[1]) end
      if to_int(parts[0]) = now then let own = to_int(parts[1]) end
    end
    if used >= to_int(@limit) then return concat('wait ', to_string(count(cells))) end
    eset @cell concat(to_string(now), concat(':', to_string(own + 1))) ex to_int(@seconds) * 1000
    return used + 1
  )";
  MemoryStore store;
  store.now_ms = 1'700'000'000'000;
  const auto take = [&] {
    const std::string second = std::to_string(store.now_ms / 1000 % 4);
    return ask(
        store, kScript,
        {{"@bucket", "api"}, {"@cell", "api/" + second}, {"@seconds", "3"}, {"@limit", "4"}});
  };
  EXPECT_EQ(take(), "1");
  EXPECT_EQ(take(), "2");
  store.now_ms += 1'000;
  EXPECT_EQ(take(), "3");
  EXPECT_EQ(take(), "4");
  EXPECT_EQ(take(), "wait 2");
  store.now_ms += 1'000;
  EXPECT_EQ(take(), "wait 2");
  store.now_ms += 1'000;  // the first second is over
  EXPECT_EQ(take(), "3");
  EXPECT_EQ(take(), "4");
  EXPECT_EQ(take(), "wait 2");
}

// A key holds "TOKENS:MILLISECONDS"; a token comes every 100 ms, up to 5.
TEST(ScriptLimiters, TokenBucket) {
  constexpr std::string_view kScript = R"(
    let now = hlc()
    let state = eget @key
    let tokens = 5
    let since = now
    if state <> null then
      let parts = split(state, ':')
      let come = (now - to_int(parts[1])) / 100
      let tokens = min(5, to_int(parts[0]) + come)
      let since = to_int(parts[1]) + come * 100
    end
    if tokens < 1 then return 'wait ' + to_string(since + 100 - now) end
    eset @key concat(to_string(tokens - 1), concat(':', to_string(since))) ex (6 - tokens) * 100 + 1000
    return tokens - 1
  )";
  MemoryStore store;
  const auto take = [&] { return ask(store, kScript, {{"@key", "bucket/anna"}}); };
  store.now_ms = 1'700'000'000'000;
  for (const std::string_view left : {"4", "3", "2", "1", "0"}) {
    EXPECT_EQ(take(), left);
    --store.now_ms;  // the store's clock goes on with each write
  }
  EXPECT_EQ(take(), "wait 100");
  store.now_ms += 60;
  EXPECT_EQ(take(), "wait 40");
  store.now_ms += 190;
  EXPECT_EQ(take(), "1");
  store.now_ms += 10'000;
  EXPECT_EQ(take(), "4");
}

}  // namespace
}  // namespace kahuna::script
