// The keys of an RDB file in their stored form.
//
//   RK1 each key of the file is passed on whole, named as left out, or counted as expired.
#pragma once

#include <functional>

#include "kahuna/importer/key_writer.h"
#include "kahuna/rdb/file_reader.h"

namespace kahuna::importer {

struct RdbSummary {
  uint64_t keys = 0;
  bool has_checksum = false;
};
// Reads the whole file. It must succeed before a key is written.
Result<RdbSummary> check_rdb(rdb::Source source);

struct RdbJob {
  const Clock& clock;
  PageStore& pages;
  // `pages` holds those of the key during the call. An error ends the job.
  std::function<Result<>(StoredKey)> on_key;
  std::function<void(const rdb::Record&, std::string_view reason)> on_left_out;
  // As in rdb/builder.h.
  bool persists_fields = false;
  size_t unsaved_bytes_max = size_t{16} << 20;
};
// Returns the number of keys that have expired.
Result<uint64_t> read_rdb_keys(rdb::Source source, const RdbJob& job);

}  // namespace kahuna::importer
