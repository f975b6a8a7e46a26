#include "kahuna/cli/arguments/syntax.h"

#include <fmt/ranges.h>

#include <algorithm>

#include "kahuna/cli/arguments/settings.h"

namespace kahuna::cli {

void Syntax::verb(std::string its_name, std::string its_summary, Scope its_scope) {
  name = std::move(its_name);
  summary = std::move(its_summary);
  scope = its_scope;
}

void Syntax::argument(std::string_view label, std::string& target, std::string_view help,
                      Takes takes) {
  option(label, target, help, takes).is_required = true;
}

void Syntax::optional(std::string_view label, std::string& target, std::string_view help,
                      Takes takes) {
  option(label, target, help, takes);
}

void Syntax::rest(std::string_view label, std::vector<std::string>& target, std::string_view help) {
  option(label, target, help, Takes::kBytes);
}

void Syntax::choice(std::string_view label, std::string& target, std::vector<std::string> values,
                    std::string_view help) {
  option(label, target, fmt::format("{}: {}", fmt::join(values, " | "), help));
  parameters.back().choices = std::move(values);
}

// Values are stored in the order of the parameters. The alias comes first, so the other name wins.
void Syntax::alias(std::string_view label) {
  Parameter& hidden = parameters.back();
  parameters.push_back(hidden);
  hidden.name = label;
  hidden.section.clear();
  hidden.range = {};
}

const Parameter* Syntax::find(std::string_view label) const {
  const auto found = std::ranges::find(parameters, label, &Parameter::name);
  return found == parameters.end() ? nullptr : &*found;
}

Result<> Syntax::check() const {
  for (const Parameter& each : parameters) {
    if (!each.choices.empty())
      RETURN_IF_ERROR(one_of(each.name, *std::get<std::string*>(each.target), each.choices));
    if (!std::holds_alternative<uint64_t*>(each.target)) continue;
    const uint64_t count = *std::get<uint64_t*>(each.target);
    const auto [min, max, zero_means] = each.range;
    if ((count >= min && count <= max) || (count == 0 && zero_means)) continue;
    const std::string zero = zero_means ? fmt::format(", or 0 for {}", zero_means) : "";
    return fail(ErrorCode::kInvalid, fmt::format("{} must be {}..{}{}", each.name, min, max, zero));
  }
  return {};
}

}  // namespace kahuna::cli
