// Any bytes choose the statements of a script, which is understood whatever they are; so they reach what runs it.
//
// Variables have a type for life (n0 is a number, t0 a text …), and so have expressions. Now and then a value of
// another type stands in its place.
#include <cstdint>
#include <string>
#include <string_view>

#include "runtime/check.h"
#include "tests/script/memory_store.h"

namespace kahuna::script {
namespace {

class Writer {
 public:
  explicit Writer(std::string_view choices) : choices_(choices) {}

  std::string script() {
    const std::string variables =
        "let n0 = 1 let n1 = 7 let t0 = 'abc,d' let t1 = '' let b0 = true\n"
        "let l0 = [1, 'x', [2]] let l1 = 1..5 let o0 = {a: 1, b: {c: [3]}}\n";
    std::string text = variables;
    text += "function number(n2, t2)\n" + variables + block(2) + "return " + number(2) + "\nend\n";
    text += "function list(l2)\n" + variables + block(2) + "return " + list(2) + "\nend\n";
    has_functions_ = true;
    while (!choices_.empty() && text.size() < kTextBytesMax / 2) text += statement(3);
    return choose(8) == 0 ? "begin (autoCommit=true)\n" + text + "end" : text;
  }

 private:
  // 0 when there are no choices left: the simplest one.
  size_t choose(size_t count) {
    if (choices_.empty()) return 0;
    const auto choice = static_cast<uint8_t>(choices_.front());
    choices_.remove_prefix(1);
    return choice % count;
  }
  template <size_t kCount>
  std::string one_of(const std::string_view (&words)[kCount]) {
    return std::string(words[choose(kCount)]);
  }
  std::string variable(std::string_view kind, size_t count) {
    return std::string(kind) + std::to_string(choose(count));
  }

  std::string block(int depth) {
    std::string text;
    for (size_t count = choose(4); count > 0; --count) text += statement(depth);
    return text;
  }
  std::string body(int depth) {
    ++loops_;
    const std::string text = block(depth);
    --loops_;
    return text;
  }

  std::string key() { return one_of({"k", "'b/x'", "'b/y'", "'b/x/z'", "@key"}); }
  std::string statement(int depth) {
    switch (choose(depth > 0 ? 24 : 16)) {
      case 0: return "let " + variable("n", 2) + " = " + number(3) + "\n";
      case 1: return "let " + variable("t", 2) + " = " + text(3) + "\n";
      case 2: return "let b0 = " + truth(3) + "\n";
      case 3: return "let " + variable("l", 2) + " = " + list(3) + "\n";
      case 4: return "let o0 = " + object(2) + "\n";
      case 5:
        return e() + "set " + key() + " " + stored(2) + one_of({"", " nx", " xx", " cmp 1"}) + "\n";
      case 6: return e() + "set " + key() + " " + stored(2) + " ex " + small(1) + "\n";
      case 7:
        return "let t1 = " + e() + "get " + key() + one_of({"", " at 0", " as of hlc()"}) +
               " if not found then let t1 = '' end\n";
      case 8: return "let b0 = " + e() + "exists " + key() + "\n";
      case 9: return e() + "delete " + key() + "\n";
      case 10: return e() + "extend " + key() + " " + small(1) + "\n";
      case 11:
        return e() + "set " + key() + " 5 let n0 = " + e() + "add " + key() + " " + small(1) + "\n";
      case 12: return "let l0 = " + e() + "get by bucket b\n";
      case 13: return "let n0 = next s\n";
      case 14: return loops_ > 0 ? one_of({"break\n", "continue\n"}) : "sleep 1\n";
      case 15:  // seldom, since nothing follows
        return choose(8) == 7 ? one_of({"return ", "throw "}) + any(2) + "\n" : "";
      case 16:
      case 17: return "if " + truth(2) + " then\n" + block(depth - 1) + "end\n";
      case 18:
        return "if " + truth(2) + " then\n" + block(depth - 1) + "else\n" + block(depth - 1) +
               "end\n";
      case 19:
        return "if " + truth(1) + " then\n" + block(depth - 1) + "else if " + truth(1) + " then\n" +
               block(depth - 1) + "end end\n";
      case 20:
      case 21:
        return "for " + variable("n", 2) + " in l1 do\n" + body(depth - 1) + "end\nlet l1 = 1..3\n";
      case 22: return "while n1 < 20 do let n1 = n1 + 1\n" + body(depth - 1) + "end\n";
      default: return has_functions_ ? "number(" + number(1) + ", " + text(1) + ")\n" : "";
    }
  }
  std::string e() { return choose(3) == 1 ? "e" : ""; }

