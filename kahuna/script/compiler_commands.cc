#include "kahuna/script/compiler.h"

namespace kahuna::script {

bool Compiler::names_command(const Token& token) {
  return token.kind == Token::Kind::kWord && token.word >= Word::kSet && token.word <= Word::kEscan;
}

// As a value: elsewhere these names may be variables.
bool Compiler::is_contextual_command() const {
  const Token::Kind next = token(1).kind;
  const bool key_follows =
      next == Token::Kind::kName || next == Token::Kind::kText || next == Token::Kind::kParameter;
  return (key_follows && (is_word("add") || is_word("eadd") || is_word("next"))) ||
         begins_command_with_computed_key();
}

bool Compiler::defines_contextual_command() const {
  for (size_t i = 0; i + 1 < tokens_.size(); ++i)
    if (is_word("function", i) &&
        (is_word("add", i + 1) || is_word("eadd", i + 1) || is_word("next", i + 1)))
      return true;
  return false;
}

// In a script with a function of such a name, add (…) stays a call.
bool Compiler::begins_command_with_computed_key() const {
  return !defines_command_ && token(1).is("(") &&
         (is_word("add") || is_word("eadd") || is_word("next"));
}

bool Compiler::computed_key(Command& command) {
  ++next_;
  if (at(Token::Kind::kText)) command.key.text = token().text;
  if (!expression() || !expect(")")) return false;
  command.computed_key = ++command.values;
  program_->computes_keys = true;
  return true;
}

// `let n = get n` is common, and means the key. So only a name that was a variable first is suspect.
void Compiler::warn_of_variable(const Token& key) {
  if (key.kind != Token::Kind::kName || key.is_quoted) return;
  if (!is_variable(key.text)) plain_keys_.insert(key.text);
  if (plain_keys_.contains(key.text) || !program_->warning.empty()) return;
  const std::string name = beginning_of(key.text, 40);
  program_->warning = "Line " + std::to_string(key.line) + " uses the name '" + name +
                      "' itself, and not the variable's value. Write (" + name +
                      ") for the value, or '" + name + "' for the name";
}

bool Compiler::key(std::string_view of, Command& command) {
  const Token& its = token();
  if (its.is("(")) return computed_key(command);
  if (its.kind != Token::Kind::kName && its.kind != Token::Kind::kText &&
      its.kind != Token::Kind::kParameter) {
    const bool is_keyword = its.kind == Token::Kind::kWord && its.text != "@";
    return expected(of, is_keyword ? "; a keyword is written in quotes there" : "");
  }
  ++next_;
  // user/1, user:1, user.1 and user-name; k-1 is k and a number.
  const Token& sign = token();
  const bool goes_on = its.kind == Token::Kind::kName && !its.is_quoted && its.touches_next &&
                       (sign.is("/") || sign.is(":") || sign.is(".") ||
                        (sign.is("-") && sign.touches_next && token(1).kind == Token::Kind::kName));
  if (goes_on && sign.is(".") && is_variable(its.text))
    return wrong(its, "a computed key needs parentheses: (" + its.text + ".…)");
  if (goes_on)
    return wrong(its, "a name with '" + sign.text + "' in it is written in quotes: \"" + its.text +
                          sign.text + "…\"");
  warn_of_variable(its);
  command.key = {its.text, its.kind == Token::Kind::kParameter};
  return true;
}

void Compiler::name_command(const Token& first, Command& command) const {
  using What = Command::What;
  if (first.kind == Token::Kind::kName) {
    const char initial = static_cast<char>(first.text[0] | 0x20);
    command.what = initial == 'n' ? What::kNext : What::kAdd;
    command.ephemeral = initial == 'e';
    return;
  }
  switch (first.word) {
    case Word::kEset: command.ephemeral = true; [[fallthrough]];
    case Word::kSet: command.what = What::kSet; break;
    case Word::kEget: command.ephemeral = true; [[fallthrough]];
    case Word::kGet: command.what = What::kGet; break;
    case Word::kEexists: command.ephemeral = true; [[fallthrough]];
    case Word::kExists: command.what = What::kExists; break;
    case Word::kEdelete: command.ephemeral = true; [[fallthrough]];
    case Word::kDelete: command.what = What::kDelete; break;
    case Word::kEextend: command.ephemeral = true; [[fallthrough]];
    case Word::kExtend: command.what = What::kExtend; break;
    case Word::kEscan: command.ephemeral = true; [[fallthrough]];
    default: command.what = What::kPrefix; break;
  }
}

bool Compiler::command(bool lets) {
  const Token& first = token();
  if (first.kind == Token::Kind::kWord && !names_command(first)) return no_statement();
  ++next_;
  Command command{.lets = lets, .line = first.line, .column = first.column};
  name_command(first, command);
  using What = Command::What;
  command.names_only = (command.what == What::kGet || command.what == What::kPrefix) &&
                       is_word("keys") && token(1).is(Word::kBy);
  if (command.names_only) ++next_;
  if (command.what == What::kPrefix) {
    if (!expect(Word::kBy, "BY PREFIX")) return false;
    if (!expect(Word::kPrefix, "PREFIX")) return false;
  } else if (command.what == What::kGet && take(Word::kBy)) {
    if (!expect(Word::kBucket, "BUCKET")) return false;
    command.what = What::kBucket;
  }
  const std::string_view of = command.what == What::kBucket   ? "the name of a bucket"
                              : command.what == What::kPrefix ? "a prefix"
                              : command.what == What::kNext   ? "the name of a sequence"
                                                              : "a key";
  if (!key(of, command)) return false;
  switch (command.what) {
    case What::kSet:
      if (!set_options(command)) return false;
      break;
    case What::kAdd:
      if (!expression()) return false;
      command.value = ++command.values;
      if (!expiry(command)) return false;
      break;
    case What::kExtend:
      if (!expression()) return false;
      command.ttl = ++command.values;
      break;
    case What::kNext:
    case What::kRequire:
    case What::kDelete: break;
    default:
      if (!read_options(command)) return false;
  }
  put(std::move(command));
  return true;
}

void Compiler::put(Command command) {
  line_ = command.line;
  program_->commands.push_back(std::move(command));
  emit(Op::kCommand, static_cast<uint32_t>(program_->commands.size() - 1));
}

// Parses `ex MILLISECONDS`, if that follows.
bool Compiler::expiry(Command& command) {
  if (!take(Word::kEx)) return true;
  if (!expression()) return false;
  command.ttl = ++command.values;
  return true;
}

bool Compiler::read_options(Command& command) {
  if (command.what == Command::What::kGet && token().is(Word::kEx)) return expiry(command);
  if (!past(command)) return false;
  // CPL1. In an older script the next statement may be a call of its function `limit`.
  if (command.what == Command::What::kBucket && is_word("limit") && !token(1).is("(")) {
    ++next_;
    if (!expression()) return false;
    command.limit = ++command.values;
    return command.as_of != 0 || past(command);
  }
  return true;
}

// Parses the time of a read.
bool Compiler::past(Command& command) {
  const bool one_key =
      command.what == Command::What::kGet || command.what == Command::What::kExists;
  if (one_key && take(Word::kAt)) {
    if (token().is("-")) return expected("the number of a revision");
    if (!expression()) return false;
    command.at = ++command.values;
    return true;
  }
  if (!take(Word::kAs)) return true;
  if (!expect(Word::kOf, "OF")) return false;
  if (!expression()) return false;
  command.as_of = ++command.values;
  return true;
}

bool Compiler::set_options(Command& command) {
  if (token().is("=")) return expected("a value", "; SET takes no =");
  if (!expression()) return false;
  command.value = ++command.values;
  for (;;) {
    const Token& option = token();
    const bool has_value =
        option.is(Word::kCmp) || option.is(Word::kCmprev) || option.is(Word::kEx);
    const bool is_option = has_value || option.is(Word::kNx) || option.is(Word::kXx) ||
                           option.is(Word::kNorev);  // older revisions are kept for a time anyway
    if (!is_option) return true;
    ++next_;
    if (!has_value) {
      command.if_absent = command.if_absent || option.is(Word::kNx);
      command.if_exists = command.if_exists || option.is(Word::kXx);
      continue;
    }
    uint8_t& place = option.is(Word::kCmp)      ? command.compare
                     : option.is(Word::kCmprev) ? command.revision
                                                : command.ttl;
    if (place != 0) return wrong(option, quoted(option) + " is given twice");
    if (!expression()) return false;
    place = ++command.values;
  }
}

// require lock NAME token VALUE
bool Compiler::require() {
  const Token& first = token();
  ++next_;
  if (!is_word("lock")) return expected("LOCK");
  ++next_;
  Command command{.what = Command::What::kRequire, .line = first.line, .column = first.column};
  if (!key("the name of a lock", command)) return false;
  if (!is_word("token")) return expected("TOKEN");
  ++next_;
  if (!expression()) return false;
  command.value = ++command.values;
  put(std::move(command));
  return true;
}

}  // namespace kahuna::script
