#include "kahuna/engine/rocks_batch.h"

#include <algorithm>
#include <array>
#include <bit>

#include "runtime/append.h"
#include "runtime/varint.h"

namespace kahuna::engine {
namespace {

struct SortKey {
  uint64_t first_bytes;  // of the row, so that most comparisons read no row
  const WriteBatch::Operation* operation;

  bool operator<(const SortKey& other) const {
    if (first_bytes != other.first_bytes) return first_bytes < other.first_bytes;
    const int order = operation->row.compare(other.operation->row);
    return order != 0 ? order < 0 : operation < other.operation;
  }
};

SortKey sort_key_of(const WriteBatch::Operation& operation) {
  std::array<char, 8> first{};
  operation.row.copy(first.data(), first.size());
  return {std::byteswap(std::bit_cast<uint64_t>(first)), &operation};
}

char* write_sized(char* at, std::string_view bytes) {
  return std::copy_n(bytes.data(), bytes.size(), write_varint(at, bytes.size()));
}

}  // namespace

// RocksDB takes a batch in the format of its write-ahead log, which all its releases read:
//   sequence u64 · count u32 · (tag u8 · length varint · row · [length varint · value])*
// Its Put() would take 580 instructions for a row.
[[gnu::flatten]] RocksBatch to_rocks_batch(const WriteBatch& batch) {
  constexpr std::array<char, 3> kTags{0x1, 0x0, 0xf};  // by WriteBatch::Kind
  const std::vector<WriteBatch::Operation> operations = batch.operations();
  std::vector<SortKey> order(operations.size());
  std::ranges::transform(operations, order.begin(), sort_key_of);
  const bool is_sorted =
      std::ranges::count(operations, WriteBatch::kRemoveRange, &WriteBatch::Operation::kind) == 0;
  if (is_sorted) std::sort(order.begin(), order.end());

  std::string bytes;
  append_all(bytes, uint64_t{0}, static_cast<uint32_t>(order.size()));
  const size_t header = bytes.size(), for_marks = 32 * (batch.marks().size() + 1);
  // A varint takes at most one byte more than a length in `batch`.
  const size_t room = header + batch.size_bytes() + (2 * order.size()) + for_marks;
  bytes.resize_and_overwrite(room, [&](char* begin, size_t) {
    char* at = begin + header;
    for (const auto& [first_bytes, operation] : order) {
      *at++ = kTags[operation->kind];
      at = write_sized(at, operation->row);
      if (operation->kind != WriteBatch::kRemove) at = write_sized(at, operation->value);
    }
    return static_cast<size_t>(at - begin);
  });
  return {rocksdb::WriteBatch(std::move(bytes)), is_sorted};
}

}  // namespace kahuna::engine
