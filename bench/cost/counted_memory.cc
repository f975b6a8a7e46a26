// Counts allocations and copies. These definitions take precedence over those of mimalloc and libc,
// also for calls from shared libraries, and pass each call on. Memory is freed by mimalloc directly.
#include <mimalloc.h>

#include <cstddef>
#include <new>

#include "bench/cost/counts.h"

namespace kahuna::cost {
namespace {

size_t allocation(size_t bytes) {
  add(counts.allocations, 1);
  add(counts.allocated_bytes, bytes);
  return bytes;
}

}  // namespace

// A second entry to the memmove of libc. Clang would turn a direct call into one of our memmove.
void* checked_memmove(void* to, const void* from, size_t bytes, size_t room) asm("__memmove_chk");
constinit auto* volatile libc_memmove = checked_memmove;

// The labels avoid a conflict with the declarations and inline wrappers of libc's headers.
void* counted_memcpy(void* to, const void* from, size_t bytes) asm("memcpy");
void* counted_memmove(void* to, const void* from, size_t bytes) asm("memmove");
void* counted_malloc(size_t bytes) asm("malloc");
void* counted_calloc(size_t count, size_t bytes) asm("calloc");
void* counted_realloc(void* block, size_t bytes) asm("realloc");

void* counted_memcpy(void* to, const void* from, size_t bytes) {
  add(counts.copied_bytes, bytes);
  return libc_memmove(to, from, bytes, bytes);
}
void* counted_memmove(void* to, const void* from, size_t bytes) {
  add(counts.copied_bytes, bytes);
  return libc_memmove(to, from, bytes, bytes);
}
void* counted_malloc(size_t bytes) {
  return mi_malloc(allocation(bytes));
}
void* counted_calloc(size_t count, size_t bytes) {
  allocation(count * bytes);
  return mi_calloc(count, bytes);
}
void* counted_realloc(void* block, size_t bytes) {
  return mi_realloc(block, allocation(bytes));
}

}  // namespace kahuna::cost

using kahuna::cost::allocation;

void* operator new(size_t bytes) {
  return mi_new(allocation(bytes));
}
void* operator new[](size_t bytes) {
  return mi_new(allocation(bytes));
}
void* operator new(size_t bytes, const std::nothrow_t&) noexcept {
  return mi_new_nothrow(allocation(bytes));
}
void* operator new[](size_t bytes, const std::nothrow_t&) noexcept {
  return mi_new_nothrow(allocation(bytes));
}
void* operator new(size_t bytes, std::align_val_t alignment) {
  return mi_new_aligned(allocation(bytes), size_t(alignment));
}
void* operator new[](size_t bytes, std::align_val_t alignment) {
  return mi_new_aligned(allocation(bytes), size_t(alignment));
}
