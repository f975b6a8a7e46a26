#include "sim/cli/command_check.h"

#include <fmt/core.h>

#include <algorithm>
#include <optional>
#include <string_view>
#include <vector>

#include "kahuna/console/files.h"
#include "kahuna/console/output.h"
#include "kahuna/console/setting.h"
#include "kahuna/text/encoding.h"
#include "kahuna/text/writer.h"
#include "sim/cli/command.h"

namespace kahuna::sim {
namespace {

constexpr size_t kInputMax = size_t{4} << 30;

constexpr const char* kHelp =
    R"(kahuna check: check a history of the requests and replies of a store's clients.

  kahuna check FILE          a history file (docs/reference/history-format.md); - reads standard input

  --isolation LEVEL          the level that transactions must meet:
                               strict-serializable   one by one, in the order of real time (default)
                               serializable          one by one, in any order
                               strong-snapshot       snapshots that hold all that had ended before
                               snapshot              snapshots
                               read-committed        reads of committed writes
  --json                     print JSON

Reads, writes and deletes of single keys must be linearizable. A history with other operations, such as
locks or sequences, is at best undecided: only `kahuna sim` checks those, in the run that makes them.

Exit status: 0 nothing is wrong, 1 violation, 2 wrong usage or a file that cannot be read, 3 undecided.
)";

struct CheckOptions {
  std::string file;
  Isolation level = Isolation::kStrictSerializable;
  bool json = false, help = false;
};

std::unexpected<Error> usage(std::string text) {
  return fail(ErrorCode::kInvalid, std::move(text) + "; see kahuna check --help");
}

Result<Isolation> level_of(std::string_view typed) {
  ASSIGN_OR_RETURN(const std::string name, console::clean_setting(typed, console::Setting::kText));
  const auto level = isolation_named(name);
  if (!level)
    return usage("--isolation: '" + name +
                 "' is none of strict-serializable, serializable, strong-snapshot, snapshot, "
                 "read-committed");
  return *level;
}

Result<CheckOptions> parse(int argc, char** argv) {
  constexpr std::string_view kIsolation = "--isolation";
  CheckOptions options;
  std::vector<std::string> files;
  bool only_files = false;
  for (int i = 1; i < argc; ++i) {
    const std::string argument = argv[i];
    if (only_files || argument == "-" || !argument.starts_with('-')) {
      files.push_back(argument);
    } else if (argument == "--") {
      only_files = true;
    } else if (argument == "--json") {
      options.json = true;
    } else if (argument == "--help" || argument == "-h") {
      options.help = true;
    } else if (argument == kIsolation) {
      if (++i == argc) return usage("--isolation needs a level");
      ASSIGN_OR_RETURN(options.level, level_of(argv[i]));
    } else if (argument.starts_with(std::string(kIsolation) + "=")) {
      ASSIGN_OR_RETURN(options.level, level_of(argument.substr(kIsolation.size() + 1)));
    } else {
      return usage("unknown option " + argument);
    }
  }
  if (options.help) return options;
  if (files.size() != 1) return usage(files.empty() ? "name a history file" : "name one file only");
  options.file = files[0];
  return options;
}

int refuse(const Error& error, bool json) {
  if (json)
    console::write(
        text::Object().text("error", name_of(error.code)).text("text", error.text).take() + "\n");
  console::print_error("kahuna check: {}\n", error.text);
  return kExitUsage;
}

// Whether an operation stands behind the completion of another one, but began before it by "time".
bool times_contradict_lines(const History& history) {
  std::vector<std::pair<EventNumber, Time>> ends;
  for (const Operation& op : history.operations())
    if (op.completed != 0) ends.emplace_back(op.completed, op.completed_at);
  std::ranges::sort(ends);
  auto next = ends.begin();
  Time latest;
  for (const Operation& op : history.operations()) {
    for (; next != ends.end() && next->first < op.invoked; ++next)
      latest = std::max(latest, next->second);
    if (op.invoked_at < latest) return true;
  }
  return false;
}

const char* summary_of(Finding finding) {
  switch (finding) {
    case Finding::kOk: return "nothing is wrong";
    case Finding::kViolation: return "violation";
    case Finding::kUndecided: return "undecided";
  }
  return "";
}

void print_text(const HistoryCheck& result, Isolation level) {
  if (result.operations > 0)
    console::print("{} operations: {}\n", result.operations,
                   summary_of(result.of_operations.finding));
  if (result.transactions > 0)
    console::print("{} transactions, {}: {}\n", result.transactions, name_of(level),
                   summary_of(result.of_transactions.finding));
  if (result.others > 0)
    console::print("{} operations of other families: not checked\n", result.others);
  if (result.operations + result.transactions + result.others == 0)
    console::print("the history is empty\n");
  else if (!result.has_success)
    console::print("no operation has ended with \"ok\", so there is nothing to check\n");
  console::print("{}{}\n", result.text(), verdict_of(result.finding()));
}

void print_json(const HistoryCheck& result, Isolation level) {
  std::string verdict = verdict_of(result.finding());
  std::transform(verdict.begin(), verdict.end(), verdict.begin(),
                 [](char c) { return static_cast<char>(c | 0x20); });
  std::vector<std::string> found;
  for (const Judgement* each : {&result.of_operations, &result.of_transactions}) {
    if (each->finding == Finding::kOk) continue;
    const bool is_open = each->finding == Finding::kUndecided;
    found.push_back(text::Object()
                        .text("kind", is_open ? "undecided" : each->kind)
                        .text("text", each->text)
                        .take());
  }
  text::Object out;
  out.text("verdict", verdict).number("operations", result.operations);
  out.number("transactions", result.transactions).number("not_checked", result.others);
  console::write(out.text("isolation", name_of(level)).list("found", found).take() + "\n");
}

}  // namespace

