// Keys and values as JSON Lines and as CSV (RFC 4180). docs/reference/backups.md describes both.
#pragma once

#include <memory>
#include <set>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "kahuna/collections/collection.h"
#include "kahuna/collections/whole_stream.h"
#include "runtime/error.h"

namespace kahuna::cli {

struct KeyEntry {
  std::string key, value;
  uint64_t ttl_ms = 0;      // 0: the key does not expire
  int64_t exported_ms = 0;  // since 1970: when the key had that time left; 0: at the import
  size_t line = 0;          // of the text that it was read from
  int64_t lease = 0;        // in a keyspace
  // A collection of Redis has its elements in place of a value. `key` has the prefix of its database.
  collections::Type type = collections::Type::kString;
  std::vector<collections::Item> elements = {};
  std::shared_ptr<const collections::WholeStream> stream = {};  // in place of the elements

  bool is_of_redis = false;  // a Redis client has created it, so FLUSHDB deletes it

  bool has_parts() const { return stream || !elements.empty(); }
};

inline constexpr std::string_view kCsvHeader = "key,value,ttl_ms,encoding,exported_ms,redis_db\n";
// Subtracts the age of an export from the entry's time to live. False: that time is over.
bool subtract_age(KeyEntry& entry, int64_t now_ms);
std::string csv_line(const KeyEntry& entry);
std::string json_line(const KeyEntry& entry);

// Reads either format from decoded text (text/encoding.h), a piece at a time. The keys are within the
// cluster's limits. A quoted cell keeps its line ends.
class EntryParser {
 public:
  explicit EntryParser(bool for_keyspace);
  ~EntryParser();

  // Appends the entries of `lines`, which ends with a line or with the file. Returns the bytes that it
  // has used: all, unless a quoted cell goes on in the next piece. kInvalid names the line.
  Result<size_t> parse(std::string_view lines, bool is_last, std::vector<KeyEntry>& entries);
  size_t line() const;  // the next one
  // The names of the columns and fields so far that do not concern an import; 100 at most.
  const std::set<std::string>& ignored() const;

 private:
  class Reader;
  const std::unique_ptr<Reader> reader_;
};

// The error of an import that has failed at these entries.
Error stopped_in(std::span<const KeyEntry> entries, const Error& cause);

}  // namespace kahuna::cli
