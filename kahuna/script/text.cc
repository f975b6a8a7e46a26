#include "kahuna/script/text.h"

#include <algorithm>
#include <charconv>
#include <cstdio>
#include <iterator>
#include <optional>
#include <utility>

#include "runtime/bytes.h"

namespace kahuna::script {
namespace {

constexpr std::pair<std::string_view, Word> kWords[] = {
    {"let", Word::kLet},         {"set", Word::kSet},
    {"get", Word::kGet},         {"eset", Word::kEset},
    {"eget", Word::kEget},       {"exists", Word::kExists},
    {"eexists", Word::kEexists}, {"delete", Word::kDelete},
    {"del", Word::kDelete},      {"edelete", Word::kEdelete},
    {"edel", Word::kEdelete},    {"extend", Word::kExtend},
    {"eextend", Word::kEextend}, {"scan", Word::kScan},
    {"escan", Word::kEscan},     {"by", Word::kBy},
    {"bucket", Word::kBucket},   {"prefix", Word::kPrefix},
    {"if", Word::kIf},           {"then", Word::kThen},
    {"else", Word::kElse},       {"end", Word::kEnd},
    {"for", Word::kFor},         {"in", Word::kIn},
    {"do", Word::kDo},           {"begin", Word::kBegin},
    {"commit", Word::kCommit},   {"rollback", Word::kRollback},
    {"return", Word::kReturn},   {"sleep", Word::kSleep},
    {"throw", Word::kThrow},     {"found", Word::kFound},
    {"not", Word::kNot},         {"true", Word::kTrue},
    {"false", Word::kFalse},     {"null", Word::kNull},
    {"nx", Word::kNx},           {"xx", Word::kXx},
    {"ex", Word::kEx},           {"cmp", Word::kCmp},
    {"cmprev", Word::kCmprev},   {"norev", Word::kNorev},
    {"at", Word::kAt},           {"as", Word::kAs},
    {"of", Word::kOf},
};
constexpr std::string_view kContextual[] = {"while", "break", "continue", "function", "add",
                                            "eadd",  "next",  "require",  "lock",     "token"};
constexpr std::string_view kLongSigns[] = {"==", "<>", "!=", "<=", ">=", "&&", "||", ".."};
constexpr std::string_view kSigns = "(){}[],+-*/%=<>!:.";

bool is_digit(char c) {
  return c >= '0' && c <= '9';
}
bool begins_name(char c) {
  return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || c == '_';
}
bool is_in_name(char c) {
  return begins_name(c) || is_digit(c);
}
bool is_space(char c) {
  return c == ' ' || c == '\t' || c == '\n' || c == '\r' || c == '\f' || c == '\v';
}

Word word_of(std::string_view text) {
  if (text.size() > 8) return Word::kNone;
  const std::string lower = lowered(text);
  for (const auto& [name, word] : kWords)
    if (name == lower) return word;
  return Word::kNone;
}

void put_character(std::string& out, uint32_t code) {
  const auto byte = [&](uint32_t bits) { out.push_back(static_cast<char>(bits)); };
  if (code < 0x80) return byte(code);
  if (code < 0x800) return byte(0xc0 | code >> 6), byte(0x80 | (code & 0x3f));
  if (code < 0x10000)
    return byte(0xe0 | code >> 12), byte(0x80 | (code >> 6 & 0x3f)), byte(0x80 | (code & 0x3f));
  byte(0xf0 | code >> 18), byte(0x80 | (code >> 12 & 0x3f)), byte(0x80 | (code >> 6 & 0x3f));
  byte(0x80 | (code & 0x3f));
}

bool is_control(char c) {
  return (static_cast<unsigned char>(c) < 0x20 && c != '\t') || c == 0x7f;
}

class Lexer {
 public:
  explicit Lexer(std::string_view text) : text_(text) {
    if (text_.starts_with("\xef\xbb\xbf")) text_.remove_prefix(3);
  }

  // Until the end of the text, or an error: then `tokens` holds what stands before it.
  Result<> run(std::vector<Token>& tokens) {
    for (;;) {
      const size_t before = at_;
      skip(tokens.empty() ? nullptr : &tokens.back());
      if (!tokens.empty()) tokens.back().touches_next = before == at_ && at_ < text_.size();
      Token token{.line = line_, .column = column_};
      if (at_ < text_.size()) RETURN_IF_ERROR(read(token));
      tokens.push_back(std::move(token));
      if (tokens.back().kind == Token::Kind::kEnd) return {};
    }
  }

