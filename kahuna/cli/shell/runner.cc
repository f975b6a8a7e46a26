#include "kahuna/cli/shell/runner.h"

#include <algorithm>
#include <array>
#include <charconv>
#include <optional>

#include "kahuna/cli/arguments/words.h"
#include "kahuna/cli/calls/calls.h"
#include "kahuna/cli/calls/verb.h"
#include "kahuna/cli/output/script_outcome.h"
#include "kahuna/cli/output/text.h"
#include "kahuna/cli/shell/help.h"
#include "kahuna/console/output.h"
#include "runtime/reason.h"

namespace kahuna::cli {
namespace {

// These verbs need no cluster, or take over the terminal.
constexpr std::array<std::string_view, 7> kOutside{"server", "local", "bench",     "sim",
                                                   "check",  "shell", "completion"};

bool is_outside(std::string_view verb) {
  return std::find(kOutside.begin(), kOutside.end(), verb) != kOutside.end();
}

std::string shown(std::string_view text) {
  constexpr size_t kLengthMax = 60;
  std::string line(text.substr(0, text.find('\n')));
  if (line.size() == text.size() && line.size() <= kLengthMax) return line;
  size_t end = std::min(line.size(), kLengthMax);
  while (end > 0 && end < line.size() && (line[end] & 0xc0) == 0x80) --end;
  return line.substr(0, end) + " …";
}

Result<std::vector<std::string>> words_of(std::string_view text) {
  std::vector<std::string> words;
  WordReader reader(text);
  while (!reader.at_end() && !reader.take("#")) {
    ASSIGN_OR_RETURN(std::string word, reader.word());
    words.push_back(std::move(word));
    reader.skip_blanks();
  }
  return words;
}

}  // namespace

std::string in_input(std::string_view reason, size_t first_line, bool is_syntax_error) {
  constexpr std::string_view kAt = " at line ";
  const std::string text(reason);
  const size_t place = is_syntax_error ? text.find(kAt) : text.rfind(kAt);
  if (place != std::string::npos) {
    const char* begin = text.data() + place + kAt.size();
    const char* end = text.data() + text.size();
    size_t line = 0;
    const auto [stop, error] = std::from_chars(begin, end, line);
    // Elsewhere such words are those of the script's author.
    if (error == std::errc() && (stop == end || is_syntax_error))
      return text.substr(0, place) + std::string(kAt) + std::to_string(line + first_line - 1) +
             std::string(stop, end);
  }
  return "line " + std::to_string(first_line) + ": " + text;
}

int Runner::run(const Statement& statement) {
  session_.begin();
  const int status = statement.tongue == Tongue::kScript  ? run_script(statement)
                     : statement.tongue == Tongue::kVerb  ? run_verb_of(statement)
                     : statement.tongue == Tongue::kShell ? run_own(statement)
                                                          : kSuccess;
  session_.end();
  console::flush();
  return status;
}

int Runner::run_script(const Statement& statement) {
  const ConnectOptions& connect = session_.connect();
  const auto client = make_client(session_, connect);
  const auto outcome = ask<client::ScriptOutcome>(session_, *client, [&](auto& its, auto done) {
    client::run_script(session_.host(), its, {.text = statement.text, .timeout = connect.timeout},
                       std::move(done));
  });
  if (!outcome) {
    const int status = failed(outcome.error(), connect);
    report_line(statement, status);
    return status;
  }
  const Form form = place_ == Place::kPrompt ? Form::kInteractive : Form::kPlain;
  print_outcome(*outcome, connect.json ? Form::kJson : form);
  const std::string reason = one_message(reason_of(*outcome));
  if (!reason.empty()) {
    const bool is_syntax_error = outcome->cause == Reason::kSyntax;
    const std::string advice = is_syntax_error ? advice_for(statement.text) : std::string();
    console::print_error(
        "kahuna: {}{}\n",
        place_ == Place::kPrompt ? reason : in_input(reason, statement.line, is_syntax_error),
        advice);
  }
  return status_of(*outcome);
}

void Runner::report_line(const Statement& statement, int status) const {
  if (place_ == Place::kInput)
    console::print_error("kahuna: line {} ended with status {}: {}\n", statement.line, status,
                         shown(statement.text));
}

std::string Runner::advice_for(std::string_view text) const {
  const std::string_view line = without_blanks(text.substr(0, text.find('\n')));
  const std::string first(line.substr(0, line.find_first_of(" \t(")));
  const std::string_view rest = without_blanks(line.substr(first.size()));
  const std::string second(rest.substr(0, rest.find_first_of(" \t")));
  if (takes_key(first) && second.find_first_of("/-.:") != std::string::npos &&
      second.find_first_of("'\"`(") == std::string::npos)
    return "\n  a key with such characters stands in quotes: '" + second + "'";
  std::vector<std::string> known = statement_words();
  for (const VerbInfo& verb : verbs_) {
    if (verb.name == first) return "\n  ':" + shown(text) + "' runs the verb";
    known.push_back(verb.name);
  }
  if (std::find(known.begin(), known.end(), first) != known.end()) return "";
  const std::string guess = nearest(first, known);
  return guess.empty() ? "" : "; did you mean '" + guess + "'?";
}

int Runner::run_verb_of(const Statement& statement) {
  const auto refuse = [&](const std::string& text) {
    console::print_error("kahuna: {}\n",
                         place_ == Place::kPrompt ? text : in_input(text, statement.line));
    return kUsage;
  };
  std::string_view text = without_blanks(statement.text);
  if (text.starts_with(':')) text.remove_prefix(1);
  auto words = words_of(text);
  if (!words) return refuse(words.error().text);
  if (words->empty() || words->front() != "kahuna") words->insert(words->begin(), "kahuna");
  if (words->size() < 2) return refuse("name a verb after it, as in ':get k'");
  std::string& verb = (*words)[1];
  if (is_outside(verb)) return refuse("'kahuna " + verb + "' does not run inside of the shell");
  if (verb == "version") verb = "--version";

  const auto invocation = parse(verbs_, *words, &session_.connect());
  const int status =
      invocation ? invocation->verb->run(session_, invocation->connect) : invocation.error();
  if (status != kSuccess) report_line(statement, status);
  return status;
}

int Runner::run_own(const Statement& statement) {
  const auto words = words_of(statement.text);
  if (!words || words->empty()) return kUsage;
  if (words->front() != "help" && words->front() != "?") {
    is_over_ = true;
    return kSuccess;
  }
  if (words->size() == 1) {
    std::vector<VerbInfo> inside = verbs_;
    std::erase_if(inside, [](const VerbInfo& verb) { return is_outside(verb.name); });
    console::write(shell_help(inside));
    return kSuccess;
  }
  const std::string& word = (*words)[1];
  const std::string found = help_of(word);
  console::write(found);
  const bool is_verb = std::any_of(verbs_.begin(), verbs_.end(),
                                   [&](const VerbInfo& verb) { return verb.name == word; });
  if (is_verb) {
    if (!found.empty()) console::print("\nThe verb, as ':{}' or with flags:\n", word);
    (void)parse(verbs_, {"kahuna", word, "--help"}, &session_.connect());
  } else if (found.empty()) {
    console::print_error("kahuna: there is no help on '{}'; 'help' lists what there is\n", word);
    return kNegative;
  }
  return kSuccess;
}

}  // namespace kahuna::cli
