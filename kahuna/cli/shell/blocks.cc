#include "kahuna/cli/shell/blocks.h"

#include <algorithm>
#include <string>
#include <vector>

#include "kahuna/script/text.h"

namespace kahuna::cli {
namespace {

using script::Token;
using script::Word;

// WHILE and FUNCTION are names where no statement can begin.
bool begins_statement(const std::vector<Token>& tokens, size_t at) {
  if (at == 0 || tokens[at].line > tokens[at - 1].line) return true;
  const Token& before = tokens[at - 1];
  for (const Word word : {Word::kThen, Word::kElse, Word::kDo, Word::kEnd, Word::kBegin})
    if (before.is(word)) return true;
  // An operand: the next one must belong to another statement.
  const bool is_operand = before.kind == Token::Kind::kInteger ||
                          before.kind == Token::Kind::kDecimal ||
                          before.kind == Token::Kind::kText || before.is(")") || before.is("]");
  return is_operand && tokens[at + 1].kind != Token::Kind::kSign;
}

bool is_named(const Token& token, std::string_view word) {
  return token.kind == Token::Kind::kName && !token.is_quoted &&
         std::equal(word.begin(), word.end(), token.text.begin(), token.text.end(),
                    [](char a, char b) { return a == (b | 0x20); });
}

// A member's name (x.end, {end: 1}) is no keyword.
bool is_member(const std::vector<Token>& tokens, size_t at) {
  return (at > 0 && tokens[at - 1].is(".")) || tokens[at + 1].is(":");
}

}  // namespace

Blocks blocks_of(std::string_view text) {
  const auto read = script::tokens_of(text);
  if (!read) return {};  // a string never spans lines
  const std::vector<Token>& tokens = *read;
  int brackets = 0, blocks = 0, else_ifs = 0;
  bool awaits_do = false;
  for (size_t i = 0; i + 1 < tokens.size(); ++i) {
    const Token& token = tokens[i];
    if (token.is("(") || token.is("[") || token.is("{")) ++brackets;
    if (token.is(")") || token.is("]") || token.is("}")) --brackets;
    if (is_member(tokens, i)) continue;
    if (token.is(Word::kIf)) {
      ++blocks;
      if (i > 0 && tokens[i - 1].is(Word::kElse)) ++else_ifs;
    } else if (token.is(Word::kFor) || (is_named(token, "while") && begins_statement(tokens, i))) {
      awaits_do = true;
    } else if (token.is(Word::kDo)) {
      ++blocks;
      awaits_do = false;
    } else if (token.is(Word::kBegin) ||
               (is_named(token, "function") && begins_statement(tokens, i))) {
      ++blocks;
    } else if (token.is(Word::kEnd)) {
      --blocks;
    }
  }
  if (brackets > 0 || awaits_do || blocks > else_ifs) return {.is_open = true};
  return {.ends_left = static_cast<size_t>(std::max(blocks, 0))};
}

}  // namespace kahuna::cli