 private:
  char peek(size_t ahead = 0) const {
    return at_ + ahead < text_.size() ? text_[at_ + ahead] : '\0';
  }
  // Lines end with \n, \r\n or \r.
  bool ends_line() const { return peek() == '\n' || peek() == '\r'; }
  void take() {
    if (peek() == '\n' || (peek() == '\r' && peek(1) != '\n')) {
      ++line_;
      column_ = 1;
    } else if ((peek() & 0xc0) != 0x80) {
      ++column_;
    }
    ++at_;
  }
  void take(size_t count) {
    while (count-- > 0) take();
  }
  std::unexpected<Error> wrong(std::string_view what) const {
    return wrong(Token{.line = line_, .column = column_}, what);
  }
  static std::unexpected<Error> wrong(const Token& at, std::string_view what) {
    return fail(ErrorCode::kInvalid, syntax_error(at, what));
  }

  // Two minus signs begin a comment, except in a one-line expression: 5--3, 5 --3, a--b and (--1).
  bool begins_comment(const Token* before, bool touches) const {
    if (peek() == '#') return true;
    if (peek() != '-' || peek(1) != '-') return false;
    if (!before || before->line != line_ || ends_part(*before)) return true;
    constexpr std::string_view kFirst = "@'\"`";
    const char next = peek(2);
    const bool begins_value = begins_name(next) || (next != '\0' && kFirst.contains(next));
    return !is_digit(next) && next != '(' && !(touches && begins_value);
  }
  // No expression continues after these keywords.
  static bool ends_part(const Token& token) {
    constexpr Word kAll[] = {Word::kThen,   Word::kElse,     Word::kDo, Word::kEnd, Word::kBegin,
                             Word::kCommit, Word::kRollback, Word::kNx, Word::kXx,  Word::kNorev};
    return token.kind == Token::Kind::kWord &&
           std::find(std::begin(kAll), std::end(kAll), token.word) != std::end(kAll);
  }
  void skip(const Token* before) {
    for (const size_t from = at_;;) {
      while (at_ < text_.size() && is_space(peek())) take();
      if (at_ >= text_.size() || !begins_comment(before, from == at_)) return;
      while (at_ < text_.size() && !ends_line()) take();
    }
  }

  Result<> read(Token& token) {
    const char c = peek();
    if (begins_name(c)) {
      token.text = name();
      token.word = word_of(token.text);
      token.kind = token.word == Word::kNone ? Token::Kind::kName : Token::Kind::kWord;
      return {};
    }
    if (is_digit(c)) return number(token);
    if (c == '@') {
      take();
      const std::string its = name();
      token.kind = its.empty() ? Token::Kind::kWord : Token::Kind::kParameter;
      token.word = its.empty() ? Word::kAt : Word::kNone;
      token.text = "@" + its;
      return {};
    }
    if (c == '\'' || c == '"') return quoted_text(token, c);
    if (c == '`') return escaped_name(token);
    const std::string_view two = text_.substr(at_, 2);
    const bool is_long =
        std::find(std::begin(kLongSigns), std::end(kLongSigns), two) != std::end(kLongSigns);
    if (is_long || (c != '\0' && kSigns.contains(c))) {
      token.kind = Token::Kind::kSign;
      token.text = two.substr(0, is_long ? 2 : 1);
      take(token.text.size());
      return {};
    }
    return unknown();
  }

  std::string name() {
    const size_t from = at_;
    while (is_in_name(peek())) take();
    return std::string(text_.substr(from, at_ - from));
  }

  Result<> number(Token& token) {
    const size_t from = at_;
    int base = 10;
    if (peek() == '0' && (peek(1) == 'x' || peek(1) == 'X')) {
      base = 16;
      take(2);
    }
    const size_t digits = at_;
    while (is_digit(peek()) || (base == 16 && is_in_name(peek()))) take();
    token.kind = Token::Kind::kInteger;
    if (base == 10 && peek() == '.' && is_digit(peek(1))) {
      take();
      while (is_digit(peek())) take();
      token.kind = Token::Kind::kDecimal;
    }
    const size_t end = at_;
    token.text = text_.substr(from, end - from);
    // A keyword may follow at once, as in 5ex 100.
    size_t behind = end;
    while (behind < text_.size() && is_in_name(text_[behind])) ++behind;
    if (behind > end && word_of(text_.substr(end, behind - end)) == Word::kNone)
      return wrong(token,
                   "'" + beginning_of(text_.substr(from, behind - from), 40) + "' is not a number");
    if (token.kind == Token::Kind::kDecimal) return {};
    const auto read =
        std::from_chars(text_.data() + digits, text_.data() + end, token.integer, base);
    if (read.ec == std::errc::result_out_of_range)
      return wrong(token, beginning_of(token.text, 40) + " is larger than 9223372036854775807");
    if (read.ec != std::errc() || read.ptr != text_.data() + end)
      return wrong(token, "'" + beginning_of(token.text, 40) + "' is not a number");
    return {};
  }

