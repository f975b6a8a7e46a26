#include "kahuna/script/compiler.h"

#include <algorithm>

#include "kahuna/script/text.h"

namespace kahuna::script {
namespace {

constexpr size_t kLocalsMax = 250;

std::string capitals(std::string_view name) {
  std::string upper(name);
  for (char& c : upper)
    if (c >= 'a' && c <= 'z') c = static_cast<char>(c - 'a' + 'A');
  return upper;
}

bool ends_transaction(const Token& token) {
  return token.is(Word::kCommit) || token.is(Word::kRollback);
}

}  // namespace

std::shared_ptr<Program> Compiler::run(std::string_view text) {
  program_->text = text;
  if (at(Token::Kind::kEnd)) {
    error_ = "Syntax error: the script is empty";
    return nullptr;
  }
  const bool is_read = token().is(Word::kBegin) ? begin() : statements({}, nullptr);
  if (!is_read) return nullptr;
  emit(Op::kEnd);
  if (!resolve_calls() || !look_over()) return nullptr;
  return std::move(program_);
}

// --- tokens ---

const Token& Compiler::token(size_t ahead) const {
  return tokens_[std::min(next_ + ahead, tokens_.size() - 1)];
}
bool Compiler::is_word(std::string_view word, size_t ahead) const {
  const Token& it = token(ahead);
  return it.kind == Token::Kind::kName && !it.is_quoted && it.text.size() == word.size() &&
         lowered(it.text) == word;
}
bool Compiler::take(Word word) {
  if (!token().is(word)) return false;
  ++next_;
  return true;
}
bool Compiler::take(std::string_view sign) {
  if (!token().is(sign)) return false;
  ++next_;
  return true;
}
bool Compiler::wrong(const Token& at, std::string_view what) {
  error_ = syntax_error(at, what);
  return false;
}
bool Compiler::expected(std::string_view what, std::string_view hint) {
  return wrong(token(),
               "expected " + std::string(what) + ", found " + quoted(token()) + std::string(hint));
}
bool Compiler::expect(Word word, std::string_view name) {
  if (take(word)) return true;
  return expected(name);
}
bool Compiler::expect(std::string_view sign) {
  if (take(sign)) return true;
  return expected("'" + std::string(sign) + "'");
}
bool Compiler::another(std::string_view end, bool& more) {
  more = take(",");
  return more || take(end) || expected("',' or '" + std::string(end) + "'");
}
bool Compiler::name(std::string_view of) {
  if (!at(Token::Kind::kName)) {
    const bool is_keyword = at(Token::Kind::kWord) && token().text != "@";
    return expected(of, is_keyword ? "; to use a keyword as a name, quote it with `" : "");
  }
  ++next_;
  return true;
}
// False: the nesting is too deep.
bool Compiler::too_deep() {
  if (depth_ <= kDepthMax) return true;
  return wrong(token(), "brackets and blocks nest more than 256 deep");
}

// --- instructions ---

size_t Compiler::emit(Op op, uint32_t a, uint8_t b) {
  program_->code.push_back({.op = op, .b = b, .a = a, .line = line_});
  return program_->code.size() - 1;
}
void Compiler::push(Value constant) {
  program_->constants.push_back(std::move(constant));
  emit(Op::kPush, static_cast<uint32_t>(program_->constants.size() - 1));
}
uint32_t Compiler::place_of_name(const std::string& name) {
  const auto [at, is_new] = names_.try_emplace(name, static_cast<uint32_t>(program_->names.size()));
  if (is_new) program_->names.push_back(name);
  return at->second;
}
uint32_t Compiler::place_of_variable(const std::string& name) {
  const auto [at, is_new] =
      variables_.try_emplace(name, static_cast<uint32_t>(program_->variables.size()));
  if (is_new) program_->variables.push_back(name);
  return at->second;
}
bool Compiler::is_variable(const std::string& name) const {
  return variables_.contains(name) || (scope_ && scope_->places.contains(name));
}
void Compiler::load(const std::string& name) {
  // Whether a variable is one of the function shows only at its end: function() patches the others.
  const auto local = scope_ ? scope_->places.find(name) : variables_.end();
  if (scope_ && local != scope_->places.end())
    emit(Op::kLoadLocal, local->second);
  else
    emit(Op::kLoad, place_of_variable(name));
}
bool Compiler::store(const Token& name) {
  if (!scope_) {
    emit(Op::kStore, place_of_variable(name.text));
    return true;
  }
  const auto [at, is_new] =
      scope_->places.try_emplace(name.text, static_cast<uint32_t>(scope_->variables.size()));
  if (is_new) scope_->variables.push_back(name.text);
  if (scope_->variables.size() > kLocalsMax)
    return wrong(name, "a function has at most 250 variables");
  emit(Op::kStoreLocal, at->second);
  return true;
}

// --- blocks ---

bool Compiler::ends(std::initializer_list<Word> words) const {
  return std::any_of(words.begin(), words.end(), [&](Word word) { return token().is(word); });
}

bool Compiler::statements(std::initializer_list<Word> until, const Token* opener) {
  while (!at(Token::Kind::kEnd) && !ends(until))
    if (!statement()) return false;
  return !opener || !at(Token::Kind::kEnd) || no_end(*opener);
}
bool Compiler::no_end(const Token& opener) {
  return expected("END of the " + capitals(opener.text) + " at line " +
                  std::to_string(opener.line));
}

bool Compiler::statement() {
  const Deeper deeper(depth_);
  if (!too_deep()) return false;
  const Token& first = token();
  line_ = first.line;
  ++statements_;
  if (first.kind == Token::Kind::kName) return contextual();
  if (first.kind != Token::Kind::kWord) return no_statement();
  switch (first.word) {
    case Word::kLet: return let();
    case Word::kIf: return if_then();
    case Word::kFor: return for_each();
    case Word::kBegin:
      return wrong(first,
                   "Nested transactions are not supported: BEGIN … END must be the whole script");
    case Word::kCommit:
    case Word::kRollback:
      if (scope_) return wrong(first, "a function cannot end the transaction");
      ++next_;
      emit(first.word == Word::kCommit ? Op::kCommit : Op::kRollback);
      return true;
    case Word::kReturn: return return_value();
    case Word::kSleep:
    case Word::kThrow:
      ++next_;
      if (!expression()) return false;
      line_ = first.line;
      emit(first.word == Word::kSleep ? Op::kSleep : Op::kThrow);
      program_->sleeps = program_->sleeps || first.word == Word::kSleep;
      return true;
    default: return command(/*lets=*/false);
  }
}

bool Compiler::contextual() {
  if (is_word("while")) return while_do();
  if (is_word("function")) return function();
  if (token(1).is("(") && !begins_command_with_computed_key()) return call_statement();
  if (is_word("break") || is_word("continue")) return leave_loop();
  if (is_word("require")) return require();
  if (is_word("add") || is_word("eadd") || is_word("next")) return command(/*lets=*/false);
  return no_statement();
}

// Suggests what the author may have meant.
bool Compiler::no_statement() {
  std::string hint;
  if (at(Token::Kind::kName) && (token(1).is("=") || token(1).is("==")))
    hint = "; a variable is set with LET " + token().text + " = …";
  else if (is_word("elseif") || is_word("elsif") || is_word("elif"))
    hint = "; write ELSE IF";
  else if (is_word("and") || is_word("or"))
    hint = is_word("and") ? "; write &&" : "; write ||";
  else if ((token().is("+") || token().is("[")) && !program_->commands.empty())
    hint = "; a computed key needs parentheses, as in get (keys[0])";
  else if (token().is(Word::kEnd) || token().is(Word::kElse))
    hint = "; no block is open here";
  return expected("a statement", hint);
}

bool Compiler::begin() {
  const Token& first = token();
  program_->has_begin = true;
  line_ = first.line;
  ++next_;
  if (take("(")) {
    for (bool more = true; more;) {
      if (!option()) return false;
      if (!another(")", more)) return false;
    }
  }
  if (!statements({Word::kEnd}, &first)) return false;
  ++next_;
  if (at(Token::Kind::kEnd)) return true;
  return expected("the end of the script", "; BEGIN … END must be the whole script");
}

bool Compiler::option() {
  constexpr size_t kOptionsMax = 32;
  const Token& first = token();
  Option option{.line = first.line};
  if (!name("the name of an option")) return false;
  option.name = first.text;
  for (const Option& each : program_->options)
    if (each.name == option.name)
      return wrong(first, "the option " + option.name + " is given twice");
  if (program_->options.size() == kOptionsMax) return wrong(first, "there are too many options");
  if (!expect("=")) return false;
  const bool negative = take("-");
  const Token& value = token();
  const bool is_value = value.kind == Token::Kind::kName || value.kind == Token::Kind::kInteger ||
                        value.kind == Token::Kind::kDecimal || value.kind == Token::Kind::kText ||
                        value.kind == Token::Kind::kParameter || value.is(Word::kTrue) ||
                        value.is(Word::kFalse) || value.is(Word::kNull);
  if (!is_value) return expected("a value for " + option.name);
  if (negative && value.kind != Token::Kind::kInteger && value.kind != Token::Kind::kDecimal)
    return expected("a number");
  option.value = (negative ? "-" : "") + value.text;
  option.is_parameter = value.kind == Token::Kind::kParameter;
  ++next_;
  program_->options.push_back(std::move(option));
  return true;
}

bool Compiler::let() {
  ++next_;
  const Token& named = token();
  if (!name("the name of a variable")) return false;
  if (token().is("[") || token().is("."))
    return expected("'='", "; arrays and objects do not change, but a variable can have a new one");
  if (!expect("=")) return false;
  const bool is_command = token().is(Word::kGet) || token().is(Word::kEget) ||
                          token().is(Word::kExists) || token().is(Word::kEexists) ||
                          token().is(Word::kScan) || token().is(Word::kEscan) ||
                          is_contextual_command();
  if (is_command) {
    if (!command(/*lets=*/true)) return false;
  } else {
    if (!expression()) return false;
    if (!scope_) emit(Op::kResult);
  }
  return store(named);
}

bool Compiler::unless(const Token& first, uint8_t what, size_t& jump) {
  if (!expression()) return false;
  line_ = first.line;
  jump = emit(Op::kJumpIfFalse, 0, what);
  return true;
}

bool Compiler::if_then() {
  const Token& first = token();
  std::vector<size_t> ends;
  for (;;) {
    const Token& condition = token();
    ++next_;
    size_t otherwise = 0;
    if (!unless(condition, 0, otherwise)) return false;
    if (!expect(Word::kThen, "THEN")) return false;
    if (!statements({Word::kElse, Word::kEnd}, &first)) return false;
    if (!take(Word::kElse)) {
      land(otherwise);
      break;
    }
    ends.push_back(emit(Op::kJump));
    land(otherwise);
    if (chains_ && token().is(Word::kIf)) continue;
    if (!statements({Word::kEnd}, &first)) return false;
    break;
  }
  ++next_;
  for (const size_t end : ends) land(end);
  return true;
}

bool Compiler::while_do() {
  const Token& first = token();
  ++next_;
  const uint32_t again = here();
  size_t end = 0;
  if (!unless(first, 1, end)) return false;
  if (!expect(Word::kDo, "DO")) return false;
  loops_.push_back({.again = again, .is_for = false});
  if (!statements({Word::kEnd}, &first)) return false;
  ++next_;
  emit(Op::kJump, again);
  land(end);
  end_loop();
  return true;
}

bool Compiler::for_each() {
  const Token& first = token();
  ++next_;
  const Token& named = token();
  if (!name("the name of a variable")) return false;
  if (!expect(Word::kIn, "IN")) return false;
  if (!expression()) return false;
  if (!expect(Word::kDo, "DO")) return false;
  line_ = first.line;
  push(Value(int64_t{0}));
  const size_t each = emit(Op::kEach);
  if (!store(named)) return false;
  loops_.push_back({.again = each, .is_for = true});
  if (!statements({Word::kEnd}, &first)) return false;
  ++next_;
  emit(Op::kJump, static_cast<uint32_t>(each));
  land(each);
  end_loop();
  return true;
}

void Compiler::end_loop() {
  for (const size_t end : loops_.back().ends) land(end);
  loops_.pop_back();
}

bool Compiler::leave_loop() {
  const bool breaks = is_word("break");
  if (loops_.empty())
    return wrong(token(), std::string(breaks ? "BREAK" : "CONTINUE") + " is outside of a loop");
  ++next_;
  Loop& loop = loops_.back();
  if (!breaks) {
    emit(Op::kJump, static_cast<uint32_t>(loop.again));
    return true;
  }
  if (loop.is_for) {
    emit(Op::kPop);
    emit(Op::kPop);
  }
  loop.ends.push_back(emit(Op::kJump));
  return true;
}

bool Compiler::return_value() {
  const Token& first = token();
  ++next_;
  const bool has_value = begins_expression();
  // On a later line it is merely never reached.
  if (names_command(token()) && token().line == first.line) return no_value();
  if (has_value && !expression()) return false;
  if (scope_ && !has_value) push(Value());
  emit(scope_ ? Op::kLeave : Op::kReturn, 0, has_value ? 1 : 0);
  return true;
}

bool Compiler::begins_expression() const {
  switch (token().kind) {
    case Token::Kind::kEnd: return false;
    case Token::Kind::kWord: return ends({Word::kNot, Word::kTrue, Word::kFalse, Word::kNull});
    case Token::Kind::kSign:
      return token().is("(") || token().is("[") || token().is("{") || token().is("-") ||
             token().is("!");
    case Token::Kind::kName: {
      // A function may stand after the last RETURN.
      const bool name_follows = token(1).kind == Token::Kind::kName;
      return !(is_word("function") && name_follows);
    }
    default: return true;
  }
}

// --- functions ---

bool Compiler::function() {
  const Token& first = token();
  ++next_;
  if (scope_ || depth_ > 1) return wrong(first, "a function cannot be defined inside a block");
  const Token& named = token();
  if (!name("the name of the function")) return false;
  const auto place = static_cast<uint32_t>(program_->functions.size());
  if (!own_.emplace(named.text, place).second)
    return wrong(named, "there are two functions '" + named.text + "'");
  const size_t over = emit(Op::kJump);
  const uint32_t begin = here();
  Scope scope;
  if (!expect("(")) return false;
  for (bool more = !take(")"); more;) {
    const Token& parameter = token();
    if (!name("the name of a parameter")) return false;
    if (!scope.places.emplace(parameter.text, scope.variables.size()).second)
      return wrong(parameter, "there are two parameters '" + parameter.text + "'");
    scope.variables.push_back(parameter.text);
    if (!another(")", more)) return false;
  }
  if (scope.variables.size() > kLocalsMax)
    return wrong(named, "a function has at most 250 variables");
  program_->functions.push_back({.name = named.text,
                                 .parameters = static_cast<uint32_t>(scope.variables.size()),
                                 .begin = begin});
  scope_ = &scope;
  const bool is_read = statements({Word::kEnd}, &first);
  scope_ = nullptr;
  if (!is_read) return false;
  ++next_;
  push(Value());
  emit(Op::kLeave);
  // A variable that a function sets anywhere is local throughout it, even before the assignment.
  for (uint32_t i = begin; i < here(); ++i) {
    Instruction& it = program_->code[i];
    if (it.op != Op::kLoad) continue;
    const auto local = scope.places.find(program_->variables[it.a]);
    if (local != scope.places.end()) it.op = Op::kLoadLocal, it.a = local->second;
  }
  land(over);
  program_->functions[place].variables = std::move(scope.variables);
  --statements_;
  return true;
}

bool Compiler::call_statement() {
  const Token& named = token();
  ++next_;
  if (!call(named, /*is_statement=*/true)) return false;
  emit(Op::kPop);
  return true;
}

// Functions may be called before they are defined. Those of the script come first, so that it keeps
// working when a later version has a function of that name.
bool Compiler::resolve_calls() {
  for (const Call& call : calls_) {
    const std::string& name = call.name.text;
    Instruction& instruction = program_->code[call.instruction];
    if (const auto own = own_.find(name); own != own_.end()) {
      const OwnFunction& function = program_->functions[own->second];
      if (function.parameters != call.arguments)
        return wrong(call.name, "'" + name + "' takes " + std::to_string(function.parameters) +
                                    " arguments, found " + std::to_string(call.arguments));
      instruction.a = own->second;
      continue;
    }
    const Function* function = find_function(name);
    if (!function) {
      const std::string lower = lowered(name);
      const bool is_known = find_function(lower) || own_.contains(lower);
      return wrong(call.name, "there is no function '" + name + "'" +
                                  (is_known ? "; did you mean '" + lower + "'?" : ""));
    }
    if (call.is_statement) return wrong(call.name, "the result of '" + name + "' is unused");
    if (call.arguments < function->least || call.arguments > function->most) {
      // As in Kahuna for .NET, only a call that is reached is an error.
      program_->constants.emplace_back("Invalid number of arguments for '" + name + "' function",
                                       nullptr);
      instruction.op = Op::kThrow;
      instruction.a = static_cast<uint32_t>(program_->constants.size());
    } else {
      instruction.op = Op::kCall;
      instruction.a = static_cast<uint32_t>(function - functions().data());
      instruction.b = static_cast<uint8_t>(call.arguments);
    }
  }
  return true;
}

// --- the whole ---

static bool is_one_request(const Command& command) {
  using enum Command::What;
  return command.what != kRequire &&
         (command.ttl == 0 || command.what == kSet || command.what == kExtend);
}

bool Compiler::look_over() {
  Program& program = *program_;
  using What = Command::What;
  if (!program.has_begin && statements_ == 1 && ends_transaction(tokens_[0]))
    return wrong(tokens_[0], "there is no transaction to end");
  for (const Command& command : program.commands) {
    if (command.writes())
      (command.ephemeral ? program.may_write_ephemeral : program.may_write) = true;
    program.has_next = program.has_next || command.what == What::kNext;
    program.has_prefix = program.has_prefix || command.what == What::kPrefix;
  }
  for (const Command& command : program.commands)
    if (command.what == What::kPrefix && (program.may_write || program.may_write_ephemeral))
      return wrong({.line = command.line, .column = command.column},
                   "SCAN BY PREFIX reads all partitions, so a script that writes cannot use it; "
                   "GET BY BUCKET can be used there");
  program.is_single = !program.has_begin && statements_ == 1 && program.commands.size() == 1 &&
                      program.functions.empty() && !program.computes_keys &&
                      is_one_request(program.commands[0]);
  return true;
}

size_t Program::bytes() const {
  constexpr size_t kEach = 64;
  size_t bytes = sizeof *this + text.size() + code.size() * sizeof(Instruction) +
                 constants.size() * sizeof(Value) + commands.size() * sizeof(Command) +
                 options.size() * sizeof(Option) + functions.size() * sizeof(OwnFunction) +
                 (names.size() + variables.size()) * kEach;
  for (const Value& constant : constants)
    if (constant.type() == Value::Type::kText) bytes += constant.text().size() + kEach;
  for (const OwnFunction& function : functions) bytes += function.variables.size() * kEach;
  return bytes;
}

Result<std::shared_ptr<const Program>> compile(std::string_view text) {
  ASSIGN_OR_RETURN(const std::vector<Token> tokens, tokens_of(text));
  Compiler nested(tokens, /*chains=*/false);
  if (auto program = nested.run(text)) return program;
  // The two parses need different numbers of ENDs, so only one of them can succeed.
  const auto is_else_if = [&](const Token& token) {
    return token.is(Word::kElse) && (&token + 1)->is(Word::kIf);
  };
  if (std::none_of(tokens.begin(), tokens.end(), is_else_if))
    return fail(ErrorCode::kInvalid, nested.error());
  Compiler chained(tokens, /*chains=*/true);
  if (auto program = chained.run(text)) return program;
  return fail(ErrorCode::kInvalid,
              chained.reached() >= nested.reached() ? chained.error() : nested.error());
}

}  // namespace kahuna::script
