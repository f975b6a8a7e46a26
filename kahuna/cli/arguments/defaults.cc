#include "kahuna/cli/arguments/defaults.h"

#include <unistd.h>

#include <algorithm>
#include <cctype>

#include "kahuna/cli/arguments/config.h"
#include "kahuna/cli/arguments/settings.h"
#include "kahuna/cli/output/text.h"

namespace kahuna::cli {
namespace {

std::string config_key_of(const Parameter& option) {
  std::string key = option.name.substr(2);
  std::ranges::replace(key, '-', '_');
  return key;
}

// "" without a file.
Result<std::string> config_path(const std::vector<std::string>& words) {
  std::string path = environment("KAHUNA_CONFIG").value_or(""), where = "KAHUNA_CONFIG";
  for (size_t i = 2; i < words.size(); ++i) {
    const std::string_view word = words[i];
    if (word == "--config" && i + 1 < words.size()) path = words[i + 1], where = word;
    if (word.starts_with("--config=")) path = word.substr(9), where = "--config";
  }
  RETURN_IF_ERROR(assign(path, console::Setting::kPath, path, where));
  return path;
}

Result<> store_default(const Parameter& option, std::string text, const std::string& where) {
  if (const auto* flag = std::get_if<bool*>(&option.target)) {
    for (char& c : text) c = static_cast<char>(std::tolower(static_cast<unsigned char>(c)));
    **flag = text == "true" || text == "yes" || text == "on" || text == "1";
    return one_of(where, text, {"true", "false", "yes", "no", "on", "off", "1", "0"});
  }
  const auto* count = std::get_if<uint64_t*>(&option.target);
  // Templates of configuration files write "" for a text that is not set.
  const Result<std::string> clean =
      !count && text.empty() ? text : clean_argument(text, option.type);
  if (!clean) return fail(ErrorCode::kInvalid, where + ": " + clean.error().text);
  if (count) return assign(**count, console::Setting::kNumber, *clean, where);
  *std::get<std::string*>(option.target) = *clean;
  return {};
}

Result<> load_file_defaults(Syntax& syntax, const std::string& path) {
  ASSIGN_OR_RETURN(const Config config, load_config(path));
  std::vector<std::string> keys;
  for (const Parameter& option : syntax.parameters)
    if (option.name != "--config") keys.push_back(config_key_of(option));
  RETURN_IF_ERROR(refuse_unknown_keys(path, config, keys));
  for (Parameter& option : syntax.parameters) {
    const auto found = config.find(config_key_of(option));
    if (found == config.end()) continue;
    option.is_given = true;
    const auto& [text, line] = found->second;
    RETURN_IF_ERROR(store_default(option, text, path + ": line " + std::to_string(line)));
  }
  return {};
}

// Short names are left alone, since KAHUNA_ID or KAHUNA_HOME may belong to a script.
bool is_misspelling(std::string_view found, std::string_view variable) {
  constexpr size_t kBytesMin = std::string_view("KAHUNA_").size() + 6;
  for (const char* ending : {"_FILE", "_MS", "_S", "_MIB"})
    if (std::string(found) + ending == variable) return true;
  return variable.size() >= kBytesMin && edit_distance(found, variable) == 1;
}

Result<> refuse_misspelt_variable(const std::string& variable) {
  if (environment(variable)) return {};
  for (char** entry = environ; *entry; ++entry) {
    const std::string_view text = *entry;
    const std::string found(text.substr(0, text.find('=')));
    // The client's KAHUNA_PASSWORD and KAHUNA_TOKEN exist beside their _FILE.
    if (!found.starts_with("KAHUNA_") || found == "KAHUNA_PASSWORD" || found == "KAHUNA_TOKEN")
      continue;
    if (is_misspelling(found, variable) && environment(found))
      return fail(ErrorCode::kInvalid, "the environment has " + found +
                                           ", which is no setting; did you mean " + variable + "?");
  }
  return {};
}

}  // namespace

std::string variable_of(const Parameter& option) {
  std::string variable = "KAHUNA_" + config_key_of(option);
  for (char& c : variable) c = static_cast<char>(std::toupper(c));
  return variable;
}

Result<> load_defaults(Syntax& syntax, const std::vector<std::string>& words) {
  if (!syntax.find("--config")) return {};
  ASSIGN_OR_RETURN(const std::string path, config_path(words));
  if (!path.empty()) RETURN_IF_ERROR(load_file_defaults(syntax, path));
  for (const Parameter& option : syntax.parameters)
    if (const auto value = environment(variable_of(option)); value && option.name != "--config")
      RETURN_IF_ERROR(store_default(option, *value, variable_of(option)));
  return {};
}

Result<> refuse_misspelt_variables(const Syntax& syntax) {
  for (const Parameter& option : syntax.parameters)
    if (option.has_variable && !option.is_given)
      RETURN_IF_ERROR(refuse_misspelt_variable(variable_of(option)));
  return {};
}

}  // namespace kahuna::cli
