// Random scripts against the same computation in C++.
#include <gtest/gtest.h>
#include <rapidcheck/gtest.h>

#include <map>
#include <optional>
#include <tuple>

#include "tests/script/cases.h"

namespace kahuna::script {
namespace {

// A part of an expression: its text, what it is worth (nothing: it divides by zero), and how tightly it holds.
struct Part {
  std::string text;
  std::optional<int64_t> value;
  int level;
};
constexpr int kSum = 1, kProduct = 2, kMinus = 3, kAlone = 4;

std::string in_brackets_below(int level, const Part& part) {
  return part.level < level ? "(" + part.text + ")" : part.text;
}

Part literal(int64_t number) {
  return {std::to_string(number), number, number < 0 ? kMinus : kAlone};
}
Part opposite(const Part& part) {
  std::optional<int64_t> value = part.value;
  if (value) __builtin_sub_overflow(int64_t{0}, *value, &*value);
  return {"- " + in_brackets_below(kMinus, part), value, kMinus};
}
Part combined(char sign, const Part& a, const Part& b) {
  const int level = sign == '+' || sign == '-' ? kSum : kProduct;
  Part part{in_brackets_below(level, a) + " " + sign + " " + in_brackets_below(level + 1, b),
            std::nullopt, level};
  if (!a.value || !b.value) return part;
  const int64_t x = *a.value, y = *b.value;
  int64_t result = 0;
  switch (sign) {
    case '+': __builtin_add_overflow(x, y, &result); break;
    case '-': __builtin_sub_overflow(x, y, &result); break;
    case '*': __builtin_mul_overflow(x, y, &result); break;
    case '/':
    case '%':
      if (y == 0) return part;
      if (y == -1)
        result = sign == '/' ? *opposite(a).value : 0;
      else
        result = sign == '/' ? x / y : x % y;
      break;
  }
  part.value = result;
  return part;
}

// Each step puts a number on a stack, or combines what lies on top.
Part expression_of(const std::vector<std::pair<uint8_t, int64_t>>& steps) {
  constexpr std::string_view kSigns = "+-*/%";
  constexpr int64_t kEdges[] = {INT64_MIN, INT64_MIN + 1, -1, 0, 1, INT64_MAX};
  std::vector<Part> stack = {literal(1)};
  for (const auto& [what, number] : steps) {
    const size_t kind = what % 12;
    if (kind < kSigns.size() && stack.size() > 1) {
      const Part b = std::move(stack.back());
      stack.pop_back();
      stack.back() = combined(kSigns[kind], stack.back(), b);
    } else if (kind == 5) {
      stack.back() = opposite(stack.back());
    } else {
      const bool is_edge = kind == 6;
      stack.push_back(
          literal(is_edge ? kEdges[static_cast<uint64_t>(number) % std::size(kEdges)] : number));
    }
  }
  return stack.back();
}

RC_GTEST_PROP(ScriptProperty, ExpressionsAreWorthWhatTheyAreInCpp,
              (const std::vector<std::pair<uint8_t, int64_t>>& steps,
               const std::vector<std::pair<uint8_t, int64_t>>& others)) {
  const Part a = expression_of(steps), b = expression_of(others);
  RC_PRE(a.text.size() + b.text.size() < kTextBytesMax / 4);
  const std::string error = "Division by zero at line 1";
  RC_ASSERT(testing::answer("return " + a.text) == (a.value ? std::to_string(*a.value) : error));
  const std::string compared =
      testing::answer("return " + a.text + " < " + b.text + " || " + a.text + " = " + b.text);
  if (a.value && b.value)
    RC_ASSERT(compared == (*a.value <= *b.value ? "true" : "false"));
  else
    RC_ASSERT(compared == error);
}

// Keys as a plain map has them.
class Model {
 public:
  struct Key {
    std::string value;
    int64_t expires_ms = 0;
    std::optional<int64_t> ttl_ms;  // of the script that runs
  };

