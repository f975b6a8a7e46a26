// A queue of outgoing bytes. Long output lies in chunks, so its memory shrinks as the client reads.
#pragma once

#include <algorithm>
#include <list>
#include <string>
#include <string_view>

namespace kahuna::gateway::http {

class Outbox {
 public:
  // An outbox that holds `bytes` takes at most so much memory, beside kKeptBytes.
  static size_t memory_for(size_t bytes) { return bytes + std::min(bytes, 2 * kChunkBytes); }

  void add(std::string_view bytes) {
    size_ += bytes.size();
    for (std::string* last = rest_.empty() ? &first_ : &rest_.back();;) {
      const std::string_view part = bytes.substr(0, kChunkBytes - last->size());
      last->append(part);
      bytes.remove_prefix(part.size());
      if (bytes.empty()) return;
      last = &rest_.emplace_back();
      last->reserve(kChunkBytes);
    }
  }
  // The next bytes; empty only if the outbox is.
  std::string_view front() const { return std::string_view(first_).substr(at_); }
  size_t size() const { return size_; }
  bool empty() const { return size_ == 0; }
  // At most front().size().
  void drop(size_t bytes) {
    size_ -= bytes;
    at_ += bytes;
    if (at_ < first_.size()) return;
    at_ = 0;
    if (!rest_.empty()) {
      first_ = std::move(rest_.front());
      rest_.pop_front();
    } else {
      // An idle connection keeps no memory.
      first_.capacity() > kKeptBytes ? std::string().swap(first_) : first_.clear();
    }
  }

 private:
  static constexpr size_t kKeptBytes = 1024, kChunkBytes = size_t{64} << 10;
  std::string first_;
  std::list<std::string> rest_;
  size_t at_ = 0;  // in first_
  size_t size_ = 0;
};

}  // namespace kahuna::gateway::http
