// A whole value of Redis in memory, for dumps, exports and comparisons.
#pragma once

#include <functional>
#include <string>
#include <vector>

#include "kahuna/rdb/sink.h"

namespace kahuna::rdb {

struct WholeValue {
  collections::Type type = collections::Type::kString;
  std::vector<collections::Item> items = {};  // a string is the name of the only one
  collections::WholeStream stream = {};
};

// Of a stored value. `reserve` gets the bytes of each part, and can end the call with an error.
Result<WholeValue> read_whole(collections::Storage& storage, std::string_view key,
                              std::string value,
                              const std::function<Result<>(size_t)>& reserve = {});

// Collects the value of a file, in the file's order.
class WholeSink final : public Sink {
 public:
  Result<> reserve(size_t more) override {
    bytes += more;
    return {};
  }
  void on_element(collections::Type type, const collections::Element& element,
                  int64_t expires_ms) override;
  void on_entry(collections::StreamEntry entry) override;
  void on_stream(collections::WholeStream stream) override;
  void on_unsupported(std::string reason) override { unsupported = std::move(reason); }

  WholeValue value;
  size_t bytes = 0;         // about its memory
  std::string unsupported;  // not empty: the value means nothing
};

}  // namespace kahuna::rdb
