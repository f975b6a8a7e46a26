// Counts a partition's keys in chunks of neighbouring positions. Writes keep the counts, so a count of many keys
// adds up chunks and reads no record. A split leaves one chunk to count again.
//
//   CNT1 a counted chunk holds the exact numbers of the applied state;
//   CNT2 refine() counts the others, and divides the large ones. So the records of one chunk are quickly read;
//   CNT3 a row below kListingReadsLevel lacks the expiring keys. refine() counts them after its chunks are loaded.
#pragma once

#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "kahuna/engine/engine.h"
#include "kahuna/partition/format/position.h"
#include "kahuna/partition/indexes/head_cache.h"

namespace kahuna::partition {

// If the key at that position lies in a database beyond 0: adds to its count. `databases` is empty or has them all.
void add_to_database(std::vector<int64_t>& databases, std::string_view position, int64_t keys);

class KeyCounts {
 public:
  // Chunks have about that many records, or up to four times as many.
  explicit KeyCounts(size_t chunk_records) : chunk_records_(chunk_records) {}

  // Adds a last chunk, which reaches to the partition's end. It has no keys, or is not counted.
  void append(std::string start, bool is_empty);
  // Removes the chunks from that position on, and returns them.
  KeyCounts split(const std::string& start);
  // The position is that of a key.
  void on_write(std::string_view position, const Head& before, const Head& after);
  // For any write of a record with a deadline.
  void on_deadline(std::string_view position, const Head& before, const Head& after);

  bool is_refined() const { return !has_work_; }
  // Of all listed keys (names.h); nullopt: some chunk is not counted.
  std::optional<uint64_t> total() const { return total_; }
  // Valid with total().
  std::vector<int64_t> databases() const;
  // Contract: StateMachine::count_expiring.
  std::vector<std::pair<int64_t, double>> expiring(LogTime now) const;
  // One step. `end` is the partition's.
  Result<> refine(engine::Engine& engine, const HeadCache& heads, const std::string& end);

  // The listed keys of a run of counted chunks.
  struct Sum {
    PositionRange range;
    uint64_t keys = 0;
  };
  // The first run that lies within the range; nullopt: there is none. An empty end is no bound.
  std::optional<Sum> sum(const PositionRange& within, const std::string& end) const;

  // A run of chunks without a listed key.
  struct Deleted {
    std::string bound;  // the position behind it, or its first one if it descends
    uint64_t records = 0;
    Timestamp newest;  // none of its tombstones has a higher version
  };
  // The run from the chunk of `position` on that has no deletion above `since`; nullopt: there is
  // none. `within` has the position and an end.
  std::optional<Deleted> deleted_from(std::string_view position, const PositionRange& within,
                                      Timestamp since, bool descending) const;
  // Any chunk may have tombstones up to that version.
  void assume_deletions(Timestamp version);

  // The value of its row, if it has changed since the last call.
  std::optional<std::string> collect(SemanticLevel level);
  // False: the value is malformed.
  bool load(std::string_view value);

 private:
  struct Expiring {
    int64_t keys = 0, deadlines = 0;  // the sum of theirs
  };
  struct Chunk {
    uint64_t keys = 0;
    uint64_t records = 0;  // of keys, deleted ones included
    bool is_counted = false;
    std::vector<int64_t> databases = {};
    Timestamp deleted = {};               // no tombstone has a higher version; not saved
    std::vector<Expiring> expiring = {};  // by database, up to the last one that has had some
    bool lacks_expiring = false;          // CNT3

    void add_expiring(std::string_view position, const Head& head, int64_t sign);
    void add_expiring(const Chunk& other, int64_t sign);
  };
  bool needs_work(const Chunk& chunk) const {
    return !chunk.is_counted || chunk.lacks_expiring || chunk.records > 4 * chunk_records_;
  }
  void join_small_chunks();
  void add_up();

  size_t chunk_records_;
  std::map<std::string, Chunk, std::less<>> chunks_;  // by their first positions
  std::optional<uint64_t> total_;
  bool has_work_ = false, has_changed_ = false;
};

}  // namespace kahuna::partition
