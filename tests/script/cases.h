// Tables of scripts and what they answer.
#pragma once

#include <gtest/gtest.h>

#include <initializer_list>
#include <string>
#include <utility>
#include <vector>

#include "tests/script/memory_store.h"

namespace kahuna::script::testing {

// On no keys at all: what a script returns, a line an item, or its error.
inline std::string answer(std::string_view text, const std::vector<Parameter>& parameters = {}) {
  MemoryStore store;
  return outcome_text(run(store, text, parameters));
}

inline std::string shown(std::string_view script) {
  constexpr size_t kShown = 200;
  return beginning_of(script, kShown);
}

struct Case {
  std::string script, answer;
};
// Each on keys of its own.
inline void expect(std::initializer_list<Case> cases) {
  for (const Case& each : cases) EXPECT_EQ(answer(each.script), each.answer) << shown(each.script);
}
// One after the other on the same keys.
inline void expect_in_turn(std::initializer_list<Case> cases) {
  MemoryStore store;
  for (const Case& each : cases)
    EXPECT_EQ(outcome_text(run(store, each.script)), each.answer) << shown(each.script);
}

inline std::string repeated(std::string_view text, size_t times) {
  std::string all;
  for (size_t i = 0; i < times; ++i) all += text;
  return all;
}

}  // namespace kahuna::script::testing
