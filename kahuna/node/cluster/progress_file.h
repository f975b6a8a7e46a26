// The file "progress" of a data directory, which holds the counters of progress.h.
// Lives on the main loop.
//
// It has four slots of 4 KiB. A record goes to two of them, and the next record to the other two,
// so neither a torn write nor one bad sector takes a counter back. A record is: u32 crc32c of the
// rest, u16 length, u8 is_copy, u8 holds_level, u64 sequence, entries.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "kahuna/node/cluster/progress.h"
#include "runtime/fiber.h"

namespace kahuna::node {

struct ProgressRecord {
  uint64_t sequence = 0;  // 0: there is no record
  bool is_copy = false;   // another node has proved it
  BootCounters counters;
  bool holds_level = false;
};

class ProgressFile {
 public:
  static constexpr const char* kName = "progress";
  // The newest intact record in the file's bytes.
  static ProgressRecord parse(std::string_view bytes);

  explicit ProgressFile(Disk& disk) : disk_(disk) {}

  // A missing or unreadable file has no record.
  ProgressRecord load(Suspend s);
  // False: the disk has refused it, and the caller may try again. An error is final: the sync has
  // failed, or the file is not the one that this process wrote (kRolledBack).
  Result<bool> store(Suspend s, const BootCounters& counters, bool is_copy);
  // kRolledBack: the directory was moved, removed or replaced, or has lost a part since the last
  // call. Open files hide that from the journal.
  Result<> check_directory(Suspend s);

  // A leader of the last release records no wanted hold (registry.h, Y4), since it knows no higher level. So each
  // record carries this node's request.
  bool holds_level() const { return holds_level_; }
  void set_holds_level(bool holds) { holds_level_ = holds; }

 private:
  Error taken_away(const std::string& how) const;

  Disk& disk_;
  bool holds_level_ = false;
  uint64_t sequence_ = 0;           // of the last record
  uint64_t attempts_ = 0;           // since that record
  bool has_stored_ = false;         // in this boot
  std::vector<std::string> parts_;  // of the directory, which must stay
};

}  // namespace kahuna::node
