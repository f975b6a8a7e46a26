#include "kahuna/gateway/redis/lua/heap.h"

#include <sys/mman.h>

#include <bit>
#include <cstdint>
#include <cstdlib>
#include <cstring>

#include "kahuna/gateway/redis/lua/limits.h"
#include "runtime/check.h"

namespace kahuna::gateway::redis::lua {
namespace {

constexpr size_t kArenaAlignment = size_t{1} << 32;
constexpr size_t kLargeBlockBytesMin = size_t{16} << 10;
constexpr size_t kResidentBytesMax = size_t{512} << 10;

struct SizeClass {
  size_t index;
  size_t bytes;
};

constexpr SizeClass size_class(size_t size) {
  if (size <= 256) return {(size + 7) / 8, (size + 7) / 8 * 8};
  const size_t shift = std::bit_width(size - 1) - 3;
  const size_t quarters = ((size - 1) >> shift) + 1;  // 5 to 8
  return {28 + (shift - 6) * 4 + quarters, quarters << shift};
}
static_assert(size_class(257).index == size_class(256).index + 1);
static_assert(size_class(kMemoryBytesMax).index + 1 == Heap::FreeLists().size());

}  // namespace

Heap::~Heap() {
  clear();
  if (arena_ != nullptr) munmap(arena_, kMemoryBytesMax);
}

Result<> Heap::reserve() {
  if (arena_ != nullptr) return {};
  const auto refusal = [] {
    return fail(ErrorCode::kOverloaded, "the system has no address space left for a script");
  };
  void* const range = mmap(nullptr, kArenaAlignment + kMemoryBytesMax, PROT_NONE,
                           MAP_PRIVATE | MAP_ANONYMOUS | MAP_NORESERVE, -1, 0);
  if (range == MAP_FAILED) return refusal();
  const size_t skipped = -reinterpret_cast<uintptr_t>(range) % kArenaAlignment;
  char* const arena = static_cast<char*>(range) + skipped;
  if (skipped > 0) munmap(range, skipped);
  munmap(arena + kMemoryBytesMax, kArenaAlignment - skipped);
  if (mprotect(arena, kMemoryBytesMax, PROT_READ | PROT_WRITE) != 0) {
    munmap(arena, kMemoryBytesMax);
    return refusal();
  }
  madvise(arena, kMemoryBytesMax, MADV_NOHUGEPAGE);
  arena_ = arena;
  return {};
}

bool Heap::is_in_arena(const void* block) const {
  return reinterpret_cast<uintptr_t>(block) - reinterpret_cast<uintptr_t>(arena_) < kMemoryBytesMax;
}

void* Heap::allocate(size_t size, size_t bytes_max) {
  if (size > bytes_max) return nullptr;
  if (allows_large_ && size >= kLargeBlockBytesMin) {
    void* const block = bytes() + size <= bytes_max ? std::malloc(size) : nullptr;
    if (block == nullptr) return nullptr;
    large_blocks_.insert(block);
    large_bytes_ += size;
    return block;
  }
  const SizeClass fit = size_class(size);
  if (void* const block = free_lists_[fit.index]) {
    free_lists_[fit.index] = *static_cast<void**>(block);
    return block;
  }
  if (bytes() + fit.bytes > bytes_max) return nullptr;
  top_ += fit.bytes;
  return arena_ + top_ - fit.bytes;
}

void Heap::release(void* block, size_t size) {
  if (is_in_arena(block)) {
    void*& head = free_lists_[size_class(size).index];
    *static_cast<void**>(block) = head;
    head = block;
    return;
  }
  large_blocks_.erase(block);
  large_bytes_ -= size;
  std::free(block);
}

Heap::Image Heap::save() const {
  CHECK(!allows_large_);
  return {.bytes = std::string(arena_, top_), .free_lists = free_lists_};
}

void Heap::restore(const Image& image) {
  CHECK_EQ(bytes(), size_t{0});
  std::memcpy(arena_, image.bytes.data(), image.bytes.size());
  top_ = image.bytes.size();
  free_lists_ = image.free_lists;
}

void Heap::clear() {
  if (!large_blocks_.empty()) {
    for (void* const block : large_blocks_) std::free(block);
    large_blocks_ = {};
  }
  if (top_ > kResidentBytesMax)
    madvise(arena_ + kResidentBytesMax, top_ - kResidentBytesMax, MADV_DONTNEED);
  top_ = large_bytes_ = 0;
  free_lists_ = {};
  allows_large_ = false;
}

}  // namespace kahuna::gateway::redis::lua
