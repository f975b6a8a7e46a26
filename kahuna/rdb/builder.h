// Makes the stored form of one value: the key's value, and its pages in a Storage.
//
//   BU1 the result is the whole value or an error. Fields that have expired are not part of it;
//   BU2 with `unsaved_bytes_max`, it holds about so much of a collection, and the Storage the rest.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "kahuna/rdb/sink.h"

namespace kahuna::rdb {

struct BuildOptions {
  int64_t now_ms = 0;
  bool persists_fields = false;  // fields lose their deadlines
  size_t unsaved_bytes_max = SIZE_MAX;
};

class Builder : public Sink {
 public:
  // `storage` and `key` outlive it.
  Builder(collections::Storage& storage, std::string_view key, BuildOptions options)
      : storage_(storage), key_(key), options_(options) {}

  void on_element(collections::Type type, const collections::Element& element,
                  int64_t expires_ms) override;
  void on_entry(collections::StreamEntry entry) override;
  void on_stream(collections::WholeStream stream) override;
  void on_unsupported(std::string reason) override;

  // None: it has no elements. Errors are the Storage's, or as is_unsupported() describes.
  Result<std::optional<std::string>> finish();

 private:
  Result<> set_string(std::string_view text);
  Result<> add_element(collections::Type type, const collections::Element& element);
  Result<> keep(Result<std::string> value);
  bool should_save(size_t added_bytes);

  collections::Storage& storage_;
  const std::string_view key_;
  const BuildOptions options_;
  Result<> status_;
  std::optional<std::string> value_;  // as last saved
  std::optional<collections::Collection> collection_;
  std::vector<collections::StreamEntry> entries_;
  size_t unsaved_bytes_ = 0;
};

// Whether an error of finish() says why Kahuna cannot hold the value.
inline bool is_unsupported(const Error& error) {
  return error.code == ErrorCode::kInvalid || error.code == ErrorCode::kTooLarge;
}

}  // namespace kahuna::rdb
