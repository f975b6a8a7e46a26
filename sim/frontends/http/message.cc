#include "sim/frontends/http/message.h"

#include <fmt/core.h>

#include <algorithm>
#include <array>
#include <cctype>
#include <map>
#include <span>

#include "kahuna/gateway/grpc/descriptors.h"
#include "kahuna/text/encoding.h"
#include "net/codec/grpc/frames.h"
#include "net/codec/grpc/message.h"
#include "runtime/check.h"
#include "sim/history/json.h"

namespace kahuna::sim::http {
namespace {

using Protobuf = gateway::grpc::Fields;

struct FieldType {
  // The numbers of google.protobuf.FieldDescriptorProto.Type. All others are varints here.
  enum Kind : uint8_t { kBool = 8, kString = 9, kMessage = 11, kBytes = 12 };
  std::string name, message;
  uint8_t number = 0, kind = 0;
  bool is_repeated = false;

  bool is_text() const { return kind == kString || kind == kBytes; }
};

struct Schema {
  // The field numbers are those of google/protobuf/descriptor.proto.
  Schema() {
    constexpr int kRepeated = 3;
    const auto type_name = [](std::string_view dotted) {
      return std::string(dotted.substr(dotted.rfind('.') + 1));
    };
    for (const auto file : Protobuf(gateway::grpc::descriptor_set()).all(1)) {
      for (const auto message : Protobuf(file).all(4))
        for (const auto bytes : Protobuf(message).all(2)) {
          const Protobuf field(bytes);
          if (field.number(3) > Protobuf::kNumberMax) continue;
          messages[Protobuf(message).text(1)].push_back(
              {field.text(1), type_name(field.bytes(6)), uint8_t(field.number(3)),
               uint8_t(field.number(5)), field.number(4) == kRepeated});
        }
      const std::string scope = Protobuf(file).has_message(2) ? Protobuf(file).text(2) + "." : "";
      for (const auto service : Protobuf(file).all(6))
        for (const auto bytes : Protobuf(service).all(2)) {
          const Protobuf method(bytes);
          methods["/" + scope + Protobuf(service).text(1) + "/" + method.text(1)] = {
              type_name(method.bytes(2)), type_name(method.bytes(3))};
        }
    }
  }

