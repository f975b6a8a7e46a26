#include "kahuna/follow/spool.h"

#include <algorithm>
#include <utility>

#include "runtime/probe.h"

namespace kahuna::follow {

Result<> Spool::add(std::string_view bytes) {
  if (taken_ == memory_.size()) memory_.erase(0, std::exchange(taken_, 0));
  if (first_ == end_ && memory_.size() + bytes.size() <= memory_bytes_) {
    memory_ += bytes;
    return {};
  }
  SOMETIMES(followed_bytes_wait_in_a_file);
  RETURN_IF_ERROR(scratch_.write(end_, bytes));
  end_ += bytes.size();
  return {};
}

Result<std::string_view> Spool::front() {
  constexpr size_t kPieceBytes = size_t{256} << 10;
  if (taken_ == memory_.size()) {
    taken_ = 0;
    memory_.resize(std::min<uint64_t>(end_ - first_, std::min(kPieceBytes, memory_bytes_)));
    RETURN_IF_ERROR(scratch_.read(first_, memory_));
    first_ += memory_.size();
    if (first_ == end_) first_ = end_ = 0;
  }
  return std::string_view(memory_).substr(taken_, kPieceBytes);
}

}  // namespace kahuna::follow
