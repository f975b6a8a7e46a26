// The pages of the key that an import is building. Beyond a limit they go to a scratch file, and
// each takes 16 bytes of memory.
#pragma once

#include <deque>
#include <span>
#include <string>

#include "kahuna/collections/storage.h"

namespace kahuna::importer {

class Scratch {
 public:
  virtual ~Scratch() = default;
  virtual Result<> write(uint64_t offset, std::string_view bytes) = 0;
  virtual Result<> read(uint64_t offset, std::span<char> bytes) = 0;
};

// The pages of one key, as the writer reads them.
class Pages {
 public:
  struct Page {
    uint64_t number = 0;
    std::string_view bytes;  // valid until the next call; empty: there is no further page
  };
  virtual ~Pages() = default;
  virtual Result<Page> first_from(uint64_t number) = 0;
};

class PageStore final : public collections::Storage, public Pages {
 public:
  static constexpr size_t kMemoryBytes = size_t{32} << 20;

  // Trees get their ids from `first_tree` on, which must be random. Without `scratch`, all pages
  // stay in memory.
  explicit PageStore(uint64_t first_tree, Scratch* scratch = nullptr,
                     size_t memory_bytes = kMemoryBytes)
      : next_tree_(first_tree),
        scratch_(scratch),
        memory_bytes_(scratch ? memory_bytes : SIZE_MAX) {}

  // Also reports the failure of an earlier write.
  Result<std::string_view> read_page(std::string_view key, collections::PageId id) override;
  void write_page(std::string_view key, collections::PageId id, std::string bytes) override;
  void remove_page(std::string_view key, collections::PageId id) override {
    write_page(key, id, {});
  }
  uint64_t random() override { return next_tree_++; }

  Result<Page> first_from(uint64_t number) override;
  // All page numbers are below it.
  uint64_t end() const { return slots_.size(); }
  void clear();

 private:
  // Offsets from memory_bytes_ on lie in the scratch file.
  struct Slot {
    uint64_t offset = 0;
    uint32_t size = 0, capacity = 0;
  };

  uint64_t next_tree_;
  Scratch* const scratch_;
  const size_t memory_bytes_;
  std::deque<Slot> slots_;  // by page number
  std::string memory_, last_read_;
  uint64_t scratch_bytes_ = 0;
  Result<> status_;
};

}  // namespace kahuna::importer
