// The headers of batches on their way to the disk (format.md, "Deferred headers"). Pure: Core does the writing.
//
//   HQ1 headers leave in the order of their batches, and one write is in progress at a time;
//   HQ2 a write holds all waiting headers of one segment, since they lie side by side;
//   HQ3 only a header that waits takes others into its padding, so no page is written twice.
#pragma once

#include <cstdint>
#include <deque>
#include <optional>
#include <vector>

#include "kahuna/journal/segment.h"

namespace kahuna::journal {

class HeaderQueue {
 public:
  // Where a batch lies in its segment.
  struct Place {
    uint64_t batch = 0;
    uint64_t body_offset = 0;
    uint64_t header_end = 0;
  };
  struct Write {
    Segment* segment = nullptr;
    uint64_t offset = 0;
    ByteView bytes;  // valid until it is done
  };

  // `header` ends at place.header_end, and begins with so many bytes of padding.
  void add(const SegmentPtr& segment, const Place& place, ByteView header, size_t padding);
  // The bytes in which the next header of that segment could be packed.
  size_t free_padding(const Segment& segment) const;
  // Puts `header` at the end of them.
  void pack(ByteView header);
  bool empty() const { return runs_.empty(); }
  bool is_writing() const { return !empty() && runs_.front().is_writing; }
  bool has_waiting() const { return !empty() && !runs_.back().is_writing; }
  size_t bytes() const;
  // The first batch of that segment whose header is not durable.
  std::optional<Place> first_unwritten(const Segment& segment) const;

  // The rest of the write in progress, or else the next write. The queue is not empty.
  Write write();
  // So many more bytes of it are durable.
  void advance(size_t bytes);

 private:
  struct Run {
    SegmentPtr segment;
    Place first;
    size_t bytes = 0;
    bool is_writing = false;
  };

  std::deque<Run> runs_;
  std::vector<std::byte> waiting_;  // the headers of all runs that wait, in order
  std::vector<size_t> sizes_;       // of each of them
  size_t free_padding_ = 0;         // of the last of them
  PageBuffer writing_;              // those of the first run, as they lie on the disk
  size_t done_ = 0;                 // bytes of them
};

}  // namespace kahuna::journal
