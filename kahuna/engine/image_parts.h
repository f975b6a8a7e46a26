// The operations of an image of the in-memory engine, in parts of bounded size. A flush shares the
// parts, so it copies nothing, and it checks and writes one part at a time.
#pragma once

#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace kahuna::engine {

class ImageParts {
 public:
  static constexpr size_t kPartBytes = size_t{1} << 20U;
  using List = std::vector<std::shared_ptr<const std::string>>;

  void append(std::string_view bytes) {
    bytes_ += bytes.size();
    while (open_.size() + bytes.size() > kPartBytes) {
      const size_t room = kPartBytes - open_.size();
      open_.append(bytes.substr(0, room));
      bytes.remove_prefix(room);
      close();
    }
    open_.append(bytes);
  }
  // All bytes so far. Later ones begin a new part.
  const List& cut() {
    close();
    return closed_;
  }
  // `parts` is the size of an earlier cut.
  void drop_first(size_t parts) {
    for (size_t i = 0; i < parts; ++i) bytes_ -= closed_.at(i)->size();
    closed_.erase(closed_.begin(), closed_.begin() + static_cast<ptrdiff_t>(parts));
  }
  size_t bytes() const { return bytes_; }

 private:
  void close() {
    if (open_.empty()) return;
    closed_.push_back(std::make_shared<const std::string>(std::exchange(open_, {})));
  }

  List closed_;
  std::string open_;
  size_t bytes_ = 0;
};

}  // namespace kahuna::engine
