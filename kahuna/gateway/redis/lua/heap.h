// The memory of one lua_State, which can be saved as an image and restored.
//
//   HEAP1 the arena begins at a multiple of 4 GiB. Lua hashes the low 32 bits of an address, so
//         tables that have tables or functions as keys have the same order in every process;
//   HEAP2 after restore(), the same requests get the same addresses in the arena.
#pragma once

#include <array>
#include <cstddef>
#include <string>
#include <unordered_set>

#include "runtime/error.h"

namespace kahuna::gateway::redis::lua {

class Heap {
 public:
  // Multiples of 8 up to 256 bytes, then four sizes for each power of two up to 128 MiB.
  using FreeLists = std::array<void*, 33 + 4 * 19>;
  // Valid only for the Heap that has saved it.
  struct Image {
    std::string bytes;
    FreeLists free_lists{};
  };

  Heap() = default;
  ~Heap();
  Heap(const Heap&) = delete;
  Heap& operator=(const Heap&) = delete;

  // Reserves the arena's address space, unless that is done. Call it before anything else.
  Result<> reserve();
  // Null if bytes() would pass `bytes_max`, which is at most kMemoryBytesMax.
  void* allocate(size_t size, size_t bytes_max);
  void release(void* block, size_t size);
  // The arena's used part, with its free blocks, and the large blocks.
  size_t bytes() const { return top_ + large_bytes_; }

  // Until clear(), large blocks come from malloc, which can join them when they are free.
  void allow_large_blocks() { allows_large_ = true; }
  // Not while large blocks are allowed.
  Image save() const;
  void restore(const Image& image);
  // Frees all blocks, and returns all but a few pages to the system.
  void clear();

 private:
  bool is_in_arena(const void* block) const;

  char* arena_ = nullptr;
  size_t top_ = 0;
  FreeLists free_lists_{};
  bool allows_large_ = false;
  std::unordered_set<void*> large_blocks_;
  size_t large_bytes_ = 0;
};

}  // namespace kahuna::gateway::redis::lua
