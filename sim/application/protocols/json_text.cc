#include "sim/application/protocols/json_text.h"

#include <fmt/core.h>

#include "kahuna/text/encoding.h"
#include "sim/application/call_text.h"

namespace kahuna::sim {
namespace {

using JsonKind = text::Json::Kind;

constexpr std::string_view kLeftOutFields = "header watermark password hashedPassword secret";

std::string shown_field(const text::Json& json, std::string_view name, std::string_view encoded) {
  if (json.kind == JsonKind::kNull) return "null";
  if (json.kind == JsonKind::kObject) return "{" + shown_json(json, encoded) + "}";
  if (json.kind == JsonKind::kString && is_among(name, encoded))
    return brief(text::from_base64(json.text).value_or(json.text));
  if (json.kind != JsonKind::kArray) return brief(json.text);
  std::string list;
  for (const text::Json& item : json.items) {
    if (list.size() > kShownListBytes)
      return fmt::format("[{}, ... {} in all]", list, json.items.size());
    add_item(list, shown_field(item, name, encoded), ", ");
  }
  return "[" + list + "]";
}

std::string shown_comparison(const text::Json& comparison) {
  const std::string& result = comparison["result"].text;
  const char* sign = is_among(result, "GREATER 1")     ? ">"
                     : is_among(result, "LESS 2")      ? "<"
                     : is_among(result, "NOT_EQUAL 3") ? "!="
                                                       : "==";
  std::string target = comparison["target"].text, value = "0";
  for (size_t i = 0; i < comparison.names.size(); ++i) {
    if (is_among(comparison.names[i], "key result target range_end rangeEnd")) continue;
    target = comparison.names[i];
    value = shown_field(comparison.items[i], target, kEtcdEncoded);
  }
  return fmt::format("{}({}) {} {}", target.empty() ? "version" : brief(target),
                     shown_field(comparison["key"], "key", kEtcdEncoded), sign, value);
}

std::string shown_operation_body(const text::Json& operation) {
  return operation.items.empty() ? "" : shown_json(operation.items[0], kEtcdEncoded);
}

std::string shown_operation(const text::Json& operation) {
  std::string name = operation.names.empty() ? "" : operation.names[0];
  for (const std::string_view prefix : {"request", "_"})
    if (name.starts_with(prefix)) name.erase(0, prefix.size());
  return brief(name) + " " + shown_operation_body(operation);
}

// Empty for an empty list.
std::string shown_clause(std::string_view word, const text::Json& list,
                         std::string (*show)(const text::Json&)) {
  std::string text;
  for (const text::Json& item : list.items) {
    if (text.size() > kShownListBytes) return fmt::format("{}{}, ...", word, text);
    add_item(text, show(item), ", ");
  }
  return text.empty() ? text : std::string(word) + text;
}

}  // namespace

std::string shown_json(const text::Json& json, std::string_view encoded) {
  if (json.kind != JsonKind::kObject) return shown_field(json, "", encoded);
  // Of a pair of etcd, one revision is enough.
  const bool is_pair = json["mod_revision"].kind != JsonKind::kNull;
  std::string fields;
  for (size_t i = 0; i < json.names.size(); ++i) {
    const std::string& name = json.names[i];
    if (is_among(name, kLeftOutFields) || (is_pair && is_among(name, "create_revision version")) ||
        (is_among(name, "sort_order sort_target ID") && json.items[i].text == "0"))
      continue;
    if (fields.size() > kShownListBytes) return fields + " ...";
    add_item(fields, brief(name) + "=" + shown_field(json.items[i], name, encoded));
  }
  return fields;
}

std::string shown_etcd_txn(const text::Json& txn) {
  std::string text = shown_clause("if ", txn["compare"], shown_comparison);
  add_item(text, shown_clause(text.empty() ? "" : "then ", txn["success"], shown_operation));
  add_item(text, shown_clause("else ", txn["failure"], shown_operation));
  return text;
}

std::string shown_etcd_txn_reply(const text::Json& reply) {
  return fmt::format("succeeded={}{}", reply["succeeded"].is_true(),
                     shown_clause(" ", reply["responses"], shown_operation_body));
}

uint64_t json_shape(const text::Json& json, std::string_view varying, uint64_t earlier) {
  uint64_t hash = shape_of(json.text, earlier + json.items.size());
  for (size_t i = 0; i < json.items.size(); ++i) {
    const std::string_view name = json.names.empty() ? "" : std::string_view(json.names[i]);
    hash = shape_of(name, hash);
    if (!is_among(name, kLeftOutFields) && !is_among(name, varying))
      hash = json_shape(json.items[i], varying, hash);
  }
  return hash;
}

}  // namespace kahuna::sim