  // A character of a text or a name.
  Result<> character(std::string& out) {
    const size_t size = is_control(peek()) ? 0 : character_size(text_.substr(at_));
    if (size == 0) return unknown();
    out += text_.substr(at_, size);
    take(size);
    return {};
  }

  Result<> escaped_name(Token& token) {
    token.kind = Token::Kind::kName;
    token.is_quoted = true;
    take();
    while (at_ < text_.size() && peek() != '`' && !ends_line())
      RETURN_IF_ERROR(character(token.text));
    if (peek() != '`')
      return wrong(token, "the name that begins here has no closing ` on its line");
    take();
    return {};
  }

  Result<> quoted_text(Token& token, char quote) {
    token.kind = Token::Kind::kText;
    take();
    while (at_ < text_.size() && peek() != quote && !ends_line()) {
      if (peek() == '\\')
        RETURN_IF_ERROR(escape(token.text));
      else
        RETURN_IF_ERROR(character(token.text));
    }
    if (peek() != quote)
      return wrong(token, std::string("the text that begins here has no closing ") + quote +
                              " on its line; a line break in it is written \\n");
    take();
    return {};
  }

  std::optional<uint32_t> hexadecimal(size_t digits) {
    uint32_t value = 0;
    for (size_t i = 0; i < digits; ++i) {
      const char c = peek();
      const int digit = is_digit(c)              ? c - '0'
                        : (c >= 'a' && c <= 'f') ? c - 'a' + 10
                        : (c >= 'A' && c <= 'F') ? c - 'A' + 10
                                                 : -1;
      if (digit < 0) return std::nullopt;
      value = value << 4 | static_cast<uint32_t>(digit);
      take();
    }
    return value;
  }

  Result<> escape(std::string& out) {
    const Token here{.line = line_, .column = column_};
    take();
    const char c = peek();
    constexpr std::string_view kFrom = "ntrbfva0\\'\"`/";
    constexpr std::string_view kTo = std::string_view("\n\t\r\b\f\v\a\0\\'\"`/", 13);
    static_assert(kFrom.size() == kTo.size());
    const bool is_octal = c == '0' && is_digit(peek(1));
    if (const size_t known = kFrom.find(c); known != std::string_view::npos && !is_octal) {
      take();
      out.push_back(kTo[known]);
      return {};
    }
    const size_t digits = c == 'x' ? 2 : c == 'u' ? 4 : c == 'U' ? 8 : 0;
    if (digits == 0) {
      const size_t size = is_octal ? 2 : is_control(c) ? 0 : character_size(text_.substr(at_));
      return wrong(here, "the escape '\\" + std::string(text_.substr(at_, size)) +
                             "' is not known; a backslash itself is written \\\\");
    }
    take();
    auto code = hexadecimal(digits);
    if (code && *code >= 0xd800 && *code < 0xdc00 && peek() == '\\' && peek(1) == 'u') {
      take(2);
      const auto low = hexadecimal(4);
      code = low && *low >= 0xdc00 && *low < 0xe000
                 ? std::optional(0x10000 + ((*code - 0xd800) << 10) + (*low - 0xdc00))
                 : std::nullopt;
    }
    if (!code || *code > 0x10ffff || (*code >= 0xd800 && *code < 0xe000))
      return wrong(here, std::string("'\\") + c + "' needs " + std::to_string(digits) +
                             " hexadecimal digits that name a character");
    put_character(out, *code);
    return {};
  }

  // Editors put some of these there.
  Result<> unknown() const {
    const std::string_view rest = text_.substr(at_);
    const size_t size = character_size(rest);
    if (size == 0 || is_control(rest[0])) {
      const auto first = static_cast<unsigned char>(rest[0]);
      return wrong("unexpected byte 0x" + hex_digits(first, 2) + "; a script is text in UTF-8");
    }
    const std::string character(rest.substr(0, size));
    constexpr std::string_view kQuotes = "‘’‚“”„«»";
    if (size > 1 && kQuotes.contains(character))
      return wrong("unexpected typographic quote " + character + "; quote texts with ' or \"");
    if (character == "\xc2\xa0") return wrong("unexpected no-break space; type a plain one");
    if (size == 1)
      return wrong("unexpected character '" + character + "'" +
                   (character == ";" ? "; statements need no separator" : ""));
    return wrong("unexpected character '" + character + "' (" + code_point(character) +
                 "); it is allowed in texts, comments and names in `");
  }

