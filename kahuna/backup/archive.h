// Reads and writes one backup, as a file or a stream. Numbers are little endian. All calls block.
//
//   backup = "KAHUNAB2" · frame(Summary) · [frame(key)] · frame(page)… · frame(Summary)
//   frame  = length u32 · kind u32 (1 summary, 3 key, 4 page) · read_ms u64 · XXH3 u64 · payload
//   key    = salt · the tag of an empty text, with the first summary as its context (cipher.h)
//   page   = zstd(dump::Page); after a key it is sealed, with read_ms as its context
//
// "KAHUNAB1" has no key, and its pages are of kind 2 and not compressed.
//
//   ARC1 the hash covers the frame's other fields and its payload;
//   ARC2 the last summary counts the pages' records and folds their hashes in order. So a backup that
//      lacks a page or its end, or has a page of another backup, is refused.
#pragma once

#include <cstdio>
#include <functional>

#include "kahuna/backup/cipher.h"
#include "kahuna/backup/storage.h"
#include "kahuna/partition/state/dump.h"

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

// The time and the cluster in a Summary::id(). None: the text is no id.
std::optional<Summary> parse_id(std::string_view id);

struct FileCloser {
  void operator()(std::FILE* file) const { std::fclose(file); }
};
using OpenFile = std::unique_ptr<std::FILE, FileCloser>;

class ArchiveWriter {
 public:
  Result<> begin(const std::string& path, const Summary& summary, const Access& access = {});
  // `read_ms`: the cluster's time when the page was read, or a little more.
  Result<> add(std::string_view page, uint64_t read_ms);
  // Completes the summary, syncs the file and gives it its name.
  Result<Summary> finish(Summary summary);
  // As Output::abandon().
  void abandon();

 private:
  Result<uint64_t> write_frame(uint32_t kind, uint64_t read_ms, std::string_view payload);

  std::unique_ptr<Output> output_;
  std::optional<Cipher> cipher_;
  uint64_t bytes_ = 0, pages_hash_ = 0;
};

// Gets the backup's first summary with each page. Later pages may still turn out damaged.
using PageVisitor =
    std::function<Result<>(const Summary&, const partition::DumpPage&, uint64_t read_ms)>;
// Reads and verifies all of a file, or of standard input for "-". kDamaged, kVersion, kNotFound, kIo,
// and kInvalid without its key.
Result<Summary> read_archive(const std::string& path, const Access& access = {},
                             const PageVisitor& visit = {});
// Reads only the end of a file. None: that is no summary. All errors are those of the storage.
Result<std::optional<Summary>> read_last_summary(const std::string& path, const Access& access);
// Also checks the beginning, and names the flaw. Needs no key.
Result<Summary> read_summary(const std::string& path, const Access& access = {});
// Fails with kInvalid if the backup is encrypted with another key.
Result<> check_key(const std::string& path, const Access& access);
// Whether a new backup would be encrypted as that one is.
Result<bool> has_same_key(const std::string& path, const Access& access);

}  // namespace kahuna::backup