  // The value of a key, and its time to live.
  std::string stored(int depth) {
    switch (choose(5)) {
      case 0: return number(depth);
      case 1: return text(depth);
      case 2: return truth(depth);
      case 3: return choose(8) == 7 ? any(depth) : "null";
      default: return "to_json(" + list(depth) + ")";
    }
  }
  std::string small(int depth) {
    return choose(16) == 15 ? number(depth) : "max(0, to_int(" + number(depth) + ") % 1000)";
  }

  std::string any(int depth) {
    switch (choose(6)) {
      case 0: return number(depth);
      case 1: return text(depth);
      case 2: return truth(depth);
      case 3: return list(depth);
      case 4: return object(depth);
      default: return "null";
    }
  }
  std::string number(int depth) {
    const size_t choice = choose(depth > 0 ? 20 : 6);
    switch (choice) {
      case 0: return std::to_string(choose(256));
      case 1:
      case 2: return variable("n", 2);
      case 3:
        return one_of(
            {"9223372036854775807", "-9223372036854775808", "0.5", "1000000000000000.5", "0x7f"});
      case 4: return "hlc()";
      case 5: return "rev(t1)";
      case 6: return "-" + number(depth - 1).insert(0, " ");
      case 7: return "abs(" + number(depth - 1) + ")";
      case 8: return one_of({"min(", "max("}) + number(depth - 1) + ", " + number(depth - 1) + ")";
      case 9: return one_of({"ceil(", "floor(", "to_int(", "to_float("}) + number(depth - 1) + ")";
      case 10: return "length(" + text(depth - 1) + ")";
      case 11: return "count(" + list(depth - 1) + ")";
      case 12: return "index_of(" + text(depth - 1) + ", " + text(depth - 1) + ")";
      case 13: return "round(" + number(depth - 1) + ", 2)";
      case 14:
        return has_functions_ ? "number(" + number(depth - 1) + ", " + text(depth - 1) + ")" : "1";
      case 15: return choose(8) == 7 ? any(depth - 1) : "2";
      default:
        return "(" + number(depth - 1) + one_of({" + ", " - ", " * ", " / ", " % "}) +
               number(depth - 1) + ")";
    }
  }
  std::string text(int depth) {
    switch (choose(depth > 0 ? 16 : 5)) {
      case 0: return "'x'";
      case 1:
      case 2: return variable("t", 2);
      case 3:
        return one_of({"'a,b,,c'", "'é😀'", "''", "'[1,{\"a\":null}]'", "'\\0\\n'", "' 12 '"});
      case 4: return "@text";
      case 5: return "(" + text(depth - 1) + " + " + text(depth - 1) + ")";
      case 6: return "concat(" + text(depth - 1) + ", " + text(depth - 1) + ")";
      case 7: return "substring(" + text(depth - 1) + ", 0" + one_of({")", ", 0)", ", 1)"});
      case 8: return one_of({"upper(", "lower(", "trim("}) + text(depth - 1) + ")";
      case 9: return "replace(" + text(depth - 1) + ", 'a', " + text(depth - 1) + ")";
      case 10: return "join(l1, " + text(depth - 1) + ")";
      case 11: return "to_string(" + number(depth - 1) + ")";
      case 12: return "to_json([" + any(depth - 1) + "])";
      case 13: return "split(" + text(depth - 1) + ", ',')[0]";
      case 14: return choose(8) == 7 ? any(depth - 1) : "'y'";
      default: return "to_str(" + truth(depth - 1) + ")";
    }
  }
  std::string truth(int depth) {
    switch (choose(depth > 0 ? 12 : 3)) {
      case 0: return "true";
      case 1: return "b0";
      case 2: return "false";
      case 3:
      case 4: return "(" + truth(depth - 1) + one_of({" && ", " || "}) + truth(depth - 1) + ")";
      case 5: return "not " + truth(depth - 1);
      case 6: return "is_null(" + any(depth - 1) + ")";
      case 7:
        return one_of({"contains(", "starts_with(", "ends_with("}) + text(depth - 1) + ", " +
               text(depth - 1) + ")";
      case 8: return "contains(" + list(depth - 1) + ", " + any(depth - 1) + ")";
      case 9: return "(" + text(depth - 1) + one_of({" = ", " != "}) + text(depth - 1) + ")";
      default:
        return "(" + number(depth - 1) + one_of({" = ", " <> ", " < ", " > ", " <= ", " >= "}) +
               number(depth - 1) + ")";
    }
  }
  std::string list(int depth) {
    switch (choose(depth > 0 ? 12 : 3)) {
      case 0: return "[]";
      case 1:
      case 2: return variable("l", 2);
      case 3: return "[" + any(depth - 1) + "]";
      case 4: return "[" + any(depth - 1) + ", " + any(depth - 1) + "]";
      case 5: return "append(" + list(depth - 1) + ", " + any(depth - 1) + ")";
      case 6: return "split(" + text(depth - 1) + ", " + one_of({"','", "'a'"}) + ")";
      case 7: return "keys(" + object(depth - 1) + ")";
      case 8: return "(" + std::to_string(choose(9)) + ".." + std::to_string(choose(256)) + ")";
      case 9: return has_functions_ ? "list(" + list(depth - 1) + ")" : "l0";
      case 10: return "from_json(to_json(" + list(depth - 1) + "))";
      default: return "[" + object(depth - 1) + "]";
    }
  }
  std::string object(int depth) {
    switch (choose(depth > 0 ? 5 : 2)) {
      case 0: return "o0";
      case 1: return "{}";
      case 2: return "{a: " + any(depth - 1) + ", b: " + any(depth - 1) + "}";
      case 3: return "from_json(to_json(" + object(depth - 1) + "))";
      default: return "{'x y': " + any(depth - 1) + "}";
    }
  }

