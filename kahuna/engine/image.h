// The in-memory engine's files: how one image is laid out, written and read back.
//
//   magic "KHMI" · format u32 (1) · number u64 · full u64 (1 or 0) · marks u64 · body bytes u64
//   · crc32c of body u32 · crc32c of the 44 bytes before u32 · body
//   body = marks x (group u64 · index u64 · term u64), then operations as in WriteBatch
//
// All little endian. A file under its final name was synced before it got that name.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "kahuna/engine/engine.h"
#include "runtime/fiber.h"
#include "runtime/host.h"

namespace kahuna::engine {

using Marks = std::map<PartitionId, raft::LogPosition>;

struct ImageName {
  uint64_t number = 0;
  bool full = false;
};
std::string name_of(ImageName image);  // "00000000000000000007.delta"
std::optional<ImageName> parse_image_name(std::string_view name);

// An image's operations, in parts of bounded size. A flush shares the parts, so it copies nothing,
// and it checks and writes one part at a time.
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

// A header and marks, to be followed by operations.
std::string begin_image(ImageName image, const Marks& marks);
// Fills in the size and the checksums of the header in `beginning`. The operations are there, and
// then in `rest`. Suspends, if they are large.
void seal_image(Suspend suspend, std::string& beginning, const ImageParts::List& rest);

struct Image {
  Marks marks;
  std::string bytes;            // the whole file
  std::string_view operations;  // inside bytes
};
// Reads and verifies a whole image. kDamaged, kVersion, kIo.
Result<Image> read_image(Suspend suspend, Disk& disk, const std::string& dir, ImageName image);

}  // namespace kahuna::engine
