// Reads an RDB file of Redis or Valkey, and the payload of RESTORE.
//
// A file's checksum stands at its end. So no key can be trusted before the whole file was read once.
#pragma once

#include <optional>
#include <string>

#include "kahuna/rdb/value_reader.h"

namespace kahuna::rdb {

inline constexpr size_t kHeaderBytes = 9;
inline constexpr std::string_view kAppendOnlyAdvice =
    "name the directory that has the manifest, or the path of a single append-only file";

// The version in a file's first bytes. None: it is no RDB file.
std::optional<uint64_t> version_of(std::string_view start);

struct Record {
  enum class Kind : uint8_t { kKey, kFunctions, kModuleData };
  Kind kind = Kind::kKey;
  std::string name;
  uint64_t database = 0;
  int64_t expires_ms = kNever;
};

// Errors name the offset. kDamaged; kVersion for an unknown type; or those of the source and the sink.
// kInvalid, without an offset: the file holds only a part of its server's data.
class FileReader {
 public:
  // `begins_a_log`: commands may follow, in the same file or in others.
  explicit FileReader(Source source, bool begins_a_log = false);

  // None: the file has ended, and is intact. Skips the previous value if it was not read.
  Result<std::optional<Record>> next();
  // Of the key that next() has returned.
  Result<> read_value(Sink& sink);
  // After the end. False: the server wrote none.
  bool has_checksum() const { return has_checksum_; }
  // Likewise: the bytes up to there, and the database in which the commands of a master go on.
  uint64_t size() const { return size_; }
  uint64_t stream_database() const { return stream_database_; }

 private:
  // True: `record` is complete.
  bool read_part(Opcode opcode, Record& record);
  void read_property(ValueReader& reader);
  void read_template();
  void read_end();
  Result<> status() const;

  Input in_;
  const bool begins_a_log_;
  uint64_t version_ = 0, database_ = 0, size_ = 0, stream_database_ = 0;
  std::optional<Encoding> unread_;
  Templates templates_;
  size_t template_bytes_ = 0;
  bool has_checksum_ = false;
};

// The payload of DUMP is one value, the version and a checksum.
bool has_valid_checksum(std::string_view payload);
Result<> read_dump(std::string_view payload, Sink& sink);

}  // namespace kahuna::rdb
