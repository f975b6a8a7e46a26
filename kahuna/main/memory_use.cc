#include "kahuna/main/memory_use.h"

#include <algorithm>

#include "kahuna/main/process_figures.h"
#include "runtime/reused_buffer.h"

#ifdef KAHUNA_USES_MIMALLOC
#include <mimalloc.h>
#endif

namespace kahuna {
namespace {

// Under large values, the free pages that the allocator keeps for reuse take up to this much.
constexpr size_t kFreePagesBytes = size_t{112} << 20U;

void keep_free_pages([[maybe_unused]] bool keeps) {
#ifdef KAHUNA_USES_MIMALLOC
#if MI_MALLOC_VERSION < 212
  constexpr mi_option_t kDelay = mi_option_decommit_delay;
#else
  constexpr mi_option_t kDelay = mi_option_purge_delay;
#endif
  static const auto usual = mi_option_get(kDelay);
  mi_option_set(kDelay, keeps ? usual : 0);
#endif
}

}  // namespace

size_t memory_percent(size_t limit) {
  const size_t resident = measure_resident_bytes();
  const bool has_room = resident + std::max(kFreePagesBytes, limit / 8) < limit;
  keep_free_pages(has_room);
  frees_large_buffers.store(!has_room, std::memory_order_relaxed);
  return resident * 100 / limit;
}

void trim_thread_heap() {
#ifdef KAHUNA_USES_MIMALLOC
  mi_collect(false);
#endif
}

}  // namespace kahuna