  // A statement that does the same; what it answers is appended to `log`.
  std::string apply(uint8_t what, uint8_t which, int64_t amount) {
    const bool ephemeral = (which & 1) != 0;
    const std::string name = (which & 2) != 0 ? "b/x" : (which & 4) != 0 ? "b/y" : "z";
    const auto place = std::pair(ephemeral, name);
    const std::string number = std::to_string(amount), e = ephemeral ? "e" : "",
                      key = " '" + name + "' ";
    const auto found = keys_.find(place);
    const bool exists = found != keys_.end();
    const auto expect_flag = [&](std::string_view word, bool did) {
      answers_.push_back(did ? "yes" : "no");
      return " let did = 'yes' if not " + std::string(word) +
             " then let did = 'no' end let log = append(log, did)\n";
    };
    switch (what % 9) {
      case 0: keys_[place] = {number, 0, 0}; return e + "set" + key + number + "\n";
      case 1: {
        const int64_t ttl_ms = 1'000'000 + (amount & 0xff);
        keys_[place] = {number, 0, ttl_ms};
        return e + "set" + key + number + " ex " + std::to_string(ttl_ms) + "\n";
      }
      case 2:
        if (!exists) keys_[place] = {number, 0, 0};
        return e + "set" + key + number + " nx" + expect_flag("set", !exists);
      case 3: {
        const bool holds = exists && found->second.value == "0";
        if (holds) found->second = {number, 0, 0};
        return e + "set" + key + number + " xx cmp 0" + expect_flag("set", holds);
      }
      case 4: {
        if (!exists) keys_[place] = {"0", 0, 0};
        std::string& value = keys_[place].value;
        value = std::to_string(std::stoll(value) + amount);
        answers_.push_back(value);
        return "let sum = " + e + "add" + key + number + " let log = append(log, sum)\n";
      }
      case 5: {
        if (exists) keys_.erase(found);
        return e + "delete" + key + expect_flag("deleted", exists);
      }
      case 6: {
        const int64_t ttl_ms = (amount & 1) != 0 ? 0 : 2'000'000 + (amount & 0xff);
        if (exists) found->second.ttl_ms = ttl_ms;
        return e + "extend" + key + std::to_string(ttl_ms) + expect_flag("extended", exists);
      }
      case 7:
        answers_.push_back(exists ? found->second.value : "");
        return "let v = " + e + "get" + key + "let log = append(log, v)\n";
      default: {
        std::string all;
        for (const auto& [its, value] : keys_)
          if (its.first == ephemeral && its.second.starts_with("b/"))
            all += (all.empty() ? "" : ",") + value.value;
        answers_.push_back(all);
        return "let v = " + e + "get by bucket b let log = append(log, join(v, ','))\n";
      }
    }
  }
  // All that was applied since the last time took place then.
  void commit(int64_t now_ms) {
    for (auto& [place, key] : keys_)
      if (const auto ttl_ms = std::exchange(key.ttl_ms, std::nullopt))
        key.expires_ms = *ttl_ms > 0 ? now_ms + *ttl_ms : 0;
    answers_.clear();
  }
  const std::vector<std::string>& answers() const { return answers_; }
  const std::map<std::pair<bool, std::string>, Key>& keys() const { return keys_; }

 private:
  std::map<std::pair<bool, std::string>, Key> keys_;
  std::vector<std::string> answers_;
};

// Each inner list is a script of its own, over what the earlier ones have left.
RC_GTEST_PROP(ScriptProperty, ScriptsLeaveWhatTheirStatementsDoOneAfterTheOther,
              (const std::vector<std::vector<std::tuple<uint8_t, uint8_t, int32_t>>>& scripts)) {
  testing::MemoryStore store;
  Model model;
  for (const auto& statements : scripts) {
    std::string text = "let log = []\n";
    for (const auto& [what, which, amount] : statements)
      text += model.apply(what, which, amount % 3);
    const Outcome outcome = testing::run(store, text + "return log");
    RC_ASSERT(outcome.kind == Kind::kGet);
    std::vector<std::string> answers;
    for (const Item& item : outcome.items) answers.push_back(*item.value);
    RC_ASSERT(answers == model.answers());
    model.commit(store.now_ms);
    size_t count = 0;
    for (const bool ephemeral : {false, true})
      for (const std::string key : {"b/x", "b/y", "z"}) {
        const Store::Seen seen = *store.read(ephemeral, key, {});
        const auto wanted = model.keys().find({ephemeral, key});
        RC_ASSERT(seen.exists == (wanted != model.keys().end()));
        if (!seen.exists) continue;
        ++count;
        RC_ASSERT(seen.value == wanted->second.value);
        RC_ASSERT(seen.expires_ms == wanted->second.expires_ms);
      }
    RC_ASSERT(count == model.keys().size());
  }
}

}  // namespace
}  // namespace kahuna::script
