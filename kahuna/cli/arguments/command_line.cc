#include "kahuna/cli/arguments/command_line.h"

#include <CLI/CLI.hpp>
#include <algorithm>
#include <map>
#include <ranges>
#include <sstream>

#include "kahuna/cli/arguments/defaults.h"
#include "kahuna/cli/arguments/verb_groups.h"
#include "kahuna/cli/output/exit_status.h"
#include "kahuna/cli/output/text.h"
#include "kahuna/cli/output/version.h"
#include "kahuna/console/output.h"

namespace kahuna::cli {
namespace {

using Words = std::vector<std::string>;

CLI::Validator cleaner_of(Takes takes) {
  const auto clean_in_place = [takes](std::string& text) {
    Result<std::string> clean = clean_argument(text, takes);
    if (!clean) return clean.error().text;
    text = std::move(*clean);
    return std::string();
  };
  return {clean_in_place, ""};
}

template <class T>
void add_parameter(CLI::App& app, const Parameter& parameter, T& target) {
  CLI::Option* option = nullptr;
  std::string usage;
  if constexpr (std::is_same_v<T, bool>) {
    option = app.add_flag(parameter.name, target, parameter.help);
  } else {
    usage = name_of(parameter.type);
    option = app.add_option(parameter.name, target, parameter.help)->type_name(usage);
    option->required(parameter.is_required)->transform(cleaner_of(parameter.type));
    if constexpr (std::is_same_v<T, std::string> || std::is_same_v<T, uint64_t>)
      if (parameter.is_option() && parameter.shows_default) option->capture_default_str();
    usage += option->get_default_str().empty() ? " " : "=" + option->get_default_str() + " ";
  }
  if (parameter.section != "Options") option->group(parameter.section);
  // CLI11's envname() would read the variable too, but not by the rules of defaults.h.
  if (parameter.has_variable) option->option_text(usage + "(Env:" + variable_of(parameter) + ")");
}

// Null if the verb takes a fixed number of arguments.
Words* rest_of(const Syntax& syntax) {
  for (const Parameter& each : syntax.parameters)
    if (const auto* rest = std::get_if<Words*>(&each.target)) return *rest;
  return nullptr;
}

// CLI11 takes "[a,b]" for two words where several may come. A mark behind such words keeps them whole, and
// is taken off once it has read them.
constexpr char kWholeMark = '\x1f';
bool is_bracketed(std::string_view word) {
  const size_t end = word.find_last_not_of(kWholeMark);
  return word.starts_with('[') && end != std::string_view::npos && word[end] == ']';
}

void take_marks_off(const Syntax& syntax) {
  const auto unmark = [](std::string& word) {
    if (is_bracketed(word) && word.ends_with(kWholeMark)) word.pop_back();
  };
  if (!rest_of(syntax)) return;
  std::ranges::for_each(*rest_of(syntax), unmark);
  for (const Parameter& each : syntax.parameters)
    if (const auto* word = std::get_if<std::string*>(&each.target); word && !each.is_option())
      unmark(**word);
}

// The command line as CLI11 must get it: the options, and behind "--" the words that it would
// misread, such as "-hello", which it takes for a request for help.
Result<Words> with_dashes_as_data(const CLI::App& app, const Syntax& syntax, const Words& typed) {
  Grammar grammar{.runs_program = syntax.runs_program};
  grammar.takes_value = [&](const std::string& name) -> std::optional<bool> {
    const CLI::Option* option = app.get_option_no_throw(name);
    if (!option) return std::nullopt;
    return option->get_items_expected_min() > 0;
  };
  for (const Parameter& each : syntax.parameters)
    grammar.required_words += each.is_required && !each.is_option();
  ASSIGN_OR_RETURN(const Arguments sorted,
                   sort_arguments(grammar, Words(typed.begin() + 2, typed.end())));
  Words all = {typed[0], typed[1]};
  all.insert(all.end(), sorted.options.begin(), sorted.options.end());
  const auto misread = [](const auto& word) { return word.starts_with('-') || word == "++"; };
  if (std::ranges::any_of(sorted.words, misread)) all.emplace_back("--");
  for (const std::string& word : sorted.words)
    all.push_back(is_bracketed(word) && rest_of(syntax) ? word + kWholeMark : word);
  return all;
}

// A line, or "".
std::string suggestion(std::span<const Syntax> verbs, const Words& words) {
  if (words.size() < 2 || words[1].starts_with('-')) return "";
  // The names that users of other stores know.
  static const std::map<std::string, std::string> kSynonyms{
      {"set", "put"},   {"del", "delete"}, {"rm", "delete"},     {"ls", "list"},
      {"keys", "list"}, {"incr", "add"},   {"expire", "extend"}, {"snapshot", "backup"}};
  Words names;
  for (const Syntax& verb : verbs) names.push_back(verb.name);
  const std::string guess =
      kSynonyms.contains(words[1]) ? kSynonyms.at(words[1]) : nearest(words[1], names);
  return guess.empty() || guess == words[1] ? "" : "Did you mean 'kahuna " + guess + "'?\n";
}

// A verb without a group comes last, under CLI11's own heading.
void add_in_groups(CLI::App& app, std::span<const Syntax> verbs) {
  std::map<std::string_view, const Syntax*> left;
  for (const Syntax& verb : verbs) left[verb.name] = &verb;
  for (const VerbGroup& group : kVerbGroups)
    for (const auto name : std::views::split(group.verbs, ' '))
      if (const auto verb = left.extract(std::string_view(name.begin(), name.end())))
        app.add_subcommand(verb.mapped()->name)->group(std::string(group.heading));
  for (const auto& [name, verb] : left) app.add_subcommand(verb->name);
}

// Returns the words that `app` is to parse.
Result<Words> add_verbs(CLI::App& app, std::span<Syntax> verbs, const Words& words) {
  const auto named = std::ranges::find(verbs, words.size() > 1 ? words[1] : "", &Syntax::name);
  if (named != verbs.end()) RETURN_IF_ERROR(load_defaults(*named, words));
  add_in_groups(app, verbs);
  for (const Syntax& syntax : verbs) {
    CLI::App* verb = app.get_subcommand(syntax.name);
    verb->description(syntax.summary)->footer(syntax.footer);
    if (named != verbs.end() && named->name != syntax.name) continue;
    for (const Parameter& each : syntax.parameters)
      std::visit([&](auto* target) { add_parameter(*verb, each, *target); }, each.target);
  }
  if (named == verbs.end()) return words;
  return with_dashes_as_data(*app.get_subcommand(named->name), *named, words);
}

}  // namespace

std::expected<size_t, int> read_command_line(std::span<Syntax> verbs, const Words& words,
                                             bool json) {
  if (words.size() > 1 && words[1] == "help") {
    Words moved = words;
    moved.erase(moved.begin() + 1);
    moved.resize(std::min<size_t>(moved.size(), 2));
    moved.emplace_back("--help");
    return read_command_line(verbs, moved, json);
  }
  CLI::App app("A distributed key/value store. Start with: kahuna local", "kahuna");
  app.require_subcommand(1);
  app.set_help_all_flag("--help-all", "Help of every command");
  app.set_version_flag("--version", std::string(version_line()), "print the version");
  const Result<Words> sorted = add_verbs(app, verbs, words);
  if (!sorted) return std::unexpected(refuse_command_line(sorted.error(), json));
  try {
    app.parse(Words(sorted->rbegin(), sorted->rend() - 1));
  } catch (const CLI::ParseError& error) {
    std::ostringstream out, err;
    const int status = app.exit(error, out, err);
    console::write(out.str());
    if (status == 0) return std::unexpected(kSuccess);
    std::string guess = suggestion(verbs, words);
    for (const CLI::App* verb : app.get_subcommands())
      if (const CLI::Option* action = verb->get_option_no_throw("action");
          action && action->get_required() && action->empty())
        guess += "The actions are: " + action->get_description() + "\n";
    if (json) print_json(error_fields({ErrorCode::kInvalid, error.what() + ("\n" + guess)}));
    console::write_error(err.str() + guess);
    return std::unexpected(kUsage);
  }
  const CLI::App& called = *app.get_subcommands().front();
  const auto syntax = std::ranges::find(verbs, called.get_name(), &Syntax::name);
  take_marks_off(*syntax);
  for (Parameter& each : syntax->parameters) each.is_given |= called.count(each.name) > 0;
  return static_cast<size_t>(syntax - verbs.begin());
}

int refuse_command_line(const Error& error, bool json) {
  if (json) print_json(error_fields(error));
  console::print_error("kahuna: {}\n", one_message(error.text));
  return error.code == ErrorCode::kIo ? kUnavailable : kUsage;
}

}  // namespace kahuna::cli
