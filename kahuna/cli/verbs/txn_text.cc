#include "kahuna/cli/verbs/txn_text.h"

#include <algorithm>
#include <array>
#include <charconv>
#include <optional>
#include <vector>

#include "kahuna/cli/arguments/words.h"
#include "kahuna/cli/calls/times.h"
#include "kahuna/cli/output/text.h"

namespace kahuna::cli {
namespace {

using client::Condition;
using client::Step;

std::unexpected<Error> syntax_error(std::string text) {
  return fail(ErrorCode::kInvalid, std::move(text));
}

std::optional<Condition::Of> target_named(std::string_view name) {
  struct Named {
    std::string_view name;
    Condition::Of of;
  };
  static constexpr std::array kTargets{
      Named{"value", Condition::Of::kValue},       Named{"val", Condition::Of::kValue},
      Named{"mod", Condition::Of::kVersion},       Named{"m", Condition::Of::kVersion},
      Named{"create", Condition::Of::kCreated},    Named{"c", Condition::Of::kCreated},
      Named{"version", Condition::Of::kWrites},    Named{"ver", Condition::Of::kWrites},
      Named{"revision", Condition::Of::kRevision}, Named{"rev", Condition::Of::kRevision},
      Named{"lease", Condition::Of::kLease}};
  const auto* found = std::find_if(kTargets.begin(), kTargets.end(),
                                   [&](const Named& each) { return each.name == name; });
  if (found == kTargets.end()) return std::nullopt;
  return found->of;
}

Result<int64_t> number_in(const std::string& text, Condition::Of of) {
  int64_t number = 0;
  const int base = of == Condition::Of::kLease ? 16 : 10;
  const char* last = text.data() + text.size();
  const auto [end, error] = std::from_chars(text.data(), last, number, base);
  if (error == std::errc() && end == last && !text.empty()) return number;
  return syntax_error("'" + text + "' is no whole number" +
                      (base == 16 ? ": a lease is named by hexadecimal digits" : ""));
}

Result<Condition> read_condition(std::string_view line) {
  constexpr std::string_view kForm = "write a condition as mod(\"KEY\") = \"0\"";
  const size_t bracket = line.find('(');
  if (bracket == std::string_view::npos)
    return syntax_error(std::string(kForm) + "; steps come after an empty line");
  const std::string_view name = without_blanks(line.substr(0, bracket));
  const auto of = target_named(name);
  if (!of)
    return syntax_error(
        "'" + std::string(name) +
        "' is nothing to compare: it is value, mod, create, ver, revision or lease");
  Condition condition{.of = *of};
  WordReader reader(line.substr(bracket + 1));
  ASSIGN_OR_RETURN(condition.key, reader.word(")"));
  reader.skip_blanks();
  if (condition.key.empty() || !reader.take(")")) return syntax_error(std::string(kForm));
  reader.skip_blanks();
  if (reader.take("<=") || reader.take(">=") || reader.take("<>") || reader.take("=>") ||
      reader.take("=<") || reader.take("===") || reader.take("!==") || reader.take("=~"))
    return syntax_error("a condition compares with =, !=, < or >");
  if (reader.take("!=")) {
    condition.relation = Condition::Relation::kNotEqual;
  } else if (reader.take("==") || reader.take("=")) {
    condition.relation = Condition::Relation::kEqual;
  } else if (reader.take("<")) {
    condition.relation = Condition::Relation::kLess;
  } else if (reader.take(">")) {
    condition.relation = Condition::Relation::kGreater;
  } else {
    return syntax_error("a condition compares with =, !=, < or >");
  }
  reader.skip_blanks();
  if (reader.at_end()) return syntax_error(std::string(kForm));
  ASSIGN_OR_RETURN(const std::string value, reader.word());
  if (!reader.at_end()) return syntax_error("put a value with blanks in quotes");
  if (*of == Condition::Of::kValue) {
    condition.value = value;
    return condition;
  }
  ASSIGN_OR_RETURN(condition.number, number_in(value, *of));
  return condition;
}

Result<Step> read_step(std::string_view line) {
  WordReader reader(line);
  std::vector<std::string> words;
  while (!reader.at_end()) {
    ASSIGN_OR_RETURN(std::string word, reader.word());
    words.push_back(std::move(word));
    reader.skip_blanks();
  }
  Step step;
  const std::string& verb = words[0];
  const bool puts = verb == "put" || verb == "set";
  if (puts && words.size() == 5 && words[3] == "--ttl") {
    ASSIGN_OR_RETURN(step.ttl, read_duration("--ttl", words[4]));
    if (step.ttl == Duration())
      return syntax_error("--ttl must be 1ms or more; leave it out for a key that stays");
    words.resize(3);
  }
  if (puts) {
    step.what = Step::What::kPut;
    if (words.size() != 3)
      return syntax_error("write put KEY VALUE, or put KEY VALUE --ttl 30s; blanks need quotes");
    step.value = words[2];
  } else if (verb == "get" || verb == "del" || verb == "delete") {
    step.what = verb == "get" ? Step::What::kGet : Step::What::kDelete;
    if (words.size() != 2) return syntax_error("write " + verb + " KEY; blanks need quotes");
  } else {
    return syntax_error("'" + verb + "' is no step of a transaction: it is get, put or del");
  }
  step.key = words[1];
  return step;
}

}  // namespace

Result<client::Plan> read_plan(std::string_view text) {
  client::Plan plan;
  size_t part = 0, number = 0;
  while (!text.empty()) {
    ++number;
    const size_t end = text.find('\n');
    const std::string_view line = without_blanks(text.substr(0, end));
    text.remove_prefix(end == std::string_view::npos ? text.size() : end + 1);
    if (line.empty()) {
      ++part;
      continue;
    }
    if (line.starts_with('#')) continue;
    const auto read = [&]() -> Result<> {
      if (part == 0) {
        ASSIGN_OR_RETURN(Condition condition, read_condition(line));
        plan.conditions.push_back(std::move(condition));
      } else if (part <= 2) {
        ASSIGN_OR_RETURN(Step step, read_step(line));
        (part == 1 ? plan.then : plan.otherwise).push_back(std::move(step));
      } else {
        return syntax_error("a transaction has three parts: conditions, steps, and steps for else");
      }
      return {};
    }();
    if (!read)
      return fail(read.error().code, "line " + std::to_string(number) + ": " + read.error().text);
  }
  if (plan.then.empty() && plan.otherwise.empty())
    return syntax_error(
        "the transaction does nothing: an empty line follows the conditions (also if there are "
        "none), and "
        "then the steps, such as put KEY VALUE");
  return plan;
}

}  // namespace kahuna::cli
