#include "kahuna/gateway/v1/schema.h"

#include <algorithm>
#include <vector>

#include "kahuna/gateway/grpc/descriptors.h"
#include "net/codec/grpc/message.h"
#include "runtime/check.h"

namespace kahuna::gateway::v1 {

// The numbers are those of google/protobuf/descriptor.proto.
class Schema::Reader {
 public:
  Reader(Schema& schema, const grpc::Fields& file) : schema_(schema), file_(file) {
    constexpr grpc::Number kSourceInfo = 9, kLocations = 1, kPath = 1, kLeadingComment = 3;
    for (const auto bytes : grpc::Fields(file.bytes(kSourceInfo)).all(kLocations))
      if (const grpc::Fields location(bytes); location.has_message(kLeadingComment))
        comments_[location.numbers(kPath)] = location.bytes(kLeadingComment);
  }

  void read() {
    int64_t number = 0;
    for (const auto bytes : file_.all(kMessages)) add_message(grpc::Fields(bytes), number++);
    number = 0;
    for (const auto bytes : file_.all(kServices)) add_service(grpc::Fields(bytes), number++);
  }

 private:
  static constexpr grpc::Number kName = 1, kMembers = 2, kMessages = 4, kServices = 6;

  static FieldShape::Type type_of(int64_t number) {
    using enum FieldShape::Type;
    const std::map<int64_t, FieldShape::Type> types{{3, kSigned},   {8, kBool},   {9, kText},
                                                    {11, kMessage}, {12, kBytes}, {14, kEnum}};
    CHECK(types.contains(number));
    return types.at(number);
  }
  static std::string_view without_dot(std::string_view name) {
    return name.substr(name.empty() ? 0 : 1);
  }
  Shape& add_shape(std::string name) {
    return schema_.shapes[schema_.names_.emplace_back(std::move(name))];
  }

  void add_message(const grpc::Fields& message, int64_t place) {
    constexpr grpc::Number kNumber = 3, kLabel = 4, kType = 5, kTypeName = 6, kOneOf = 9;
    constexpr grpc::Number kEnums = 4;
    constexpr int64_t kRepeated = 3;
    const std::string name = "kahuna.v1." + message.text(kName);
    schema_.comments[name] = comments_[{kMessages, place}];
    Shape& shape = add_shape(name);
    for (const auto bytes : message.all(kMembers)) {
      const grpc::Fields field(bytes);
      CHECK_LE(field.number(kNumber), int64_t{grpc::Fields::kNumberMax});
      schema_.comments[name + "." + field.text(kName)] =
          comments_[{kMessages, place, kMembers, std::ssize(shape)}];
      shape.push_back({.number = uint8_t(field.number(kNumber)),
                       .name = field.bytes(kName),
                       .type = type_of(field.number(kType)),
                       .inner = without_dot(field.bytes(kTypeName)),
                       .is_list = field.number(kLabel) == kRepeated,
                       .is_optional = field.optional_number(kOneOf).has_value()});
    }
    for (const auto bytes : message.all(kEnums)) add_enum(grpc::Fields(bytes), name);
  }

  void add_enum(const grpc::Fields& type, const std::string& scope) {
    constexpr grpc::Number kNumber = 2;
    Shape& values = add_shape(scope + "." + type.text(kName));
    for (const auto bytes : type.all(kMembers)) {
      const grpc::Fields value(bytes);
      CHECK_EQ(value.number(kNumber), std::ssize(values));
      values.push_back({uint8_t(values.size()), value.bytes(kName), FieldShape::Type::kEnum});
    }
  }

  void add_service(const grpc::Fields& service, int64_t place) {
    constexpr grpc::Number kRequest = 2, kResponse = 3, kIsStream = 6;
    int64_t number = 0;
    for (const auto bytes : service.all(kMembers)) {
      const grpc::Fields method(bytes);
      schema_.methods["/kahuna.v1." + service.text(kName) + "/" + method.text(kName)] = {
          .request = without_dot(method.bytes(kRequest)),
          .response = without_dot(method.bytes(kResponse)),
          .is_stream = method.flag(kIsStream),
          .comment = comments_[{kServices, place, kMembers, number++}]};
    }
  }

  Schema& schema_;
  const grpc::Fields& file_;
  std::map<std::vector<int64_t>, std::string_view> comments_;  // by their paths in the descriptor
};

Schema::Schema() {
  constexpr grpc::Number kFiles = 1, kPackage = 2;
  for (const auto bytes : grpc::Fields(grpc::descriptor_set()).all(kFiles))
    if (const grpc::Fields file(bytes); file.bytes(kPackage) == "kahuna.v1")
      Reader(*this, file).read();
}

const Schema& Schema::get() {
  static const Schema one;
  return one;
}

JsonDialect Schema::dialect() const {
  constexpr size_t kDepthMax = 16;
  return {.shapes = shapes, .depth_max = kDepthMax, .is_strict = true};
}

const FieldShape* find_field(const Shape& shape, std::string_view name) {
  const auto found = std::ranges::find(shape, name, &FieldShape::name);
  return found == shape.end() ? nullptr : &*found;
}

}  // namespace kahuna::gateway::v1
