#include <unordered_set>

#include "kahuna/script/compiler.h"

namespace kahuna::script {
namespace {

// Members may be named like keywords.
bool names_member(const Token& token) {
  return token.kind == Token::Kind::kName ||
         (token.kind == Token::Kind::kWord && token.text != "@");
}

}  // namespace

// A higher level binds more tightly.
struct Compiler::Binary {
  std::string_view sign;
  int level;
  Op op;

  static const Binary* at(const Token& token);
};

const Compiler::Binary* Compiler::Binary::at(const Token& token) {
  static constexpr Binary kAll[] = {
      {"..", 1, Op::kRange},          {"||", 2, Op::kOrElse},
      {"&&", 3, Op::kAndThen},        {"=", 4, Op::kEqual},
      {"==", 4, Op::kEqual},          {"<>", 4, Op::kNotEqual},
      {"!=", 4, Op::kNotEqual},       {"<", 5, Op::kLess},
      {">", 5, Op::kGreater},         {"<=", 5, Op::kLessOrEqual},
      {">=", 5, Op::kGreaterOrEqual}, {"+", 6, Op::kAdd},
      {"-", 6, Op::kSubtract},        {"*", 7, Op::kMultiply},
      {"/", 7, Op::kDivide},          {"%", 7, Op::kRemainder},
  };
  if (token.kind != Token::Kind::kSign) return nullptr;
  for (const Binary& each : kAll)
    if (token.text == each.sign) return &each;
  return nullptr;
}

bool Compiler::expression() {
  const Deeper deeper(depth_);
  if (!too_deep()) return false;
  // Operations of the expressions around it wait below.
  const size_t below = waiting_.size();
  for (;;) {
    if (!unary()) return false;
    const Binary* next = Binary::at(token());
    while (waiting_.size() > below && (!next || waiting_.back().what->level >= next->level))
      finish_operation();
    if (!next) return true;
    line_ = token().line;
    const bool is_logic = next->op == Op::kAndThen || next->op == Op::kOrElse;
    waiting_.push_back({next, line_, is_logic ? emit(next->op) : 0});
    ++next_;
  }
}

void Compiler::finish_operation() {
  const auto [what, line, decided] = waiting_.back();
  waiting_.pop_back();
  line_ = line;
  if (what->op != Op::kAndThen && what->op != Op::kOrElse) {
    emit(what->op);
    return;
  }
  emit(Op::kTruth, 0, what->op == Op::kAndThen ? 0 : 1);
  land(decided);
}

bool Compiler::unary() {
  const uint32_t line = token().line;
  line_ = line;
  if (!token().is("-") && !token().is("!") && !token().is(Word::kNot)) return postfix();
  const Deeper deeper(depth_);
  if (!too_deep()) return false;
  if (!take("-")) return inverse();
  // The smallest number has no negation.
  constexpr uint64_t kLowest = uint64_t{1} << 63;
  if (at(Token::Kind::kInteger) && token().integer == kLowest) {
    ++next_;
    push(Value(INT64_MIN));
    return true;
  }
  if (!unary()) return false;
  line_ = line;
  emit(Op::kNegate);
  return true;
}

// `not`: tests that the last command failed, or negates a boolean.
bool Compiler::inverse() {
  const uint32_t line = token().line;
  ++next_;
  // These two may be variables of older scripts.
  const auto is_test = [&](std::string_view word) {
    const bool is_value = token(1).is("(") || token(1).is("[") || token(1).is(".");
    return is_word(word) && !is_value && !is_variable(token().text);
  };
  std::optional<Tested> tested;
  if (token().is(Word::kSet)) tested = Tested::kSet;
  if (token().is(Word::kFound)) tested = Tested::kFound;
  if (is_test("deleted")) tested = Tested::kDeleted;
  if (is_test("extended")) tested = Tested::kExtended;
  if (tested) {
    ++next_;
    emit(Op::kWas, 0, static_cast<uint8_t>(*tested));
  } else {
    if (!unary()) return false;
  }
  line_ = line;
  emit(Op::kNot);
  return true;
}

bool Compiler::postfix() {
  if (!primary()) return false;
  for (;;) {
    const uint32_t line = token().line;
    line_ = line;
    if (take("[")) {
      if (!expression()) return false;
      if (!expect("]")) return false;
      line_ = line;
      emit(Op::kIndex);
    } else if (take(".")) {
      if (!names_member(token())) return expected("the name of a member");
      emit(Op::kMember, place_of_name(token().text));
      ++next_;
    } else {
      return true;
    }
  }
}

bool Compiler::primary() {
  const Token& first = token();
  line_ = first.line;
  ++next_;
  switch (first.kind) {
    case Token::Kind::kInteger: return integer(first);
    case Token::Kind::kDecimal: return decimal(first);
    case Token::Kind::kText: push(Value(first.text, nullptr)); return true;
    case Token::Kind::kParameter: emit(Op::kParameter, place_of_name(first.text)); return true;
    case Token::Kind::kName:
      if (token().is("(")) return call(first, /*is_statement=*/false);
      load(first.text);
      return true;
    case Token::Kind::kWord:
      if (first.is(Word::kNull)) return push(Value()), true;
      if (first.is(Word::kTrue) || first.is(Word::kFalse))
        return push(Value(first.is(Word::kTrue))), true;
      break;
    case Token::Kind::kSign:
      if (first.is("(")) {
        if (!expression()) return false;
        return expect(")");
      }
      if (first.is("[")) return array();
      if (first.is("{")) return object();
      break;
    case Token::Kind::kEnd: break;
  }
  --next_;
  return no_value();
}

bool Compiler::integer(const Token& token) {
  if (token.integer > INT64_MAX)
    return wrong(token, token.text + " is larger than 9223372036854775807");
  push(Value(static_cast<int64_t>(token.integer)));
  return true;
}
bool Compiler::decimal(const Token& token) {
  Value number;
  if (!read_number(token.text, number))
    return wrong(token, beginning_of(token.text, 40) + " is too large");
  push(Value(number.decimal()));
  return true;
}

bool Compiler::no_value() {
  return expected("a value", names_command(token())
                                 ? "; a command is not a value, but LET x = GET … keeps its result"
                                 : "");
}

bool Compiler::call(const Token& name, bool is_statement) {
  ++next_;
  uint32_t arguments = 0;
  for (bool more = !take(")"); more; ++arguments) {
    if (!expression()) return false;
    if (!another(")", more)) return false;
  }
  line_ = name.line;
  calls_.push_back({name, arguments, emit(Op::kCallOwn), is_statement});
  return true;
}

bool Compiler::array() {
  const uint32_t line = line_;
  uint32_t items = 0;
  for (bool more = !take("]"); more; ++items) {
    if (!expression()) return false;
    if (!another("]", more)) return false;
  }
  line_ = line;
  emit(Op::kArray, items);
  return true;
}

bool Compiler::object() {
  const uint32_t line = line_;
  std::unordered_set<std::string_view> names;
  for (bool more = !take("}"); more;) {
    const Token& name = token();
    if (!names_member(name) && name.kind != Token::Kind::kText)
      return expected("the name of a member");
    if (!names.insert(name.text).second)
      return wrong(name, "there are two members '" + name.text + "'");
    ++next_;
    line_ = name.line;
    push(Value(name.text, nullptr));
    if (!expect(":")) return false;
    if (!expression()) return false;
    if (!another("}", more)) return false;
  }
  line_ = line;
  emit(Op::kObject, static_cast<uint32_t>(names.size()));
  return true;
}

}  // namespace kahuna::script
