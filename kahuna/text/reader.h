// A JSON object that a client has sent, read field by field. Names count without regard to case, and unknown fields do
// not count. The first field that is wrong is remembered with what it should be.
//
// Of all files of this folder, reader.cc alone knows the JSON library.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "kahuna/gateway/compat/operations.h"

namespace kahuna::gateway::rest {

class Reader {
 public:
  // kInvalid says where the text stops being JSON, or that it is no object.
  static Result<Reader> parse(std::string_view text);
  // The charge for the values and items in `text`, beside its bytes. Many short ones take far more
  // memory than their text.
  static size_t memory_for(std::string_view text);

  // Of a field that is absent or null, all but the optional ones return what follows, or "" and zero.
  bool has(std::string_view name) const;
  std::string text(std::string_view name) const;
  std::optional<std::string> text_if(std::string_view name) const;
  std::optional<std::string> bytes(std::string_view name) const;  // in base64
  bool truth(std::string_view name) const;
  int32_t integer(std::string_view name, int32_t absent = 0) const;
  int64_t long_integer(std::string_view name, int64_t absent = 0) const;
  uint64_t natural(std::string_view name) const;
  compat::Moment moment(std::string_view name) const;
  std::vector<int64_t> integers(std::string_view name) const;
  std::vector<std::string> texts(std::string_view name) const;
  // Nothing: absent or null.
  std::optional<std::vector<Reader>> objects(std::string_view name) const;

  // The first mistake in it or in one of its objects; "": there is none.
  const std::string& wrong() const;

 private:
  struct Document;
  Reader(std::shared_ptr<Document> document, const void* object)
      : document_(std::move(document)), object_(object) {}
  const void* find(std::string_view name) const;
  void complain(std::string_view name, std::string_view wanted) const;

  std::shared_ptr<Document> document_;
  const void* object_;
};

std::string to_base64(std::string_view bytes);
std::optional<std::string> from_base64(std::string_view text);

}  // namespace kahuna::gateway::rest
