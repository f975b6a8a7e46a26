// The keys of an RDB file in their stored form.
//
//   RDK1 each key of the file is passed on whole, named as left out, or counted as expired.
#pragma once

#include <functional>

#include "kahuna/importer/key_writer.h"
#include "kahuna/rdb/file_reader.h"

namespace kahuna::importer {

struct RdbSummary {
  uint64_t keys = 0;
  bool has_checksum = false;
  uint64_t size = 0, stream_database = 0;  // as in rdb::FileReader
};
// Reads the whole file. It must succeed before a key is written.
Result<RdbSummary> check_rdb(rdb::Source source, bool begins_a_log = false);

// The key with the prefix of its database. The error says why Kahuna cannot hold the record.
Result<std::string> stored_name(const rdb::Record& record);
// For messages: a key with its database, a library, or the data of a module.
std::string describe(const rdb::Record& record);
std::string describe_key(std::string_view key, uint64_t database);

struct RdbJob {
  const Clock& clock;
  PageStore& pages;
  // `pages` holds those of the key during the call. An error ends the job.
  std::function<Result<>(StoredKey)> on_key;
  std::function<void(const rdb::Record&, std::string_view reason)> on_left_out;
  // As in rdb/builder.h.
  bool persists_fields = false;
  size_t unsaved_bytes_max = size_t{16} << 20;
  bool holds_keys = false;  // commands follow the file, so nothing has expired
};
// Returns the number of keys that have expired.
Result<uint64_t> read_rdb_keys(rdb::Source source, const RdbJob& job);

}  // namespace kahuna::importer
