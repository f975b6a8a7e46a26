#include "kahuna/gateway/v1/openapi.h"

#include <algorithm>
#include <ranges>

#include "kahuna/gateway/v1/schema.h"
#include "kahuna/text/writer.h"

namespace kahuna::gateway::v1 {
namespace {

using text::Object;

constexpr std::string_view kFailureSchema = "kahuna.v1.Failure";

// Each line of a comment begins with a blank and ends with a line break.
Object& add_comment(Object& object, std::string_view comment) {
  std::string text(comment.substr(comment.empty() ? 0 : 1));
  std::erase(text, '\n');
  return text.empty() ? object : object.text("description", text);
}

Object reference_to(std::string_view name) {
  return Object().text("$ref", "#/components/schemas/" + std::string(name));
}

Object json_content(std::string_view name) {
  return Object().object("application/json", Object().object("schema", reference_to(name)));
}

Object type_of(const FieldShape& field) {
  using enum FieldShape::Type;
  if (field.type == kMessage || field.type == kEnum) return reference_to(field.inner);
  if (field.type == kBool) return Object().text("type", "boolean");
  if (field.type == kText) return Object().text("type", "string");
  if (field.type == kBytes) return Object().text("type", "string").text("format", "byte");
  return Object().raw("type", R"(["integer","string"])").text("format", "int64");
}

Object schema_of(const std::string& name, const Shape& shape) {
  const auto& comments = Schema::get().comments;
  Object schema, properties;
  if (!comments.contains(name))  // an enum
    return schema.text("type", "string")
        .values("enum", shape | std::views::transform(&FieldShape::name));
  for (const FieldShape& field : shape) {
    Object type = type_of(field);
    if (field.is_list) type = Object().text("type", "array").object("items", type);
    properties.object(camel_case(field.name),
                      add_comment(type, comments.at(name + "." + std::string(field.name))));
  }
  return add_comment(schema, comments.at(name))
      .text("type", "object")
      .object("properties", properties);
}

Object operation_for(const std::string& path, const Signature& method) {
  const size_t dot = path.rfind('.'), slash = path.rfind('/');
  const std::string service = path.substr(dot + 1, slash - dot - 1);
  Object responses, operation;
  responses
      .object("200",
              Object().text("description", "done").object("content", json_content(method.response)))
      .object("default", Object()
                             .text("description", "failed; only unknown may have changed anything")
                             .object("content", json_content(kFailureSchema)));
  return add_comment(operation, method.comment)
      .text("operationId", service + path.substr(slash + 1))
      .raw("tags", text::tuple_of(service))
      .object("requestBody",
              Object().truth("required", true).object("content", json_content(method.request)))
      .object("responses", responses);
}

std::string members_of(const Object& object) {
  const std::string json = object.json();
  return json.substr(1, json.size() - 2);
}

}  // namespace

std::string openapi_paths() {
  Object paths;
  for (const auto& [path, method] : Schema::get().methods)
    if (!method.is_stream) paths.object(path, Object().object("post", operation_for(path, method)));
  return members_of(paths);
}

std::string openapi_schemas() {
  Object schemas;
  for (const auto& [name, shape] : Schema::get().shapes)
    schemas.object(name, schema_of(std::string(name), shape));
  schemas.raw(
      kFailureSchema,
      R"({"type":"object","properties":{"code":{"type":"string"},"message":{"type":"string"},)"
      R"("reason":{"type":"string"}}})");
  return members_of(schemas);
}

}  // namespace kahuna::gateway::v1
