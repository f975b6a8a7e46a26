// Measures the process against --memory-mib.
#pragma once

#include <cstddef>

namespace kahuna {

// The resident memory, in percent of `limit`. Near the limit, it also makes the allocator and the
// reused buffers return their spare memory at once, which slows large values. Any thread may call it.
size_t memory_percent(size_t limit);

// The allocator has a heap for each thread. A block that another thread frees stays resident until its
// owner allocates again, or calls this.
void trim_thread_heap();

}  // namespace kahuna
