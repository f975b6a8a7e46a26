// Buffers that serve one message after another. A node has many, and each keeps the memory of its
// largest message. While memory is tight they free it, and large messages cost more page faults.
#pragma once

#include <atomic>
#include <cstddef>

namespace kahuna {

inline constexpr size_t kReusedBufferBytesMax = size_t{512} << 10U;

// A hint for all threads of the process. It changes no result. Workers also trim their heaps then.
inline std::atomic<bool> frees_large_buffers{false};

inline bool is_too_large_to_keep(size_t bytes) {
  return bytes > kReusedBufferBytesMax && frees_large_buffers.load(std::memory_order_relaxed);
}

// Empties a string or a vector.
template <class Buffer>
void clear_for_reuse(Buffer& buffer) {
  if (is_too_large_to_keep(buffer.capacity() * sizeof(typename Buffer::value_type)))
    Buffer().swap(buffer);
  else
    buffer.clear();
}

}  // namespace kahuna