  std::map<std::string, std::vector<FieldType>, std::less<>> messages;
  std::map<std::string, Signature, std::less<>> methods;
};

const Schema& schema() {
  static const Schema one;
  return one;
}

const std::vector<FieldType>& fields_of(std::string_view type) {
  const auto found = schema().messages.find(type);
  CHECK(found != schema().messages.end());
  return found->second;
}

// Null: the type has no such field.
const FieldType* find_field(std::string_view type, std::string_view name) {
  const auto& fields = fields_of(type);
  const auto found = std::ranges::find(fields, name, &FieldType::name);
  return found == fields.end() ? nullptr : &*found;
}

bool is_v1(std::string_view rpc) {
  return rpc.starts_with("/kahuna.v1.");
}

// Null stands for a request with all fields.
void add_field_names(const std::string& type, const Fields* request,
                     std::vector<std::string>& names) {
  if (!schema().messages.contains(type)) return;  // it has no fields
  for (const FieldType& field : fields_of(type)) {
    const auto add = [&](const Fields* inner) {
      names.push_back(type + "." + field.name);
      if (field.kind == FieldType::kMessage) add_field_names(field.message, inner, names);
    };
    if (!request) add(nullptr);
    for (const Message& given : request ? std::span(*request) : std::span<const Message>())
      if (given.name == field.name && (field.kind != FieldType::kBool || given.number != 0))
        add(&given.fields);
  }
}

// Protobuf has three fields for a time or a session's id, and JSON one object.
constexpr std::array<std::pair<std::string_view, std::string_view>, 3> kMomentParts{
    {{"Node", "n"}, {"Physical", "l"}, {"Counter", "c"}}};

std::string json_of(const FieldType* type, const Message& field) {
  if (type && type->kind == FieldType::kMessage) return to_json(type->message, field.fields);
  if (type && type->kind == FieldType::kBool) return field.number != 0 ? "true" : "false";
  if (type ? !type->is_text() : field.text.empty()) return std::to_string(field.number);
  const bool is_bytes = type && type->kind == FieldType::kBytes;
  std::string quoted;
  add_json_text(quoted, is_bytes ? text::to_base64(field.text) : field.text);
  return quoted;
}

Fields fields_in(std::string_view type, const Json& object) {
  Fields fields;
  for (const auto& [key, value] : object.fields) {
    std::string name = key;
    name[0] = static_cast<char>(std::toupper(uint8_t(name[0])));
    const FieldType* known = find_field(type, name);
    if (known && known->kind == FieldType::kMessage) {
      if (value.kind == Json::kObject) fields.emplace_back(name, fields_in(known->message, value));
      for (const Json& item : value.list)
        fields.emplace_back(name, fields_in(known->message, item));
    } else if (value.kind == Json::kObject) {
      for (const auto& [suffix, part] : kMomentParts)
        if (const Json* number = value.find(part))
          fields.emplace_back(name + std::string(suffix), number->number);
    } else if (value.kind == Json::kText) {
      const bool is_bytes = known && known->kind == FieldType::kBytes;
      fields.emplace_back(name,
                          is_bytes ? text::from_base64(value.text).value_or("?") : value.text);
    } else if (value.kind != Json::kNull) {
      fields.emplace_back(name, value.kind == Json::kBool ? int64_t{value.flag} : value.number);
    }
  }
  return fields;
}

}  // namespace

const Message& Message::operator[](std::string_view field) const {
  static const Message none;
  const auto found = std::ranges::find(fields.rbegin(), fields.rend(), field, &Message::name);
  return found == fields.rend() ? none : *found;
}

std::vector<Message> Message::all(std::string_view field) const {
  std::vector<Message> found;
  for (const Message& each : fields)
    if (each.name == field) found.push_back(each);
  return found;
}

std::vector<std::string> calls_in(std::string_view rpc, const Fields& request) {
  std::vector names{std::string(rpc)};
  if (is_v1(rpc)) add_field_names(signature_of(rpc).request, &request, names);
  return names;
}

std::vector<std::string> all_calls() {
  std::vector<std::string> names;
  for (const auto& [rpc, signature] : schema().methods) {
    names.push_back(rpc);
    if (is_v1(rpc)) add_field_names(signature.request, nullptr, names);
  }
  return names;
}

const Signature& signature_of(std::string_view rpc) {
  const auto found = schema().methods.find(rpc);
  CHECK(found != schema().methods.end());
  return found->second;
}

std::string field_with_type(std::string_view envelope, std::string_view type) {
  const auto& fields = fields_of(envelope);
  const auto found = std::ranges::find(fields, type, &FieldType::message);
  CHECK(found != fields.end());
  return found->name;
}

std::string to_protobuf(std::string_view type, const Fields& fields) {
  gateway::grpc::Writer writer;
  for (const Message& field : fields) {
    const FieldType* known = find_field(type, field.name);
    CHECK(known != nullptr);
    if (known->kind == FieldType::kMessage)
      writer.message(known->number, to_protobuf(known->message, field.fields));
    else if (known->is_text())
      writer.message(known->number, field.text);
    else
      writer.optional_number(known->number, field.number);
  }
  return writer.take();
}

std::optional<Message> from_protobuf(std::string_view type, std::string_view bytes) {
  const Protobuf input(bytes);
  if (!input.is_valid()) return std::nullopt;
  Message message;
  for (const FieldType& field : fields_of(type)) {
    if (field.is_repeated && field.is_text()) {
      for (const std::string_view item : input.all(field.number))
        message.fields.emplace_back(field.name, std::string(item));
      continue;
    }
    if (field.kind != FieldType::kMessage) {
      if (input.has_message(field.number))
        message.fields.emplace_back(field.name, input.text(field.number));
      else if (input.flag(field.number))
        message.fields.emplace_back(field.name, input.number(field.number));
      continue;
    }
    for (const std::string_view item : input.all(field.number)) {
      auto inner = from_protobuf(field.message, item);
      if (!inner) return std::nullopt;
      message.fields.emplace_back(field.name, std::move(inner->fields));
    }
  }
  return message;
}

std::string to_json(std::string_view type, const Fields& fields) {
  std::map<std::string, std::pair<char, std::string>> members;  // a bracket, and its contents
  for (const Message& field : fields) {
    const FieldType* known = find_field(type, field.name);
    std::string name = field.name, value = json_of(known, field);
    char bracket = known && known->is_repeated ? '[' : ' ';
    for (const auto& [suffix, part] : kMomentParts) {
      if (!name.ends_with(suffix)) continue;
      name.resize(name.size() - suffix.size());
      value = fmt::format("\"{}\":{}", part, value);
      bracket = '{';
    }
    name[0] = static_cast<char>(std::tolower(uint8_t(name[0])));
    auto& member = members[name];
    member = {bracket, member.second + (member.second.empty() ? "" : ",") + value};
  }
  std::string json;
  for (const auto& [name, member] : members) {
    const auto& [open, inside] = member;
    const char close = open == '[' ? ']' : open == '{' ? '}' : ' ';
    json += fmt::format("{}\"{}\":{}{}{}", json.empty() ? "" : ",", name, open, inside, close);
  }
  return "{" + json + "}";
}

std::optional<Message> from_json(std::string_view type, std::string_view text) {
  const auto json = parse_json(text.substr(0, text.find('\n')));
  if (!json || json->kind != Json::kObject) return std::nullopt;
  return Message("", fields_in(type, *json));
}

std::string framed(const std::string& message) {
  return gateway::grpc::frame_head(message.size()) + message;
}

}  // namespace kahuna::sim::http
