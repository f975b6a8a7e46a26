#include "kahuna/script/settings.h"

#include <algorithm>
#include <charconv>
#include <initializer_list>
#include <optional>

#include "kahuna/script/machine.h"
#include "kahuna/script/text.h"

namespace kahuna::script {
namespace {

std::unexpected<Error> wrong(const Option& option, const std::string& value,
                             std::string_view expected) {
  return fail(ErrorCode::kInvalid, "Unsupported " + option.name + " option: " + value +
                                       " at line " + std::to_string(option.line) + ": expected " +
                                       std::string(expected));
}

// The index of the value among the choices.
Result<size_t> choice(const Option& option, const std::string& value,
                      std::initializer_list<std::string_view> words) {
  const std::string lower = lowered(value);
  std::string all;
  for (const std::string_view& word : words) {
    if (lower == lowered(std::string(word))) return static_cast<size_t>(&word - words.begin());
    all += (all.empty() ? "" : &word == words.end() - 1 ? " or " : ", ") + std::string(word);
  }
  return wrong(option, value, all);
}

Result<int64_t> milliseconds(const Option& option, const std::string& value) {
  int64_t number = 0;
  const auto read = std::from_chars(value.data(), value.data() + value.size(), number);
  if (read.ec != std::errc() || read.ptr != value.data() + value.size() || number < 0)
    return wrong(option, value, "milliseconds");
  return number;
}

}  // namespace

Result<Settings> settings_of(const Program& program, const std::vector<Parameter>& parameters) {
  Settings settings{.auto_commit = !program.has_begin};
  for (const Option& option : program.options) {
    ASSIGN_OR_RETURN(const std::string value,
                     resolve({option.value, option.is_parameter}, parameters, option.line));
    if (option.name == "locking") {
      ASSIGN_OR_RETURN(const size_t which, choice(option, value, {"pessimistic", "optimistic"}));
      settings.locks = which == 0;
    } else if (option.name == "autoCommit" || option.name == "asyncRelease") {
      ASSIGN_OR_RETURN(const size_t which, choice(option, value, {"true", "false", "yes", "no"}));
      if (option.name == "autoCommit") settings.auto_commit = which % 2 == 0;
    } else if (option.name == "timeout") {
      ASSIGN_OR_RETURN(const int64_t timeout, milliseconds(option, value));
      if (timeout > 0) settings.timeout_ms = std::min(timeout, kTimeoutMsMax);
      settings.has_own_timeout |= timeout > 0;
    } else if (option.name == "admissionWait") {
      RETURN_IF_ERROR(milliseconds(option, value));
    } else if (option.name == "snapshot") {
      ASSIGN_OR_RETURN(settings.snapshot_ms, milliseconds(option, value));
      if (settings.snapshot_ms == 0) return wrong(option, value, "milliseconds since 1970");
    } else if (option.name == "priority") {
      RETURN_IF_ERROR(choice(option, value, {"background", "low", "normal", "high", "critical"}));
    } else if (option.name == "readValidation") {
      RETURN_IF_ERROR(choice(option, value, {"none", "trackAndValidate"}));
    } else if (option.name == "decisionDurability") {
      ASSIGN_OR_RETURN(const size_t which, choice(option, value, {"bestEffort", "durable"}));
      settings.only_durable = which == 1;
    } else {
      return fail(ErrorCode::kInvalid,
                  "Unknown BEGIN option: " + option.name + " at line " +
                      std::to_string(option.line) +
                      ": expected locking, timeout, autoCommit, snapshot, decisionDurability, "
                      "readValidation, priority, admissionWait or asyncRelease");
    }
  }
  return settings;
}

}  // namespace kahuna::script
