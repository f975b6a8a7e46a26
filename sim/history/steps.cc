#include "sim/history/steps.h"

#include <fmt/core.h>

#include <algorithm>

#include "kahuna/console/names.h"
#include "sim/history/json.h"

namespace kahuna::sim {
namespace {

constexpr size_t kStepsMax = 8, kValuesMax = 6;  // in texts for people

bool is_answered(const Operation& transaction, const Step& step) {
  return transaction.is_ok() || step.answered || !step.seen.empty();
}

std::string list_text(const Step& step, std::span<const Spot> spots) {
  std::string text;
  bool left_out = false;
  for (size_t i = 0; i < step.seen.size(); ++i) {
    const ValueId value = step.seen[i];
    const bool kept = step.seen.size() <= kValuesMax || i + 2 >= step.seen.size() ||
                      std::find(spots.begin(), spots.end(), Spot{step.key, value}) != spots.end();
    if (kept || !left_out) {
      if (!text.empty()) text += ' ';
      text += !kept ? "…" : value == kGarbage ? "GARBAGE" : std::to_string(value);
    }
    left_out = !kept;
  }
  return "[" + text + "]";
}

void add_list(std::string& out, const std::vector<ValueId>& values) {
  out += '[';
  for (const ValueId value : values) {
    if (out.back() != '[') out += ',';
    out += value == kGarbage ? "\"garbage\"" : std::to_string(value);
  }
  out += ']';
}

// nullopt: it is no list of values.
std::optional<std::vector<ValueId>> values_of(const Json& json) {
  if (json.kind == Json::kNumbers) return json.numbers;
  if (json.kind != Json::kList) return std::nullopt;
  std::vector<ValueId> values;
  for (const Json& element : json.list) {
    if (!element.is_int64() && element.text != "garbage") return std::nullopt;
    values.push_back(element.kind == Json::kNumber ? element.number : kGarbage);
  }
  return values;
}

// The text describes the error.
Result<Step> step_of(History& history, const Json& json) {
  const auto wrong = [](const char* why) { return fail(ErrorCode::kInvalid, why); };
  const bool is_list = json.kind == Json::kList && json.list.size() >= 2 && json.list.size() <= 3;
  const std::string function = is_list ? json.list[0].text : "";
  if (function != "append" && function != "r")
    return wrong(R"(it is neither ["append", key, value] nor ["r", key, list])");
  const Json& key = json.list[1];
  if (key.kind != Json::kText && !key.is_int64())
    return wrong("its key is neither a text nor a whole number");
  Step step;
  step.key = history.name(key.kind == Json::kText ? key.text : std::to_string(key.number));
  const Json none;
  const Json& value = json.list.size() == 3 ? json.list[2] : none;
  if (function == "append") {
    if (!value.is_int64() || value.number < 0)
      return wrong("it appends no number from 0 to 9223372036854775807");
    step.appends = true;
    step.value = value.number;
  } else if (value.kind != Json::kNull) {
    auto seen = values_of(value);
    if (!seen) return wrong("it reads neither a list of numbers nor null");
    step.seen = std::move(*seen);
    step.answered = true;
  }
  return step;
}

}  // namespace

std::string steps_text(const History& history, const Operation& transaction,
                       std::span<const Spot> spots) {
  const std::vector<Step>& steps = history.transactions()[transaction.transaction];
  const auto matters = [&](const Step& step) {
    return std::any_of(spots.begin(), spots.end(),
                       [&](const Spot& spot) { return spot.key == step.key; });
  };
  std::string text;
  size_t others = kStepsMax;  // that still fit
  if (steps.size() > kStepsMax && !spots.empty()) others = 0;
  bool left_out = false;
  for (const Step& step : steps) {
    if (!matters(step) && others == 0) {
      if (!left_out) text += text.empty() ? "…" : ", …";
      left_out = true;
      continue;
    }
    if (!matters(step)) --others;
    left_out = false;
    if (!text.empty()) text += ", ";
    if (step.appends)
      text += fmt::format("append {} {}", console::shown(history.text(step.key)), step.value);
    else
      text += fmt::format("read {} {}", console::shown(history.text(step.key)),
                          is_answered(transaction, step) ? list_text(step, spots) : "?");
  }
  return text.empty() ? "nothing" : text;
}

std::string transaction_text(const History& history, OperationNumber number,
                             std::span<const Spot> spots) {
  const Operation& op = history.operations()[number];
  const char* end = op.is_ok() ? "" : op.is_doubtful() ? " (outcome unknown)" : " (failed)";
  return fmt::format("#{} p{} {}{}", number, op.process, steps_text(history, op, spots), end);
}

void add_steps(std::string& out, const History& history, const Operation& transaction,
               bool completes) {
  // The steps of one that has never ended stand in its invocation only.
  const bool shows_reads = completes || transaction.completion == Completion::kOpen;
  out += '[';
  for (const Step& step : history.transactions()[transaction.transaction]) {
    if (out.back() != '[') out += ',';
    out += step.appends ? R"(["append",)" : R"(["r",)";
    add_json_text(out, history.text(step.key));
    out += ',';
    if (step.appends)
      out += std::to_string(step.value);
    else if (shows_reads && is_answered(transaction, step))
      add_list(out, step.seen);
    else
      out += "null";
    out += ']';
  }
  out += ']';
}

Result<std::vector<Step>> steps_of(History& history, const Json* value) {
  std::vector<Step> steps;
  if (!value || value->kind == Json::kNull) return steps;
  if (value->kind != Json::kList)
    return fail(ErrorCode::kInvalid, "the value of a txn is a list of its steps");
  for (const Json& json : value->list) {
    auto step = step_of(history, json);
    if (!step)
      return fail(ErrorCode::kInvalid,
                  fmt::format("step {}: {}", steps.size() + 1, step.error().text));
    steps.push_back(std::move(*step));
  }
  return steps;
}

Result<std::vector<Step>> completed_steps(std::vector<Step> invoked, std::vector<Step> completed,
                                          bool is_ok) {
  for (size_t i = 0; i < invoked.size() && i < completed.size(); ++i)
    if (invoked[i].appends != completed[i].appends || invoked[i].key != completed[i].key ||
        invoked[i].value != completed[i].value)
      return fail(ErrorCode::kInvalid, fmt::format("step {} differs from invoke's", i + 1));
  if (is_ok && completed.size() < invoked.size())
    return fail(ErrorCode::kInvalid,
                "an ok txn lists all steps of its invoke, with the results of its reads");
  for (size_t i = completed.size(); i < invoked.size(); ++i)
    completed.push_back(std::move(invoked[i]));
  return completed;
}

}  // namespace kahuna::sim
