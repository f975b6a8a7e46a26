// The input of `kahuna import`: a file, a pipe or standard input.
#pragma once

#include <string>

#include "kahuna/importer/page_store.h"
#include "kahuna/rdb/input.h"

namespace kahuna::cli {

// A file without a name in $TMPDIR. The first write creates it.
class ScratchFile final : public importer::Scratch {
 public:
  ScratchFile() = default;
  ScratchFile(const ScratchFile&) = delete;
  ScratchFile& operator=(const ScratchFile&) = delete;
  ~ScratchFile() override;

  Result<> write(uint64_t offset, std::string_view bytes) override;
  Result<> read(uint64_t offset, std::span<char> bytes) override;
  int descriptor() const { return descriptor_; }

 private:
  int descriptor_ = -1;
};

class ImportFile {
 public:
  ImportFile() = default;
  ImportFile(const ImportFile&) = delete;
  ImportFile& operator=(const ImportFile&) = delete;
  ~ImportFile();

  // "-" is standard input. An RDB file that comes through a pipe is copied to a scratch file.
  Result<> open(const std::string& path);
  // Also if gzip has compressed it.
  bool is_rdb() const { return is_rdb_; }
  // Of an RDB file: its bytes from the start, unpacked. One source at a time.
  rdb::Source source() const;
  const std::string& name() const { return name_; }

  // Of any other file. After keep() it can be read many times: a long pipe is copied to a scratch file.
  Result<> keep();
  // Fewer bytes: the file ends there.
  Result<std::string> read_at(uint64_t offset, size_t size) const;
  // All bytes, unless the file is too long for memory. Then mapped_path() names a file with them.
  std::string_view kept_bytes() const { return is_in_memory_ ? head_ : std::string_view(); }
  std::string mapped_path() const;

 private:
  Result<> copy_to_scratch();

  int descriptor_ = -1;
  int64_t start_ = 0;  // its offset; negative: it cannot seek
  std::string name_, head_;
  bool is_rdb_ = false, is_in_memory_ = false;
  ScratchFile copy_;
};

// kInvalid for Redis' log of commands, and for the manifest of an append-only directory.
Result<> refuse_append_only_file(std::string_view path, std::string_view bytes);

}  // namespace kahuna::cli
