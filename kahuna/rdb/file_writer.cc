#include "kahuna/rdb/file_writer.h"

#include <algorithm>
#include <utility>

#include "kahuna/collections/encoding.h"
#include "kahuna/rdb/input.h"

namespace kahuna::rdb {

FileWriter::FileWriter(Dialect dialect)
    : dialect_(dialect), bytes_(dialect == Dialect::kValkey ? "VALKEY080" : "REDIS0009") {}

void FileWriter::add(uint64_t database, std::string_view name, const WholeValue& value,
                     int64_t expires_ms) {
  if (std::exchange(database_, database) != database)
    put_number(bytes_ += static_cast<char>(Opcode::kDatabase), database);
  if (expires_ms != kNever)
    collections::add_little_endian(bytes_ += static_cast<char>(Opcode::kExpiryMs),
                                   static_cast<uint64_t>(expires_ms), 8);
  const Encoding encoding = put_key(bytes_, name, value, dialect_);
  if (encoding == Encoding::kStreamWithCounts) ++streams_;
  if (encoding == Encoding::kExpiringHash) ++expiring_hashes_;
  for (const size_t bytes : kDisputedFieldBytes) {
    const auto is_disputed = [bytes](const collections::StreamEntry& entry) {
      return std::ranges::count(entry.fields, bytes, &std::string::size) > 0;
    };
    if (std::ranges::any_of(value.stream.entries, is_disputed))
      disputed_keys_.emplace_back(name, bytes);
  }
}

std::string FileWriter::take() {
  checksum_ = checksum_of(bytes_, checksum_);
  return std::exchange(bytes_, {});
}

std::string FileWriter::finish() {
  bytes_ += static_cast<char>(Opcode::kEnd);
  std::string last = take();
  collections::add_little_endian(last, checksum_, kChecksumBytes);
  return last;
}

}  // namespace kahuna::rdb
