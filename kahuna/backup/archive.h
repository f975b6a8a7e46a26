// Reads and writes one backup, as a file or a stream. Numbers are little endian. All calls block.
//
//   backup = "KAHUNAB1" · frame(Summary) · frame(dump::Page)… · frame(Summary)
//   frame  = length u32 · kind u32 (1 summary, 2 page) · read_ms u64 · XXH3 u64 · payload
//
//   A1 the hash covers the frame's other fields and its payload;
//   A2 the last summary counts the pages' records and folds their hashes in order. So a backup that
//      lacks a page or its end, or has a page of another backup, is refused.
#pragma once

#include <cstdio>
#include <functional>

#include "kahuna/partition/dump.h"

namespace kahuna::backup {

struct Summary {
  ClusterId cluster = {};
  Timestamp at = {};
  Timestamp since = {};  // `at` of its parent; 0: it is a full backup
  // The first summary of a backup has zeros from here on.
  uint64_t keeps_history = 0;  // 1: it left a hold
  uint64_t has_history = 0;    // 1: it has every version since its parent
  uint64_t partitions = 0, records = 0, bytes = 0, pages_hash = 0;

  // `at` and `cluster` in the shape of a GUID. Ids sort by time.
  std::string id() const;
  std::string parent_id() const { return since ? Summary{cluster, since}.id() : ""; }
  Timestamp earliest() const { return has_history != 0 ? since : at; }
};

struct FileCloser {
  void operator()(std::FILE* file) const { std::fclose(file); }
};
using OpenFile = std::unique_ptr<std::FILE, FileCloser>;

class ArchiveWriter {
 public:
  // Writes PATH.partial, which only the owner may read, or standard output for "-".
  Result<> begin(const std::string& path, const Summary& summary);
  // `read_ms`: the cluster's time when the page was read, or a little more.
  Result<> add(std::string_view page, uint64_t read_ms);
  // Completes the summary, syncs the file and gives it its name.
  Result<Summary> finish(Summary summary);
  ~ArchiveWriter();  // removes an unfinished file

 private:
  Result<uint64_t> write_frame(uint32_t kind, uint64_t read_ms, std::string_view payload);

  std::string path_;
  OpenFile file_;
  uint64_t bytes_ = 0, pages_hash_ = 0;
};

// Gets the backup's first summary with each page. Later pages may still turn out damaged.
using PageVisitor =
    std::function<Result<>(const Summary&, const partition::DumpPage&, uint64_t read_ms)>;
// Reads and verifies all of a file, or of standard input for "-". kDamaged, kVersion, kNotFound, kIo.
Result<Summary> read_archive(const std::string& path, const PageVisitor& visit = {});
// Reads only the end of a file.
Result<Summary> read_summary(const std::string& path);

}  // namespace kahuna::backup
