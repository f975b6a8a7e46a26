#include "kahuna/gateway/etcd/json.h"

#include <algorithm>
#include <boost/json.hpp>
#include <charconv>
#include <cmath>
#include <protozero/pbf_reader.hpp>
#include <protozero/pbf_writer.hpp>

#include "kahuna/gateway/etcd/shapes.h"
#include "kahuna/keyspace/messages.h"
#include "kahuna/text/reader.h"
#include "kahuna/text/writer.h"
#include "runtime/check.h"

namespace kahuna::gateway::etcd {
namespace {

using JsonValue = boost::json::value;
using FieldType = FieldShape::Type;

// Both range_end and rangeEnd name the field range_end.
bool names_field(std::string_view written, std::string_view name) {
  if (written == name) return true;
  size_t at = 0;
  for (size_t i = 0; i < name.size(); ++i) {
    const char wanted = name[i] == '_' ? char(name[++i] - 'a' + 'A') : name[i];
    if (at == written.size() || written[at] != wanted) return false;
    ++at;
  }
  return at == written.size();
}

template <class Number>
std::optional<uint64_t> whole_number(const JsonValue& value) {
  Number number = 0;
  if (value.is_string()) {
    const std::string_view text = value.get_string();
    const auto [end, error] = std::from_chars(text.begin(), text.end(), number);
    if (error != std::errc() || end != text.end()) return std::nullopt;
    return number;
  }
  constexpr double kExactMax = 0x1p53;
  if (value.is_double() && std::abs(value.get_double()) > kExactMax) return std::nullopt;
  boost::json::error_code error;
  number = value.to_number<Number>(error);
  return error ? std::nullopt : std::optional<uint64_t>(number);
}

std::optional<uint64_t> number_for(const FieldShape& field, const JsonValue& value) {
  if (field.type == FieldType::kBool)
    return value.is_bool() ? std::optional<uint64_t>(value.get_bool()) : std::nullopt;
  if (field.type == FieldType::kEnum && value.is_string())
    for (const FieldShape& each : shapes().at(field.inner))
      if (each.name == std::string_view(value.get_string())) return each.number;
  return field.type == FieldType::kUnsigned ? whole_number<uint64_t>(value)
                                            : whole_number<int64_t>(value);
}

std::optional<std::string> bytes_for(const FieldShape& field, const JsonValue& value) {
  if (!value.is_string()) return std::nullopt;
  std::string text(value.get_string());
  if (field.type == FieldType::kText) return text;
  // Protobuf's JSON allows the alphabet for URLs, and needs no padding. base64(1) breaks lines.
  std::erase_if(text, [](char c) { return c == '\n' || c == '\r'; });
  for (char& c : text) c = c == '-' ? '+' : c == '_' ? '/' : c;
  text.append((4 - text.size() % 4) % 4, '=');
  return text::from_base64(text);
}

std::unexpected<Error> wrong_field(const FieldShape& field) {
  constexpr const char* kWanted[] = {"a whole number of 64 bits",
                                     "a whole number of 0 or more",
                                     "true or false",
                                     "one of",
                                     "bytes in base64",
                                     "a text",
                                     "an object"};
  std::string text = "the field '" + std::string(field.name) + "' must be " +
                     (field.is_list ? "a list, each item " : "") + kWanted[size_t(field.type)];
  if (field.type == FieldType::kEnum)
    for (const FieldShape& each : shapes().at(field.inner)) text.append(" ").append(each.name);
  return fail(ErrorCode::kInvalid, std::move(text));
}

Result<std::string> message_for(const boost::json::object& object, const Shape& shape);

Result<> add_value(protozero::pbf_writer& to, const FieldShape& field, const JsonValue& value) {
  if (field.type == FieldType::kMessage) {
    if (!value.is_object()) return wrong_field(field);
    ASSIGN_OR_RETURN(const std::string inner,
                     message_for(value.get_object(), shapes().at(field.inner)));
    to.add_bytes(field.number, inner);
  } else if (field.type >= FieldType::kBytes) {
    const auto bytes = bytes_for(field, value);
    if (!bytes) return wrong_field(field);
    to.add_bytes(field.number, *bytes);
  } else {
    const auto number = number_for(field, value);
    if (!number) return wrong_field(field);
    to.add_uint64(field.number, *number);
  }
  return {};
}

Result<std::string> message_for(const boost::json::object& object, const Shape& shape) {
  std::string message;
  protozero::pbf_writer to(message);
  for (const FieldShape& field : shape) {
    const auto* member = std::ranges::find_if(
        object, [&](const auto& each) { return names_field(each.key(), field.name); });
    if (member == object.end() || member->value().is_null()) continue;
    if (field.is_list != member->value().is_array()) return wrong_field(field);
    if (field.is_list)
      for (const JsonValue& item : member->value().get_array())
        RETURN_IF_ERROR(add_value(to, field, item));
    else
      RETURN_IF_ERROR(add_value(to, field, member->value()));
  }
  return message;
}

void print_message(std::string& out, protozero::pbf_reader reader, const Shape& shape);

void print_value(std::string& out, protozero::pbf_reader& reader, const FieldShape& field) {
  const auto in_quotes = [&](std::string_view text) { out.append("\"").append(text).append("\""); };
  switch (field.type) {
    case FieldType::kSigned: return in_quotes(std::to_string(reader.get_int64()));
    case FieldType::kUnsigned: return in_quotes(std::to_string(reader.get_uint64()));
    case FieldType::kBytes: return in_quotes(text::to_base64(reader.get_bytes()));
    case FieldType::kMessage:
      return print_message(out, reader.get_message(), shapes().at(field.inner));
    case FieldType::kBool: out += reader.get_bool() ? "true" : "false"; return;
    case FieldType::kText: out += text::quoted(reader.get_string()); return;
    case FieldType::kEnum: break;
  }
  const Shape& values = shapes().at(field.inner);
  const int64_t number = reader.get_int64();
  if (uint64_t(number) < values.size()) return in_quotes(values[number].name);
  out += std::to_string(number);
}

void print_message(std::string& out, protozero::pbf_reader reader, const Shape& shape) {
  out += '{';
  const FieldShape* last = nullptr;
  while (reader.next()) {
    const auto field = std::ranges::find(shape, reader.tag(), &FieldShape::number);
    CHECK(field != shape.end());
    if (last) out += last != &*field && last->is_list ? "]," : ",";
    if (last != &*field)
      out.append("\"").append(field->name).append(field->is_list ? "\":[" : "\":");
    last = &*field;
    print_value(out, reader, *field);
  }
  out += last && last->is_list ? "]}" : "}";
}

}  // namespace

Result<std::string> protobuf_of(std::string_view json, std::string_view shape) {
  constexpr std::string_view kByteOrderMark = "\xef\xbb\xbf";
  if (json.starts_with(kByteOrderMark)) json.remove_prefix(kByteOrderMark.size());
  boost::json::parse_options options;
  options.max_depth = 3 * (keyspace::kDepthMax + 2);  // a nested transaction takes three levels
  boost::json::error_code error;
  const JsonValue value = boost::json::parse(json, error, {}, options);
  if (error) return fail(ErrorCode::kInvalid, "the body is not JSON: " + error.message());
  if (!value.is_object()) return fail(ErrorCode::kInvalid, "the body is no JSON object");
  return message_for(value.get_object(), shapes().at(shape));
}

std::string json_of(std::string_view message, std::string_view shape) {
  std::string out;
  print_message(out, {message.data(), message.size()}, shapes().at(shape));
  return out;
}

std::optional<std::string> JsonSplitter::next(std::string_view& bytes) {
  if (kept_.empty())
    bytes.remove_prefix(std::min(bytes.find_first_not_of(" \t\r\n"), bytes.size()));
  size_t taken = 0;
  bool is_whole = false;
  while (taken < bytes.size() && !is_whole) {
    const char c = bytes[taken++];
    if (std::exchange(is_escaped_, false)) continue;
    if (c == '"')
      is_in_text_ = !is_in_text_;
    else if (is_in_text_)
      is_escaped_ = c == '\\';
    else if (c == '{' || c == '[')
      ++depth_;
    else if (c == '}' || c == ']')
      is_whole = --depth_ <= 0;
  }
  kept_ += bytes.substr(0, taken);
  bytes.remove_prefix(taken);
  if (!is_whole) return std::nullopt;
  depth_ = 0;
  return std::exchange(kept_, {});
}

}  // namespace kahuna::gateway::etcd
