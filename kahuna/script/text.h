// The tokenizer of scripts. It needs nothing else of the folder, so clients can use it too.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "runtime/error.h"

namespace kahuna::script {

inline constexpr size_t kTextBytesMax = size_t{64} << 10;

// Keywords are case-insensitive and reserved. Contextual keywords are not reserved (compiler.cc),
// so scripts that use them as names keep working.
enum class Word : uint8_t {
  kNone,
  kLet,
  kSet,
  kGet,
  kEset,
  kEget,
  kExists,
  kEexists,
  kDelete,
  kEdelete,
  kExtend,
  kEextend,
  kScan,
  kEscan,
  kBy,
  kBucket,
  kPrefix,
  kIf,
  kThen,
  kElse,
  kEnd,
  kFor,
  kIn,
  kDo,
  kBegin,
  kCommit,
  kRollback,
  kReturn,
  kSleep,
  kThrow,
  kFound,
  kNot,
  kTrue,
  kFalse,
  kNull,
  kNx,
  kXx,
  kEx,
  kCmp,
  kCmprev,
  kNorev,
  kAt,
  kAs,
  kOf
};

struct Token {
  enum class Kind : uint8_t {
    kEnd,        // of the text
    kWord,       // a keyword
    kName,       // also in backticks
    kParameter,  // @name
    kInteger,    // its value is in `integer`
    kDecimal,
    kText,
    kSign  // an operator or bracket
  };
  Kind kind = Kind::kEnd;
  Word word = Word::kNone;
  bool is_quoted = false;     // a name in backticks, which is never a contextual word
  bool touches_next = false;  // nothing stands between it and what follows
  uint32_t line = 1, column = 1;
  std::string text;  // with escapes decoded
  uint64_t integer = 0;

  bool is(Word its) const { return kind == Kind::kWord && word == its; }
  bool is(std::string_view sign) const { return kind == Kind::kSign && text == sign; }
};

// Ends with a token of kind kEnd. Errors are kInvalid, and begin with "Syntax error at line".
Result<std::vector<Token>> tokens_of(std::string_view text);

// "Syntax error at line 2, column 7: …"
std::string syntax_error(const Token& at, std::string_view what);
// For messages: "'x'", or "the end of the script".
std::string quoted(const Token& token);

// The text in ASCII lower case.
std::string lowered(std::string_view text);
// The size of the character that the text begins with; 0: it is not UTF-8.
size_t character_size(std::string_view text);
// At most so many bytes, and then "…" if that is not all; cut between characters.
std::string beginning_of(std::string_view text, size_t bytes);

struct Parameter {
  std::string name;  // with its @
  std::string value;
};
// The first key that a script names, or empty. A client sends the script to its leader.
std::string first_key(std::string_view text, const std::vector<Parameter>& parameters);

// All keywords and contextual words, in lower case: for completion.
const std::vector<std::string>& words();

}  // namespace kahuna::script
