// Calls as scripts (docs/reference/script-language.md), through the C++ client and over HTTP.
#include <fmt/core.h>

#include "kahuna/client/scripts.h"
#include "runtime/reason_texts.h"
#include "sim/frontends/http/v1_client.h"
#include "sim/records/protocol.h"

namespace kahuna::sim::records {
namespace {

std::string script_command(const Actor& actor, const Step& step) {
  constexpr std::array kByVerb{"get '{0}'", "set '{0}' '{1}'", "delete '{0}'", "extend '{0}' {2}",
                               "add '{0}' {3}"};
  constexpr std::array kByCondition{"", " nx", " xx", " cmp '{0}'", " cmprev {1}"};
  const Condition& condition = step.condition;
  std::string text = is_ephemeral(step.key) ? "e" : "";
  text += fmt::format(fmt::runtime(kByVerb.at(size_t(step.verb))), actor.name(step), step.value,
                      step.ttl_ms, step.number);
  text += fmt::format(fmt::runtime(kByCondition.at(size_t(condition.kind))), condition.value,
                      condition.number);
  if (step.verb == Verb::kPut && step.ttl_ms > 0) text += fmt::format(" ex {}", step.ttl_ms);
  return text;
}

// The script returns three values for a get, and one for any other step.
std::string script_text(Actor& actor, const Call& call) {
  constexpr std::array kByVerb{
      "let r{0} = {1}\n", "{1}\nlet r{0} = 1\nif not set then let r{0} = 0 end\n",
      "{1}\nlet r{0} = 1\nif not deleted then let r{0} = 0 end\n",
      "{1}\nlet r{0} = 1\nif not extended then let r{0} = 0 end\n", "let r{0} = {1}\n"};
  std::string text, results;
  for (const Condition& fence : call.guards)
    text += fmt::format("require lock '{}' token {}\n", actor.round.service_name(), fence.number);
  for (size_t i = 0; i < call.steps.size(); ++i) {
    const Step& step = call.steps[i];
    text +=
        fmt::format(fmt::runtime(kByVerb.at(size_t(step.verb))), i, script_command(actor, step));
    results += fmt::format("{}r{}", i == 0 ? "" : ", ", i);
    if (!step.writes()) results += fmt::format(", revision(r{0}), expires(r{0})", i);
  }
  text += "return [" + results + "]\n";
  if (actor.random.chance(3, 4)) return text;
  actor.issuer.state().session_calls.push_back(actor.issuer.state().now());
  return "begin (locking=pessimistic, autoCommit=true)\n" + text + "end";
}

Result<> note_script_values(Actor& actor, Call& call, const std::vector<std::string>& values) {
  const auto gets = std::ranges::count(call.steps, Verb::kGet, &Step::verb);
  if (values.size() != call.steps.size() + (2 * gets))
    return actor.reject("results are missing: " + describe(call));
  for (auto value = values.begin(); Step& step : call.steps) {
    if (step.verb == Verb::kAdd) {
      step.result = *value++;
    } else if (step.writes()) {
      step.is_done = *value++ == "1";
    } else {
      step.before = value->empty() ? kAbsent : seen_of(*value, std::atoll(value[1].c_str()));
      step.before.expires = value[2] != "0";
      value += 3;
    }
  }
  return {};
}

Result<client::ScriptOutcome> run_native_script(Actor& actor, const std::string& text) {
  auto outcome = await<Result<client::ScriptOutcome>>(actor.s, [&](auto done) {
    client::run_script(actor.issuer.host(), actor.durable, {.text = text}, std::move(done));
  });
  if (outcome && outcome->reason.contains(kWrongTypeText)) return fail(wrong_type_error({}));
  if (outcome && !outcome->ok()) return fail(ErrorCode::kUnavailable, outcome->reason);
  return outcome;
}

Result<> native_script(Actor& actor, Call& call) {
  const auto outcome = run_native_script(actor, script_text(actor, call));
  if (!call.guards.empty() && (outcome || outcome.error().text.contains("not held with the token")))
    call.guards_held = outcome.has_value();
  if (!outcome) return call.guards_held ? Result<>() : fail(outcome.error());
  std::vector<std::string> values;
  for (const auto& item : outcome->items) values.push_back(item.value.value_or(""));
  return note_script_values(actor, call, values);
}

Result<> compat_script(Actor& actor, Call& call) {
  const http::Fields request = http::script_request(script_text(actor, call), {});
  ASSIGN_OR_RETURN(const auto reply, actor.over_http(call).call(http::kRunScript, request));
  std::vector<std::string> values;
  for (const http::Message& item : reply.all("Values")) values.push_back(item["Value"].text);
  return note_script_values(actor, call, values);
}

Result<> v1_script(Actor& actor, Call& call) {
  static constexpr http::Method kRun = http::v1_method("/kahuna.v1.Scripts/Run");
  http::Arrival arrival = actor.over_http(call);
  const http::Fields request{{"script", script_text(actor, call)},
                             {"parameters", http::Fields{{"name", "unused"}, {"value", "1"}}},
                             {"timeout_ms", 10'000}};
  ASSIGN_OR_RETURN(const auto reply, call.writes() ? write_v1(arrival, kRun, request)
                                                   : call_v1(arrival, kRun, request));
  std::vector<std::string> values;
  for (const http::Message& item : reply.all("values")) values.push_back(item["value"].text);
  return note_script_values(actor, call, values);
}

// A node runs a script of one command without a transaction.
Result<> one_command_script(Actor& actor, Call& call) {
  using enum client::ScriptOutcome::Kind;
  Step& step = call.steps[0];
  ASSIGN_OR_RETURN(const auto outcome, run_native_script(actor, script_command(actor, step)));
  const bool is_done = !is_any(outcome.kind, kNotSet, kDoesNotExist);
  (step.writes() ? step.is_done : step.before.exists) = is_done;
  if (!is_done || outcome.items.empty()) return {};
  const client::ScriptOutcome::Item& item = outcome.items[0];
  if (step.verb == Verb::kAdd) step.result = item.value;
  if (step.writes())
    step.revision = item.revision;
  else
    step.before = seen_of(item.value.value_or(""), item.revision);
  return {};
}

}  // namespace

std::span<const Protocol> script_protocols() {
  static constexpr std::array kAll{
      Protocol{"script", 8, Shape::kSteps, native_script, is_script_command, Reach::kAll, true},
      Protocol{"v1 script", 2, Shape::kSteps, v1_script, is_script_command, Reach::kAll},
      Protocol{"compat script", 2, Shape::kSteps, compat_script, is_script_command, Reach::kAll},
      Protocol{"one-command script", 2, Shape::kOneStep, one_command_script, is_script_command,
               Reach::kAll}};
  return kAll;
}

}  // namespace kahuna::sim::records