  std::string_view choices_;
  int loops_ = 0;
  bool has_functions_ = false;
};

void run(std::string_view choices) {
  const std::string text = Writer(choices).script();
  const std::vector<Parameter> parameters = {{"@key", "b/p"}, {"@text", "a\xff,b"}};
  const auto program = compile(text);
  if (!program)
    check_failed(__FILE__, __LINE__, "a script is understood", program.error().text + "\n" + text);
  testing::MemoryStore stores[2];
  Outcome outcomes[2];
  for (size_t i = 0; i < 2; ++i) {
    stores[i].pauses_max = 5;
    outcomes[i] = testing::run(stores[i], **program, parameters);
  }
  CHECK(outcomes[0].kind == outcomes[1].kind);
  CHECK_EQ(outcomes[0].reason, outcomes[1].reason);
  CHECK_EQ(testing::outcome_text(outcomes[0]), testing::outcome_text(outcomes[1]));
  CHECK(stores[0].dump() == stores[1].dump());
  CHECK(!is_failure(outcomes[0].kind) || !outcomes[0].reason.empty());
}

}  // namespace
}  // namespace kahuna::script

// NOLINTNEXTLINE(readability-identifier-naming)
extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  kahuna::script::run({reinterpret_cast<const char*>(data), size});
  return 0;
}
