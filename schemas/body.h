// The `body` of a request, a response or a command: a nested FlatBuffers table. Only its writer and
// its reader know its type. The layers between them forward it as bytes.
#pragma once

#include <flatbuffers/flatbuffers.h>

#include <cstring>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace kahuna {

// `build(builder)` returns the offset of the table.
template <class Build>
std::string make_body(Build build) {
  flatbuffers::FlatBufferBuilder builder(256);
  builder.Finish(build(builder));
  return {reinterpret_cast<const char*>(builder.GetBufferPointer()), builder.GetSize()};
}

// A verified table. Owns a copy when the bytes are not aligned; otherwise they must outlive it.
template <class Table>
class Body {
 public:
  static constexpr size_t kTablesMax = 100'000;

  // nullopt: the bytes are not such a table.
  static std::optional<Body> read(std::string_view bytes) {
    Body body;
    const void* from = body.align(bytes);
    flatbuffers::Verifier verifier(static_cast<const uint8_t*>(from), bytes.size(), /*max_depth=*/8,
                                   kTablesMax);
    if (bytes.empty() || !verifier.VerifyBuffer<Table>(nullptr)) return std::nullopt;
    body.table_ = flatbuffers::GetRoot<Table>(from);
    return body;
  }
  // Only for bytes that read() has accepted.
  static Body read_again(std::string_view bytes) {
    Body body;
    body.table_ = flatbuffers::GetRoot<Table>(body.align(bytes));
    return body;
  }
  const Table* operator->() const { return table_; }
  const Table& operator*() const { return *table_; }

 private:
  const void* align(std::string_view bytes) {
    if (reinterpret_cast<uintptr_t>(bytes.data()) % 8 == 0) return bytes.data();
    copy_.resize((bytes.size() + 7) / 8);
    if (!bytes.empty()) std::memcpy(copy_.data(), bytes.data(), bytes.size());
    return copy_.data();
  }

  std::vector<uint64_t> copy_;  // its heap block stays where it is when the Body moves
  const Table* table_ = nullptr;
};

}  // namespace kahuna
