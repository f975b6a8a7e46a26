#include "kahuna/cli/arguments/arguments.h"

#include <algorithm>
#include <array>

#include "kahuna/console/setting.h"
#include "kahuna/text/typed.h"
#include "runtime/duration_text.h"

namespace kahuna::cli {
namespace {

// In the order of Takes.
constexpr std::array<std::string_view, 12> kTypeNames{"TEXT",       "[TEXT]",    "INT",  "UINT",
                                                      "MS",         "SECONDS",   "PATH", "PATH|-",
                                                      "PATH|URL|-", "PATH|S3|-", "NAME", "BYTES"};

std::unexpected<Error> bad_argument(std::string why) {
  return fail(ErrorCode::kInvalid, std::move(why));
}

// CLI11 alone would read 010 as octal, wrap -1 around, and cut a number that overflows.
template <class Number>
Result<std::string> canonical_number(const Result<Number>& number) {
  if (!number) return fail(number.error());
  return std::to_string(*number);
}

Result<std::string> canonical_duration(const std::string& text, Duration unit,
                                       const std::string& units) {
  if (auto count = canonical_number(text::read_count(text))) return count;
  // "1.500" would pass as 2 milliseconds, and "10.000" as 10 seconds.
  if (text.find('.') <= 3 && text.find('.') + 4 == text.size() &&
      text.find_first_not_of(".0123456789") == std::string::npos)
    return bad_argument("'" + text + "' is not a whole number of " + units +
                        "; write it without a point, or add a unit");
  const std::optional<Duration> duration = parse_duration(text, unit);
  if (duration && duration->millis() % unit.millis() == 0)
    return std::to_string(duration->millis() / unit.millis());
  return bad_argument("'" + text + "' is not a whole number of " + units +
                      text::duration_flaw(text) + "; write one, or a time such as 30s, 10m or 2h");
}

Result<std::string> flag_with_value(const std::string& name, const std::string& value) {
  for (const char* word : {"true", "false", "yes", "no", "on", "off", "1", "0"})
    if (value == word ||
        (value.size() > 3 && value[0] == word[0] - 32 && value.substr(1) == word + 1))
      return name + "=" + word;
  return bad_argument(name + " takes no value, or true or false; it has '" + value + "'");
}

// Returns the option that "-ttl" stands for, also with the longer dashes of word processors; or "".
std::string option_behind_wrong_dash(const Grammar& grammar, std::string_view word) {
  for (const std::string_view dash : {"-", "\u2013", "\u2014", "\u2212"}) {
    if (!word.starts_with(dash)) continue;
    while (word.starts_with(dash)) word.remove_prefix(dash.size());
    const std::string name = "--" + std::string(word.substr(0, word.find('=')));
    return grammar.takes_value(name) ? name : "";
  }
  return "";
}

}  // namespace

std::string_view name_of(Takes takes) {
  return kTypeNames[static_cast<size_t>(takes)];
}

bool is_import_url(std::string_view text) {
  for (const char* scheme :
       {"redis://", "rediss://", "valkey://", "valkeys://", "http://", "https://"})
    if (text.starts_with(scheme)) return true;
  return false;
}

Result<std::string> clean_argument(std::string_view typed, Takes takes) {
  using console::Setting;
  const std::string_view core = takes < Takes::kKey ? console::trimmed(typed) : typed;
  if (core.empty() && takes != Takes::kBytes && takes != Takes::kTextOrNone)
    return bad_argument("the value is empty; give one, or leave it out (is a variable unset?)");
  if (takes >= Takes::kKey || (takes >= Takes::kPathOrStream && core == "-") ||
      (takes == Takes::kBackupPlace && core.starts_with("s3://")) ||
      (takes == Takes::kImportSource && is_import_url(core)))
    return std::string(core);
  if (takes >= Takes::kPath) return console::clean_setting(core, Setting::kPath);
  const bool is_text = takes <= Takes::kTextOrNone && !text::read_integer(core);
  ASSIGN_OR_RETURN(std::string text,
                   console::clean_setting(core, is_text ? Setting::kText : Setting::kNumber));
  switch (takes) {
    case Takes::kInteger: return canonical_number(text::read_integer(text));
    case Takes::kCount: return canonical_number(text::read_count(text));
    case Takes::kMillis: return canonical_duration(text, Duration::millis(1), "milliseconds");
    case Takes::kSeconds: return canonical_duration(text, Duration::seconds(1), "seconds");
    default: return text;
  }
}

Result<Arguments> sort_arguments(const Grammar& grammar, const std::vector<std::string>& typed) {
  Arguments sorted;
  auto next = typed.begin();
  while (next != typed.end() && *next != "--") {
    const std::string& word = *next++;
    const size_t equals = word.find('=');
    const std::string name = word.substr(0, equals);
    const bool is_option = word == "-h" || word.starts_with("--");
    if (grammar.runs_program && sorted.words.size() > grammar.required_words) {
      if (is_option)
        return bad_argument(word + " follows the program's name; write kahuna's options first, " +
                            "then --, then the program");
      sorted.words.push_back(word);
    } else if (!is_option) {
      const std::string meant = option_behind_wrong_dash(grammar, word);
      if (!meant.empty() && sorted.words.size() >= grammar.required_words)
        return bad_argument("'" + word + "' is no option; write " + meant +
                            " with two plain dashes, or put data after --");
      sorted.words.push_back(word);
    } else if (const std::optional<bool> takes_value = grammar.takes_value(name); !takes_value) {
      sorted.options.push_back(word);  // CLI11 reports it
    } else if (!*takes_value) {
      ASSIGN_OR_RETURN(sorted.options.emplace_back(),
                       word == name ? word : flag_with_value(name, word.substr(equals + 1)));
    } else if (word != name) {
      sorted.options.insert(sorted.options.end(), {name, word.substr(equals + 1)});
    } else if (next == typed.end()) {
      return bad_argument(name + " needs a value");
    } else if (*next == "--" ||
               (next->starts_with("--") && grammar.takes_value(next->substr(0, next->find('='))))) {
      return bad_argument(name + " is followed by " + *next +
                          ": was the value left out? If that is the value, write " + name + "=" +
                          *next);
    } else {
      sorted.options.insert(sorted.options.end(), {name, *next++});
    }
  }
  if (next == typed.end()) return sorted;
  sorted.words.insert(sorted.words.end(), next + 1, typed.end());
  if (grammar.runs_program && next + 1 == typed.end())
    return bad_argument("no program follows -- (is a variable unset?)");
  return sorted;
}

}  // namespace kahuna::cli