Finding HistoryCheck::finding() const {
  for (const Finding worst : {Finding::kViolation, Finding::kUndecided})
    if (of_operations.finding == worst || of_transactions.finding == worst) return worst;
  return others > 0 || !has_success ? Finding::kUndecided : Finding::kOk;
}

std::string HistoryCheck::text() const {
  std::string text;
  for (const Judgement* each : {&of_operations, &of_transactions}) {
    if (each->text.empty()) continue;
    text += (each->kind.empty() ? "" : each->kind + ": ") + each->text + "\n";
    if (each->kind != kCausality) continue;
    text +=
        "note: this is wrong only if that number stands for one client library instance. When\n"
        "      several share it, as do commands that each reconnect, the history may be right:\n"
        "      give each a number of its own, or leave \"client\" out\n";
  }
  return text;
}

HistoryCheck check_history(const History& history, Isolation level) {
  HistoryCheck result;
  result.has_success = std::ranges::any_of(history.operations(), &Operation::is_ok);
  for (const Operation& op : history.operations())
    ++(op.is_transaction() ? result.transactions
       : op.is_register()  ? result.operations
                           : result.others);
  result.of_operations = check_registers(history, {.requires_revisions = false});
  if (result.of_operations.finding != Finding::kViolation) {
    Judgement stamps = check_stamps(history);
    if (stamps.finding == Finding::kViolation) result.of_operations = std::move(stamps);
  }
  result.of_transactions = check_isolation(history, {.level = level});
  return result;
}

Result<History> read_history(const std::string& path) {
  std::string content;
  const std::string name = path == "-" ? "standard input" : path;
  if (path == "-") {
    ASSIGN_OR_RETURN(content, console::read_standard_input(kInputMax));
    ASSIGN_OR_RETURN(content, text::decode_text(content));
  } else {
    ASSIGN_OR_RETURN(content, console::read_text_file(path, kInputMax));
  }
  auto history = History::from_json_lines(content);
  if (!history) return fail(ErrorCode::kInvalid, name + ": " + history.error().text);
  return history;
}

const char* verdict_of(Finding finding) {
  return finding == Finding::kOk ? "PASS" : finding == Finding::kViolation ? "FAIL" : "UNKNOWN";
}

int status_of(Finding finding) {
  return finding == Finding::kOk          ? kExitPass
         : finding == Finding::kViolation ? kExitFail
                                          : kExitUnknown;
}

int run_check_command(int argc, char** argv) {
  const bool json = std::any_of(argv, argv + argc, [](const char* argument) {
    return std::string_view(argument) == "--json";
  });
  const auto options = parse(argc, argv);
  if (!options) return refuse(options.error(), json);
  if (options->help) {
    console::print("{}", kHelp);
    return kExitPass;
  }
  const auto history = read_history(options->file);
  if (!history) return refuse(history.error(), json);
  const HistoryCheck result = check_history(*history, options->level);
  if (result.finding() == Finding::kViolation && times_contradict_lines(*history))
    console::print_error(
        "kahuna check: warning: the order of the lines counts, and the field \"time\" gives "
        "another "
        "one; sort the lines if they come from several files\n");
  if (options->json)
    print_json(result, options->level);
  else
    print_text(result, options->level);
  return status_of(result.finding());
}

}  // namespace kahuna::sim
