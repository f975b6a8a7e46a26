// A queue of bytes. Beyond a limit they wait in a scratch file, so that a slow cluster does not make
// the source drop its replica.
#pragma once

#include <string>

#include "kahuna/importer/page_store.h"

namespace kahuna::follow {

class Spool {
 public:
  // `scratch` outlives it.
  Spool(importer::Scratch& scratch, size_t memory_bytes)
      : scratch_(scratch), memory_bytes_(memory_bytes) {}

  uint64_t size() const { return (memory_.size() - taken_) + (end_ - first_); }
  bool empty() const { return size() == 0; }
  Result<> add(std::string_view bytes);
  // Some first bytes, which are valid until the next call. The queue is not empty.
  Result<std::string_view> front();
  // At most those of front().
  void pop(size_t count) { taken_ += count; }

 private:
  importer::Scratch& scratch_;
  const size_t memory_bytes_;
  std::string memory_;  // precedes the bytes of the file
  size_t taken_ = 0;
  uint64_t first_ = 0, end_ = 0;  // in the file
};

}  // namespace kahuna::follow
