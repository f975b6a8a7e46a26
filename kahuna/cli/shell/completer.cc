#include "kahuna/cli/shell/completer.h"

#include <algorithm>
#include <array>

#include "kahuna/cli/arguments/words.h"
#include "kahuna/cli/shell/help.h"
#include "kahuna/console/names.h"
#include "kahuna/script/functions.h"
#include "kahuna/script/text.h"

namespace kahuna::cli {
namespace {

// Words that a key follows, in the language and in verbs.
constexpr std::array<std::string_view, 22> kBeforeKeys{
    "get",  "set",     "exists",  "delete", "del",     "extend", "add",    "eget",
    "eset", "eexists", "edelete", "edel",   "eextend", "eadd",   "bucket", "prefix",
    "put",  "list",    "history", "watch",  "persist", "scan"};

bool is_name(std::string_view key) {
  const auto tokens = script::tokens_of(key);
  return tokens && tokens->size() == 2 && tokens->front().kind == script::Token::Kind::kName &&
         !tokens->front().is_quoted && tokens->front().text == key;
}

struct Typed {
  std::string_view before;  // the word in front of it
  std::string_view word;    // at the cursor; without its quote
  char quote = '\0';
};

Typed split(std::string_view text) {
  Typed typed;
  char quote = '\0';
  size_t begin = 0, from = 0;  // of the word, and of that before it
  size_t end = 0;
  for (size_t i = 0; i < text.size(); ++i) {
    const char c = text[i];
    if (quote != '\0') {
      if (c == quote) quote = '\0';
    } else if (c == '\'' || c == '"' || c == '`') {
      quote = c;
      if (begin != i) from = begin, end = i;
      begin = i;
    } else if (std::string_view(" \t\n([{,=+").contains(c)) {
      if (begin != i) from = begin, end = i;
      begin = i + 1;
    }
  }
  typed.before = text.substr(from, end - from);
  typed.word = text.substr(begin);
  if (quote != '\0') typed.word.remove_prefix(1);
  typed.quote = quote;
  return typed;
}

void add(std::string text, std::string_view typed, Completion& found) {
  if (text.starts_with(typed)) found.candidates.push_back({.text = std::move(text)});
}

}  // namespace

void Completer::add_flags(std::string_view verb, std::string_view typed, Completion& found) const {
  for (const VerbInfo& each : verbs_)
    if (each.name == verb)
      for (const std::string& flag : each.flags) add(flag, typed, found);
}

void Completer::add_keys(std::string_view typed, char quote, Completion& found) const {
  for (const std::string& key : keys_(std::string(typed))) {
    // Keys that need escapes are not completed.
    const bool is_plain =
        console::shown(key) == key && key.find_first_of("'\"`\\\n\t") == std::string::npos;
    if (!is_plain || !key.starts_with(typed)) continue;
    const bool is_folder = key.ends_with('/');
    const char its = quote != '\0' ? quote : is_name(key) ? '\0' : '\'';
    std::string text = its == '\0' ? key : std::string(1, its) + key;
    if (its != '\0' && !is_folder) text += its;
    found.candidates.push_back({.text = std::move(text), .is_whole = !is_folder});
  }
}

Completion Completer::complete(std::string_view text, bool begins) const {
  const Typed at = split(text);
  Completion found{.typed = at.word.size() + (at.quote != '\0' ? 1 : 0)};
  std::string_view line = without_blanks(text);
  if (line.starts_with(':')) line.remove_prefix(1);
  const std::string_view first = line.substr(0, line.find_first_of(" \t"));
  const bool is_first = begins && first.size() == line.size() && !text.ends_with(' ');
  if (at.quote != '\0') {
    add_keys(at.word, at.quote, found);
  } else if (is_first || line.empty()) {
    const std::string_view mark = at.word.starts_with(':') ? ":" : "";
    for (const VerbInfo& verb : verbs_) add(std::string(mark) + verb.name, at.word, found);
    if (mark.empty())
      for (const std::string& word : statement_words()) add(word, at.word, found);
    for (const char* word : {"help", "exit", "quit"}) add(word, at.word, found);
  } else if (at.word.starts_with("--")) {
    add_flags(first, at.word, found);
  } else if (first == "help") {
    for (const VerbInfo& verb : verbs_) add(verb.name, at.word, found);
    for (const std::string& word : statement_words()) add(word, at.word, found);
    for (const script::Function& each : script::functions())
      add(std::string(each.name), at.word, found);
  } else if (std::find(kBeforeKeys.begin(), kBeforeKeys.end(), at.before) != kBeforeKeys.end()) {
    add_keys(at.word, '\0', found);
  } else if (!at.word.empty()) {
    for (const std::string& word : script::words()) add(word, at.word, found);
    for (const script::Function& each : script::functions())
      add(std::string(each.name), at.word, found);
  }
  std::sort(found.candidates.begin(), found.candidates.end(),
            [](const auto& a, const auto& b) { return a.text < b.text; });
  const auto same = std::unique(found.candidates.begin(), found.candidates.end(),
                                [](const auto& a, const auto& b) { return a.text == b.text; });
  found.candidates.erase(same, found.candidates.end());
  return found;
}

}  // namespace kahuna::cli
