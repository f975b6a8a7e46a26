#include "bench/cost/counts.h"

#if __has_include(<valgrind/callgrind.h>)
#include <valgrind/callgrind.h>
#else
#define CALLGRIND_TOGGLE_COLLECT
#define CALLGRIND_START_INSTRUMENTATION
#define CALLGRIND_STOP_INSTRUMENTATION
#define CALLGRIND_DUMP_STATS_AT(name) (void)(name)
#endif

namespace kahuna::cost {

[[gnu::noinline]] void Counting::set(bool on) {
  if (on == is_counting) return;
  is_counting = on;
  CALLGRIND_TOGGLE_COLLECT;
}

void start_instrumentation() {
  CALLGRIND_START_INSTRUMENTATION;
}

void stop_instrumentation() {
  CALLGRIND_STOP_INSTRUMENTATION;
}

void write_profile(const char* name) {
  CALLGRIND_DUMP_STATS_AT(name);
}

}  // namespace kahuna::cost
