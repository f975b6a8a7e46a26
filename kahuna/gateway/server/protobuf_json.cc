#include "kahuna/gateway/server/protobuf_json.h"

#include <algorithm>
#include <boost/json.hpp>
#include <charconv>
#include <cmath>
#include <protozero/pbf_reader.hpp>
#include <protozero/pbf_writer.hpp>

#include "kahuna/text/reader.h"
#include "kahuna/text/writer.h"
#include "runtime/check.h"

namespace kahuna::gateway {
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

std::optional<uint64_t> number_for(const JsonDialect& dialect, const FieldShape& field,
                                   const JsonValue& value) {
  if (field.type == FieldType::kBool)
    return value.is_bool() ? std::optional<uint64_t>(value.get_bool()) : std::nullopt;
  if (field.type == FieldType::kEnum && value.is_string())
    for (const FieldShape& each : dialect.shapes.at(field.inner))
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

std::unexpected<Error> wrong_field(const JsonDialect& dialect, const FieldShape& field) {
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
    for (const FieldShape& each : dialect.shapes.at(field.inner))
      text.append(" ").append(each.name);
  return fail(ErrorCode::kInvalid, std::move(text));
}

Result<> check_names(const boost::json::object& object, const Shape& shape) {
  constexpr size_t kShownBytesMax = 100;
  std::vector<bool> is_given(shape.size());
  for (const auto& member : object) {
    const std::string_view name = member.key();
    const auto field = std::ranges::find_if(
        shape, [&](const FieldShape& each) { return names_field(name, each.name); });
    if (field != shape.end() && !is_given[field - shape.begin()]) {
      is_given[field - shape.begin()] = true;
      continue;
    }
    const std::string shown = "the field " + text::quoted(name.substr(0, kShownBytesMax));
    if (field != shape.end()) return fail(ErrorCode::kInvalid, shown + " is given twice");
    std::string known;
    for (const FieldShape& each : shape) known.append(" ").append(each.name);
    return fail(ErrorCode::kInvalid,
                shown + " is unknown; the fields are:" + (known.empty() ? " none" : known));
  }
  return {};
}

Result<std::string> message_for(const JsonDialect& dialect, const boost::json::object& object,
                                const Shape& shape);

Result<> add_value(const JsonDialect& dialect, protozero::pbf_writer& to, const FieldShape& field,
                   const JsonValue& value) {
  if (field.type == FieldType::kMessage) {
    if (!value.is_object()) return wrong_field(dialect, field);
    ASSIGN_OR_RETURN(const std::string inner,
                     message_for(dialect, value.get_object(), dialect.shapes.at(field.inner)));
    to.add_bytes(field.number, inner);
  } else if (field.type >= FieldType::kBytes) {
    const auto bytes = bytes_for(field, value);
    if (!bytes) return wrong_field(dialect, field);
    to.add_bytes(field.number, *bytes);
  } else {
    const auto number = number_for(dialect, field, value);
    if (!number) return wrong_field(dialect, field);
    to.add_uint64(field.number, *number);
  }
  return {};
}

Result<std::string> message_for(const JsonDialect& dialect, const boost::json::object& object,
                                const Shape& shape) {
  if (dialect.is_strict) RETURN_IF_ERROR(check_names(object, shape));
  std::string message;
  protozero::pbf_writer to(message);
  for (const FieldShape& field : shape) {
    const auto* member = std::ranges::find_if(
        object, [&](const auto& each) { return names_field(each.key(), field.name); });
    if (member == object.end() || member->value().is_null()) continue;
    if (field.is_list != member->value().is_array()) return wrong_field(dialect, field);
    if (field.is_list)
      for (const JsonValue& item : member->value().get_array())
        RETURN_IF_ERROR(add_value(dialect, to, field, item));
    else
      RETURN_IF_ERROR(add_value(dialect, to, field, member->value()));
  }
  return message;
}

void print_message(const JsonDialect& dialect, std::string& out, protozero::pbf_reader reader,
                   const Shape& shape);

void print_value(const JsonDialect& dialect, std::string& out, protozero::pbf_reader& reader,
                 const FieldShape& field) {
  const auto in_quotes = [&](std::string_view text) { out.append("\"").append(text).append("\""); };
  switch (field.type) {
    case FieldType::kSigned: return in_quotes(std::to_string(reader.get_int64()));
    case FieldType::kUnsigned: return in_quotes(std::to_string(reader.get_uint64()));
    case FieldType::kBytes: return in_quotes(text::to_base64(reader.get_bytes()));
    case FieldType::kMessage:
      return print_message(dialect, out, reader.get_message(), dialect.shapes.at(field.inner));
    case FieldType::kBool: out += reader.get_bool() ? "true" : "false"; return;
    case FieldType::kText: out += text::quoted(reader.get_string()); return;
    case FieldType::kEnum: break;
  }
  const Shape& values = dialect.shapes.at(field.inner);
  const int64_t number = reader.get_int64();
  if (uint64_t(number) < values.size()) return in_quotes(values[number].name);
  out += std::to_string(number);
}

void print_message(const JsonDialect& dialect, std::string& out, protozero::pbf_reader reader,
                   const Shape& shape) {
  out += '{';
  const FieldShape* last = nullptr;
  while (reader.next()) {
    const auto field = std::ranges::find(shape, reader.tag(), &FieldShape::number);
    CHECK(field != shape.end());
    if (last) out += last != &*field && last->is_list ? "]," : ",";
    if (last != &*field)
      out.append("\"")
          .append(dialect.is_strict ? camel_case(field->name) : field->name)
          .append(field->is_list ? "\":[" : "\":");
    last = &*field;
    print_value(dialect, out, reader, *field);
  }
  out += last && last->is_list ? "]}" : "}";
}

}  // namespace

std::string camel_case(std::string_view name) {
  std::string camel;
  for (size_t i = 0; i < name.size(); ++i)
    camel += name[i] == '_' ? char(name[++i] - 'a' + 'A') : name[i];
  return camel;
}

Result<std::string> json_to_protobuf(const JsonDialect& dialect, std::string_view json,
                                     const Shape& shape) {
  constexpr std::string_view kByteOrderMark = "\xef\xbb\xbf";
  if (json.starts_with(kByteOrderMark)) json.remove_prefix(kByteOrderMark.size());
  boost::json::parse_options options;
  options.max_depth = dialect.depth_max;
  boost::json::error_code error;
  const JsonValue value = boost::json::parse(json, error, {}, options);
  if (error) return fail(ErrorCode::kInvalid, "the body is not JSON: " + error.message());
  if (!value.is_object()) return fail(ErrorCode::kInvalid, "the body is not a JSON object");
  return message_for(dialect, value.get_object(), shape);
}

std::string protobuf_to_json(const JsonDialect& dialect, std::string_view message,
                             const Shape& shape) {
  std::string out;
  print_message(dialect, out, {message.data(), message.size()}, shape);
  return out;
}

}  // namespace kahuna::gateway
