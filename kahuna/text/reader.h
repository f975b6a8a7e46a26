// Reads the typed fields of a client's JSON request. Names match in any case, and unknown fields are
// ignored. The reader records the first field that has the wrong type.
#pragma once

#include <algorithm>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "kahuna/text/encoding.h"

namespace kahuna::text {

class Reader {
 public:
  // kInvalid says where the text stops being JSON, or that it is no object.
  static Result<Reader> parse(std::string_view text);
  // The memory that parsing and serving `text` takes beside its bytes. Many short values take far
  // more than their text. The outer object and each object in an array count `item_bytes`.
  static size_t memory_for(std::string_view text, size_t item_bytes);

  // A field that is absent or null reads as nullopt, `absent`, empty, false or zero.
  bool has(std::string_view name) const;
  std::string text(std::string_view name) const;
  std::optional<std::string> text_if(std::string_view name) const;
  std::optional<std::string> bytes(std::string_view name) const;  // in base64
  bool truth(std::string_view name) const;
  int32_t integer(std::string_view name, int32_t absent = 0) const;
  int64_t long_integer(std::string_view name, int64_t absent = 0) const;
  uint64_t natural(std::string_view name) const;
  // A hybrid logical timestamp, as Object::moment (writer.h) writes it.
  template <class Moment>
  Moment moment(std::string_view name) const {
    const auto its = object(name, R"(a time like {"n":0,"l":1700000000000,"c":0})");
    if (!its) return {};
    return {.node = its->integer("n"),
            .ms = its->long_integer("l"),
            .counter = static_cast<uint32_t>(std::min<uint64_t>(its->natural("c"), UINT32_MAX))};
  }
  std::vector<int64_t> integers(std::string_view name) const;
  std::vector<std::string> texts(std::string_view name) const;
  std::optional<std::vector<Reader>> objects(std::string_view name) const;

  // Describes the first wrong field of the whole document; "" if there is none.
  const std::string& wrong() const;

 private:
  struct Document;
  Reader(std::shared_ptr<Document> document, const void* object)
      : document_(std::move(document)), object_(object) {}
  const void* find(std::string_view name) const;
  std::optional<Reader> object(std::string_view name, std::string_view wanted) const;
  void complain(std::string_view name, std::string_view wanted) const;

  std::shared_ptr<Document> document_;
  const void* object_;
};

}  // namespace kahuna::text
