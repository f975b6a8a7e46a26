#include "kahuna/journal/header_queue.h"

#include <cstring>

#include "runtime/check.h"

namespace kahuna::journal {

void HeaderQueue::add(const SegmentPtr& segment, const Place& place, ByteView header,
                      size_t padding) {
  if (!has_waiting() || runs_.back().segment != segment) runs_.push_back({segment, place});
  Run& run = runs_.back();
  CHECK_EQ(run.first.header_end - run.bytes, place.header_end);
  run.bytes += header.size();
  waiting_.insert(waiting_.end(), header.begin(), header.end());
  sizes_.push_back(header.size());
  free_padding_ = padding;
}

size_t HeaderQueue::free_padding(const Segment& segment) const {
  return has_waiting() && runs_.back().segment.get() == &segment ? free_padding_ : 0;
}

void HeaderQueue::pack(ByteView header) {
  CHECK(has_waiting());
  CHECK_LE(header.size(), free_padding_);
  free_padding_ -= header.size();
  std::memcpy(&waiting_[waiting_.size() - sizes_.back() + free_padding_], header.data(),
              header.size());
}

size_t HeaderQueue::bytes() const {
  return waiting_.size() + (is_writing() ? runs_.front().bytes : 0);
}

std::optional<HeaderQueue::Place> HeaderQueue::first_unwritten(const Segment& segment) const {
  for (const Run& run : runs_)
    if (run.segment.get() == &segment) return run.first;
  return std::nullopt;
}

HeaderQueue::Write HeaderQueue::write() {
  Run& run = runs_.front();
  if (!run.is_writing) {
    run.is_writing = true;
    done_ = 0;
    writing_.ensure(run.bytes);
    auto size = sizes_.begin();
    for (size_t taken = 0; taken < run.bytes; taken += *size++)  // headers descend on the disk
      std::memcpy(writing_.data() + run.bytes - taken - *size, waiting_.data() + taken, *size);
    sizes_.erase(sizes_.begin(), size);
    waiting_.erase(waiting_.begin(), waiting_.begin() + static_cast<ptrdiff_t>(run.bytes));
  }
  return {run.segment.get(), run.first.header_end - run.bytes + done_,
          writing_.view(run.bytes).subspan(done_)};
}

void HeaderQueue::advance(size_t bytes) {
  CHECK(is_writing());
  done_ += bytes;
  if (done_ >= runs_.front().bytes) runs_.pop_front();
}

}  // namespace kahuna::journal
