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
    "import the file that 'redis-cli --rdb dump.rdb' writes. If that Redis has stopped, first run "
    "'redis-server --appendonly yes' in a copy of its data directory";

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
  explicit FileReader(Source source);

  // None: the file has ended, and is intact. Skips the previous value if it was not read.
  Result<std::optional<Record>> next();
  // Of the key that next() has returned.
  Result<> read_value(Sink& sink);
  // After the end. False: the server wrote none.
  bool has_checksum() const { return has_checksum_; }

 private:
  // True: `record` is complete.
  bool read_part(Opcode opcode, Record& record);
  void read_property(ValueReader& reader);
  void read_template();
  void read_end();
  Result<> status() const;

  Input in_;
  uint64_t version_ = 0, database_ = 0;
  std::optional<Encoding> unread_;
  Templates templates_;
  size_t template_bytes_ = 0;
  bool has_checksum_ = false;
};

// The payload of DUMP is one value, the version and a checksum.
bool has_valid_checksum(std::string_view payload);
Result<> read_dump(std::string_view payload, Sink& sink);

}  // namespace kahuna::rdb
