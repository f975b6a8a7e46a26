#include "sim/history/history_fields.h"

#include <fmt/core.h>

#include <algorithm>

#include "kahuna/console/names.h"

namespace kahuna::sim {
namespace {

struct FieldType {
  bool (*fits)(const Json&);
  const char* wanted;
};

constexpr FieldType kWholeField{[](const Json& json) { return json.is_int64(); },
                                "a whole number of 64 bits"};
constexpr FieldType kStampField{
    [](const Json& json) { return json.kind == Json::kNumber && !json.is_negative; },
    "a whole number of 0 or more"};
constexpr FieldType kFlagField{[](const Json& json) { return json.kind == Json::kBool; },
                               "true or false"};
constexpr FieldType kTextField{[](const Json& json) { return json.kind == Json::kText; }, "a text"};
constexpr FieldType kKeyField{
    [](const Json& json) { return json.kind == Json::kText || json.is_int64(); },
    "a text or a whole number"};
constexpr FieldType kValueField{
    [](const Json& json) {
      return (json.is_int64() && json.number >= 0) || json.text == "garbage";
    },
    "a whole number of 0 or more, or null; give each value of your program a number"};

constexpr std::pair<std::string_view, FieldType> kFieldTypes[] = {
    {"process", kWholeField},  {"time", kWholeField},       {"revision", kWholeField},
    {"stamp", kStampField},    {"version", kStampField},    {"done", kFlagField},
    {"replayed", kFlagField},  {"complete", kFlagField},    {"after", kTextField},
    {"key", kKeyField},        {"if_absent", kFlagField},   {"if_exists", kFlagField},
    {"if_value", kValueField}, {"if_revision", kWholeField}};

std::unexpected<Error> bad_field(std::string_view name, std::string_view why) {
  return fail(ErrorCode::kInvalid, fmt::format("{} {}", console::in_quotes(name), why));
}

bool is_given(const Json* json) {
  return json && json->kind != Json::kNull;
}

Result<> check_type(std::string_view name, const Json* json, const FieldType& type) {
  if (!is_given(json) || type.fits(*json)) return {};
  return bad_field(name, fmt::format("must be {}", type.wanted));
}

Result<> check_page(const Json* page) {
  if (!page) return {};
  for (const Json& row : page->list) {
    const FieldType columns[] = {kTextField, kValueField, kWholeField, kStampField, kStampField};
    for (size_t i = 0; i < std::min(row.list.size(), std::size(columns)); ++i)
      if (!check_type("", &row.list[i], columns[i]))
        return bad_field(
            "value", fmt::format("has a row whose item {} is not {}", i + 1, columns[i].wanted));
  }
  return {};
}

Result<> check_register(const Json& line, Function function, bool has_condition) {
  const std::string& type = line.find("type")->text;
  const Json* value = line.find("value");
  if (function == Function::kScan) return check_page(value);
  if (function == Function::kWrite || function == Function::kRead)
    RETURN_IF_ERROR(check_type("value", value, kValueField));
  if (type == "invoke" && function == Function::kWrite && !(value && value->is_int64()))
    return bad_field("value", "must be the number that is written");
  if (type == "invoke" && line.find("f")->text == "cas" && !has_condition)
    return bad_field("cas", "needs if_absent, if_exists, if_value or if_revision; null is none");
  if (type == "ok" && function == Function::kRead && !value)
    return bad_field("value", "is missing; write null if the key had none");
  if (type == "ok" && function != Function::kRead && !is_given(line.find("done")))
    return bad_field("done", "is missing; write true or false");
  return {};
}

}  // namespace

Result<> check_fields(const Json& line, const Operation& named) {
  bool has_condition = false;
  for (const auto& [name, value] : line.fields) {
    if (line.find(name) != &value) return bad_field(name, "is given twice");
    const auto* known =
        std::ranges::find(kFieldTypes, name, &std::pair<std::string_view, FieldType>::first);
    const bool is_condition = name.starts_with("if_") || name.starts_with("if-");
    if (known != std::end(kFieldTypes))
      RETURN_IF_ERROR(check_type(name, &value, known->second));
    else if (is_condition)
      return bad_field(name, "is none of if_absent, if_exists, if_value, if_revision");
    // Without another condition, an if_value of null may stand for if_absent.
    const bool is_unset = value.kind == Json::kBool && !value.flag && line.find("if_value");
    has_condition = has_condition || (is_condition && is_given(&value) && !is_unset);
  }
  if (!is_given(line.find("process"))) return bad_field("process", "is missing");
  return named.is_register() ? check_register(line, named.function, has_condition) : Result<>();
}

}  // namespace kahuna::sim
