#include "kahuna/gateway/v1/message.h"

#include <algorithm>
#include <protozero/pbf_reader.hpp>
#include <utility>

#include "kahuna/text/encoding.h"
#include "runtime/check.h"
#include "runtime/reason.h"

namespace kahuna::gateway::v1 {
namespace {

using FieldType = FieldShape::Type;

const FieldShape& field_of(const Shape& shape, std::string_view name) {
  const FieldShape* field = find_field(shape, name);
  CHECK(field != nullptr);
  return *field;
}

const Shape& inner_shape(const FieldShape& field) {
  return Schema::get().shapes.at(field.inner);
}

std::unexpected<Error> wrong_field(std::string_view name, const std::string& why) {
  return fail(ErrorCode::kInvalid, "the field '" + std::string(name) + "' " + why);
}

Result<> validate_field(const FieldShape& field, protozero::pbf_reader& reader) {
  using protozero::pbf_wire_type;
  const bool is_number = field.type < FieldType::kBytes;
  if (reader.wire_type() != (is_number ? pbf_wire_type::varint : pbf_wire_type::length_delimited))
    return wrong_field(field.name, "has the wrong type");
  if (is_number) {
    const uint64_t number = reader.get_uint64();
    if (field.type == FieldType::kEnum && number >= inner_shape(field).size())
      return wrong_field(field.name, "has a value that this server does not know");
    return {};
  }
  const protozero::data_view view = reader.get_view();
  if (field.type != FieldType::kMessage) return {};
  return validate(inner_shape(field), {view.data(), view.size()});
}

std::string as_utf8(std::string_view bytes) {
  constexpr uint32_t kReplacement = 0xfffd;
  std::string valid;
  while (!bytes.empty()) {
    const text::Character next = text::first_character(bytes);
    text::append_character(valid, next.is_valid ? next.code : kReplacement);
    bytes.remove_prefix(next.bytes);
  }
  return valid;
}

}  // namespace

Result<> validate(const Shape& shape, std::string_view bytes, Pacer* pacer) {
  try {
    protozero::pbf_reader reader(bytes.data(), bytes.size());
    while (reader.next()) {
      const auto field = std::ranges::find(shape, reader.tag(), &FieldShape::number);
      if (field == shape.end())
        return fail(ErrorCode::kInvalid, Reason::kUnknownField,
                    "this server does not know the field number " + std::to_string(reader.tag()) +
                        "; leave the field out, or upgrade the server");
      RETURN_IF_ERROR(validate_field(*field, reader));
      if (pacer != nullptr) pacer->spend(Duration::nanos(300));
    }
  } catch (const protozero::exception&) {
    return fail(ErrorCode::kInvalid, "the request is not a protobuf message");
  }
  return {};
}

// --- Input ---

const FieldShape& Input::field(std::string_view name) const {
  return field_of(*shape_, name);
}

bool Input::has(const FieldShape& field) const {
  return fields_.has_message(field.number) || fields_.optional_number(field.number);
}

std::optional<int64_t> Input::number_if(std::string_view name) const {
  return fields_.optional_number(field(name).number);
}

std::optional<std::string> Input::text_if(std::string_view name) const {
  return fields_.optional_text(field(name).number);
}

std::vector<std::string_view> Input::all(std::string_view name) const {
  return fields_.all(field(name).number);
}

Input Input::message(std::string_view name) const {
  return {inner_shape(field(name)), bytes(name)};
}

Input Input::item(std::string_view name, std::string_view bytes) const {
  return {inner_shape(field(name)), bytes};
}

std::vector<Input> Input::messages(std::string_view name) const {
  const Shape& shape = inner_shape(field(name));
  std::vector<Input> items;
  for (const std::string_view item : all(name)) items.emplace_back(shape, item);
  return items;
}

Result<std::optional<int64_t>> Input::bounded(std::string_view name, int64_t least,
                                              int64_t most) const {
  if (field(name).is_optional && !has(name)) return std::nullopt;
  const int64_t value = number(name);
  if (value >= least && value <= most) return value;
  return wrong_field(name, "is " + std::to_string(value) + "; it must be " + std::to_string(least) +
                               (most == INT64_MAX ? " or more" : " to " + std::to_string(most)));
}

Result<std::optional<Duration>> Input::millis(std::string_view name, int64_t least,
                                              int64_t most) const {
  ASSIGN_OR_RETURN(const std::optional<int64_t> value, bounded(name, least, most));
  return value ? std::optional(Duration::millis(*value)) : std::nullopt;
}

Result<std::optional<Duration>> Input::ttl() const {
  constexpr int64_t kCenturyMs = int64_t{100} * 365 * 86'400'000;
  return millis("ttl_ms", 1, kCenturyMs);
}

void Input::add_to(Hash128& hash, Pacer* pacer) const {
  for (const FieldShape& each : *shape_) {
    if (each.name == "wait_ms") continue;
    const bool is_message = each.type == FieldType::kMessage;
    const bool is_zero = !fields_.flag(each.number) && fields_.bytes(each.number).empty();
    if (!has(each) || (is_zero && !each.is_optional && !each.is_list && !is_message)) continue;
    const auto add = [&](std::string_view value) {
      if (pacer != nullptr) pacer->spend(work_for(value));
      hash.add(each.number);
      is_message ? Input(inner_shape(each), value).add_to(hash) : hash.add(as_bytes(value));
    };
    if (each.is_list)
      std::ranges::for_each(fields_.all(each.number), add);
    else
      add(fields_.bytes(each.number));
    hash.add(each.type == FieldType::kBool ? uint64_t{fields_.flag(each.number)}
                                           : uint64_t(fields_.number(each.number)));
  }
  hash.add(UINT64_MAX);  // ends the message
}

// --- Output ---

Output& Output::number(std::string_view name, int64_t value) {
  writer_.optional_number(field_of(*shape_, name).number, value);
  return *this;
}

Output& Output::text(std::string_view name, std::string_view value) {
  const FieldShape& field = field_of(*shape_, name);
  if (field.type == FieldType::kText && !text::is_utf8(value))
    writer_.message(field.number, as_utf8(value));
  else
    writer_.message(field.number, value);
  return *this;
}

Output Output::inner(std::string_view name) const {
  return Output(inner_shape(field_of(*shape_, name)));
}

Output& Output::add(std::string_view name, Output& message) {
  return text(name, message.take());
}

std::string Output::take() {
  return std::exchange(writer_, {}).take();
}

}  // namespace kahuna::gateway::v1