  // "U+00E9"
  static std::string code_point(std::string_view character) {
    uint32_t code = static_cast<unsigned char>(character[0]) & (0x7fu >> character.size());
    for (const char c : character.substr(1)) code = code << 6 | (static_cast<uint8_t>(c) & 0x3fu);
    char digits[12] = {};
    std::snprintf(digits, sizeof digits, "U+%04X", code);
    return digits;
  }

  std::string_view text_;
  size_t at_ = 0;
  uint32_t line_ = 1, column_ = 1;
};

}  // namespace

size_t character_size(std::string_view text) {
  const auto byte = [&](size_t at) {
    return at < text.size() ? static_cast<unsigned char>(text[at]) : 0;
  };
  const unsigned first = byte(0), second = byte(1);
  if (text.empty() || first < 0x80) return text.empty() ? 0 : 1;
  const size_t size = first >= 0xf0 ? 4 : first >= 0xe0 ? 3 : 2;
  for (size_t i = 1; i < size; ++i)
    if ((byte(i) & 0xc0) != 0x80) return 0;
  // Neither longer than needed, nor a half of a pair, nor beyond U+10FFFF.
  const bool is_valid = first >= 0xc2 && first <= 0xf4 && !(first == 0xe0 && second < 0xa0) &&
                        !(first == 0xed && second >= 0xa0) && !(first == 0xf0 && second < 0x90) &&
                        !(first == 0xf4 && second >= 0x90);
  return is_valid ? size : 0;
}

std::string lowered(std::string_view text) {
  std::string lower(text);
  for (char& c : lower)
    if (c >= 'A' && c <= 'Z') c = static_cast<char>(c - 'A' + 'a');
  return lower;
}

std::string beginning_of(std::string_view text, size_t bytes) {
  if (text.size() <= bytes) return std::string(text);
  while (bytes > 0 && (text[bytes] & 0xc0) == 0x80) --bytes;
  return std::string(text.substr(0, bytes)) + "…";
}

std::string syntax_error(const Token& at, std::string_view what) {
  return "Syntax error at line " + std::to_string(at.line) + ", column " +
         std::to_string(at.column) + ": " + std::string(what);
}

std::string quoted(const Token& token) {
  constexpr size_t kShown = 40;
  if (token.kind == Token::Kind::kEnd) return "the end of the script";
  std::string shown = beginning_of(token.text, kShown);
  std::replace_if(shown.begin(), shown.end(), is_control, ' ');
  return token.kind == Token::Kind::kText ? "the text '" + shown + "'" : "'" + shown + "'";
}

Result<std::vector<Token>> tokens_of(std::string_view text) {
  if (text.size() > kTextBytesMax)
    return fail(ErrorCode::kInvalid,
                "Syntax error: a script has at most 65536 bytes (64 KiB), and this one " +
                    std::to_string(text.size()));
  std::vector<Token> tokens;
  RETURN_IF_ERROR(Lexer(text).run(tokens));
  return tokens;
}

std::string first_key(std::string_view text, const std::vector<Parameter>& parameters) {
  // Keys come early, so the rest need not be read.
  constexpr size_t kLooked = 2048;
  std::vector<Token> tokens;
  (void)Lexer(text.substr(0, kLooked)).run(tokens);
  for (size_t i = 0; i + 1 < tokens.size(); ++i) {
    const Token& token = tokens[i];
    const bool is_command = (token.kind == Token::Kind::kWord && token.word >= Word::kSet &&
                             token.word <= Word::kEextend) ||
                            (token.kind == Token::Kind::kName && !token.is_quoted &&
                             (lowered(token.text) == "add" || lowered(token.text) == "eadd"));
    if (!is_command) continue;
    const bool is_bucket = tokens[i + 1].is(Word::kBy) && i + 3 < tokens.size();
    const Token& key = tokens[is_bucket ? i + 3 : i + 1];
    const std::string end = is_bucket ? "/" : "";
    if (key.kind == Token::Kind::kName || key.kind == Token::Kind::kText) return key.text + end;
    if (key.kind != Token::Kind::kParameter) continue;
    for (const Parameter& parameter : parameters)
      if (parameter.name == key.text) return parameter.value + end;
  }
  return {};
}

const std::vector<std::string>& words() {
  static const std::vector<std::string> all = [] {
    std::vector<std::string> list(std::begin(kContextual), std::end(kContextual));
    for (const auto& [name, word] : kWords) list.emplace_back(name);
    std::sort(list.begin(), list.end());
    return list;
  }();
  return all;
}

}  // namespace kahuna::script
