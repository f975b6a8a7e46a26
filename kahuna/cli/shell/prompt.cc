#include "kahuna/cli/shell/prompt.h"

#include <signal.h>

#include <string>
#include <string_view>

#include "kahuna/cli/arguments/words.h"
#include "kahuna/cli/calls/calls.h"
#include "kahuna/cli/shell/completer.h"
#include "kahuna/cli/shell/editor.h"
#include "kahuna/cli/shell/history.h"
#include "kahuna/cli/shell/runner.h"
#include "kahuna/cli/shell/session.h"
#include "kahuna/cli/shell/statement.h"
#include "kahuna/client/keys.h"
#include "kahuna/console/output.h"

namespace kahuna::cli {
namespace {

constexpr Duration kCompletionMax = Duration::seconds(1);
constexpr uint32_t kKeysShown = 200;

class Prompt {
 public:
  Prompt(World& world, const ConnectOptions& connect, const std::vector<VerbInfo>& verbs)
      : session_(world, connect, Session::Signals::kEndTheWaiting),
        runner_(session_, Runner::Place::kPrompt, verbs),
        statements_(names_of(verbs)),
        completer_(verbs, [this](const std::string& prefix) { return keys(prefix); }),
        editor_([this](std::string_view text) {
          return completer_.complete(text, !statements_.is_open());
        }),
        history_(history_path()) {
    for (const std::string& statement : history_.load()) editor_.remember(last_ = statement);
  }

  int run() {
    console::write_error(
        "Scripts and verbs of Kahuna. 'help' lists them, Ctrl-D ends the shell.\n");
    while (!runner_.is_over() && signal() == 0) {
      console::flush();
      const Editor::Line line = editor_.read(statements_.is_open() ? "    ... " : "kahuna> ");
      if (line.kind == Editor::Line::Kind::kEnd) break;
      if (line.kind == Editor::Line::Kind::kInterrupted)
        statements_.drop();
      else
        take(line.text);
    }
    return signal() == 0 ? static_cast<int>(kSuccess) : 128 + signal();
  }

 private:
  int signal() const { return editor_.ended_by() != 0 ? editor_.ended_by() : session_.ended_by(); }

  // Several lines come from the history.
  void take(std::string_view text) {
    for (bool is_last = false; !is_last && !runner_.is_over();) {
      const size_t end = text.find('\n');
      is_last = end == std::string_view::npos;
      const std::string_view line = text.substr(0, end);
      if (!is_last) text.remove_prefix(end + 1);
      if (statements_.is_open() && is_last && without_blanks(line).empty())
        return statements_.drop();
      const auto statement = statements_.add(line);
      if (!statement) continue;
      remember(statement->text);
      // Starts a new line after the ^C that ended a program on this terminal.
      if (runner_.run(*statement) == 128 + SIGINT && !session_.was_interrupted())
        console::write_error("\n");
    }
  }

  // A blank in front keeps a statement out of the file.
  void remember(std::string statement) {
    while (statement.ends_with(' ')) statement.pop_back();
    if (statement == last_) return;
    editor_.remember(last_ = statement);
    if (statement.starts_with(' ')) return;
    const Result<> added = history_.add(statement);
    if (!added && !std::exchange(has_complained_, true))
      console::print_error("kahuna: the history is not kept: {}\n", added.error().text);
  }

  std::vector<std::string> keys(const std::string& prefix) {
    session_.begin();
    const auto client = make_client(session_, session_.connect());
    const auto listing = ask<client::Listing>(session_, *client, [&](auto& target, auto done) {
      client::list(target, prefix,
                   {.folders = true, .limit = kKeysShown, .timeout = kCompletionMax},
                   std::move(done));
    });
    session_.end();
    std::vector<std::string> keys;
    if (listing)
      for (const client::Listed& item : listing->items) keys.push_back(item.key);
    return keys;
  }

  Session session_;
  Runner runner_;
  Statements statements_;
  const Completer completer_;
  Editor editor_;
  History history_;
  std::string last_;  // the last statement added to the history
  bool has_complained_ = false;
};

}  // namespace

int run_prompt(World& world, const ConnectOptions& connect, const std::vector<VerbInfo>& verbs) {
  return Prompt(world, connect, verbs).run();
}

}  // namespace kahuna::cli
