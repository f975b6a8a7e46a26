// The receiver of one value's parts. This base class drops them.
#pragma once

#include <cstdint>
#include <string>

#include "kahuna/collections/collection.h"
#include "kahuna/collections/whole_stream.h"

namespace kahuna::rdb {

// Times are milliseconds since 1970.
inline constexpr int64_t kNever = INT64_MAX;

class Sink {
 public:
  virtual ~Sink() = default;

  // Precedes each allocation and each step of a loop. An error ends the reading.
  virtual Result<> reserve(size_t /*bytes*/) { return {}; }

  // A string is the name of its only element.
  virtual void on_element(collections::Type, const collections::Element&, int64_t /*expires_ms*/) {}
  virtual void on_entry(collections::StreamEntry) {}
  // Follows a stream's entries, and holds none.
  virtual void on_stream(collections::WholeStream) {}
  // The value is intact, but cannot be passed on whole. Its other parts mean nothing.
  virtual void on_unsupported(std::string /*reason*/) {}
};

}  // namespace kahuna::rdb
