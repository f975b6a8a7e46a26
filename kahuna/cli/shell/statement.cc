#include "kahuna/cli/shell/statement.h"

#include <algorithm>
#include <array>
#include <utility>

#include "kahuna/cli/arguments/words.h"
#include "kahuna/cli/shell/blocks.h"
#include "kahuna/script/text.h"

namespace kahuna::cli {
namespace {

constexpr std::string_view kLetters = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ";

// Splits at blanks, up to a comment. Keeps quotes.
std::vector<std::string_view> line_parts(std::string_view line) {
  std::vector<std::string_view> parts;
  for (;;) {
    line = without_blanks(line);
    if (line.empty() || line.starts_with('#')) return parts;
    const size_t end = std::min(line.find_first_of(" \t\r"), line.size());
    parts.push_back(line.substr(0, end));
    line.remove_prefix(end);
  }
}

bool is_flag(std::string_view part) {
  return part.starts_with("--") && part.size() > 2 &&
         kLetters.find(part[2]) != std::string_view::npos;
}

// Whether the language takes it for a key: a name, or something in quotes, or a parameter.
bool is_key(std::string_view part) {
  if (part.starts_with('\'') || part.starts_with('"') || part.starts_with('`')) return true;
  const auto tokens = script::tokens_of(part);
  if (!tokens || tokens->size() != 2 || part.find('#') != std::string_view::npos) return false;
  const script::Token::Kind kind = tokens->front().kind;
  return kind == script::Token::Kind::kName || kind == script::Token::Kind::kParameter;
}

// "30s": the language counts milliseconds, and knows no units.
bool has_unit(std::string_view part) {
  const size_t unit = part.find_first_not_of("0123456789.");
  return unit != 0 && unit != std::string_view::npos && kLetters.contains(part[unit]);
}

// Words that both begin a statement of the language and are verbs, and how many words the verb takes at
// least. A longer line without flags is a script, since it may hold several statements.
struct Shared {
  std::string_view word;
  size_t least;
};
constexpr std::array kShared{Shared{"get", 1},    Shared{"exists", 1}, Shared{"delete", 1},
                             Shared{"extend", 2}, Shared{"add", 2},    Shared{"scan", 1}};

bool means_verb(const Shared& shared, const std::vector<std::string_view>& parts) {
  if (std::any_of(parts.begin(), parts.end(), is_flag)) return true;
  if (parts.size() < 2) return false;
  if (shared.word == "scan") return parts[1] != "by" && parts[1] != "BY";
  if (parts.size() != shared.least + 1) return false;
  return !is_key(parts[1]) || (shared.word == "extend" && has_unit(parts[2]));
}

// Whether a verb's arguments become valid once a quote is closed.
bool ends_in_quotes(std::string_view text) {
  const auto is_sound = [](const std::string& line) {
    WordReader reader(line);
    while (!reader.at_end()) {
      if (!reader.word()) return false;
      reader.skip_blanks();
    }
    return true;
  };
  if (text.size() > script::kTextBytesMax || is_sound(std::string(text))) return false;
  for (const char quote : {'\'', '"', '`'})
    if (is_sound(std::string(text) + "\n" + quote)) return true;
  return false;
}

size_t count_ends(std::string_view line) {
  const std::vector<std::string_view> parts = line_parts(line);
  const bool only_ends = std::all_of(parts.begin(), parts.end(), [](std::string_view part) {
    return part == "end" || part == "END";
  });
  return only_ends ? parts.size() : 0;
}

}  // namespace

bool Statements::is_verb(std::string_view word) const {
  return std::find(verbs_.begin(), verbs_.end(), word) != verbs_.end();
}

Tongue Statements::tongue_of(std::string_view line) const {
  const std::vector<std::string_view> parts = line_parts(line);
  if (parts.empty()) return Tongue::kNone;
  const std::string_view first = parts[0];
  if (first.starts_with(':') || first == "kahuna") return Tongue::kVerb;
  if (first == "help" || first == "exit" || first == "quit" || first == "?") return Tongue::kShell;
  const auto* shared = std::find_if(kShared.begin(), kShared.end(),
                                    [&](const Shared& each) { return each.word == first; });
  if (shared != kShared.end()) return means_verb(*shared, parts) ? Tongue::kVerb : Tongue::kScript;
  if (is_verb(first)) return Tongue::kVerb;
  // A line of the script language with only a comment.
  const auto tokens = script::tokens_of(line);
  return tokens && tokens->size() == 1 ? Tongue::kNone : Tongue::kScript;
}

std::optional<Statement> Statements::add(std::string_view line) {
  constexpr std::string_view kMark = "\xef\xbb\xbf";
  ++lines_;
  // Each of several joined files may begin with a byte-order mark.
  if (!is_open() && line.starts_with(kMark)) line.remove_prefix(kMark.size());
  if (line.ends_with('\r')) line.remove_suffix(1);
  if (is_open()) {
    open_.text += '\n';
  } else {
    const size_t ends = count_ends(line);
    const bool belongs_to_last = ends > 0 && ends <= ends_left_;
    if (belongs_to_last) ends_left_ -= ends;
    open_ = {.tongue = tongue_of(line), .line = lines_};
    if (belongs_to_last || open_.tongue == Tongue::kNone) {
      drop();
      return std::nullopt;
    }
  }
  open_.text += line;
  ends_left_ = 0;
  if (open_.tongue == Tongue::kScript) {
    const Blocks blocks = blocks_of(open_.text);
    if (blocks.is_open) return std::nullopt;
    ends_left_ = blocks.ends_left;
  } else if (open_.tongue == Tongue::kVerb && ends_in_quotes(open_.text)) {
    return std::nullopt;
  }
  return std::exchange(open_, {});
}

std::optional<Statement> Statements::rest() {
  if (!is_open()) return std::nullopt;
  return std::exchange(open_, {});
}

}  // namespace kahuna::cli
