// Reads and writes the messages of kahuna.v1 by the names of their fields. A name that the message
// lacks is our own mistake, and fails a CHECK.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "kahuna/gateway/v1/schema.h"
#include "net/codec/grpc/message.h"
#include "runtime/hash.h"
#include "runtime/pacer.h"
#include "runtime/time.h"

namespace kahuna::gateway::v1 {

// kInvalid: the bytes are no such message. An unknown field is refused too, because it may be a
// condition that a newer client relies on.
Result<> validate(const Shape& shape, std::string_view bytes, Pacer* pacer = nullptr);

// The work of one pass over an item of a list.
inline Duration work_for(std::string_view item) {
  return Duration::nanos(1000 + (std::ssize(item) / 2));
}

// Points into bytes that validate() has accepted.
class Input {
 public:
  Input(const Shape& shape, std::string_view bytes) : shape_(&shape), fields_(bytes) {}

  bool knows(std::string_view name) const { return find_field(*shape_, name) != nullptr; }
  // For optional fields, messages and lists.
  bool has(std::string_view name) const { return has(field(name)); }

  int64_t number(std::string_view name) const { return fields_.number(field(name).number); }
  bool flag(std::string_view name) const { return number(name) != 0; }
  std::string_view bytes(std::string_view name) const { return fields_.bytes(field(name).number); }
  std::string text(std::string_view name) const { return std::string(bytes(name)); }
  std::optional<int64_t> number_if(std::string_view name) const;
  std::optional<std::string> text_if(std::string_view name) const;
  std::vector<std::string_view> all(std::string_view name) const;
  Input message(std::string_view name) const;
  std::vector<Input> messages(std::string_view name) const;
  // For long lists: `bytes` is an item of all(name).
  Input item(std::string_view name, std::string_view bytes) const;

  // kInvalid unless the number is within [least, most]. Nothing: an optional field is absent.
  Result<std::optional<int64_t>> bounded(std::string_view name, int64_t least,
                                         int64_t most = INT64_MAX) const;
  Result<std::optional<Duration>> millis(std::string_view name, int64_t least, int64_t most) const;
  // The field ttl_ms.
  Result<std::optional<Duration>> ttl() const;

  // Adds the values of all fields. Every encoding of one message adds the same.
  void add_to(Hash128& hash, Pacer* pacer = nullptr) const;

 private:
  const FieldShape& field(std::string_view name) const;
  bool has(const FieldShape& field) const;

  const Shape* shape_;
  grpc::Fields fields_;
};

// Writes zeros too, so that JSON shows them. Write the items of a list one after the other.
class Output {
 public:
  explicit Output(const Shape& shape) : shape_(&shape) {}

  Output& number(std::string_view name, int64_t value);
  Output& flag(std::string_view name, bool value) { return number(name, value ? 1 : 0); }
  // In a field of the type string, bytes that are not UTF-8 become U+FFFD.
  Output& text(std::string_view name, std::string_view value);
  // An empty message of that field's type, for add().
  Output inner(std::string_view name) const;
  Output& add(std::string_view name, Output& message);

  size_t size() const { return writer_.size(); }
  // Leaves it empty.
  std::string take();

 private:
  const Shape* shape_;
  grpc::Writer writer_;
};

}  // namespace kahuna::gateway::v1
