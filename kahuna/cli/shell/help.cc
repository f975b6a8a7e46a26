#include "kahuna/cli/shell/help.h"

#include <algorithm>
#include <array>

#include "kahuna/cli/output/text.h"
#include "kahuna/script/functions.h"

namespace kahuna::cli {
namespace {

constexpr size_t kColumns = 96;

struct Entry {
  std::string_view word, form, does;
  std::string_view ephemeral = "";  // the same for keys in memory only
};
constexpr std::array kStatements{
    Entry{"get", "get KEY [at REVISION | as of MS]",
          "reads a key as it is, as it was at a revision, or as it was at a time in milliseconds "
          "since 1970; 'get by bucket NAME' reads the keys of a bucket",
          "eget"},
    Entry{"set", "set KEY VALUE [nx | xx] [cmp VALUE] [cmprev REVISION] [ex MS]",
          "writes a key. nx: only if it has no value; xx: only if it has one; cmp, cmprev: only if "
          "its value or revision is this; ex: it expires after MS milliseconds",
          "eset"},
    Entry{"exists", "exists KEY", "returns whether a key has a value", "eexists"},
    Entry{"delete", "delete KEY", "deletes a key; 'del' is the same", "edelete"},
    Entry{"extend", "extend KEY MS", "lets a key expire in MS milliseconds", "eextend"},
    Entry{"add", "add KEY NUMBER", "adds to the number that a key holds", "eadd"},
    Entry{"scan", "scan by prefix TEXT", "reads the keys with this prefix, over all buckets",
          "escan"},
    Entry{"next", "next SEQUENCE", "takes the next number of a sequence"},
    Entry{"let", "let NAME = VALUE", "names a value, or what a command finds: let n = get k"},
    Entry{"return", "return [VALUE]", "ends the script; the shell prints the value"},
    Entry{"if", "if CONDITION then … [else if CONDITION then …] [else …] end",
          "runs statements if a condition holds"},
    Entry{"for", "for NAME in LIST do … end",
          "runs statements for each item: for i in 1..3 do … end"},
    Entry{"while", "while CONDITION do … end", "runs statements as long as a condition holds"},
    Entry{"break", "break", "ends a loop"},
    Entry{"continue", "continue", "begins the next round of a loop"},
    Entry{"function", "function NAME(NAME, …) … end", "makes a function for this script"},
    Entry{"begin", "begin [(OPTION=VALUE, …)] … commit end",
          "makes one transaction of several statements, which is kept if it reaches 'commit'"},
    Entry{"commit", "commit", "keeps what the 'begin' block has written, and ends it"},
    Entry{"rollback", "rollback", "drops what the 'begin' block has written, and ends it"},
    Entry{"throw", "throw TEXT", "ends the script as an error; nothing is written"},
    Entry{"sleep", "sleep MS", "waits MS milliseconds"},
    Entry{"require", "require lock NAME token NUMBER",
          "ends the script as an error unless the lock has this fencing token"},
};

constexpr std::string_view kIntroduction =
    R"(Type a statement of the script language, or a verb of kahuna with its flags. Each statement is a
transaction of its own. An unfinished one goes on in the next line; a blank line or Ctrl-C drops it.

  set greeting 'hello'                 let n = get visits return n
  get config/a --json                  seq next orders

help WORD    explains a statement, function or verb
exit, quit   end the shell, as does Ctrl-D
)";

constexpr std::string_view kClashes =
    R"(Some words are both: get, exists, delete, add, extend and scan. Such a line is a script, so
'extend k 500' means milliseconds. It runs the verb if it has flags (get k --json), a time with a
unit (extend k 30s), or a key that needs quotes in scripts (delete config/a). A ':' in front always
runs the verb: ':get a b', ':extend k 30'.
)";

// Wraps words into lines, each indented by `gap`.
std::string paragraph(const std::vector<std::string>& words, std::string_view gap) {
  std::string text, line;
  for (const std::string& word : words) {
    if (line.size() + gap.size() + word.size() > kColumns) {
      text += line + "\n";
      line.clear();
    }
    line += line.empty() ? "  " : gap;
    line += word;
  }
  return text + line + "\n";
}

std::string sentence(std::string_view text) {
  std::vector<std::string> words;
  for (size_t end = 0; end != std::string_view::npos;) {
    end = text.find(' ');
    words.emplace_back(text.substr(0, end));
    text.remove_prefix(std::min(end, text.size() - 1) + 1);
  }
  return paragraph(words, " ");
}

}  // namespace

std::vector<std::string> statement_words() {
  std::vector<std::string> words{"del", "edel"};
  for (const Entry& entry : kStatements) {
    words.emplace_back(entry.word);
    if (!entry.ephemeral.empty()) words.emplace_back(entry.ephemeral);
  }
  return words;
}

bool takes_key(std::string_view statement) {
  return std::any_of(kStatements.begin(), kStatements.end(), [&](const Entry& entry) {
    return entry.form.find(" KEY") != std::string_view::npos &&
           (statement == entry.word || statement == entry.ephemeral);
  });
}

std::string help_of(std::string_view word) {
  if (word == "del") word = "delete";
  if (word == "edel") word = "edelete";
  for (const Entry& entry : kStatements) {
    if (word != entry.word && (word != entry.ephemeral || entry.ephemeral.empty())) continue;
    std::string text = std::string(entry.form) + "\n" + sentence(entry.does);
    if (!entry.ephemeral.empty())
      text += "  " + std::string(entry.ephemeral) + " does the same with a key in memory only\n";
    return text;
  }
  if (const script::Function* function = script::find_function(word))
    return std::string(function->name) + std::string(function->help) + "\n";
  return "";
}

std::string shell_help(const std::vector<VerbInfo>& verbs) {
  std::vector<std::string> functions;
  for (const script::Function& each : script::functions()) functions.emplace_back(each.name);
  std::vector<std::string> names = names_of(verbs), statements = statement_words();
  std::sort(statements.begin(), statements.end());
  std::sort(names.begin(), names.end());
  return std::string(kIntroduction) + "\nStatements\n" + paragraph(statements, "  ") +
         "\nFunctions\n" + paragraph(functions, "  ") + "\nVerbs\n" + paragraph(names, "  ") +
         "\n" + std::string(kClashes);
}

}  // namespace kahuna::cli
